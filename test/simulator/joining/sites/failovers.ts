/** Episodes in which replicas become the cluster. Each ends with the way back to the first site. */
import { must } from "../../../../raft/assert.ts";
import { forceNewCluster, moveVoters, namesOf } from "../commands.ts";
import { type Episode, RESTARTED_MS, relieveReplica, updateJoinOfReplicas } from "../episodes.ts";
import type { Pod } from "../fleet.ts";
import { converge, type Stage, until, writeAt } from "../stage.ts";
import { expectOneWriter, expectRetired, noteCopies } from "./checks.ts";

const RETIRED = /old site +has retired/;

export const FAILOVERS: readonly Episode[] = [
  { name: "lost site", minMembers: 1, play: loseSite, sign: RETIRED },
  { name: "promotion during a partition", minMembers: 1, play: promoteDuringPartition, sign: RETIRED },
  { name: "two promotions at once", minMembers: 1, play: promoteTwiceAtOnce, sign: RETIRED },
  { name: "promotions on both sides", minMembers: 1, minReplicas: 2, play: promoteBothSides, sign: RETIRED },
  { name: "two promotions in a row", minMembers: 1, minReplicas: 2, play: promoteInTurn, sign: RETIRED },
  { name: "all voters empty", minMembers: 1, play: emptyAllVoters, sign: /m1\d.* forcing a new cluster/ },
];

/** The replicas have given up their leader after this time. */
export const NOTICED_MS = 2_500;

const serversOf = (pods: readonly Pod[]) => pods.map(({ name, process }) => must(process?.server, `${name} serves`));

/** Partitions `lost`. Only the writes that one of `left` has applied must survive. Returns the function that ends the partition. */
export function giveUp({ faults, ledger, witness }: Stage, lost: readonly Pod[], left: readonly Pod[]): () => void {
  ledger.giveUp(lost);
  ledger.keepOnly(serversOf(left));
  witness.mayNeedChoice = true;
  witness.givenUp.add(ledger.timeline);
  return faults.separate(lost);
}

/** --confirm-lost also gives up replicas that do not answer. So the operator makes sure that all do, and faults begin after the survey. */
export async function promote(
  stage: Stage,
  replicas: readonly Pod[],
  voters = replicas.slice(0, stage.fleet.size),
): Promise<readonly Pod[]> {
  const { faults, ledger, random, sleep } = stage;
  const former = ledger.timeline;
  const options = { isLossConfirmed: true, voters: namesOf(voters) };
  const isPromoted = (): boolean => ledger.timeline !== former;
  await sleep(NOTICED_MS);
  await forceNewCluster(stage, random.pick(replicas), options, (line, interrupt) => {
    if (!line.includes("Restarting it")) return;
    faults.begin();
    void sleep(random.logReal(100, 20_000)).then(interrupt);
  });
  if (!isPromoted()) await sleep(faults.leftMs + RESTARTED_MS);
  if (!isPromoted()) await forceNewCluster(stage, random.pick(replicas), options);
  await moveVoters(stage, voters);
  await sleep(faults.leftMs);
  await writeAt(stage, replicas);
  return voters;
}

/** The old voters reach their successor. They must stop serving for good, and keep their data. */
async function retire(
  stage: Stage,
  pods: readonly Pod[],
  successors: readonly Pod[],
  reconnect: () => void,
): Promise<void> {
  const { fleet, faults, random, sleep } = stage;
  const expectCopies = noteCopies(stage, pods);
  faults.begin();
  reconnect();
  for (const pod of pods) fleet.switchOn(pod);
  await expectOneWriter(stage, successors, pods);
  await expectRetired(stage, pods);
  if (random.chance(0.5)) {
    const reconnectAgain = faults.separate(pods);
    for (const { process } of pods) process?.end("power loss");
    await sleep(RESTARTED_MS);
    await expectRetired(stage, pods);
    reconnectAgain();
  }
  expectCopies();
}

/** The way back: the old voters join as replicas with empty disks, and become the voters again. */
async function goBack(stage: Stage, voters: readonly Pod[]): Promise<void> {
  const { fleet, faults, setup } = stage;
  if (updateJoinOfReplicas(stage)) await writeAt(stage, voters);
  for (const pod of fleet.pods) fleet.loseDisk(pod);
  for (const pod of fleet.wanted) pod.mayVote = false;
  // The members in --join keep their original settings.
  const further = fleet.wanted.filter((pod) => !fleet.initialMembers().includes(pod));
  for (const pod of further) pod.asReplica = true;
  // Without --standby and an archive, only the calls of the voters keep empty initial members from bootstrapping.
  if (!setup.namesStandby && !setup.archives) await writeAt(stage, fleet.initialMembers().slice(0, 1));
  faults.begin();
  await converge(stage, "the return of the old site", voters);
  await moveVoters(stage, fleet.wanted);
  for (const pod of further) {
    pod.asReplica = false;
    pod.process?.end("kill");
  }
}

