/**
 * Random schedules: every message may be lost, repeated and overtaken, every write and every applied entry may take its
 * time, members crash and come back with what their disk has, links break, members are added, demoted and removed, the
 * log is trimmed and cut. checker.ts watches. In the end everything is mended, and the cluster must get on.
 *
 * One seed draws everything; a failure names its seed.
 */

import { inspect } from "node:util";
import { expect, test } from "vitest";
import { hasSilentLeader } from "../../raft/election.ts";
import { canPropose, status } from "../../raft/raft.ts";
import type { Input, Message, NodeId, RaftConfig } from "../../raft/types.ts";
import { effort } from "../support/effort.ts";
import { createRandom } from "../support/random.ts";
import { Checker, checkFact } from "./checker.ts";
import type { Cluster, Member } from "./cluster.ts";
import {
  addMember,
  answerLogRead,
  applyNext,
  blankDisk,
  bootstrapDisk,
  compact,
  crash,
  deliver,
  encodeText,
  finishAutomatic,
  finishWrite,
  give,
  leaders,
  linkOf,
  memberOf,
  newCluster,
  pump,
  start,
} from "./cluster.ts";
import { factsOfEvent, factsOfMember } from "./facts.ts";

interface World {
  readonly cluster: Cluster;
  readonly checker: Checker;
  readonly members: readonly Member[];
  readonly random: (n: number) => number;
  readonly changesMembers: boolean;
  /** Members only change between voter and learner, and learners forget a silent leader as replicas do. */
  readonly hasReplicas: boolean;
  readonly answered: { reads: number; readsAtLearners: number };
  counter: number;
}

const isLearner = ({ id, image }: Member): boolean => image.conf.learners.includes(id);

function checkMember(checker: Checker, member: Member): void {
  for (const fact of factsOfMember(member)) checkFact(checker, fact);
}

function createWorld(seed: number, size: number, hasReplicas: boolean): World {
  const random = createRandom(seed).below;
  const checker = new Checker();
  const answered = { reads: 0, readsAtLearners: 0 };
  const cluster: Cluster = newCluster((event) => {
    if (event.kind === "read") answered.reads++;
    if (event.kind === "read" && isLearner(memberOf(cluster, event.id))) answered.readsAtLearners++;
    for (const fact of factsOfEvent(cluster, event)) checkFact(checker, fact);
  });
  const checkQuorum = random(8) > 0;
  // Without check-quorum there is no lease, and a removed member could disturb the others as long as it likes.
  const changesMembers = !hasReplicas && checkQuorum && random(2) === 0;
  const common: Omit<RaftConfig, "id"> = {
    electionTicks: 6,
    heartbeatTicks: 1 + random(2),
    preVote: random(4) > 0,
    checkQuorum,
    maxMessageBytes: 300 + random(1_400),
    maxInflight: 1 + random(4),
    maxInflightBytes: 700 + random(2_800),
    maxCommittedBytes: 300 + random(2_800),
    // Now and then so little that followers, too, are over it much of the time.
    maxUncommittedBytes: random(2) === 0 ? 1 + random(1_100) : 2_800 + random(14_000),
    random,
  };
  const voters = Array.from({ length: size }, (_, at) => BigInt(at + 1));
  const spare = changesMembers ? [BigInt(size + 1), BigInt(size + 2)] : [];
  const bootstrap = random(2) === 0;
  const members = [...voters, ...spare].map((id) => {
    const blank = blankDisk({ voters: bootstrap ? [] : voters, learners: [] });
    const disk = bootstrap && voters.includes(id) ? bootstrapDisk(voters) : blank;
    const member = addMember(cluster, { ...common, id }, disk);
    member.hasBacklog = random(2) === 0;
    return Object.assign(member, { autoPersist: false, autoApply: false, autoRead: false, autoTell: random(2) === 0 });
  });
  return { cluster, checker, members, random, changesMembers, hasReplicas, answered, counter: 0 };
}

function pick<T>(world: World, list: readonly T[]): T | undefined {
  return list[world.random(list.length)];
}

/** Sometimes the member only takes the input, and what follows is asked for later, with others'. */
function within(world: World, member: Member, act: () => void): void {
  member.held = world.random(4) === 0;
  act();
  pump(world.cluster, member);
  checkMember(world.checker, member);
}

function input(world: World, member: Member, given: Input): void {
  within(world, member, () => give(world.cluster, member, given));
}

const MAX_UNDERWAY = 150;

function arrive(world: World, message: Message): void {
  const { cluster } = world;
  const to = cluster.members.get(message.to);
  if (to === undefined) return;
  within(world, to, () => deliver(cluster, message));
  if (message.type === "MsgSnap") report(world, message, to.raft !== undefined);
}

function report(world: World, { from, to }: Message, ok: boolean): void {
  input(world, memberOf(world.cluster, from), { kind: "snapshotReport", to, ok });
}

