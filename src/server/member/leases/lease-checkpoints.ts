import { errors } from "../../../api/errors.ts";
import { Job } from "../../../platform/scheduling/job.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Scope } from "../../replication/scope.ts";
import { markedCheckpoint } from "./checkpoint-marks.ts";
import type { LeaseClock } from "./lease-clock.ts";
import { leaseGuard } from "./lease-guard.ts";

/**
 * Stores the remaining time of long leases now and then, so that a new leader does not count it from the start (L-10).
 */
export class LeaseCheckpoints {
  readonly #replicator: Replicator;
  readonly #clock: LeaseClock;
  #term: Scope | undefined;

  constructor(replicator: Replicator, clock: LeaseClock) {
    this.#replicator = replicator;
    this.#clock = clock;
  }

  lead(term: Scope): void {
    this.#term = term;
    term.every(this.#replicator.config.limits.leaseCheckpointScanMs, () => this.store());
  }

  /** Stores the checkpoints that are due. Never rejects. */
  async store(): Promise<void> {
    if (this.#term === undefined) return;
    await this.#storeIn(this.#term).catch((error: unknown) => {
      if (error === errors.notLeader || error === errors.stopped) return;
      this.#replicator.log.warn({ error: String(error) }, "failed to store the remaining time of leases");
    });
  }

  async #storeIn(term: Scope): Promise<void> {
    const { config, env, machine } = this.#replicator;
    // Before 3.6, members do not store checkpoints on disk. After a restart, a member would forget a checkpoint that others still
    // have, and would not remove it for a renewal.
    if (!machine.cluster.isAtLeast(3, 6)) return;
    const { leaseCheckpointSeconds, leaseCheckpointsPerEntry } = config.limits;
    const ids: bigint[] = [];
    const job = new Job(env.scheduler.lanes.leases);
    for (const id of this.#clock.withoutCheckpoint(leaseCheckpointSeconds, job)) {
      if (id === undefined) await job.nextSlice();
      else ids.push(id);
      if (term.hasEnded) return;
      if (ids.length >= leaseCheckpointsPerEntry) await this.#propose(ids.splice(0));
    }
    await this.#propose(ids);
  }

  async #propose(ids: readonly bigint[]): Promise<void> {
    const { config, role } = this.#replicator;
    const plain = this.#clock.createCheckpoints(ids, config.limits.leaseCheckpointSeconds);
    if (plain.length === 0) return;
    const checkpoints =
      config.leaseCheckpoints === "as etcd"
        ? plain
        : plain.map(({ ID, remainingTTL }) => ({ ID, remainingTTL: markedCheckpoint(remainingTTL, role.term) }));
    const guard = leaseGuard(
      this.#replicator,
      role.term,
      checkpoints.map(({ ID }) => ID),
    );
    await this.#replicator.propose({ leaseCheckpoint: { checkpoints } }, guard).catch((error: unknown) => {
      // One of the leases was replaced. The next scan finds the others again.
      if (error !== errors.leaseNotFound) throw error;
    });
  }
}
