import { PATIENT } from "../../../api/call-limits.ts";
import type { Replicator } from "../../replication/replicator.ts";

/** A member that has had no leader, or was paused, for this many election timeouts may have missed commits. */
const OUTDATED_ELECTIONS = 3;

/** Entries have no time. A member applies them when they are committed, except while it catches up after it was down or partitioned. */
export class CommitTimes {
  readonly #replicator: Replicator;
  readonly #outdatedAfterMs: number;
  /** When the member last knew that it is current (env.now()). */
  #currentAt = Number.NEGATIVE_INFINITY;
  #isAsking = false;

  constructor(replicator: Replicator) {
    this.#replicator = replicator;
    this.#outdatedAfterMs = OUTDATED_ELECTIONS * replicator.config.electionMs;
  }

  /** Returns the earliest time at which an entry can have been committed that is applied at `time`, which is `now`. */
  earliest(time: number, now: number): number {
    const sinceCurrentMs = now - this.#currentAt;
    return sinceCurrentMs <= this.#outdatedAfterMs
      ? time
      : Math.max(0, Math.floor(time - sinceCurrentMs - this.#outdatedAfterMs));
  }

  /** Called once per heartbeat interval. */
  tick(): void {
    const { env, role, reads } = this.#replicator;
    if (role.leader === 0n || this.#isAsking) return;
    if (env.now() - this.#currentAt <= this.#outdatedAfterMs) {
      this.#currentAt = env.now();
      return;
    }
    this.#isAsking = true;
    const onCurrent = (): void => {
      this.#currentAt = env.now();
    };
    void reads
      .barrier(PATIENT)
      // After a failure, the next tick asks again.
      .then(onCurrent, () => undefined)
      .finally(() => {
        this.#isAsking = false;
      });
  }
}