function moveMessage(world: World): void {
  const { cluster, random } = world;
  const { network } = cluster;
  if (network.length === 0) return;
  // Mostly in order, sometimes not.
  const at = random(3) > 0 ? random(Math.min(3, network.length)) : random(network.length);
  const message = network[at];
  if (message === undefined) return;
  // A repeated MsgProp would be a second proposal, so no transport repeats one.
  const fate = Math.max(random(100), message.type === "MsgProp" ? 4 : 0);
  const overflow = network.length > MAX_UNDERWAY;
  if (fate >= 4 || overflow) network.splice(at, 1);
  const isLost = fate >= 4 && fate < 8;
  if (!isLost && !(overflow && fate < 50)) arrive(world, message);
  else if (message.type === "MsgSnap") report(world, message, false);
}

function propose(world: World, member: Member): void {
  if (member.raft === undefined || !canPropose(member.raft)) return;
  const proposals = Array.from({ length: 1 + world.random(3) }, () => ({
    type: 0 as const,
    data: encodeText(`c${world.counter++}`),
  }));
  input(world, member, { kind: "propose", proposals });
}

function changeMembers(world: World, member: Member): void {
  if (!(world.changesMembers || world.hasReplicas) || member.raft === undefined || !canPropose(member.raft)) return;
  const target = pick(world, world.members);
  const kind = pick(
    world,
    world.hasReplicas ? ["addVoter", "addLearner"] : ["addVoter", "addVoter", "addLearner", "remove"],
  );
  const data = encodeText(`${kind}:${target?.id}`);
  input(world, member, { kind: "propose", proposals: [{ type: 1, data }] });
}

function tick(world: World, member: Member): void {
  input(world, member, { kind: "tick" });
  const { raft } = member;
  if (!world.hasReplicas || raft === undefined || !isLearner(member) || !hasSilentLeader(raft)) return;
  input(world, member, { kind: "gone", node: raft.leader });
}

function read(world: World, member: Member): void {
  const name = `r${world.counter++}`;
  input(world, member, { kind: "readIndex", id: encodeText(name) });
}

function breakLinks(world: World): void {
  const { cluster, members, random } = world;
  cluster.cut.clear();
  const kind = random(4);
  if (kind === 0) return;
  const side = new Set(members.filter(() => random(2) === 0).map((member) => member.id));
  for (const { id: from } of members) {
    for (const { id: to } of members) {
      const apart = kind === 1 ? random(4) === 0 : side.has(from) !== side.has(to);
      if (apart && from !== to) cluster.cut.add(linkOf(from, to));
    }
  }
}

function restart(world: World, member: Member): void {
  member.held = false;
  start(world.cluster, member);
  checkMember(world.checker, member);
}

function cutLog(world: World, member: Member): void {
  const { raft, disk } = member;
  if (raft === undefined) return;
  disk.image = member.image;
  const { applied } = status(raft);
  if (world.random(2) === 0 && disk.image.index > 0 && disk.image.index <= applied) {
    compact(world.cluster, member, Math.max(disk.start.index, disk.image.index - world.random(6)));
  }
  within(world, member, () => give(world.cluster, member, { kind: "trim", index: world.random(applied + 1) }));
}

function stepOnce(world: World): void {
  const { cluster, members, random } = world;
  const member = pick(world, members);
  if (member === undefined) return;
  const anyId = (): NodeId => pick(world, members)?.id ?? member.id;
  const dice = random(1_000);
  if (dice < 460) moveMessage(world);
  else if (dice < 570) tick(world, member);
  else if (dice < 740) finishOne(world, "writes", (it) => finishWrite(cluster, it));
  else if (dice < 850) finishOne(world, "toApply", (it) => applyNext(cluster, it));
  else if (dice < 870) finishOne(world, "toRead", answerLogRead);
  else if (dice < 930) propose(world, member);
  else if (dice < 950) read(world, member);
  else if (dice < 960) changeMembers(world, member);
  else if (dice < 970) cutLog(world, member);
  // A break lasts about as long as it takes to elect another leader, and for that to commit.
  else if (dice < 972) breakLinks(world);
  else if (dice < 975) crash(member);
  else if (dice < 986) restartOne(world);
  else if (dice < 988) member.toRead.shift();
  else if (dice < 992) input(world, member, { kind: "transferLeader", to: anyId() });
  else if (dice < 995) input(world, member, { kind: dice < 994 ? "unreachable" : "gone", node: anyId() });
  else input(world, member, { kind: "campaign" });
}

/** Finishes one piece of waiting work, at a member that has some. */
function finishOne(world: World, queue: "writes" | "toApply" | "toRead", finish: (member: Member) => void): void {
  const busy = world.members.filter((each) => each[queue].length > 0);
  const member = pick(world, busy);
  if (member === undefined) return;
  within(world, member, () => finish(member));
}

function restartOne(world: World): void {
  const down = world.members.filter((each) => each.raft === undefined);
  const member = pick(world, down);
  if (member !== undefined) restart(world, member);
}

