import { matchOf } from "../../../../../raft/raft.ts";
import { NONE, type SoftState } from "../../../../../raft/types.ts";
import { ApiError } from "../../../../api/errors.ts";
import { hexId } from "../../../../api/ids.ts";
import type { Leadership } from "../../../replication/leadership.ts";
import type { Part } from "../../../replication/part.ts";
import type { Replicator } from "../../../replication/replicator.ts";
import type { Scope } from "../../../replication/scope.ts";
import type { Applied } from "../../../state/machine.ts";
import { announcementOf } from "../../announcement.ts";
import { Ability } from "./ability.ts";
import { Setbacks } from "./setbacks.ts";
import { DEFAULT_PRIORITY, type Standing } from "./standing.ts";
import { Standings } from "./standings.ts";

/** A successor must have been able to lead for this many election timeouts. A leader with priority 0 is less patient. */
const USUAL_WAIT = 5;
const SHORT_WAIT = 1;
/** A leader that an operator has chosen ignores the priorities for this time. */
const HOLD_MS = 600_000;
/** The election timeouts that `set-voters` gets to demote the former leader. */
const DEMOTION_WAIT = 60;
/** A member that flaps is a worse successor than any other, except for those with priority 0 and those that are unable to lead. */
const RANK_OF_FLAPPING = 0.5;
const RANK_OF_UNABLE = -1;

/** Implements --leader-priority: the leader transfers the leadership to a voter with a higher one. Elections know no priorities. */
export class Priorities implements Part {
  readonly standings: Standings;
  readonly #replicator: Replicator;
  /** Ends before the handover of a stop. */
  readonly #scope: Scope;
  readonly #leadership: Leadership;
  readonly #ability: Ability;
  readonly #setbacks: Setbacks;
  /** On the leader: at how many checks in a row each voter had the entries that were committed at the check before. */
  readonly #checksPassed = new Map<bigint, number>();
  #commitAtCheck = 0;
  #checkAt = Number.NEGATIVE_INFINITY;
  #lastLeader = NONE;
  #isReady = false;
  #isHandingOver = false;
  /** The result of the last `move-leader` that this member has served. */
  #chosen: { readonly id: bigint; readonly term: number } | undefined;
  #hold: { readonly term: number; readonly until: number } | undefined;

  constructor(replicator: Replicator, leadership: Leadership, isImpaired: () => boolean) {
    this.#replicator = replicator;
    this.#scope = replicator.scope.child();
    this.#leadership = leadership;
    this.#ability = new Ability(replicator, () => this.#isReady && !this.#scope.hasEnded && !isImpaired());
    this.#setbacks = new Setbacks(replicator.env, replicator.config.electionMs);
    this.standings = new Standings(replicator, {
      ownFor: (receiver) => this.#standingFor(receiver),
      onHeard: ({ chosenTerm }) => {
        if (chosenTerm === replicator.role.term && chosenTerm !== this.#hold?.term) this.#beginHold();
      },
    });
  }

  /** Called when the member begins to serve clients. */
  ready(): void {
    this.#isReady = true;
    this.standings.announce();
  }

  stop(): void {
    this.#scope.end();
    this.standings.announce();
  }

  /** A voter cannot campaign until it has applied a membership change, and more changes often follow. So the wait begins again. */
  applied({ confChange }: Applied): void {
    if (confChange !== undefined) this.#checksPassed.clear();
  }

  roleChanged({ leader }: SoftState): void {
    const { env, config, isLeader, raft } = this.#replicator;
    this.#checksPassed.clear();
    this.#commitAtCheck = raft.log.commit;
    if (isLeader) this.#checkAt = env.now() + config.electionMs;
    const former = this.#lastLeader;
    if (leader === NONE || leader === former) return;
    this.#lastLeader = leader;
    // The standing of a leader that has crashed may have expired.
    const hasMadeWay = this.standings.of(former) !== undefined && this.#priorityOf(leader) > this.#priorityOf(former);
    if (former !== NONE && !hasMadeWay) this.#setbacks.add(former);
  }

  ticked(): void {
    const { env, config, isLeader } = this.#replicator;
    if (env.now() < this.#checkAt) return;
    this.#checkAt = env.now() + config.electionMs;
    this.#ability.check();
    this.#setbacks.forgetOld();
    this.standings.forgetOld();
    this.standings.announce();
    if (!isLeader || !this.standings.hasSeenPriorities) return;
    this.#checkProgress();
    const successor = this.#successor();
    if (successor === undefined || this.#isHandingOver) return;
    this.#isHandingOver = true;
    void this.#handOver(successor).finally(() => {
      this.#isHandingOver = false;
    });
  }

  /** A leader that has to go prefers the voter with the highest rank. Without priorities, all ranks are equal. */
  rankOf(id: bigint): number {
    if (this.#checksPassed.get(id) === 0) return RANK_OF_UNABLE;
    const standing = this.standings.of(id);
    if (standing === undefined) return DEFAULT_PRIORITY;
    const { priority, ableMs } = standing;
    if (ableMs === undefined) return RANK_OF_UNABLE;
    // One setback is usual in a rolling restart.
    const flaps = this.#setbacks.countOf(id) > 1 && !this.#setbacks.hasWaited(id, ableMs, USUAL_WAIT);
    return flaps ? Math.min(priority, RANK_OF_FLAPPING) : priority;
  }

  /** Serves `move-leader`. The new leader gets the notice before the operator gets the response, and may stop this member. */
  async moveAndHold(target: bigint): Promise<void> {
    await this.#leadership.moveTo(target);
    if (!this.standings.hasSeenPriorities) return;
    if (target === this.#replicator.memberId) return this.#beginHold();
    this.#chosen = { id: target, term: this.#replicator.role.term };
    await this.standings.exchange(target);
  }

  /** For a leader that is about to become a replica. The leadership does not return to it, but may move among the other voters. */
  moveBeforeDemotion(target: bigint): Promise<void> {
    this.#ability.decline(DEMOTION_WAIT * this.#replicator.config.electionMs);
    return this.#leadership.moveTo(target);
  }

  #beginHold(): void {
    const { env, log, role } = this.#replicator;
    this.#hold = { term: role.term, until: env.now() + HOLD_MS };
    log.info({ minutes: HOLD_MS / 60_000 }, "leader priorities are suspended after move-leader");
  }

  #standingFor(receiver: bigint): Standing {
    const { memberId, config } = this.#replicator;
    return {
      member: hexId(memberId),
      priority: config.leaderPriority,
      ableMs: this.#ability.measureMs(),
      unreached: this.#unreached(),
      chosenTerm: this.#chosen?.id === receiver ? this.#chosen.term : undefined,
    };
  }

  #unreached(): string[] {
    const { raft, memberId, transport } = this.#replicator;
    return raft.voters.filter((id) => id !== memberId && transport.activeSince(id) === undefined).map(hexId);
  }

