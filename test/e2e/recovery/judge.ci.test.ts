/** An operator follows the real doctor through disasters. test/simulator/README.md describes the judge. */
import { expect, test } from "vitest";
import { disasterOf, RESTORE_ON_EACH_MACHINE } from "../../simulator/disasters/scenarios.ts";
import { judgeRealProcesses } from "./real-site.ts";

const LIMIT = { timeout: 400_000 };

test("all logs are damaged, with --join and authentication", LIMIT, async () => {
  const { steps, lostWrites } = await judgeRealProcesses(
    disasterOf({ m1: "damaged log", m2: "damaged log", m3: "damaged log" }),
  );
  expect(steps.join("\n")).toMatch(/run (restore|force-new-cluster)/);
  expect(lostWrites).toBe(0);
});

test("the same restore on each machine ends in one cluster", LIMIT, async () => {
  expect((await judgeRealProcesses(RESTORE_ON_EACH_MACHINE)).lostWrites).toBeGreaterThan(0);
});
