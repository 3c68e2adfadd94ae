import { expect, test } from "vitest";
import { runSeeds } from "./seeds.ts";

test("seeds with --join pass, and a second run is the same", async () => {
  const { failures, replayed, operations } = await runSeeds(2, "--twice");
  expect({ failures, replayed }).toEqual({ failures: [], replayed: 2 });
  expect(operations["put"]).toBeGreaterThan(50);
}, 200_000);