/** The membership that the committed entries make, wherever they are applied. */
function votersNow(world: World): readonly NodeId[] {
  const images = world.members.map((member) => member.image).sort((a, b) => b.index - a.index);
  return images[0]?.conf.voters ?? [];
}

/**
 * A removed member is told so by the others' transports, and stops; not before all of them know that it is removed. (Its
 * vote may be needed until then: of two voters, one of which has removed itself and gone, the other may not have heard
 * that it is now alone.)
 */
function isGone(world: World, voters: readonly NodeId[], { id }: Member): boolean {
  return voters.every((voter) => {
    const { conf } = memberOf(world.cluster, voter).image;
    return voter !== id && !conf.voters.includes(id) && !conf.learners.includes(id);
  });
}

const ROUNDS_TO_RECOVER = 400;

/** Mends everything; then the voters must agree on a leader, and on everything. */
function recover(world: World): void {
  const { cluster, members } = world;
  cluster.cut.clear();
  for (const member of members) {
    member.held = false;
    if (member.raft === undefined) restart(world, member);
    Object.assign(member, { autoPersist: true, autoApply: true, autoRead: true, autoTell: true });
    finishAutomatic(cluster, member);
    pump(cluster, member);
    checkMember(world.checker, member);
  }
  let proposedIn = 0;
  for (let round = 0; round < ROUNDS_TO_RECOVER; round++) {
    const voters = votersNow(world);
    for (const member of members) {
      if (isGone(world, voters, member)) crash(member);
      else if (member.raft === undefined) restart(world, member);
      give(cluster, member, { kind: "tick" });
      checkMember(world.checker, member);
    }
    for (let message = cluster.network.shift(); message !== undefined; message = cluster.network.shift()) {
      arriveMended(world, message);
    }
    const leader = leaders(cluster).at(-1);
    if (leader?.raft === undefined || leaders(cluster).length !== 1) continue;
    // A leader that fell may have taken its proposal with it.
    if (proposedIn !== leader.raft.term && canPropose(leader.raft)) {
      proposedIn = leader.raft.term;
      give(cluster, leader, { kind: "propose", proposals: [{ type: 0, data: encodeText(`last${proposedIn}`) }] });
    }
    const up = members.filter((member) => world.hasReplicas || voters.includes(member.id));
    if (proposedIn > 0 && up.every((member) => member.image.commands.at(-1)?.startsWith("last"))) return;
  }
  const view = members.map(({ raft }) => (raft === undefined ? "down" : inspect(status(raft), { depth: 3 })));
  throw new Error(`no progress after everything was mended:\n${view.join("\n")}`);
}

function arriveMended(world: World, message: Message): void {
  const { cluster, checker } = world;
  const to = cluster.members.get(message.to);
  if (to?.raft === undefined) return;
  deliver(cluster, message);
  checkMember(checker, to);
  if (message.type !== "MsgSnap") return;
  const sender = memberOf(cluster, message.from);
  give(cluster, sender, { kind: "snapshotReport", to: message.to, ok: true });
}

const STEPS = 3_000;

function run(seed: number, size: number, hasReplicas = false): World {
  const world = createWorld(seed, size, hasReplicas);
  let at = 0;
  try {
    for (; at < STEPS; at++) stepOnce(world);
    recover(world);
  } catch (cause) {
    throw new Error(`seed ${seed}, ${size} members, step ${at}: ${cause instanceof Error ? cause.stack : cause}`, {
      cause,
    });
  }
  return world;
}

const SEEDS = Number(process.env["RAFT_SEEDS"] ?? effort(20, 120));

for (const size of [3, 5]) {
  test(`${size} members keep Raft's promises under random schedules`, () => {
    const sum = { elections: 0, commits: 0, reads: 0 };
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { checker, answered } = run(seed, size);
      sum.elections += checker.leaderOf.size;
      sum.commits += checker.committed.length;
      sum.reads += answered.reads;
    }
    if (process.env["RAFT_SEEDS"] !== undefined) console.info(size, sum);
    // A schedule in which nothing happens proves nothing.
    expect(sum.elections).toBeGreaterThan(SEEDS * 2);
    expect(sum.commits).toBeGreaterThan(SEEDS * 20);
    expect(sum.reads).toBeGreaterThan(SEEDS);
  });
}

test("members that change between voter and learner keep Raft's promises, and all catch up", () => {
  const sum = { demotions: 0, readsAtLearners: 0 };
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { checker, answered } = run(seed, 3 + (seed % 3), true);
    sum.demotions += checker.committed.filter(({ entry }) => entry.includes("addLearner")).length;
    sum.readsAtLearners += answered.readsAtLearners;
  }
  expect(sum.demotions).toBeGreaterThan(SEEDS);
  expect(sum.readsAtLearners).toBeGreaterThan(SEEDS / 2);
});
