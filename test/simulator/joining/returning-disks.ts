/** Episodes in which all machines start with disks that are, or seem to be, of an earlier time. */
import { must } from "../../../raft/assert.ts";
import type { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import { settleArchive } from "./archive/episodes.ts";
import type { Episode } from "./episodes.ts";
import type { Pod } from "./fleet.ts";
import { converge, type Stage, until, writeAt } from "./stage.ts";

export const NIGHTLY_SNAPSHOTS: Episode = {
  name: "snapshots of one night",
  minMembers: 3,
  play: restoreSnapshots,
  sign: /the election waits for a peer/,
};

export const RETURNING_VOLUMES: Episode = {
  name: "volumes return after a restore",
  minMembers: 1,
  play: bootWithoutVolumes,
  sign: /is outdated: the cluster was restored/,
};

export const STAGING_DURING_OUTAGE: Episode = {
  name: "staging starts while production is down",
  minMembers: 1,
  play: startStagingDuringOutage,
  sign: /restored the archive/,
};

/** Long enough for the writes in flight to reach all disks. */
const SETTLE_MS = 3_000;

type Disks = Map<Pod, MemoryDisk>;

const copyDisks = ({ fleet }: Stage): Disks => new Map(fleet.members.map((pod) => [pod, pod.copyDisk()]));

/** Leaves the machines switched off. */
function mount({ fleet }: Stage, disks: Disks): void {
  for (const [pod, disk] of disks) {
    fleet.powerOff(pod);
    pod.disk = disk;
  }
}

/** Each disk is copied at another moment. Only the last copy has all writes, and its machine starts first. */
async function restoreSnapshots(stage: Stage): Promise<void> {
  const { fleet, ledger, random, sleep } = stage;
  const older = random.shuffled(fleet.wanted);
  const newest = must(older.pop(), "a pod");
  const disks: Disks = new Map();
  for (const pod of older) {
    disks.set(pod, pod.copyDisk());
    await writeAt(stage, fleet.wanted);
  }
  ledger.isIdle = true;
  await sleep(SETTLE_MS);
  mount(stage, disks.set(newest, newest.copyDisk()));
  ledger.isIdle = false;
  fleet.switchOn(newest, 0);
  for (const pod of older) fleet.switchOn(pod);
}

/** The machines boot once without their volumes, restore the archive, and take writes. At the next boot the volumes are back. */
async function bootWithoutVolumes(stage: Stage): Promise<void> {
  const { fleet, ledger, random, sleep } = stage;
  const restoreArchive = async (): Promise<void> => {
    ledger.keepArchived(Number.POSITIVE_INFINITY);
    for (const pod of fleet.members) fleet.loseDisk(pod);
    await converge(stage, "a boot without volumes");
    await settleArchive(stage, "a boot without volumes");
  };
  const bootWith = (disks: Disks): void => {
    mount(stage, disks);
    for (const pod of fleet.members) fleet.switchOn(pod);
  };
  ledger.isIdle = true;
  await sleep(SETTLE_MS);
  await settleArchive(stage, "the last write on the volumes");
  const volumes = copyDisks(stage);
  for (let boots = random.between(1, 2); boots > 0; boots--) await restoreArchive();
  const newer = copyDisks(stage);
  bootWith(volumes);
  await until(stage, "all members wait", () => fleet.members.every(({ process }) => process?.state === "waiting"));
  await sleep(random.real(1_000, 15_000));
  // The members advise either of these.
  if (random.chance(0.5)) bootWith(newer);
  else await restoreArchive();
  ledger.isIdle = false;
}

/** The archive says that production was replaced, as in `bootWithoutVolumes`. But production must start again by itself. */
async function startStagingDuringOutage(stage: Stage): Promise<void> {
  const { fleet, witness, world } = stage;
  const since = world.now;
  for (const pod of fleet.wanted) fleet.powerOff(pod);
  witness.mayNeedChoice = true;
  const staging = stage.another("other ", { founders: 1, members: 1 });
  const machine = must(staging.fleet.pods[0], "a pod");
  staging.fleet.switchOn(machine);
  await until(
    stage,
    "staging has written to the archive",
    () => (witness.promises.get(staging.label)?.at ?? 0) > since,
  );
  staging.fleet.powerOff(machine);
  staging.fleet.size = 0;
  for (const pod of fleet.wanted) fleet.switchOn(pod);
}
