import { majority } from "../../raft/quorum.ts";
import { calls } from "./calls.ts";
import type { Machine } from "./machine.ts";
import type { Life } from "./member-life.ts";
import { Random } from "./random.ts";
import { NO_FAULTS } from "./sim-disk.ts";
import type { Simulation } from "./simulation.ts";
import type { Plan } from "./swarm.ts";
import type { ScriptedClient } from "./workload.ts";

/** What happens to the leader. In the first four, it is the only slow member. */
export const EPISODES = [
  "log hangs",
  "log is slow",
  "store hangs",
  "loop is blocked",
  "all logs are slow",
  "all stores hang",
  "too few are well",
  "leader is paused",
  "quorum is late",
] as const;
export type Episode = (typeof EPISODES)[number];

/** All times are in election timeouts. A member is fit again five of them after its trouble. */
const REST = 7;
/** From the start of the trouble to a new leader. */
const REPLACED_WITHIN = 3;
/** In addition, if the transfer fails: its timeout, that of the followers, and an election with a split vote. */
const FAILED_TRANSFER = 6;
/** For steps that this scenario only waits for. */
const PATIENCE = 60;

const LEASES = 18;
/** The client renews the other leases only when it has the responses for this many. The leader cannot see that they wait. */
const RENEWED_FIRST = 16;

/** One plan in this many is a scenario with slow leaders. */
const ONE_IN = 20;

export function sometimesWithSlowLeaders(plan: Plan): Plan {
  return new Random(plan.seed).split("has slow leaders").chance(1 / ONE_IN) ? withSlowLeaders(plan) : plan;
}

/** Replaces the faults of the plan by these episodes. Other faults would excuse almost any behaviour of a leader. */
export function withSlowLeaders(plan: Plan, episodes: readonly Episode[] = EPISODES): Plan {
  const { workload, heartbeatMs } = plan;
  return {
    ...plan,
    slowLeaders: new Random(plan.seed).split("episodes").shuffled([...episodes]),
    faults: [],
    members: Math.min(plan.members, 5),
    origin: "empty",
    membership: undefined,
    users: undefined,
    tinyLimits: false,
    windowEntries: 1_000,
    electionMs: 10 * heartbeatMs,
    distance: Math.min(plan.distance, 0.05),
    storeFlushMs: Math.min(plan.storeFlushMs, 20),
    workload: {
      ...workload,
      clients: 2,
      thinkMs: 1_000,
      keys: 40,
      maxValueBytes: 2_000,
      watchStreamMs: 8_000,
      leaseSeconds: 1,
      mix: { ...workload.mix, leaseRevoke: 0 },
    },
  };
}

type SlowLeaderDeps = Simulation & { readonly client: ScriptedClient };

/**
 * Makes the leader slow in one way after the other, while a client writes and renews leases. Checks that:
 *
 * - a leader with a slow disk is replaced in time if a majority of the others is well, also if its transfer fails;
 * - it does not lead again before it has recovered, while a fit member can;
 * - it stays if no majority is better;
 * - no lease is lost.
 */
export class SlowLeaders {
  readonly #deps: SlowLeaderDeps;
  /** In the order of their renewals. */
  readonly #leases: bigint[] = [];
  #episode: Episode | undefined;
  /** Counts up when the faults end, which stops those that repeat themselves. */
  #healings = 0;
  #isOver = false;

  constructor(deps: SlowLeaderDeps) {
    this.#deps = deps;
  }

  async run(episodes: readonly Episode[]): Promise<void> {
    await this.#rested();
    const ttl = await this.#keepLeases();
    this.#repeat(0.25, (member) => void this.#deps.client.put(member));
    for (const episode of episodes) {
      const leader = await this.#rested();
      const { world, counts } = this.#deps;
      this.#episode = episode;
      counts.add(`slow leader: ${episode}`);
      world.note("fault", episode, leader.name);
      await this.#play(episode, leader, ttl);
    }
    await this.#rested();
    this.#isOver = true;
  }

