/** Losses and mistakes at replicas. None of them may change a role. */
import { must } from "../../../../raft/assert.ts";
import { TIMELINE_FILE } from "../../../../src/server/datadir/timeline/timeline-file.ts";
import { changeAddress, type Episode, expectRefusal, remove } from "../episodes.ts";
import type { Pod } from "../fleet.ts";
import { snapshot } from "../mistakes.ts";
import { converge, type Stage, writeAt } from "../stage.ts";

export const OF_REPLICAS: readonly Episode[] = [
  { name: "replicas lose data", minMembers: 1, play: loseData, sign: /m1\d +loses its/ },
  { name: "replicas set back", minMembers: 1, play: rollBackReplicas, sign: /is set back/ },
  { name: "clone at a replica", minMembers: 1, play: cloneOntoReplica, sign: /is refused .* already runs/ },
  { name: "removed replica", minMembers: 1, play: removeReplica, sign: /was removed by the operator/ },
];

export async function loseTimelineFiles({ world }: Stage, pod: Pod): Promise<void> {
  pod.process?.end("kill");
  for (const directory of ["/data/member", "/data/member/wal"]) {
    await pod.disk.remove(`${directory}/${TIMELINE_FILE}`);
    await pod.disk.syncDirectory(directory);
  }
  world.note(pod.name, "loses its history files");
}

/** The operator may also give a replica a new address, or forget its --replica. */
async function loseData(stage: Stage): Promise<void> {
  const { fleet, faults, random, sleep } = stage;
  faults.begin();
  for (const pod of fleet.standby) {
    await sleep(random.logReal(1, 3_000));
    const loss = random.pick(["disk", "store", "history files", "nothing"] as const);
    const moves = random.chance(0.4);
    // A replacement removes the former member first. After a crash at that moment, only the flag tells the role.
    pod.asReplica = (loss === "disk" && moves) || random.chance(0.5);
    pod.process?.end("kill");
    if (loss === "disk") fleet.loseDisk(pod);
    if (loss === "store") await fleet.loseStore(pod);
    if (loss === "history files") await loseTimelineFiles(stage, pod);
    if (moves) changeAddress(stage, pod);
  }
  await converge(stage, "losses at replicas");
  for (const pod of fleet.standby) pod.asReplica = true;
}

export async function rollBackReplicas(stage: Stage): Promise<void> {
  const { fleet, faults } = stage;
  const rollBack = snapshot(stage, fleet.standby);
  await writeAt(stage, fleet.members);
  for (const pod of fleet.standby) fleet.powerOff(pod);
  faults.begin();
  rollBack();
}

export async function cloneOntoReplica(stage: Stage): Promise<void> {
  const { fleet, random } = stage;
  const pod = random.pick(fleet.standby);
  const original = random.pick(fleet.members.filter((each) => each !== pod));
  fleet.powerOff(pod);
  pod.disk = original.copyDisk();
  await expectRefusal(stage, pod, fleet.configOf(pod), `the member ${original.name} already runs`);
  fleet.loseDisk(pod);
  fleet.switchOn(pod);
}

/** A restart lets it join again. */
async function removeReplica(stage: Stage): Promise<void> {
  const { fleet, faults, random, sleep } = stage;
  const pod = random.pick(fleet.standby);
  const id = must(pod.process?.server, "a whole cluster").memberId;
  faults.begin();
  await remove(stage, pod, id);
  await sleep(random.real(0, 8_000));
  pod.process?.stop();
}
