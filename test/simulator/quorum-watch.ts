import { majority } from "../../raft/quorum.ts";
import { haveSameItems } from "./collections.ts";
import type { Machine } from "./machine.ts";
import type { Life } from "./member-life.ts";
import { currentProgram } from "./program.ts";
import type { Simulation } from "./simulation.ts";

/**
 * A member counts as better than a slow leader when it has been well for this many election timeouts. It reports its delays for
 * five, and a question that the leader has asked meanwhile may stay unanswered for five more.
 */
const STEADY_ELECTIONS = 11;

function isWell({ diskState, clock }: Machine, now: number): boolean {
  const { slowFactor, stalledUntil, full, failSync, failStoreFlush, storeDelayMs, storeHangs, crashAt } = diskState;
  const isSlow = slowFactor !== 1 || storeDelayMs > 0 || storeHangs || clock.starvedMs > 0 || clock.isInLongEntry;
  const isTrapped = crashAt !== undefined || diskState.storeTrap !== undefined;
  return !isSlow && stalledUntil <= now && !full && !failSync && !failStoreFlush && !isTrapped;
}

/**
 * Records which members could lead: the running voters that can exchange messages in both directions with a quorum of
 * such voters. Records them again whenever a life or a link among them changes, because that restarts the time for an
 * election.
 */
export class QuorumWatch {
  readonly #deps: Simulation;
  #last = "";
  /** The followers of `#steadyFor` that are well and connected to it, and since when. */
  #steadySince = new Map<Life, number>();
  #steadyFor: Life | undefined;

  constructor(deps: Simulation) {
    this.#deps = deps;
  }

  update(): void {
    const { cluster, network, history } = this.#deps;
    const members = this.#able();
    const lives = members.map((number) => cluster.machines[number - 1]?.life?.number);
    const cuts = members.map((a) => members.filter((b) => network.isCut(a, b)));
    const mark = JSON.stringify([members, lives, cuts, cluster.roster.newest.voters]);
    if (mark === this.#last) return;
    this.#last = mark;
    const hasNewcomer = members.some((number) => !cluster.machines[number - 1]?.life?.hasSeenLeader);
    const mayWait = hasNewcomer && members.length < cluster.roster.newest.voters.length;
    history.world({ kind: "quorum", members, mayWait });
  }

  #able(): number[] {
    const { plan, world, cluster, network } = this.#deps;
    const steadyBefore = this.#steadySince;
    this.#steadySince = new Map();
    if (!network.isCalm || 3 * network.weather.meanMs > plan.heartbeatMs) return [];
    // Late messages of a deposed leader let its followers wait for more.
    if (network.awaitsDelayed) return [];
    // Without pre-vote, a voter whose log is too short to win can campaign and thereby delay the others. That can
    // happen more often than any fixed number of timeouts. The end of the run still requires a leader.
    if (!plan.preVote) return [];
    const { machines, roster } = cluster;
    const { voters } = roster.newest;
    const quorum = majority(voters.length);
    const { now } = world;
    const leader = cluster.leader();
    const isUp = leader?.life !== undefined && leader.life.heldUntil <= now;
    const awake = machines.filter(
      ({ number, life }) => voters.includes(number) && life?.member && life.heldUntil <= now,
    );
    const able = awake.filter((machine) => isWell(machine, now)).map(({ number }) => number);
    // A member that has not applied the newest membership counts votes by an older one. The time begins when it has
    // applied it.
    if (able.some((number) => !haveSameItems(voters, roster.applied.get(number)?.voters ?? voters))) return [];
    const connected = this.#connected(able, quorum);
    this.#noteSteady(leader, connected, steadyBefore);
    // An impaired member cannot be elected, but it may remain leader. So there may be a leader that is not in the list.
    if (isUp && !isWell(leader, now)) return this.#mustResign(leader, quorum) ? connected : [];
    // The same applies to a leader that members of a quorum hear although they are impaired.
    if (!isUp || connected.includes(leader.number)) return connected;
    return awake.filter(({ number }) => network.isConnected(leader.number, number)).length >= quorum ? [] : connected;
  }

  /** Members of the released version do not report their delays. */
  #noteSteady(leader: Machine | undefined, connected: readonly number[], before: ReadonlyMap<Life, number>): void {
    const { world, cluster, network } = this.#deps;
    const isSameLeader = leader?.life === this.#steadyFor;
    this.#steadyFor = leader?.life;
    if (leader === undefined) return;
    for (const { number, life, program } of cluster.machines) {
      if (life === undefined || life === leader.life || program !== currentProgram) continue;
      if (!connected.includes(number) || !network.isConnected(leader.number, number)) continue;
      this.#steadySince.set(life, (isSameLeader ? before.get(life) : undefined) ?? world.now);
    }
  }

  /** Whether a write of the leader hangs while a majority is better. slow-leader.ts checks the other kinds of slowness. */
  #mustResign({ life, program, diskState, durable }: Machine, quorum: number): boolean {
    const { now } = this.#deps.world;
    const committed = life?.member?.server.status().raftIndex ?? 0;
    if (program !== currentProgram || diskState.stalledUntil <= now || committed <= durable.lastIndex) return false;
    const steadyMs = STEADY_ELECTIONS * this.#deps.plan.electionMs;
    const steady = [...this.#steadySince.values()].filter((since) => now - since >= steadyMs);
    return steady.length >= quorum && life?.isStopping === false;
  }

  /** Those members that reach a quorum of members that do so, too. */
  #connected(members: readonly number[], quorum: number): number[] {
    let able = [...members];
    for (;;) {
      const left = able.filter((a) => able.filter((b) => this.#deps.network.isConnected(a, b)).length >= quorum);
      if (left.length === able.length) return left;
      able = left;
    }
  }
}
