import { commitIndex, isConfirmedBy } from "../../../../raft/raft.ts";
import { type Entry, NONE, type SoftState } from "../../../../raft/types.ts";
import { hexId } from "../../../api/ids.ts";
import type { Env } from "../../../platform/env.ts";
import type { Meter, Sliced } from "../../../platform/scheduling/meter.ts";
import { requestTimeoutMs } from "../../config/config.ts";
import { minLeaseTtlSeconds } from "../../datadir/start/restored-machine.ts";
import type { KnownPeers } from "../../replication/known-peers.ts";
import type { Part } from "../../replication/part.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Scope } from "../../replication/scope.ts";
import type { Applied } from "../../state/machine.ts";
import { sortInSlices } from "../../state/slices.ts";
import { CheckpointRemovals } from "./checkpoint-removals.ts";
import { LastAnswers } from "./last-answers.ts";
import { LeaseCheckpoints } from "./lease-checkpoints.ts";
import { LeaseClock } from "./lease-clock.ts";
import { leaseGuard } from "./lease-guard.ts";
import { LeaseRequests } from "./lease-requests.ts";
import { UnappliedChanges } from "./unapplied-changes.ts";
import { WorkingTime } from "./working-time.ts";

/**
 * The leader is stalled when a tick is this many election timeouts late. The limit must be low: if the event loop is blocked again
 * and again, a renewal that its client sends after an earlier response needs several blocks to reach the leader.
 */
const LATE_ELECTIONS = 0.1;

/** In election timeouts. etcd needs about this long to replace a leader whose process has ended. */
const FAILOVER_OF_ETCD = 1.5;

/** Connects the leases of the state machine with their clock. On the leader, leases are renewed and expire. */
export class LeaseKeeper implements Part {
  readonly clock: LeaseClock;
  readonly requests: LeaseRequests;
  readonly #replicator: Replicator;
  readonly #checkpoints: LeaseCheckpoints | undefined;
  readonly #workingTime: WorkingTime;
  readonly #lastAnswers: LastAnswers;
  readonly #isUnready: () => boolean;
  #promotedTerm = 0;
  /** The other member that this one has followed last, and when it was last heard. */
  #predecessor: { readonly id: bigint; heardAt: number } | undefined;
  /** The commit index at the last tick that moved the clock on. */
  #awaitedIndex = 0;

  /** Leases expire by `clock`. Requests to other members end by `replicator.env`. */
  constructor(replicator: Replicator, clock: Env, peers: KnownPeers, isUnready: () => boolean) {
    const { config, env, scope, log, machine, raft, transport } = replicator;
    this.#replicator = replicator;
    this.#isUnready = isUnready;
    this.#workingTime = new WorkingTime(clock, env, config.heartbeatMs + LATE_ELECTIONS * config.electionMs);
    this.#lastAnswers = new LastAnswers(replicator, peers);
    const removals = new CheckpointRemovals(config.limits.leaseCheckpointsPerEntry, (ids, term) => {
      const checkpoints = ids.map((ID) => ({ ID, remainingTTL: 0 }));
      return replicator.propose({ leaseCheckpoint: { checkpoints } }, leaseGuard(replicator, term, []));
    });
    this.clock = new LeaseClock({
      env: this.#workingTime,
      expiryNow: () => this.#workingTime.expiryNow(),
      scope: scope.child(clock),
      leases: machine.leases,
      electionMs: config.electionMs,
      minTtlSeconds: minLeaseTtlSeconds(config),
      lastAnswers: this.#lastAnswers,
      confirmLeadership: () => replicator.confirmLeadership(),
      revoke: (ID, term) => replicator.propose({ leaseRevoke: { ID } }, leaseGuard(replicator, term, [ID])),
      dropCheckpoint: (id, term) => removals.remove(id, term),
      onRevokeFailed: (id, error) =>
        log.warn(
          { "lease-id": hexId(BigInt.asUintN(64, id)), error: String(error) },
          "failed to revoke an expired lease",
        ),
      observer: replicator.observer,
      limits: config.limits,
    });
    this.#checkpoints = config.leaseCheckpoints ? new LeaseCheckpoints(replicator, this.clock, clock) : undefined;
    const changes = new UnappliedChanges(raft, () => machine.appliedIndex);
    this.requests = new LeaseRequests({
      env,
      scope,
      clock: this.clock,
      leases: machine.leases,
      transport,
      softState: () => replicator.role,
      confirmLeadership: () => replicator.confirmLeadership(),
      lastAnswers: this.#lastAnswers,
      memberId: replicator.memberId,
      isConfirmedBy: (follower, term) => isConfirmedBy(raft, follower, term),
      commitIndex: () => commitIndex(raft),
      // A member that does not lead refuses the request, so it need not search its log.
      changeIndex: (id) => (this.clock.leading ? changes.indexOf(id) : commitIndex(raft)),
      appliedIndex: () => machine.appliedIndex,
      requestTimeoutMs: requestTimeoutMs(config),
    });
  }

