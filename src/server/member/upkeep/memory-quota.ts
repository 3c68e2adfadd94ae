import { checkHeap, mib, stateQuotaBytes } from "../../../platform/process/heap-limit.ts";

/** The memory that the replicated state takes. */
export interface MemoryUse {
  /** Estimated heap of the index, the leases, the users and the roles. Called for each write. */
  readonly stateBytes: () => number;
  /** The same for this member's proposals that are not applied yet. */
  readonly pendingBytes: () => number;
}

/** A member knows only its own proposals. In a cluster of three, the other members may have as many in flight. */
const PROPOSERS = 3;

/**
 * Keeps the replicated state from exhausting the V8 heap. The measure is an estimate that the state counts itself, not
 * the usage of the heap: that includes garbage and requests, for which deleting keys is no remedy. The estimate is not
 * higher after a restart, so a state that was accepted can be loaded again.
 */
export class MemoryQuota {
  readonly #heapBytes: number;
  readonly #use: MemoryUse;
  /** The estimated heap that the state may take. */
  readonly quotaBytes: number;

  /** `heapBytes` is the heap limit of this process, or Infinity. */
  constructor(heapBytes: number, use: MemoryUse) {
    this.#heapBytes = heapBytes;
    this.#use = use;
    this.quotaBytes = stateQuotaBytes(heapBytes);
  }

  /** Whether another write may be proposed. */
  get hasRoom(): boolean {
    return this.#use.stateBytes() + PROPOSERS * this.#use.pendingBytes() < this.quotaBytes;
  }

  /** Whether what is applied is within the quota. */
  get isWithin(): boolean {
    return this.#use.stateBytes() < this.quotaBytes;
  }

  get share(): number {
    return this.#use.stateBytes() / this.quotaBytes;
  }

  /** For operators: the cause, the figures and the remedy. */
  get explanation(): string {
    return (
      `out of memory, not of disk space: keys, their history and leases take ${mib(this.#use.stateBytes())} MiB of memory, ` +
      `and a heap limit of ${mib(this.#heapBytes)} MiB allows ${mib(this.quotaBytes)} MiB; delete keys and compact, or ` +
      "restart this member with more memory, or with a higher --max-old-space-size in NODE_OPTIONS"
    );
  }

  /** Throws if the state exceeds the heap. V8 would soon abort the process, without an explanation for the operator. */
  check(): void {
    checkHeap(this.#heapBytes, this.#use.stateBytes());
  }
}
