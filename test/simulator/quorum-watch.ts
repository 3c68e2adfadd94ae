import { majority } from "../../raft/quorum.ts";
import type { Cluster } from "./cluster.ts";
import type { History } from "./history.ts";
import type { Machine } from "./machine.ts";
import type { Life } from "./member-life.ts";
import { currentProgram } from "./program.ts";
import type { Network } from "./sim-network.ts";
import type { Plan } from "./swarm.ts";
import type { World } from "./world.ts";

/**
 * A member counts as better than a slow leader when it has been well for this many election timeouts. It reports its delays for
 * five, and a question that the leader has asked meanwhile may stay unanswered for five more.
 */
const STEADY_ELECTIONS = 11;

function isWell({ diskState, clock }: Machine, now: number): boolean {
  const { slowFactor, stalledUntil, full, failSync, failStoreFlush, storeDelayMs, storeHangs, crashAt } = diskState;
  const isSlow = slowFactor !== 1 || storeDelayMs > 0 || storeHangs || clock.starvedMs > 0;
  const isTrapped = crashAt !== undefined || diskState.storeTrap !== undefined;
  return !isSlow && stalledUntil <= now && !full && !failSync && !failStoreFlush && !isTrapped;
}

function isSame(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((number) => b.includes(number));
}

/**
 * Records which members could lead: the running voters that can exchange messages in both directions with a quorum of
 * such voters. Records them again whenever a life or a link among them changes, because that restarts the time for an
 * election.
 */
export class QuorumWatch {
  readonly #world: World;
  readonly #cluster: Cluster;
  readonly #network: Network;
  readonly #history: History;
  readonly #heartbeatMs: number;
  readonly #preVote: boolean;
  readonly #electionMs: number;
  #last = "";
  /** The followers of `#steadyFor` that are well and connected to it, and since when. */
  #steadySince = new Map<Life, number>();
  #steadyFor: Life | undefined;

  constructor(world: World, cluster: Cluster, network: Network, history: History, plan: Plan) {
    this.#world = world;
    this.#cluster = cluster;
    this.#network = network;
    this.#history = history;
    this.#heartbeatMs = plan.heartbeatMs;
    this.#electionMs = plan.electionMs;
    this.#preVote = plan.preVote;
  }

  update(): void {
    const members = this.#able();
    const lives = members.map((number) => this.#cluster.machines[number - 1]?.life?.number);
    const cuts = members.map((a) => members.filter((b) => this.#network.isCut(a, b)));
    const mark = JSON.stringify([members, lives, cuts, this.#cluster.roster.newest.voters]);
    if (mark === this.#last) return;
    this.#last = mark;
    this.#history.world({ kind: "quorum", members });
  }

  #able(): number[] {
    const steadyBefore = this.#steadySince;
    this.#steadySince = new Map();
    const { drop, delay, meanMs } = this.#network.weather;
    if (drop > 0 || delay > 0 || this.#network.isLagging || 3 * meanMs > this.#heartbeatMs) return [];
    // Late messages of a deposed leader let its followers wait for more.
    if (this.#network.awaitsDelayed) return [];
    // Without pre-vote, a voter whose log is too short to win can campaign and thereby delay the others. That can
    // happen more often than any fixed number of timeouts. The end of the run still requires a leader.
    if (!this.#preVote) return [];
    const { machines, roster } = this.#cluster;
    const { voters } = roster.newest;
    const quorum = majority(voters.length);
    const { now } = this.#world;
    const leader = this.#cluster.leader();
    const isUp = leader?.life !== undefined && leader.life.heldUntil <= now;
    const able = machines
      .filter((machine) => {
        const { number, life } = machine;
        return voters.includes(number) && life?.member !== undefined && life.heldUntil <= now && isWell(machine, now);
      })
      .map(({ number }) => number);
    // A member that has not applied the newest membership counts votes by an older one. The time begins when it has
    // applied it.
    if (able.some((number) => !isSame(voters, roster.appliedBy(number)?.voters ?? voters))) return [];
    const connected = this.#connected(able, quorum);
    this.#noteSteady(leader, connected, steadyBefore);
    // An impaired member cannot be elected, but it may remain leader. So there may be a leader that is not in the list.
    if (isUp && !isWell(leader, now)) return this.#mustResign(leader, quorum) ? connected : [];
    // The same applies to a leader that members of a quorum hear although they are impaired.
    if (isUp && !connected.includes(leader.number) && this.#heardBy(leader, voters) >= quorum) return [];
    return connected;
  }

  /** Members of the released version do not report their delays. */
  #noteSteady(leader: Machine | undefined, connected: readonly number[], before: ReadonlyMap<Life, number>): void {
    const isSameLeader = leader?.life === this.#steadyFor;
    this.#steadyFor = leader?.life;
    if (leader === undefined) return;
    for (const { number, life, program } of this.#cluster.machines) {
      if (life === undefined || life === leader.life || program !== currentProgram) continue;
      if (!connected.includes(number) || !this.#network.isConnected(leader.number, number)) continue;
      this.#steadySince.set(life, (isSameLeader ? before.get(life) : undefined) ?? this.#world.now);
    }
  }

  /** Whether a write of the leader hangs while a majority is better. slow-leader.ts checks the other kinds of slowness. */
  #mustResign({ life, program, diskState, durable }: Machine, quorum: number): boolean {
    const { now } = this.#world;
    const committed = life?.member?.server.status().raftIndex ?? 0;
    if (program !== currentProgram || diskState.stalledUntil <= now || committed <= durable.lastIndex) return false;
    const steady = [...this.#steadySince.values()].filter(
      (since) => now - since >= STEADY_ELECTIONS * this.#electionMs,
    );
    return steady.length >= quorum && life?.isStopping === false;
  }

  /**
   * The running voters that can exchange messages with it in both directions, including itself. Some of them may be
   * impaired.
   */
  #heardBy(leader: Machine, voters: readonly number[]): number {
    const { now } = this.#world;
    return this.#cluster.machines.filter(
      ({ number, life }) =>
        voters.includes(number) &&
        life?.member !== undefined &&
        life.heldUntil <= now &&
        (number === leader.number || this.#network.isConnected(leader.number, number)),
    ).length;
  }

  /** Those members that reach a quorum of members that do so, too. */
  #connected(members: readonly number[], quorum: number): number[] {
    let able = [...members];
    for (;;) {
      const left = able.filter((a) => able.filter((b) => a === b || this.#network.isConnected(a, b)).length >= quorum);
      if (left.length === able.length) return left;
      able = left;
    }
  }
}