  /** See Server.leaseIds. */
  *ids(meter: Meter): Sliced<readonly bigint[]> {
    const byExpiry = yield* this.clock.idsByExpiry(meter);
    if (byExpiry !== undefined) return byExpiry;
    return yield* sortInSlices([...this.#replicator.machine.leases.unsortedIds()], (a, b) => (a < b ? -1 : 1), meter);
  }

  applied({ leases, leaderEntry }: Applied, entry: Entry): void {
    if (leases.length > 0) this.clock.applied(leases);
    const { role, term } = this.#replicator.role;
    // Only once per term: another empty entry must not restart the time of every lease.
    if (!leaderEntry || role !== "leader" || term !== entry.term || term === this.#promotedTerm) return;
    this.#promotedTerm = term;
    this.clock.promote(term, this.#savedMs());
    this.#predecessor = undefined;
  }

  /**
   * How much sooner than with etcd this member has replaced a leader whose process has ended. The leases get that time, because a
   * client with only the address of that leader needs as long as with etcd to come back.
   */
  #savedMs(): number {
    const { env, config, transport } = this.#replicator;
    const predecessor = this.#predecessor;
    if (predecessor === undefined || transport.activeSince(predecessor.id) !== undefined) return 0;
    return Math.max(0, predecessor.heardAt + FAILOVER_OF_ETCD * config.electionMs - env.now());
  }

  /**
   * A renewal may have to wait until an entry is applied. Later responses on its stream wait too, and some clients
   * renew a lease only after its last response. So the leader is stalled while the apply is.
   */
  ticked(): void {
    const { env, config, machine, raft } = this.#replicator;
    if (this.#predecessor?.id === raft.leader)
      this.#predecessor.heardAt = env.now() - raft.electionElapsed * config.heartbeatMs;
    this.#lastAnswers.ticked();
    if (machine.appliedIndex < this.#awaitedIndex) return;
    // If the leader is not ready, no member is. A balancer then lets no renewal through.
    if (this.#replicator.isLeader && this.#isUnready()) return;
    this.#awaitedIndex = commitIndex(raft);
    this.#workingTime.awake();
  }

  /** Revokes the leases whose time is over, without the delay for recent stalls. Tests call it after they have moved the clock. */
  expire(): Promise<void> {
    this.#workingTime.endDelay();
    return this.clock.expire();
  }

  lead(term: Scope): void {
    this.#checkpoints?.lead(term);
  }

  roleChanged({ role, term, leader }: SoftState): void {
    if (role !== "leader" && leader !== NONE) this.#predecessor = { id: leader, heardAt: this.#replicator.env.now() };
    if (role !== "leader") {
      // A member that withdraws may no longer belong to the cluster's timeline.
      if (this.clock.leading && term === this.#promotedTerm && !this.#replicator.withdrawn.aborted)
        this.#lastAnswers.give();
      else this.#lastAnswers.drop();
      this.clock.demote();
    }
    this.requests.leaderChanged();
  }

  stop(): void {
    this.clock.demote();
  }
}
