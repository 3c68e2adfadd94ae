/** An operator follows the real doctor through disasters. test/simulator/README.md describes the judge. */
import { expect, test } from "vitest";
import {
  disasterOf,
  FILE_ON_NEW_DISK,
  FORGOTTEN_FLAG,
  RESTORE_ON_EACH_MACHINE,
  ROLLBACK_BEHIND_ARCHIVE,
} from "../../simulator/disasters/scenarios.ts";
import { judgeRealProcesses } from "./real-site.ts";

const LIMIT = { timeout: 400_000 };

test("all logs are damaged, with --join and authentication", LIMIT, async () => {
  const { steps, lostWrites } = await judgeRealProcesses(
    disasterOf({ m1: "damaged log", m2: "damaged log", m3: "damaged log" }),
  );
  expect(steps.join("\n")).toMatch(/run (restore|force-new-cluster)/);
  expect(lostWrites).toBe(0);
});

test.each([
  ["restores a snapshot file on a new disk", FILE_ON_NEW_DISK, true],
  ["leaves --force-new-cluster in the settings", FORGOTTEN_FLAG, false],
  ["restores the archive on each machine", RESTORE_ON_EACH_MACHINE, true],
  ["rolls all disks back behind the archive", ROLLBACK_BEHIND_ARCHIVE, true],
])("a careless operator %s", LIMIT, async (_, disaster, losesWrites) => {
  const { lostWrites } = await judgeRealProcesses(disaster);
  expect(lostWrites > 0).toBe(losesWrites);
});
