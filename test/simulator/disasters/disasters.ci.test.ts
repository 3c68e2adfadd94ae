import { createRequire } from "node:module";
import { join } from "node:path";
import { expect, test } from "vitest";
import { withFolder } from "../../support/harness.ts";
import { passing, simulator } from "../bundled.ts";
import { bundle } from "../mutants/bundle.ts";
import type { Mistake } from "../mutants/mutant.ts";
import { type Disaster, drawDisaster } from "./disaster.ts";
import {
  disasterOf,
  EMPTY_DISKS_AFTER_FORCED_START,
  FILE_ON_NEW_DISK,
  FORGOTTEN_FLAG,
  RESTORE_BESIDE_OLD_MAJORITY,
  RESTORE_ON_EACH_MACHINE,
  ROLLBACK_AFTER_FORCED_START,
  ROLLBACK_BEHIND_ARCHIVE,
} from "./scenarios.ts";

const ETCD = { joins: false };
const STALE_SURVIVOR = disasterOf({ m1: "damaged log", m2: "damaged log", m3: "stale" }, { protection: "early" });

test("drawn disasters pass, and a second run is the same", async () => {
  for (let seed = 1; seed <= 12; seed++) passing(await simulator.runDisaster(`${seed}`));
  const run = async () => (await simulator.runDisaster("9", {}, drawDisaster("9"))).traceHash;
  expect(await run()).toBe(await run());
});

test.each<[string, Disaster]>([
  ["the only member that runs is stale", STALE_SURVIVOR],
  ["a forced member leads beside later data", disasterOf({ m1: "stopped", m2: "empty", m3: "forced" })],
  ["a forced member keeps a majority from electing", disasterOf({ m1: "forced", m2: "stopped", m3: "stopped" }, ETCD)],
  ["several foreign members lead", disasterOf({ m1: "foreign", m2: "foreign", m3: "damaged log" })],
  [
    "empty members bootstrap beside one that exits",
    disasterOf({ m1: "empty", m2: "damaged store", m3: "empty" }, ETCD),
  ],
  [
    "heal finds no leader for a long time",
    disasterOf({ m1: "empty", m2: "damaged log", m3: "damaged log" }, { ...ETCD, thinkMs: 15_000 }),
  ],
  [
    "a forced member has replaced the timeline in the archive",
    disasterOf({ m1: "forced", m2: "damaged log", m3: "damaged log" }, { ...ETCD, archives: true, thinkMs: 6_000 }),
  ],
  [
    "an empty member meets two stray clusters",
    disasterOf({ m1: "stopped", m2: "empty", m3: "stale", m4: "foreign", m5: "forced" }, { ...ETCD, archives: true }),
  ],
  [
    "a foreign member is the only one that runs",
    disasterOf({ m1: "foreign", m2: "stopped", m3: "lost" }, { ...ETCD, thinkMs: 30_000 }),
  ],
  ["the only member is damaged", disasterOf({ m1: "damaged log" }, ETCD)],
  ["a failover has more replicas than voters", disasterOf({ m1: "foreign", r1: "sound", r2: "sound" })],
  [
    "damaged stores hide that the logs have lost entries",
    disasterOf({ m1: "copied", m2: "stale", m3: "copied" }, { protection: "early" }),
  ],
  [
    "empty members start beside their archive",
    disasterOf({ m1: "empty", m2: "empty", m3: "empty" }, { ...ETCD, archives: true }),
  ],
])("the operator recovers when %s", async (name, disaster) => {
  const { steps } = passing(await simulator.runDisaster(name, {}, disaster));
  expect(steps).toBeGreaterThan(0);
});

// The seed decides whether the majority has a leader before the forced member has started.
test.each<[string, Partial<Disaster>]>([
  ["6099", { archives: true, restoresArchive: true, thinkMs: 7_842, clientPauseMs: 2_606 }],
  ["1", { thinkMs: 20_000 }],
])("a forced member yields to a majority at new addresses: seed %s", async (seed, settings) => {
  const disaster = disasterOf({ m1: "forced", m2: "moved", m3: "moved" }, { protection: "none", ...settings });
  const lines: string[] = [];
  passing(await simulator.runDisaster(seed, { onLine: (line) => void lines.push(line) }, disaster));
  const yielded = lines.filter((line) => line.includes('"state":"withdrawn"'));
  expect(new Set(yielded.map((line) => /\bm\d/.exec(line)?.[0]))).toEqual(new Set(["m1"]));
});

test.each<[string, Disaster]>([
  ["restores a snapshot file on a new disk", FILE_ON_NEW_DISK],
  ["leaves --force-new-cluster in the settings", FORGOTTEN_FLAG],
  ["restores the archive on each machine", RESTORE_ON_EACH_MACHINE],
  ["rolls all disks back behind the archive", ROLLBACK_BEHIND_ARCHIVE],
  [
    "forces a member that lacks the writes of the archive",
    disasterOf(
      { m1: "stale", m2: "lost", m3: "lost" },
      { ...ETCD, archives: true, protection: "none", mistakes: [{ kind: "flag", machines: ["m1"], stopsAll: true }] },
    ),
  ],
  ["starts the old majority beside a restored member", RESTORE_BESIDE_OLD_MAJORITY],
  ["restores the archive on empty disks after a forced start", EMPTY_DISKS_AFTER_FORCED_START],
  ["rolls all disks back after a forced start", ROLLBACK_AFTER_FORCED_START],
])("the verdict holds if the operator %s", async (name, disaster) => {
  passing(await simulator.runDisaster(name, {}, disaster));
});

test.each<Mistake & { disaster: Disaster; checker: string }>([
  {
    name: "the plan overlooks members that are out of service",
    file: "src/server/recovery/plan.ts",
    from: "const holders = sources.filter(isHolder);",
    to: 'const holders = sources.filter(isHolder).filter(({ kind, birth }) => kind !== "offline" || birth);',
    disaster: STALE_SURVIVOR,
    checker: "durability",
  },
  {
    name: "members serve beside a rival",
    file: "src/server/recovery/rules.ts",
    from: "if (winner === undefined) return RUN;",
    to: "return RUN;",
    disaster: disasterOf({ m1: "foreign", m2: "sound", m3: "sound" }, { ...ETCD, thinkMs: 20_000 }),
    checker: "split brain",
  },
  {
    name: "empty members bootstrap beside their archive",
    file: "src/server/lifecycle/archive-checks/former-cluster.ts",
    from: "extent.revision > revision",
    to: "false",
    disaster: disasterOf({ m1: "empty", m2: "empty", m3: "empty" }, { ...ETCD, archives: true, thinkMs: 8_000 }),
    checker: "revisions",
  },
])("the verdict fails if $name", async (mistake) => {
  const planted: typeof simulator = await withFolder(async (folder) => {
    await bundle("test/simulator/exports.ts", mistake, join(folder, "planted.cjs"));
    return createRequire(import.meta.url)(join(folder, "planted.cjs"));
  });
  const { failure } = await planted.runDisaster("1", {}, mistake.disaster);
  expect(failure?.checker, failure?.message).toBe(mistake.checker);
});
