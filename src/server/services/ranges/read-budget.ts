import { assert } from "../../../../raft/assert.ts";
import { ApiError, Code } from "../../../api/errors.ts";
import type { MemoryPressure } from "../../../platform/memory/pressure.ts";
import { refuseIfLarge } from "../guards/memory-refusal.ts";

const readTooLarge = (limit: number): ApiError =>
  new ApiError(
    Code.ResourceExhausted,
    `quorate: the result of this read is too large (more than ${limit} bytes): read it in pieces, with limits, or give this member more memory`,
  );
const tooManyReads = (limit: number): ApiError =>
  new ApiError(
    Code.ResourceExhausted,
    `quorate: the running reads of this member need too much memory (more than ${limit} bytes): try again later, or read ` +
      "in pieces, with limits",
  );

export interface ReadShare {
  /** Counts more bytes. Throws an ApiError, and counts nothing, if a limit would be exceeded. */
  charge(bytes: number): void;
  /**
   * Like `charge`, but a queued read first waits while a quarter of the limit is held. The oldest queued read never
   * waits, so no read starves. If the signal is aborted meanwhile, rejects with its reason.
   */
  reserve(bytes: number, signal: () => AbortSignal): Promise<void>;
  release(bytes: number): void;
  /** Leaves the queue, before the read waits for its client. */
  dequeue(): void;
  /** Releases all bytes that are still counted. */
  close(): void;
}

interface Waiting {
  readonly share: ReadShare;
  readonly bytes: number;
  /** Counts the bytes at once, before another read can get the same room. */
  readonly admit: () => void;
}

/** Limits the memory of concurrent reads. A read that would exceed the limit fails. One read may use half of it. */
export class ReadBudget {
  readonly #limit: number;
  readonly #pressure: MemoryPressure | undefined;
  #held = 0;
  /** The queued reads, the oldest first. */
  readonly #queued = new Set<ReadShare>();
  #waiting: Waiting[] = [];

  constructor(limitBytes: number, pressure?: MemoryPressure) {
    this.#pressure = pressure;
    this.#limit = limitBytes;
  }

  get heldBytes(): number {
    return this.#held;
  }

  /** Above this, queued reads wait. */
  get sharedBytes(): number {
    return (this.#pressure?.allowed(this.#limit) ?? this.#limit) / 4;
  }

  /** Small reads pass the large ones that wait, as long as the oldest keeps its half. */
  #isSmall(bytes: number): boolean {
    return bytes <= this.#limit / 64 && this.#held + bytes <= this.#limit / 2;
  }

  /** A read that waits for its client must not be queued: all newer reads would wait for that client, too. */
  open(isQueued: boolean): ReadShare {
    let own = 0;
    const share: ReadShare = {
      reserve: (bytes, signal) =>
        isQueued && !this.#isSmall(own + bytes) && !this.#mayAdmit(share, bytes)
          ? this.#wait(share, bytes, signal())
          : chargeOrReject(share, bytes),
      charge: (bytes) => {
        if (own + bytes > this.#limit / 2) throw readTooLarge(this.#limit / 2);
        if (this.#held + bytes > this.#limit) throw tooManyReads(this.#limit);
        if (this.#pressure?.isRefusing) refuseIfLarge(this.#pressure, own + bytes);
        own += bytes;
        this.#held += bytes;
      },
      release: (bytes) => {
        assert(bytes <= own, "a read released more memory than it had counted");
        own -= bytes;
        this.#held -= bytes;
        this.#wake();
      },
      dequeue: () => {
        this.#queued.delete(share);
        this.#wake();
      },
      close: () => {
        this.#held -= own;
        own = 0;
        this.#queued.delete(share);
        this.#wake();
      },
    };
    if (isQueued) this.#queued.add(share);
    return share;
  }

  #wait(share: ReadShare, bytes: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        this.#waiting = this.#waiting.filter((other) => other !== waiting);
        reject(signal.reason);
      };
      const admit = (): void => {
        signal.removeEventListener("abort", leave);
        resolve(chargeOrReject(share, bytes));
      };
      const waiting = { share, bytes, admit };
      this.#waiting.push(waiting);
      if (signal.aborted) leave();
      else signal.addEventListener("abort", leave, { once: true });
    });
  }

  #mayAdmit(share: ReadShare, bytes: number): boolean {
    const [oldest] = this.#queued;
    return share === oldest || this.#held + bytes <= this.sharedBytes;
  }

  #wake(): void {
    if (this.#waiting.length === 0) return;
    this.#waiting = this.#waiting.filter(({ share, bytes, admit }) => {
      if (!this.#mayAdmit(share, bytes)) return true;
      admit();
      return false;
    });
  }
}

async function chargeOrReject(share: ReadShare, bytes: number): Promise<void> {
  share.charge(bytes);
}
