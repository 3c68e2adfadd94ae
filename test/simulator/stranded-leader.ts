/** A scenario in which a leader is partitioned from most of its voters, but still reaches its learners. */
import { majority } from "../../raft/quorum.ts";
import { calls, membersCall } from "./calls.ts";
import { isLogged } from "./checkers/placement.ts";
import { readKind } from "./checkers/reads.ts";
import type { Counter } from "./collections.ts";
import { cut } from "./faults/links.ts";
import type { Operation } from "./history.ts";
import { describeRequest } from "./operation-text.ts";
import { Random } from "./random.ts";
import { peerUrl } from "./sim-network.ts";
import type { Simulation } from "./simulation.ts";
import type { Plan, StrandedLeaders } from "./swarm.ts";
import type { ScriptedClient } from "./workload.ts";

/** One plan in this many is this scenario. */
const ONE_IN = 20;
/** All times are in election timeouts. The leader notices the cut at its second check, and its clock may be slow. */
const STEPS_DOWN_WITHIN = 2.5;
/** For steps that this scenario only waits for. */
const PATIENCE = 120;
const POLL = 0.25;

type Deps = Simulation & { readonly client: ScriptedClient; readonly checked: Counter };

export function sometimesWithStrandedLeaders(plan: Plan): Plan {
  const isChosen = new Random(plan.seed).split("has stranded leaders").chance(1 / ONE_IN);
  return isChosen && plan.slowLeaders === undefined ? withStrandedLeaders(plan) : plan;
}

/** Keeps only faults that excuse no delay. Of two voters, neither side has a majority. */
export function withStrandedLeaders(plan: Plan): Plan {
  return {
    ...plan,
    // With two learners, the side of the leader is a majority of all members.
    strandedLeaders: { leaders: 4, learners: 2 },
    members: new Random(plan.seed).split("voters").pick([2, 3, 3, 5]),
    faults: plan.faults.filter((fault) => ["duplicate", "reorder", "clockJump"].includes(fault)),
    origin: "empty",
    membership: undefined,
    users: undefined,
    losesMajority: false,
    distance: Math.min(plan.distance, 0.05),
    workload: { ...plan.workload, clients: 4, thinkMs: 500, watchStreamMs: 8_000, leaseSeconds: 20 },
  };
}

/** Adds the learners, and cuts off one leader after the other. */
export async function strandLeaders(deps: Deps, { leaders, learners }: StrandedLeaders): Promise<void> {
  const { cluster, client } = deps;
  for (let added = 0; added < learners; added++) {
    const leader = await whole(deps);
    const { number } = cluster.add();
    const addition = membersCall({ kind: "members", change: "add", peerURL: peerUrl(number), isLearner: true });
    await until(deps, `member ${number} is added`, async () => {
      await client.send(leader, addition);
      return cluster.roster.isMember(number);
    });
  }
  for (let left = leaders; left > 0; left--) await strand(deps, await whole(deps));
}

/**
 * Checks that during the cut:
 *
 * - the leader steps down in time, and no member on its side leads again;
 * - no request that needs a majority succeeds on that side;
 * - the learners still serve serializable reads;
 * - the other voters accept a write, if they are a majority.
 */
async function strand(deps: Deps, leader: number): Promise<void> {
  const { plan, world, history, cluster, client, random, counts, checked } = deps;
  const { voters, learners } = cluster.roster.newest;
  const others = random.shuffled(voters.filter((voter) => voter !== leader));
  const side = [leader, ...others.splice(0, majority(voters.length) - 2), ...learners];
  const ID = BigInt(Math.ceil(world.now));
  await client.send(leader, calls.grant({ ID, TTL: plan.workload.leaseSeconds }));

  counts.add("leader cut off with its learners");
  const note = (detail: string): void => world.note("fault", "stranded leader", detail);
  const mend = cut({ ...deps, note }, side, "|", others);
  const onEnd = world.trace.observer?.faultLasts();
  const first = history.operations.length;
  const lasts = STEPS_DOWN_WITHIN + random.real(0.5, 4);
  for (let passed = 0; passed < lasts; passed += POLL) {
    const member = random.pick([leader, random.pick(side)]);
    void client.put(member);
    void client.send(member, calls.range(client.requests.readRange("now")));
    void client.send(member, calls.txn(client.requests.conditions()));
    void client.keepAlive(member, [ID]);
    const leading = side.find((number) => leads(deps, number));
    if (leading !== undefined && passed >= STEPS_DOWN_WITHIN) {
      fail(deps, `member ${leading} leads after ${passed} election timeouts without a majority of voters`);
    }
    await sleep(deps, POLL);
  }
  checked.add("stranded leader: step-downs");
  for (const learner of learners) {
    const read = calls.range({ key: "k", rangeEnd: "l", serializable: true });
    await until(deps, `learner ${learner} serves a read`, async () => (await client.send(learner, read)).kind === "ok");
    checked.add("stranded leader: reads at its learners");
  }
  if (others.length >= majority(voters.length)) {
    await until(deps, "the others accept a write", async () => (await client.put(random.pick(others))).kind === "ok");
  }
  for (const { member, request, outcome } of history.operations.slice(first).filter(needsMajority)) {
    if (!side.includes(member)) continue;
    checked.add("stranded leader: requests that need a majority");
    if (outcome.kind === "ok") fail(deps, `member ${member} answers without a majority: ${describeRequest(request)}`);
  }
  mend?.();
  onEnd?.();
}

function needsMajority(operation: Operation): boolean {
  return isLogged(operation) || readKind(operation) === "linearizable" || operation.request.kind === "leaseKeepAlive";
}

function leads({ cluster }: Deps, number: number): boolean {
  const server = cluster.machines[number - 1]?.life?.member?.server;
  return server !== undefined && server.status().leader === server.memberId;
}

/** Resolves with the leader when all members have caught up, and follow it. */
async function whole(deps: Deps): Promise<number> {
  const { cluster } = deps;
  const goal = cluster.roster.appliedIndex;
  let leader = 0;
  await until(deps, "all members follow one leader", () => {
    leader = cluster.leader()?.number ?? 0;
    return cluster.machines.every(({ life }) => {
      const status = life?.isServing ? life.member?.server.status() : undefined;
      const isCurrent = (life?.booted?.machine.appliedIndex ?? 0) >= goal;
      return leader !== 0 && isCurrent && cluster.roster.numberOf(status?.leader ?? 0n) === leader;
    });
  });
  return leader;
}

async function until(deps: Deps, goal: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
  const limitMs = PATIENCE * deps.plan.electionMs;
  const limit = deps.world.schedule(undefined, limitMs, "patience", () => fail(deps, `waited in vain until ${goal}`));
  while (!(await isDone())) await sleep(deps, POLL);
  limit.cancel();
}

function sleep({ world, plan }: Deps, elections: number): Promise<void> {
  return world.delay(undefined, elections * plan.electionMs, "episode");
}

function fail(deps: Deps, message: string): void {
  deps.fail("stranded leader", message);
}
