import type { Shares } from "../../../platform/memory/shares.ts";

export interface RenewalHolder {
  /** The requests that the stream has read and not answered. */
  readonly unanswered: number;
  /** Ends the stream, which must then leave the share. */
  refuse(): void;
}

/** A full share is emptied down to this part, so that the search for the largest streams is rare. */
const KEPT_PART = 3 / 4;

/**
 * Limits the memory of all keep-alive streams. An unanswered request takes about 150 bytes, and 200 more while its renewal is in
 * flight. That is a small part of what a waiting read takes, so the limits are multiples of the limit for reads.
 */
export class RenewalShare {
  /** Renewals that the member works on, including those of streams that have ended. */
  inFlight = 0;
  readonly #maxInFlight: number;
  readonly #maxUnanswered: number;
  readonly #holders = new Set<RenewalHolder>();
  #unanswered = 0;

  constructor({ pendingReads }: Pick<Shares, "pendingReads">) {
    this.#maxInFlight = 2 * pendingReads;
    this.#maxUnanswered = 4 * pendingReads;
  }

  /** A stream may have as many renewals in flight as it leaves to the other streams, and at least one. */
  mayStart(ownInFlight: number): boolean {
    return ownInFlight === 0 || ownInFlight < this.#maxInFlight - this.inFlight;
  }

  /** Whether even the first renewal of a stream must fail. Clients cause that if they open and cancel streams in a loop. */
  get isExhausted(): boolean {
    return this.inFlight > this.#maxUnanswered;
  }

  /** Counts a request that `holder` has read. If there are too many, the streams with the most requests end. */
  add(holder: RenewalHolder): void {
    if (holder.unanswered === 1) this.#holders.add(holder);
    if (++this.#unanswered <= this.#maxUnanswered) return;
    for (const largest of [...this.#holders].sort((a, b) => b.unanswered - a.unanswered)) {
      largest.refuse();
      if (this.#unanswered <= KEPT_PART * this.#maxUnanswered) return;
    }
  }

  /** Called after `holder` has answered or dropped a request. */
  remove(holder: RenewalHolder): void {
    this.#unanswered--;
    if (holder.unanswered === 0) this.#holders.delete(holder);
  }
}
