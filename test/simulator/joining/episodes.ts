/** What happens to a cluster over time: restarts, losses, and changes of its members. */

import { must } from "../../../raft/assert.ts";
import { majority } from "../../../raft/quorum.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { ApiError } from "../../../src/api/errors.ts";
import type { Config } from "../../../src/server/config/config.ts";
import { Machine } from "../machine.ts";
import { peerUrl } from "../sim-network.ts";
import { textOf } from "../supervisor.ts";
import { forceNewCluster, moveVoters } from "./commands.ts";
import type { Pod } from "./fleet.ts";
import { Process } from "./process.ts";
import { MAX_MEMBERS } from "./scene.ts";
import { converge, type Stage, until } from "./stage.ts";

/** The machine of a second process with the name of a member. */
export const TWIN_HOST = MAX_MEMBERS + 1;

/** A process that a fault has stopped runs again after this time. */
export const RESTARTED_MS = 10_000;

export interface Episode {
  readonly name: string;
  readonly minMembers: number;
  readonly maxMembers?: number;
  readonly minReplicas?: number;
  readonly play: (stage: Stage) => Promise<void>;
  /** A line of the trace that shows that the episode had its effect. A seed may draw a variant without one, such as the same size. */
  readonly sign: RegExp;
}

export const BOOTSTRAP: Episode = { name: "founding", minMembers: 1, play: found, sign: /is ready/ };

export const ORDINARY: readonly Episode[] = [
  { name: "restart of all", minMembers: 1, play: restartAll, sign: /ends stop/ },
  { name: "lost minority", minMembers: 3, play: loseMinority, sign: /loses its disk/ },
  { name: "lost majority", minMembers: 2, play: loseQuorum, sign: /forcing a new cluster/ },
  { name: "new size", minMembers: 1, play: resize, sign: /scales from (\d) to (?!\1)/ },
  { name: "new size, taken back", minMembers: 1, play: resizeAndReturn, sign: /scales from (\d) to (?!\1)/ },
  { name: "member remove", minMembers: 2, play: removeMember, sign: /was removed by the operator/ },
  { name: "new addresses", minMembers: 1, play: move, sign: /gets the address/ },
  { name: "second process", minMembers: 1, play: startTwin, sign: /is refused .* already runs/ },
  { name: "data of another cluster", minMembers: 3, play: bringOtherData, sign: /has yielded/ },
];

async function found(stage: Stage): Promise<void> {
  const { fleet, faults, random, setup, sleep } = stage;
  faults.begin();
  for (const pod of fleet.members) fleet.switchOn(pod, random.logReal(1, 10_000));
  if (setup.founders === 1 || setup.founders < fleet.size || random.chance(0.7)) return;
  const victim = random.pick(fleet.wanted);
  await until(stage, `${victim.name} has a log`, () => victim.hasLog);
  await sleep(random.logReal(1, 2_000));
  fleet.loseDisk(victim);
  await sleep(faults.leftMs + 15_000);
  // An initial member that has not bootstrapped yet counts as lost once a leader was elected.
  const survivors = fleet.wanted.filter(({ hasLog }) => hasLog);
  if (survivors.length < majority(fleet.size)) await recoverFrom(stage, survivors, false);
  await relieveReplica(stage);
}

async function restartAll({ fleet, faults }: Stage): Promise<void> {
  faults.begin();
  for (const { process } of fleet.members) process?.stop();
}

export function choose({ fleet, random }: Stage, least: number, most: number): Pod[] {
  return random.shuffled(fleet.wanted).slice(0, random.between(least, most));
}

/** If all initial members are empty, only the calls of the other members prevent a second cluster. So these must arrive. */
export function leavesInitialMember({ fleet }: Stage, lost: readonly Pod[]): boolean {
  return fleet.initialMembers().some((pod) => pod.isOn && !lost.includes(pod));
}

/** A machine that does not answer must not delay those calls. */
function partitionOne({ fleet, faults }: Stage, lost: readonly Pod[]): void {
  const pod = lost.find((each) => !fleet.initialMembers().includes(each));
  if (pod !== undefined) faults.hide(pod);
}

async function loseMinority(stage: Stage): Promise<void> {
  const { fleet, faults, random, sleep } = stage;
  const lost = choose(stage, 1, fleet.size - majority(fleet.size));
  const hasInitialMember = leavesInitialMember(stage, lost);
  if (hasInitialMember) faults.begin();
  else partitionOne(stage, lost);
  for (const pod of [...lost, ...lost.filter(() => random.chance(0.3))]) {
    await sleep(random.logReal(1, 5_000));
    fleet.loseDisk(pod);
    if (hasInitialMember && random.chance(0.3)) changeAddress(stage, pod);
  }
}

