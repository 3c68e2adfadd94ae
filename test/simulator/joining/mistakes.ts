/** Mistakes of operators with disks and addresses. Afterwards the operator does only what the messages of the members advise. */
import { must } from "../../../raft/assert.ts";
import { majority } from "../../../raft/quorum.ts";
import { textOf } from "../supervisor.ts";
import { changeAddress, choose, type Episode, expectRefusal, leavesInitialMember, roll, scale } from "./episodes.ts";
import type { Pod } from "./fleet.ts";
import { cloneWhileDown } from "./late-original.ts";
import { HEAL, Process } from "./process.ts";
import { MAX_MEMBERS } from "./scene.ts";
import { startSecondCluster } from "./second-cluster.ts";
import { converge, type Stage, until, writeAt } from "./stage.ts";

export const MISTAKES: readonly Episode[] = [
  { name: "disk set back", minMembers: 3, play: rollBackMinority, sign: /is set back/ },
  {
    name: "set back to before a growth",
    minMembers: 1,
    maxMembers: MAX_MEMBERS - 1,
    play: rollBackBeforeGrowth,
    sign: /is set back/,
  },
  { name: "set back while another is down", minMembers: 3, play: fork, sign: /has withdrawn from its branch/ },
  { name: "cloned disk", minMembers: 3, play: cloneDisk, sign: /is refused .* already runs/ },
  { name: "clone while its original is down", minMembers: 2, play: cloneWhileDown, sign: /is refused .* already runs/ },
  { name: "swapped disks", minMembers: 2, play: swapDisks, sign: /swaps the disks/ },
  {
    name: "swapped addresses",
    minMembers: 2,
    play: async (stage) => void rotateAddresses(stage),
    sign: /gets the address/,
  },
  { name: "swapped addresses and a lost disk", minMembers: 3, play: swapAndLoseDisk, sign: /loses its disk/ },
  { name: "reused address", minMembers: 2, play: reuseAddress, sign: /gets the address/ },
  { name: "second cluster", minMembers: 3, play: startSecondCluster, sign: /m7\.1 +is ready/ },
];

/** Takes snapshots of the disks. Returns the function that starts the machines from them, after they were powered off. */
export function snapshot({ fleet, world }: Stage, pods: readonly Pod[]): () => void {
  const copies = pods.map((pod) => [pod, pod.copyDisk()] as const);
  return () => {
    for (const [pod, disk] of copies) {
      pod.disk = disk;
      world.note(pod.name, "is set back");
      fleet.switchOn(pod);
    }
  };
}

/** Afterwards a majority has every write without these pods. So nothing may be lost, whatever their disks have when they return. */
async function continueWithout(stage: Stage, pods: readonly Pod[]): Promise<void> {
  const { fleet } = stage;
  for (const pod of pods) fleet.powerOff(pod);
  await writeAt(
    stage,
    fleet.wanted.filter(({ isOn }) => isOn),
  );
}

async function rollBackMinority(stage: Stage): Promise<void> {
  const { fleet, faults, random } = stage;
  const pods = choose(stage, 1, fleet.size - majority(fleet.size));
  const rollBack = snapshot(stage, pods);
  if (random.chance(0.3)) rotateAddresses(stage);
  else faults.begin();
  await converge(stage, "a snapshot of disks");
  await continueWithout(stage, pods);
  faults.begin();
  rollBack();
}

async function rollBackBeforeGrowth(stage: Stage): Promise<void> {
  const { fleet, faults, ledger, random, setup } = stage;
  const resizeTo = async (size: number): Promise<void> => {
    scale(stage, size);
    await roll(stage);
    await converge(stage, `a change to ${size} members`);
  };
  if (setup.flags !== "plain" && random.chance(0.5)) await resizeTo(1);
  const wasAlone = fleet.size === 1;
  const pod = random.pick(fleet.wanted);
  const rollBack = snapshot(stage, [pod]);
  faults.begin();
  await resizeTo(random.between(Math.max(3, fleet.size + 1), MAX_MEMBERS));
  await continueWithout(stage, [pod]);
  rollBack();
  if (!wasAlone) return faults.begin();
  if (random.chance(0.6)) {
    await until(stage, `${pod.name} heals`, () => ["healing", "serving"].includes(pod.process?.state ?? ""));
    return faults.begin();
  }
  // The only voter of its data cannot know better while it reaches no other member. It must withdraw when it does.
  ledger.branch = [pod];
  faults.hide(pod);
  faults.begin();
  await endBranch(stage, [pod]);
}

/**
 * 1. The members `behind` go down, and the others take writes.
 * 2. The members `ahead` go down, and the rest is rolled back to step 1.
 * 3. The members `behind` return. With the rest, they are a majority that lacks those writes, and may use their term again.
 * 4. The members `ahead` return.
 */