  /** `ttl`: that of the leases. */
  async #play(episode: Episode, leader: Life, ttl: number): Promise<void> {
    const { cluster, random, world, onChange } = this.#deps;
    const { electionMs, syncMs, members } = this.#deps.plan;
    const { machine } = leader;
    const others = random.shuffled(cluster.machines.filter((other) => other !== machine));
    const lasts = ttl * random.real(1.5, 3) + 1;
    // The shortest sync takes half of the mean.
    const slow = { slowFactor: (random.real(2.5, 4) * electionMs) / syncMs };
    const hanging = { stalledUntil: Infinity };
    const alone = (): Promise<void> => (members === 1 ? this.#stays(lasts) : this.#isReplaced(leader, lasts));
    switch (episode) {
      case "log hangs":
      case "log is slow":
        this.#impair([machine], episode === "log hangs" ? hanging : slow);
        return await alone();
      case "store hangs":
        await this.#fillStage([machine], leader);
        return await alone();
      case "loop is blocked":
        this.#blockRepeatedly(leader);
        await this.#sleep(lasts);
        return this.#heal();
      case "all logs are slow":
        this.#impair(cluster.machines, random.pick([slow, hanging]));
        return await this.#stays(lasts);
      case "all stores hang":
        await this.#fillStage(cluster.machines, leader);
        // The stage of the leader may be full first. The others are really better until theirs are full, too.
        await this.#until("full stages", () => cluster.machines.every(({ life }) => hasFullStage(life)));
        this.#holdRenewals(machine.number);
        await this.#sleep(3);
        return await this.#stays(lasts);
      case "too few are well":
        this.#impair([machine, ...others.slice(majority(members) - 1)], hanging);
        return await this.#stays(lasts);
      case "leader is paused":
        world.hold(leader, lasts * electionMs);
        onChange();
        await this.#sleep(lasts);
        return this.#heal();
      case "quorum is late":
        return await this.#confirmLate(leader);
    }
  }

  async #isReplaced(former: Life, lasts: number): Promise<void> {
    const { cluster, network, random, counts } = this.#deps;
    const { preVote, members } = this.#deps.plan;
    let bound = REPLACED_WITHIN;
    if (preVote && random.chance(0.3)) {
      counts.add("slow leader: its transfer fails");
      network.loses = ({ type }) => type === "MsgTimeoutNow";
      bound += FAILED_TRANSFER;
    }
    const leads = (): boolean => cluster.leader() === former.machine;
    if (!(await this.#happens(bound, () => !leads() && cluster.leader() !== undefined))) {
      this.#fail(`${former.name} is not replaced within ${bound} election timeouts`);
    }
    if (await this.#happens(lasts, leads)) this.#fail(`${former.name} leads again, and is as slow as before`);
    this.#heal();
    // Of three members, the only fit one may lose its first attempt by chance.
    if (preVote && members === 5) await this.#killSuccessor(former);
  }

  /** The former leader is fast again, but not for long enough. */
  async #killSuccessor(former: Life): Promise<void> {
    const { cluster, counts } = this.#deps;
    await this.#sleep(1);
    cluster.leader()?.life?.end({ kind: "kill" });
    // Its last messages arrive and are written. A member with a longer log may be the only one that can win.
    await this.#sleep(0.1);
    const lengths = new Set(cluster.machines.flatMap(({ life, durable }) => (life ? [durable.lastIndex] : [])));
    const winner = cluster.leader() ?? (await this.#until("a leader", () => cluster.leader()));
    if (lengths.size > 1 || former.dead) return;
    counts.add("slow leader: election before its recovery");
    if (winner === former.machine) this.#fail(`${former.name} leads before it has recovered, although others are fit`);
  }

  async #stays(lasts: number): Promise<void> {
    const { cluster } = this.#deps;
    const leader = cluster.leader();
    if (await this.#happens(lasts, () => cluster.leader() !== leader)) {
      this.#fail(`member ${leader?.number} gives up the leadership, although no majority is better`);
    }
    this.#heal();
  }