async function loseSite(stage: Stage): Promise<void> {
  const { fleet, faults, random, sleep } = stage;
  const { wanted, standby } = fleet;
  const endLag = faults.separate(standby.filter(() => random.chance(0.5)));
  await sleep(random.real(0, 3_000));
  const expectCopies = noteCopies(stage, wanted);
  const reconnect = giveUp(stage, wanted, standby);
  for (const pod of wanted) fleet.powerOff(pod);
  endLag();
  const voters = await promote(stage, standby);
  await retire(stage, wanted, voters, reconnect);
  expectCopies();
  await goBack(stage, voters);
}

/** The first site goes on serving. A replica may be on its side, and then has later writes than the promoted ones. */
async function promoteDuringPartition(stage: Stage): Promise<void> {
  const { fleet, ledger, random } = stage;
  const replicas = random.shuffled(fleet.standby);
  const late = replicas.splice(1, random.between(0, 1));
  const reconnect = giveUp(stage, [...fleet.wanted, ...late], replicas);
  const voters = await promote(stage, replicas);
  await writeAt(stage, [...fleet.wanted, ...late]);
  const expectCopies = noteCopies(stage, late);
  await retire(stage, fleet.wanted, voters, reconnect);
  await writeAt(stage, late);
  ledger.takeBack(late);
  expectCopies();
  await goBack(stage, voters);
}

/** Two operators reach the same replicas. Only one timeline may result. */
async function promoteTwiceAtOnce(stage: Stage): Promise<void> {
  const { fleet, random, sleep } = stage;
  const { wanted, standby } = fleet;
  const voters = standby.slice(0, fleet.size);
  const reconnect = giveUp(stage, wanted, standby);
  const order = async (): Promise<void> => {
    await sleep(NOTICED_MS + random.logReal(1, 5_000));
    await forceNewCluster(stage, random.pick(standby), { isLossConfirmed: true, voters: namesOf(voters) });
  };
  await Promise.all([order(), order()]);
  await writeAt(stage, standby);
  await retire(stage, wanted, voters, reconnect);
  await goBack(stage, voters);
}

/** The second site is split too. The later of its two failovers supersedes the earlier one. */
async function promoteBothSides(stage: Stage): Promise<void> {
  const { fleet, random, sleep } = stage;
  const [rival, ...replicas] = random.shuffled(fleet.standby) as [Pod, ...Pod[]];
  const reconnectRival = giveUp(stage, [rival], fleet.members);
  const reconnect = giveUp(stage, fleet.wanted, replicas);
  await sleep(NOTICED_MS);
  await forceNewCluster(stage, rival, { isLossConfirmed: true });
  const voters = await promote(stage, replicas);
  await writeAt(stage, [rival]);
  await retire(stage, [...fleet.wanted, rival], voters, () => {
    reconnectRival();
    reconnect();
  });
  fleet.loseDisk(rival);
  await goBack(stage, voters);
}

/** The only voter of the promoted cluster is partitioned too. The first site then meets only the successor of its successor. */
async function promoteInTurn(stage: Stage): Promise<void> {
  const { fleet, random, sleep } = stage;
  const [first, ...rest] = random.shuffled(fleet.standby) as [Pod, ...Pod[]];
  const reconnect = giveUp(stage, fleet.wanted, fleet.standby);
  await promote(stage, fleet.standby, [first]);
  await sleep(RESTARTED_MS);
  await writeAt(stage, fleet.standby);
  const reconnectFirst = giveUp(stage, [first], rest);
  const voters = await promote(stage, rest);
  await retire(stage, fleet.wanted, voters, reconnect);
  await retire(stage, [first], voters, reconnectFirst);
  fleet.loseDisk(first);
  await goBack(stage, voters);
}

/** Only the calls of the replicas keep the voters from bootstrapping an empty cluster, so no fault may drop them. */
export async function emptyAllVoters(stage: Stage): Promise<void> {
  const { fleet, ledger, random, sleep } = stage;
  if (updateJoinOfReplicas(stage)) await converge(stage, "the restart of the replicas");
  const former = ledger.timeline;
  for (const pod of fleet.pods) fleet.loseDisk(pod);
  ledger.keepOnly(serversOf(fleet.standby));
  await sleep(random.real(5_000, 20_000));
  await until(stage, "force-new-cluster has worked", async () => {
    await forceNewCluster(stage, random.pick(fleet.members), {});
    return ledger.timeline !== former;
  });
  await relieveReplica(stage);
}