async function fork(stage: Stage): Promise<void> {
  const { fleet, faults, ledger, random, sleep } = stage;
  const rest = random.shuffled(fleet.wanted);
  const minority = fleet.size - majority(fleet.size);
  const [behind, ahead] = [rest.splice(0, minority), rest.splice(0, minority)];
  ahead.push(...fleet.standby);
  const rollBack = snapshot(stage, rest);
  ledger.branch = [...ahead, ...rest];
  await continueWithout(stage, behind);
  await sleep(random.logReal(100, 5_000));
  for (const pod of [...ahead, ...rest]) fleet.powerOff(pod);
  ledger.branch = [];
  rollBack();
  for (const pod of behind) fleet.switchOn(pod);
  await writeAt(stage, [...behind, ...rest]);
  faults.begin();
  await sleep(random.logReal(100, 10_000));
  for (const pod of ahead) fleet.switchOn(pod);
  await endBranch(stage, ahead);
}

/** The operator heals each member that withdraws, as its message advises. */
async function endBranch(stage: Stage, pods: readonly Pod[]): Promise<void> {
  const { fleet, faults, ledger, checked, sleep } = stage;
  await sleep(faults.leftMs);
  for (const pod of pods) {
    const hasWithdrawn = (): boolean => pod.process?.state === "withdrawn" && !pod.process.isStopping;
    await until(stage, `${pod.name} leaves its branch`, () => hasWithdrawn() || ledger.isCurrent(pod.process));
    if (!hasWithdrawn()) continue;
    checked.add("withdrawals");
    stage.world.note(pod.name, "has withdrawn from its branch");
    fleet.switchOff(pod);
    await until(stage, `${pod.name} has stopped`, () => pod.process === undefined);
    await healByCommand(stage, pod, fleet.initialMembers());
    fleet.switchOn(pod);
  }
  ledger.branch = [];
  await converge(stage, "the end of a branch");
  ledger.branch = undefined;
}

/** If neither the data nor --join names another member, `quorate heal` advises adding their peer URLs. */
async function healByCommand(stage: Stage, pod: Pod, listed: Pod[]): Promise<void> {
  const { fleet, fail } = stage;
  let needsUrls = false;
  const onFatal = (error: unknown): void => {
    needsUrls = listed.length === 1 && String(error).includes("add their peer URLs");
    if (!needsUrls) fail("member", `quorate heal: ${textOf(error)}`);
  };
  const command = new Process(stage, pod, fleet.configOf(pod, listed), { onFatal }, HEAL);
  await until(stage, `quorate heal has ended on ${pod.name}`, () => command.dead);
  if (needsUrls) await healByCommand(stage, pod, fleet.wanted);
}

/** A machine gets a copy of the disk of a running member. The refusal advises an empty disk. */
async function cloneDisk(stage: Stage): Promise<void> {
  const { fleet, faults, random } = stage;
  const [pod, original] = choose(stage, 2, 2) as [Pod, Pod];
  fleet.powerOff(pod);
  pod.disk = original.copyDisk();
  if (random.chance(0.5)) faults.hide(pod);
  // A clone that does not reach its original sees that its own name is another member's.
  const reasons = [`the member ${original.name} already runs`, `seem to be those of ${pod.name}`];
  await expectRefusal(stage, pod, fleet.configOf(pod), ...reasons);
  if (leavesInitialMember(stage, [pod])) faults.begin();
  fleet.loseDisk(pod);
  fleet.switchOn(pod);
}

/** Neither member takes the name of the other, so the operator swaps the disks back. */
async function swapDisks(stage: Stage): Promise<void> {
  const { fleet, faults, world } = stage;
  const [a, b] = choose(stage, 2, 2) as [Pod, Pod];
  for (const pod of [a, b]) fleet.powerOff(pod);
  [a.disk, b.disk] = [b.disk, a.disk];
  world.note("operator", "swaps the disks", `of ${a.name} and ${b.name}`);
  for (const pod of [a, b]) await expectRefusal(stage, pod, fleet.configOf(pod), `seem to be those of ${pod.name}`);
  [a.disk, b.disk] = [b.disk, a.disk];
  faults.begin();
  for (const pod of [a, b]) fleet.switchOn(pod);
}

/** Each of two or more pods gets the address of the next one. */
function rotateAddresses(stage: Stage): Pod[] {
  const pods = choose(stage, 2, stage.fleet.size);
  const urls = pods.map(({ url }) => url);
  stage.faults.begin();
  for (const [position, pod] of pods.entries()) changeAddress(stage, pod, urls[(position + 1) % urls.length]);
  if (pods.length >= 3) stage.checked.add("rotations of three or more addresses");
  return pods;
}

async function swapAndLoseDisk(stage: Stage): Promise<void> {
  const { fleet, random, sleep } = stage;
  const pod = rotateAddresses(stage).find((each) => leavesInitialMember(stage, [each]));
  if (random.chance(0.5)) await sleep(random.logReal(100, 10_000));
  fleet.loseDisk(must(pod, "a pod that is not the only founder"));
}

/** A member takes the address of one that is down, which returns at a new address. */
async function reuseAddress(stage: Stage): Promise<void> {
  const { fleet, faults, random } = stage;
  const [pod, heir] = choose(stage, 2, 2) as [Pod, Pod];
  const { url } = pod;
  faults.begin();
  fleet.powerOff(pod);
  changeAddress(stage, pod);
  changeAddress(stage, heir, url);
  await stage.sleep(random.logReal(100, 15_000));
  fleet.switchOn(pod);
}
