import type { Counter } from "../collections.ts";
import { Random } from "../random.ts";
import type { SimArchive } from "../sim-archive.ts";
import type { Network } from "../sim-network.ts";
import { drawPlan } from "../swarm.ts";
import type { World } from "../world.ts";

export const MAX_MEMBERS = 5;
const FAULTS = ["partition", "lossy links", "crash", "crash at a disk operation", "late name", "wrong name"] as const;
export type Fault = (typeof FAULTS)[number];

export function drawSetup(seed: string) {
  const random = new Random(seed).split("join");
  const founders = random.pick([1, 2, 3, 3, 3, 5]);
  /** `chart` has --cluster-size too, and lists all members in --join. */
  const flags = random.pick(["plain", "sized", "chart"] as const);
  return {
    flags,
    founders,
    members: flags === "chart" || random.chance(0.5) ? founders : random.between(founders, MAX_MEMBERS),
    episodes: random.between(2, 5),
    /** If set, all episodes after the founding have this name. */
    only: undefined as string | undefined,
    /** Members run with --archive-restore. */
    archives: new Random(seed).split("archive").chance(0.2),
    faults: FAULTS.filter(() => random.chance(0.6)),
    faultEveryMs: random.logReal(400, 4_000),
  };
}

export type Setup = ReturnType<typeof drawSetup>;

/** The speeds and sizes of disks, clocks and links are those of an ordinary seed. */
export function drawHardware(seed: string) {
  const plan = drawPlan(seed);
  return { ...plan, distance: 0, storeFlushMs: Math.min(plan.storeFlushMs, 50) };
}

/** What all parts of a run share. */
export interface Scene {
  readonly setup: Setup;
  readonly hardware: ReturnType<typeof drawHardware>;
  readonly world: World;
  readonly network: Network;
  readonly archive: SimArchive;
  readonly random: Random;
  readonly counts: Counter;
  readonly checked: Counter;
  readonly sleep: (milliseconds: number) => Promise<void>;
  /** Reports a violation, and ends the run. */
  readonly fail: (checker: string, message: string) => void;
}
