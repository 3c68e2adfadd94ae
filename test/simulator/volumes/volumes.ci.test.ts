import { createRequire } from "node:module";
import { join } from "node:path";
import { expect, test } from "vitest";
import { withFolder } from "../../support/harness.ts";
import { passing, simulator } from "../bundled.ts";
import { bundle } from "../mutants/bundle.ts";
import type { Mistake } from "../mutants/mutant.ts";
import { CHECKS } from "./episode.ts";
import { type Episode, MIB, type VolumePlan } from "./plan.ts";

const DISK_QUOTA = "src/server/member/upkeep/disk-quota.ts";

/** Three voters and one episode. Each group of members shares a volume. */
function planOf(groups: number[][], leftBytes: Episode["leftBytes"], fault?: Episode["fault"]): VolumePlan {
  return {
    voters: 3,
    replicas: groups.flat().length - 3,
    compacts: true,
    volumes: groups.map((members) => ({ members, sizeBytes: 1_024 * MIB })),
    episodes: [{ leftBytes, isBrief: false, fault }],
  };
}

const ONE_FULL = planOf([[0], [1], [2]], [MIB]);
/** The current data still fits, so a compaction would help. */
const ONE_TIGHT = planOf([[0], [1], [2]], [24 * MIB + 40_000]);
const BESIDE_SILENCE = planOf([[0], [1], [2]], [MIB], { member: 1, kind: "down" });
const FULL_REPLICA = planOf([[3], [0], [1], [2]], [MIB]);
const TWO_FULL = planOf([[0, 1], [2]], [MIB]);
const TWO_WITHOUT_A_BYTE = planOf([[0, 1], [2]], [0]);
const ALL_WITHOUT_A_BYTE = planOf([[0, 1, 2]], [0]);

test.each<[string, VolumePlan, string]>([
  ["a full voter does not stop the others", ONE_FULL, CHECKS.served],
  ["a nearly full voter compacts nothing", ONE_TIGHT, CHECKS.undisturbed],
  ["a voter that is down is not full", BESIDE_SILENCE, CHECKS.besideSilence],
  ["a full replica decides nothing", FULL_REPLICA, CHECKS.undisturbed],
  ["two voters on one full volume raise the alarm, and clear it", TWO_FULL, CHECKS.alarmed],
  ["a voter with room refuses writes beside two that cannot write", TWO_WITHOUT_A_BYTE, CHECKS.refused],
  ["voters that cannot write an alarm refuse writes", ALL_WITHOUT_A_BYTE, CHECKS.refused],
])("%s", async (_, plan, check) => {
  expect(passing(await simulator.runVolumes("1", {}, plan)).checked).toHaveProperty([check]);
});

test.each(["1", "2", "3"])("the drawn volumes of seed %s", async (seed) => {
  expect(passing(await simulator.runVolumes(seed)).checked[CHECKS.recovered]).toBe(3);
});

test.each<Mistake & { plan: VolumePlan; message: string }>([
  {
    name: "silence counts as full",
    file: DISK_QUOTA,
    from: "this.#answers.get(id) ?? Number.POSITIVE_INFINITY",
    to: "this.#answers.get(id) ?? 0",
    plan: BESIDE_SILENCE,
    message: "has the alarm NOSPACE",
  },
  {
    name: "a member compacts for its own disk",
    file: "src/server/member/upkeep/upkeep.ts",
    from: "this.disk.sharedBytes",
    to: "this.disk.bytes",
    plan: ONE_TIGHT,
    message: "the history was compacted",
  },
])("the check fails if $name", async (mistake) => {
  const planted: typeof simulator = await withFolder(async (folder) => {
    await bundle("test/simulator/exports.ts", mistake, join(folder, "planted.cjs"));
    return createRequire(import.meta.url)(join(folder, "planted.cjs"));
  });
  expect((await planted.runVolumes("1", {}, mistake.plan)).failure?.message).toContain(mistake.message);
});
