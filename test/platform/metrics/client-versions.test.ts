import { expect, test } from "vitest";
import { ClientVersions } from "../../../src/platform/metrics/client-versions.ts";

test("requests are counted by version, and clients cannot create any number of versions", () => {
  const versions = new ClientVersions();
  for (const version of ["3.5", undefined, "3.6", "3.5", "x".repeat(33)]) versions.add(version);
  const counts = (): object => Object.fromEntries([...versions.counts].map(([name, { requests }]) => [name, requests]));
  expect(counts()).toEqual({ "3.5": 2, "3.6": 1, unknown: 1, other: 1 });
  for (let i = 0; i < 1_000; i++) versions.add(`new ${i}`);
  versions.add("3.5");
  expect(versions.counts.size).toBe(100);
  expect(counts()).toMatchObject({ "3.5": 3, other: 905 });
});