  #impair(machines: readonly Machine[], change: Partial<Machine["diskState"]>): void {
    for (const { diskState } of machines) Object.assign(diskState, change);
    this.#deps.onChange();
  }

  /** A store that hangs holds up nobody until too many changes are staged. */
  async #fillStage(machines: readonly Machine[], leader: Life): Promise<void> {
    this.#impair(machines, { storeHangs: true });
    await this.#until("a full stage", () => hasFullStage(leader));
    // The flush may begin only now.
    await this.#sleep(0.1);
  }

  /** No block is long enough for the followers to miss the leader. */
  #blockRepeatedly(life: Life): void {
    const { world, random, onChange } = this.#deps;
    const { electionMs, turnMs } = this.#deps.plan;
    const healings = this.#healings;
    const block = (): void => {
      if (healings !== this.#healings) return;
      const milliseconds = random.real(0.4, 0.6) * electionMs;
      world.hold(life, milliseconds);
      onChange();
      world.schedule(undefined, milliseconds, "goes on", onChange);
      world.schedule(undefined, milliseconds + random.real(5, 15) + 5 * turnMs, "block", block);
    };
    block();
  }

  #heal(): void {
    const { cluster, network } = this.#deps;
    this.#healings++;
    network.loses = undefined;
    this.#impair(cluster.machines, NO_FAULTS);
  }

  /** A renewal arrives just in time, and the leader is confirmed only after the end of the time-to-live. */
  async #confirmLate({ machine }: Life): Promise<void> {
    const { id, ttl } = await this.#grant(machine.number);
    await this.#sleep(ttl - 0.3);
    this.#deps.network.loses = ({ type }) => type === "MsgHeartbeatResp" || type === "MsgAppResp";
    void this.#renew(machine.number, [id]);
    await this.#sleep(0.6);
    this.#heal();
  }

  /** Resolves with their time-to-live. */
  async #keepLeases(): Promise<number> {
    const first = await this.#grant(1);
    const ids = this.#leases;
    ids.push(first.id);
    this.#repeat(first.ttl / 4, (member) => void this.#renewAll(member));
    while (ids.length < LEASES) ids.push((await this.#grant(1)).id);
    return first.ttl;
  }

  /**
   * Grants the first lease again. Until that entry is applied and fails, the renewal of this lease waits, and so do the later
   * responses on its stream.
   */
  #holdRenewals(member: number): void {
    void this.#deps.client.send(member, calls.grant({ ID: this.#leases[0] as bigint, TTL: 600 }));
  }

  /** The time-to-live is the shortest that members allow. */
  async #grant(member: number): Promise<{ readonly id: bigint; readonly ttl: number }> {
    // The id may be in use, or the client may give up too soon.
    for (let attempt = 0; attempt < 20; attempt++) {
      const outcome = await this.#deps.client.grant(member);
      if (outcome.kind !== "ok" || outcome.response.kind !== "leaseGrant") continue;
      return { id: outcome.response.id, ttl: (outcome.response.ttlSeconds * 1_000) / this.#deps.plan.electionMs };
    }
    throw new Error(`member ${member} grants no lease, although there is no fault`);
  }

  async #renewAll(member: number): Promise<void> {
    const isAnswered = await this.#renew(member, this.#leases.slice(0, RENEWED_FIRST));
    const others = this.#leases.slice(RENEWED_FIRST);
    if (isAnswered && others.length > 0) await this.#renew(member, others);
  }

  /** Resolves with whether all renewals were answered. */
  async #renew(member: number, ids: readonly bigint[]): Promise<boolean> {
    const outcomes = await this.#deps.client.keepAlive(member, ids);
    for (const outcome of outcomes) {
      if (outcome.kind !== "ok" || outcome.response.kind !== "leaseKeepAlive") continue;
      const { id, ttlSeconds } = outcome.response;
      if (ttlSeconds <= 0) this.#fail(`lease ${id} is lost, although its client asked for renewals in time`);
    }
    return outcomes.every(({ kind }) => kind === "ok");
  }

  /** Does not wait for responses. Avoids members that are down or paused, if there are others. */
  #repeat(every: number, ask: (member: number) => void): void {
    if (this.#isOver) return;
    const { world, cluster, random } = this.#deps;
    const awake = cluster.machines.filter(({ life }) => life?.isServing === true && life.heldUntil <= world.now);
    ask(random.pick(awake.length > 0 ? awake : cluster.machines).number);
    world.schedule(undefined, every * this.#deps.plan.electionMs, "scripted client", () => this.#repeat(every, ask));
  }

  /** Resolves with the leader when all members serve clients and are fit. */
  async #rested(): Promise<Life> {
    const { cluster } = this.#deps;
    await this.#until("all members", () => cluster.machines.every(({ life }) => life?.isServing));
    await this.#sleep(REST);
    return await this.#until("a leader", () => cluster.leader()?.life);
  }

  async #until<T>(what: string, find: () => T | undefined | false): Promise<T> {
    await this.#happens(PATIENCE, () => Boolean(find()));
    const found = find();
    if (found === undefined || found === false) throw new Error(`${this.#episode}: waited in vain for ${what}`);
    return found;
  }

  async #happens(elections: number, isSo: () => boolean): Promise<boolean> {
    const { world } = this.#deps;
    const end = world.now + elections * this.#deps.plan.electionMs;
    while (!isSo() && world.now < end) await this.#sleep(0.05);
    return isSo();
  }

  #sleep(elections: number): Promise<void> {
    return this.#deps.world.delay(undefined, elections * this.#deps.plan.electionMs, "episode");
  }

  #fail(message: string): void {
    this.#deps.fail("slow leader", `${this.#episode}: ${message}`);
  }
}

function hasFullStage(life: Life | undefined): boolean {
  return life?.booted !== undefined && life.booted.backend.stagedBytes >= life.config.limits.stagedBytes;
}