  #priorityOf(id: bigint): number {
    const { memberId, config } = this.#replicator;
    return id === memberId ? config.leaderPriority : (this.standings.of(id)?.priority ?? DEFAULT_PRIORITY);
  }

  #checkProgress(): void {
    const { progress, commit } = this.#replicator.status();
    for (const { id, match } of progress) {
      const keepsUp = match >= this.#commitAtCheck && this.#replicator.transport.activeSince(id) !== undefined;
      this.#checksPassed.set(id, keepsUp ? (this.#checksPassed.get(id) ?? 0) + 1 : 0);
    }
    this.#commitAtCheck = commit;
  }

  /** The voter to which this member should transfer the leadership now. */
  #successor(): bigint | undefined {
    const { env, raft } = this.#replicator;
    const { leadership } = raft;
    if (leadership === undefined || !this.#isReady || this.#scope.hasEnded) return undefined;
    if (leadership.transferee !== NONE || leadership.pendingConfIndex > raft.log.applied) return undefined;
    if (this.#hold?.term === raft.term && env.now() < this.#hold.until) return undefined;
    const preferred = raft.voters.filter((id) => this.#isPreferred(id));
    return preferred.sort((a, b) => this.#priorityOf(b) - this.#priorityOf(a))[0];
  }

  #isPreferred(id: bigint): boolean {
    const { leaderPriority } = this.#replicator.config;
    const standing = this.standings.of(id);
    if (standing?.ableMs === undefined || standing.priority <= leaderPriority) return false;
    // A voter that does not reach the new leader could no longer serve its clients.
    const cutsOff = standing.unreached.some((voter) => !this.#unreached().includes(voter));
    if (cutsOff && leaderPriority > 0) return false;
    const wait = leaderPriority === 0 ? SHORT_WAIT : USUAL_WAIT;
    return (this.#checksPassed.get(id) ?? 0) >= wait && this.#setbacks.hasWaited(id, standing.ableMs, wait);
  }

  /** A transfer that fails blocks all writes for an election timeout. So the successor is tested and asked once more. */
  async #handOver(id: bigint): Promise<void> {
    const replicator = this.#replicator;
    if (!(await this.#storesNewEntry(id)) || !(await this.standings.exchange(id))) return this.#setbacks.add(id);
    if (this.#successor() !== id) return;
    const fields = {
      to: hexId(id),
      priority: this.#priorityOf(id),
      "local-priority": replicator.config.leaderPriority,
    };
    replicator.log.info(fields, "handing leadership over to a member with a higher priority");
    await this.#leadership.transferTo(id);
    if (replicator.role.leader !== id) this.#setbacks.add(id);
  }

  /** Commits an entry that changes nothing. In an idle cluster, only this shows that the disks of the voter and of a majority work. */
  async #storesNewEntry(id: bigint): Promise<boolean> {
    const { env, log, config, machine, raft } = this.#replicator;
    try {
      await this.#replicator.propose({ clusterMemberAttrSet: announcementOf(this.#replicator) });
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      log.debug({ to: hexId(id), error: error.message }, "could not prepare a transfer of the leadership");
      return false;
    }
    const { appliedIndex } = machine;
    const hasEntry = (): boolean => (matchOf(raft, id) ?? 0) >= appliedIndex;
    const end = env.now() + config.electionMs / 2;
    while (!hasEntry() && env.now() < end && !this.#scope.hasEnded) await this.#scope.sleep(config.heartbeatMs / 4);
    return hasEntry();
  }
}
