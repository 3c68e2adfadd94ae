import type { Deadline } from "./deadline.ts";

/** Each revoke is checked against those before it (lease-guard.ts), so a much larger batch would take long. */
const BATCH_LEASES = 128;

/**
 * Revokes the expired leases for which a renewal waits, ahead of the other expired leases. A stream answers in order. If one
 * renewal waited for thousands of revokes, the client would get no answer for its other leases, and give them up.
 */
export class AwaitedRevokes {
  readonly #isConfirmed: () => Promise<boolean>;
  readonly #revoke: (deadline: Deadline) => Promise<void>;
  readonly #waiting = new Set<Deadline>();

  /** Neither function may reject. */
  constructor(isConfirmed: () => Promise<boolean>, revoke: (deadline: Deadline) => Promise<void>) {
    this.#isConfirmed = isConfirmed;
    this.#revoke = revoke;
  }

  add(deadline: Deadline): void {
    const isIdle = this.#waiting.size === 0;
    this.#waiting.add(deadline);
    if (isIdle) void this.#revokeAll();
  }

  async #revokeAll(): Promise<void> {
    while (this.#waiting.size > 0) {
      // Chosen first, because the confirmation must begin after each of these leases has expired.
      const batch: Deadline[] = [];
      for (const deadline of this.#waiting) if (batch.push(deadline) === BATCH_LEASES) break;
      if (!(await this.#isConfirmed())) {
        // The scans find these leases too.
        this.#waiting.clear();
        return;
      }
      await Promise.all(batch.map(this.#revoke));
      for (const deadline of batch) this.#waiting.delete(deadline);
    }
  }
}