async function loseQuorum(stage: Stage): Promise<void> {
  const { fleet, faults, ledger, random, sleep } = stage;
  if (updateJoinOfReplicas(stage)) await converge(stage, "the restart of the replicas");
  const lost = choose(stage, fleet.size - majority(fleet.size) + 1, fleet.size - 1);
  const survivors = fleet.wanted.filter((pod) => !lost.includes(pod));
  const servers = [...survivors, ...fleet.standby].map(({ process }) => must(process?.server, "a whole cluster"));
  // The operator confirms the loss of machines that stay off, and has made sure that all others answer.
  const staysOff = leavesInitialMember(stage, lost) && random.chance(0.2);
  if (!leavesInitialMember(stage, lost)) partitionOne(stage, lost);
  else if (!staysOff) {
    faults.begin();
    if (random.chance(0.6)) faults.hide(random.pick(survivors), random.chance(0.5) ? random.pick(lost) : undefined);
  }
  await sleep(random.real(0, 2_000));
  for (const pod of lost) {
    pod.isOn = !staysOff;
    fleet.loseDisk(pod);
  }
  ledger.keepOnly(servers);
  await sleep(random.real(0, 10_000));
  await recoverFrom(stage, survivors, staysOff);
  if (staysOff) for (const pod of lost) fleet.switchOn(pod);
  await relieveReplica(stage);
}

/**
 * An empty initial member joins only a cluster that knows the present addresses of the initial members. A promoted cluster has these addresses
 * only in its --join. So this restarts each replica whose --join is outdated, or that runs without --replica, and returns whether there was one.
 */
export function updateJoinOfReplicas({ fleet }: Stage): boolean {
  const outdated = fleet.standby.filter(
    ({ process }) =>
      process &&
      !(
        process.config.join?.asReplica &&
        fleet.initialMembers().every(({ url }) => process.config.join?.founders.includes(url))
      ),
  );
  for (const { process } of outdated) process?.end("kill");
  return outdated.length > 0;
}

/** A replica that had the latest log votes after a recovery. The command advises `quorate set-voters`. */
export async function relieveReplica(stage: Stage): Promise<void> {
  const { fleet, ledger } = stage;
  if (fleet.standby.some((pod) => pod === ledger.origin)) await moveVoters(stage, fleet.wanted);
}

/** The operator repeats the command until it works, and then empties the disks that have the former timeline. */
async function recoverFrom(stage: Stage, survivors: readonly Pod[], isLossConfirmed: boolean): Promise<void> {
  const { fleet, ledger, random, sleep } = stage;
  const former = ledger.timeline;
  await until(stage, "force-new-cluster has worked", async () => {
    // The operator does not wait for a command whose member has crashed.
    await Promise.race([forceNewCluster(stage, random.pick(survivors), { isLossConfirmed }), sleep(10_000)]);
    return ledger.timeline !== former;
  });
  const outdated = [...survivors, ...fleet.pods.slice(fleet.size)].filter((pod) => pod !== ledger.origin);
  const hasInitialMember = fleet.initialMembers().some((pod) => pod === ledger.origin);
  await emptyDisks(stage, outdated, hasInitialMember);
}

/** See `leavesInitialMember`. */
async function emptyDisks(
  { fleet, faults, sleep }: Stage,
  pods: readonly Pod[],
  hasInitialMember: boolean,
): Promise<void> {
  if (!hasInitialMember) await sleep(faults.leftMs + RESTARTED_MS);
  for (const pod of pods) fleet.loseDisk(pod);
}

async function resize(stage: Stage): Promise<void> {
  const { fleet, faults, random, setup } = stage;
  const size = random.between(setup.flags === "plain" ? fleet.size : 1, MAX_MEMBERS);
  // If a majority stops, its members wait only for some seconds for their removal.
  if (size >= majority(fleet.size)) faults.begin();
  // Three voters can do without one disk at any time.
  const losesDisk = fleet.size >= 3 && size > fleet.size && fleet.initialMembers().length > 1 && random.chance(0.5);
  scale(stage, size);
  const loss = losesDisk && stage.sleep(random.real(0, 10_000)).then(() => fleet.loseDisk(random.pick(fleet.wanted)));
  await Promise.all([roll(stage), loss]);
}

async function resizeAndReturn(stage: Stage): Promise<void> {
  const { fleet, faults, random, sleep } = stage;
  const { size } = fleet;
  faults.begin();
  scale(stage, random.between(1, size));
  update(stage, must(fleet.wanted.at(-1), "a member"));
  await sleep(random.logReal(500, 30_000));
  scale(stage, size);
  await roll(stage);
}

/** Starts or stops pods all at once, like a StatefulSet with the policy Parallel. */
export function scale({ fleet, world }: Stage, size: number): void {
  world.note("operator", "scales", `from ${fleet.size} to ${size}`);
  fleet.size = size;
  for (const pod of fleet.pods) {
    if (pod.number > size) fleet.switchOff(pod);
    else if (!pod.isOn) fleet.switchOn(pod);
  }
}

/** A rolling update, from the last pod to the first. */
export async function roll(stage: Stage): Promise<void> {
  for (const pod of [...stage.fleet.wanted.toReversed(), ...stage.fleet.standby]) {
    update(stage, pod);
    await until(
      stage,
      `${pod.name} is ready in a rolling update`,
      () => !!pod.process?.server && !pod.process.isStopping,
    );
  }
}

function update({ fleet }: Stage, pod: Pod): void {
  if (pod.size !== fleet.size) pod.process?.stop();
  pod.size = fleet.size;
}

