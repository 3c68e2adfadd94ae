/** The sites that the search begins with, and the bounds of each search. */
import { effort } from "../../support/effort.ts";
import { forceByFlag, restore } from "./commands.ts";
import { bit, EMPTY, inMask, type Mask, type Site, starting, type World, withMachine } from "./world.ts";

export interface Configuration {
  readonly name: string;
  readonly world: World;
  readonly commands: number;
  readonly faults: number;
  /** Members do not restart, which keeps the search of five machines small. */
  readonly isSteady?: boolean;
}

export const BACKUP_REVISION = 5;

function cluster(voters: Mask, replicas: Mask = 0, settings?: readonly Mask[]): World {
  const machines = inMask(voters | replicas);
  const site: Site = { settings: settings ?? machines.map(() => voters), standby: replicas };
  return {
    site,
    machines: machines.map(() => ({ ...starting(0), mode: "running" })),
    timelines: [{ number: 0, origin: "founded", voters, replicas, learners: 0, removed: 0, revision: 10 }],
  };
}

/** Each of the `restored` machines has a nightly file of its own. The others are empty. */
function afterRestores(world: World, restored: Mask, listed: Mask): World {
  const put = (each: World, i: number): World =>
    restored & bit(i)
      ? restore(each, i, { number: 0, revision: BACKUP_REVISION + (i % 2), voters: listed })
      : withMachine(each, i, starting(EMPTY));
  return [...world.machines.keys()].reduce(put, world);
}

const [THREE, FIVE] = [0b111, 0b11111];

/** m1 is restored alone, and the others have empty disks. */
function afterWord(): World {
  const restored = restore(cluster(THREE), 0, { number: 0, revision: BACKUP_REVISION, voters: THREE }, 0b110);
  return [1, 2].reduce((world, i) => withMachine(world, i, starting(EMPTY)), restored);
}

const afterFlag = (): World => forceByFlag(cluster(FIVE), 0, { number: 0, revision: BACKUP_REVISION, voters: FIVE });

/** Each member names only those that were added before it. */
const OF_KUBEADM = [0b001, 0b011, 0b111];

export const configurations: readonly Configuration[] = [
  { name: "two commands", world: cluster(THREE), commands: 2, faults: effort(0, 1) },
  { name: "a command and a fault", world: cluster(THREE), commands: 1, faults: effort(1, 2) },
  { name: "three restored", world: afterRestores(cluster(THREE), THREE, THREE), commands: 1, faults: effort(0, 1) },
  { name: "two restored", world: afterRestores(cluster(THREE), 0b011, THREE), commands: effort(0, 2), faults: 1 },
  { name: "words and roll-backs", world: afterWord(), commands: 0, faults: 2 },
  { name: "kubeadm", world: afterRestores(cluster(THREE, 0, OF_KUBEADM), THREE, 0), commands: 0, faults: 0 },
  { name: "five restored", world: afterRestores(cluster(FIVE), 0b00011, FIVE), commands: 0, faults: 0, isSteady: true },
  { name: "one of five forced", world: afterFlag(), commands: 0, faults: 0 },
  { name: "standby site", world: cluster(0b001, 0b110), commands: 2, faults: 0 },
];
