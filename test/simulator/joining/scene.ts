import type { LieKind } from "../archive-lies.ts";
import type { Counter } from "../collections.ts";
import { Random } from "../random.ts";
import type { SimArchive } from "../sim-archive.ts";
import type { Network } from "../sim-network.ts";
import { drawPlan } from "../swarm.ts";
import type { World } from "../world.ts";
import type { Witness } from "./archive/witness.ts";

export const MAX_MEMBERS = 5;
export const FAULTS = [
  "partition",
  "lossy links",
  "crash",
  "crash at a disk operation",
  "late name",
  "wrong name",
] as const;
export type Fault = (typeof FAULTS)[number];

export function drawSetup(seed: string) {
  const random = new Random(seed).split("join");
  const initialMembers = random.pick([1, 2, 3, 3, 3, 5]);
  /** `chart` has --cluster-size too, and lists all members in --join. */
  const flags = random.pick(["plain", "sized", "chart"] as const);
  const ofArchive = new Random(seed).split("archive");
  return {
    flags,
    founders: initialMembers,
    members: flags === "chart" || random.chance(0.5) ? initialMembers : random.between(initialMembers, MAX_MEMBERS),
    episodes: random.between(2, 5),
    /** If set, all episodes after the bootstrap have this name. */
    only: undefined as string | undefined,
    /** Members run with --archive-restore. */
    archives: ofArchive.chance(0.2),
    encrypts: ofArchive.chance(0.4),
    intervalSeconds: ofArchive.pick([1, 1, 5]),
    retentionSeconds: ofArchive.pick([15, 40]),
    /** If set, the store tells members no other lie. */
    lie: undefined as LieKind | undefined,
    faults: FAULTS.filter(() => random.chance(0.6)),
    faultEveryMs: random.logReal(400, 4_000),
    /** The number of machines at a second site, which start with --replica. */
    replicas: 0,
    hasPriorities: false,
    /** All members have --standby, as in the files of `quorate certs --replica`. */
    namesStandby: false,
    /** If set, each machine crashes once, at this change of its disk during this work (faults.ts). */
    crash: undefined as { readonly work: string; readonly change: number } | undefined,
  };
}

/** What `--sites` changes in the setup of a seed. */
export function drawSites(seed: string): Partial<Setup> {
  const random = new Random(seed).split("sites");
  return { replicas: random.pick([1, 2, 3, 3]), hasPriorities: random.chance(0.6), namesStandby: random.chance(0.5) };
}

export type Setup = ReturnType<typeof drawSetup>;

/** The speeds and sizes of disks, clocks and links are those of an ordinary seed. */
export function drawHardware(seed: string) {
  const plan = drawPlan(seed);
  return { ...plan, distance: 0, storeFlushMs: Math.min(plan.storeFlushMs, 50) };
}

/** What all parts of a run share. */
export interface Scene {
  /** Begins the names of the processes and keys of a second cluster. */
  readonly label: string;
  readonly setup: Setup;
  readonly hardware: ReturnType<typeof drawHardware>;
  readonly world: World;
  readonly network: Network;
  readonly archive: SimArchive;
  /** The archive at any other URL. */
  readonly elsewhere: SimArchive;
  readonly witness: Witness;
  readonly random: Random;
  readonly counts: Counter;
  readonly checked: Counter;
  readonly sleep: (milliseconds: number) => Promise<void>;
  /** Reports a violation, and ends the run. */
  readonly fail: (checker: string, message: string) => void;
}