/** With --cluster-size the member returns by itself. Otherwise it needs a restart, or an empty disk if the cluster has grown. */
async function removeMember(stage: Stage): Promise<void> {
  const { fleet, faults, random, setup, sleep } = stage;
  const needsEmptyDisk = setup.flags === "plain" && fleet.size > setup.founders;
  const pod = random.pick(fleet.wanted);
  const id = must(pod.process?.server, "a whole cluster").memberId;
  faults.begin();
  await remove(stage, pod, id);
  if (random.chance(0.3)) await fleet.loseStore(pod);
  if (setup.flags !== "plain") return;
  await sleep(random.real(0, 8_000));
  if (needsEmptyDisk) await emptyDisks(stage, [pod], leavesInitialMember(stage, [pod]));
  else pod.process?.stop();
}

/** The operator repeats `member remove` until it has worked. */
export async function remove(stage: Stage, pod: Pod, id: bigint): Promise<void> {
  const { fleet, random, sleep } = stage;
  const knows = ({ process }: Pod): boolean => process?.server?.state.cluster.isRemoved(id) === true;
  await until(stage, `${pod.name} is removed`, async () => {
    const removal = random.pick(fleet.wanted).process?.server?.membership.remove(id, PATIENT);
    await Promise.race([removal, sleep(5_000)]).catch((error: unknown) => {
      if (!(error instanceof ApiError)) throw error;
    });
    return fleet.wanted.some((other) => other !== pod && knows(other));
  });
  stage.world.note(pod.name, "was removed by the operator");
}

async function move(stage: Stage): Promise<void> {
  const { fleet, faults, random, sleep } = stage;
  faults.begin();
  await sleep(random.real(0, 2_000));
  for (const pod of choose(stage, 1, fleet.size)) changeAddress(stage, pod);
  if (fleet.size >= 3 && random.chance(0.3)) await fleet.loseStore(random.pick(fleet.wanted));
}

/** Processes that start from now on have the new address in --join. */
export function changeAddress(
  { world, network }: Stage,
  pod: Pod,
  url = peerUrl(pod.number, Math.ceil(world.now)),
): void {
  pod.process?.end("kill");
  pod.url = url;
  world.note(pod.name, "gets the address", url);
  network.namesChanged();
}

/** The process has an empty disk or a copy of the member's, and its own peer URL or that of the member. */
async function startTwin(stage: Stage): Promise<void> {
  const { fleet, hardware, random, world, network } = stage;
  const pod = random.pick(fleet.members);
  const machine = new Machine(TWIN_HOST, hardware, random.split(`twin ${world.now}`));
  if (random.chance(0.5)) machine.disk = pod.copyDisk();
  const url = random.pick([pod.url, peerUrl(TWIN_HOST)]);
  // It misses the member at its start, and meets it later.
  if (url !== pod.url && fleet.size > 1 && random.chance(0.5)) {
    for (const { number } of fleet.all) {
      network.cut(TWIN_HOST, number);
      world.schedule(undefined, 3_000, "fault ends", () => network.mend(TWIN_HOST, number));
    }
  }
  await expectRefusal(stage, machine, fleet.configOf({ ...pod, url }), `the member ${pod.name} already runs`);
}

/** While it is partitioned, a machine bootstraps a cluster of its own. Then it gets its former settings back. */
async function bringOtherData(stage: Stage): Promise<void> {
  const { fleet, faults, random, sleep, fail } = stage;
  const pod = random.pick(fleet.wanted.slice(1));
  const config = fleet.configOf(pod);
  const join = { ...must(config.join, "--join"), founders: [pod.url], standby: [] };
  pod.isOn = false;
  faults.hide(pod);
  fleet.loseDisk(pod);
  const alone = new Process(stage, pod, { ...config, join }, { onFatal: (error) => fail("member", textOf(error)) });
  await sleep(faults.leftMs - 1);
  alone.end("kill");
  await sleep(2);
  await expectToYield(stage, pod, config);
  fleet.loseDisk(pod);
  fleet.switchOn(pod);
}

export async function expectToYield(stage: Stage, machine: Machine, config: Config): Promise<void> {
  const process = new Process(stage, machine, config, {
    onReady: ({ name }) => stage.fail("second life", `${name} serves, and does not yield`),
    onFatal: (error) => stage.fail("member", textOf(error)),
  });
  await until(stage, `${process.name} yields`, () => process.state === "withdrawn");
  stage.world.note(process.name, "has yielded");
  process.end("kill");
}

export async function expectRefusal(
  stage: Stage,
  machine: Machine,
  config: Config,
  ...reasons: string[]
): Promise<void> {
  const reason = reasons.join(", or ");
  const process = new Process(stage, machine, config, {
    onReady: ({ name }) => stage.fail("second life", `${name} serves, instead of the refusal "${reason}"`),
    onFatal: (error) => {
      if (!reasons.some((each) => String(error).includes(each))) stage.fail("member", textOf(error));
    },
  });
  await until(stage, `${process.name} is refused`, () => process.dead);
  stage.world.note(process.name, "is refused", reason);
}
