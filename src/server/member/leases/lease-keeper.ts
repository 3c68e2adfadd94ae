import { lastIndex } from "../../../../raft/log.ts";
import { commitIndex, isConfirmedBy } from "../../../../raft/raft.ts";
import type { Entry, SoftState } from "../../../../raft/types.ts";
import { hexId } from "../../../api/ids.ts";
import type { Env } from "../../../platform/env.ts";
import type { Meter, Sliced } from "../../../platform/scheduling/meter.ts";
import { requestTimeoutMs } from "../../config/config.ts";
import { minLeaseTtlSeconds } from "../../datadir/start/restored-machine.ts";
import type { Part } from "../../replication/part.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Scope } from "../../replication/scope.ts";
import type { Applied } from "../../state/machine.ts";
import { sortInSlices } from "../../state/slices.ts";
import { CheckpointRemovals } from "./checkpoint-removals.ts";
import { LeaseCheckpoints } from "./lease-checkpoints.ts";
import { LeaseClock } from "./lease-clock.ts";
import { leaseGuard } from "./lease-guard.ts";
import { LeaseRequests } from "./lease-requests.ts";
import { Pauses } from "./pauses.ts";
import { UnappliedChanges } from "./unapplied-changes.ts";

/** Connects the leases of the state machine with their clock. On the leader, leases are renewed and expire. */
export class LeaseKeeper implements Part {
  readonly clock: LeaseClock;
  readonly requests: LeaseRequests;
  readonly #replicator: Replicator;
  readonly #checkpoints: LeaseCheckpoints | undefined;
  readonly #pauses: Pauses;
  readonly #failsReadiness: () => boolean;
  #promotedTerm = 0;
  /** The term in the log before that of the applied entries. */
  #previousTerm: number | undefined;
  /** The commit index at the last tick that was not part of a pause. */
  #awaitedIndex = 0;

  /** Leases expire by `clock`. Requests to other members end by `replicator.env`. */
  constructor(replicator: Replicator, clock: Env, failsReadiness: () => boolean) {
    const { config, env, scope, log, machine, raft, transport } = replicator;
    this.#replicator = replicator;
    this.#failsReadiness = failsReadiness;
    this.#pauses = new Pauses(clock, env, config);
    const removals = new CheckpointRemovals(config.limits.leaseCheckpointsPerEntry, (ids, term) => {
      const checkpoints = ids.map((ID) => ({ ID, remainingTTL: 0 }));
      return replicator.propose({ leaseCheckpoint: { checkpoints } }, leaseGuard(replicator, term, []));
    });
    this.clock = new LeaseClock({
      env: { now: () => this.#pauses.now(), scheduler: env.scheduler },
      expiryNow: () => this.#pauses.expiryNow(),
      scope: scope.child(clock),
      leases: machine.leases,
      electionMs: config.electionMs,
      minTtlSeconds: minLeaseTtlSeconds(config),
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
    this.#checkpoints = config.leaseCheckpoints === "off" ? undefined : new LeaseCheckpoints(replicator, this.clock);
    const changes = new UnappliedChanges(raft, () => machine.appliedIndex);
    this.requests = new LeaseRequests({
      env,
      scope,
      clock: this.clock,
      leases: machine.leases,
      transport,
      softState: () => replicator.role,
      confirmLeadership: () => replicator.confirmLeadership(),
      memberId: replicator.memberId,
      isConfirmedBy: (follower, term) => isConfirmedBy(raft, follower, term),
      commitIndex: () => commitIndex(raft),
      lastIndex: () => lastIndex(raft.log),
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

  applying({ term }: Entry): void {
    const { appliedTerm, cluster } = this.#replicator.machine;
    // Before 3.6, this member's store may come from a program that did not store the removal of a checkpoint.
    if (term !== appliedTerm) this.#previousTerm = cluster.isAtLeast(3, 6) ? appliedTerm : undefined;
  }

  applied({ leases, leaderEntry }: Applied, entry: Entry): void {
    if (leases.length > 0) this.clock.applied(leases);
    const { role, term } = this.#replicator.role;
    // Only once per term: another empty entry must not restart the time of every lease.
    if (!leaderEntry || role !== "leader" || term !== entry.term || term === this.#promotedTerm) return;
    this.#promotedTerm = term;
    this.clock.promote(term, this.#previousTerm);
    // The checkpoints of the previous term mean nothing to the next leader.
    void this.#checkpoints?.store();
  }

  /**
   * A renewal may have to wait until an entry is applied. Later responses on its stream wait too, and some clients
   * renew a lease only after its last response. So a delay of the apply counts as a pause of the leader.
   */
  ticked(): void {
    const { machine, raft, isLeader } = this.#replicator;
    // If the leader is not ready, usually no member is. A balancer then lets no renewal through, and none waits to be read afterwards.
    if (isLeader && this.#failsReadiness()) {
      this.#pauses.stop();
      return;
    }
    this.#pauses.resume();
    if (machine.appliedIndex < this.#awaitedIndex) return;
    this.#awaitedIndex = commitIndex(raft);
    this.#pauses.awake();
  }

  /**
   * Revokes the leases whose time is over, without the delay for recent pauses, and stores the checkpoints of the others. Tests call
   * it after they have moved the clock.
   */
  async expire(): Promise<void> {
    this.#pauses.forget();
    await this.clock.expire();
    await this.#checkpoints?.store();
  }

  lead(term: Scope): void {
    this.#checkpoints?.lead(term);
  }

  roleChanged({ role }: SoftState): void {
    if (role !== "leader") this.clock.demote();
    this.requests.leaderChanged();
  }

  stop(): void {
    this.clock.demote();
  }
}
