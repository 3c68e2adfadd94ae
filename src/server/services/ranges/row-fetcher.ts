import type { KeyVersion } from "../../../../storage/mvcc/mvcc.ts";
import { overBudget } from "../../../api/response-budget.ts";
import type { CallContext } from "../../../api/rpc.ts";
import type { Job } from "../../../platform/scheduling/job.ts";
import { itemsWork } from "../../../platform/scheduling/meter.ts";
import type { Lane } from "../../../platform/scheduling/scheduler.ts";
import type { Server } from "../../member/server.ts";
import type { ReadShare } from "./read-budget.ts";
import type { BatchLimits } from "./read-jobs.ts";

/** Rows whose size is looked up before the first fetch. Fetches assume that all rows are as large as the largest so far. */
const SAMPLE_KEYS = 4;
/** Concurrent fetches of all reads. On a slow disk, they use threads of the pool that the log also needs for its writes. */
const FETCHES = 2;
/** Fetches of one read that run, wait, or are done before their rows are needed. */
const FETCHES_AHEAD = 3;

type Rows = readonly Uint8Array[];

/** Fetches the rows of large reads from the state store, in batches and ahead of their use. */
export class RowFetcher {
  readonly #server: Server;
  readonly #limits: BatchLimits;
  readonly #lane: Lane;
  #freeSlots = FETCHES;
  readonly #waitingForSlot: (() => void)[] = [];

  constructor(server: Server, lane: Lane, limits: BatchLimits) {
    this.#server = server;
    this.#lane = lane;
    this.#limits = limits;
  }

  /** Starts the first fetches. `next` returns the batches in order, and `refill` replaces the returned ones. */
  start(versions: readonly KeyVersion[], job: Job, share: ReadShare) {
    const sample = versions.slice(0, SAMPLE_KEYS).map((version) => this.#server.state.mvcc.valueBytes(version));
    let largestRowBytes = Math.max(...sample);
    const pending: Promise<Rows>[] = [];
    let requested = 0;

    const fetch = async (batch: readonly KeyVersion[]): Promise<Rows> => {
      // An estimate is counted before the fetch, and corrected afterwards.
      const estimate = batch.length * largestRowBytes;
      await share.reserve(estimate, () => job.signal);
      await this.#acquireSlot();
      try {
        job.throwIfAborted();
        const rows = await this.#server.values(batch);
        for (const row of rows) largestRowBytes = Math.max(largestRowBytes, row.length);
        const bytes = bytesOf(rows);
        this.#lane.charge(itemsWork(rows.length, bytes));
        const excess = bytes - estimate;
        if (excess > 0) share.charge(excess);
        else share.release(-excess);
        return rows;
      } finally {
        this.#releaseSlot();
      }
    };

    const refill = (): void => {
      while (requested < versions.length && pending.length < FETCHES_AHEAD) {
        const keys = Math.min(this.#limits.keys, Math.ceil(this.#limits.bytes / largestRowBytes));
        const rows = fetch(versions.slice(requested, requested + keys));
        // The caller of `next` handles the error.
        rows.catch(() => undefined);
        pending.push(rows);
        requested += keys;
      }
    };

    refill();
    return { next: () => pending.shift() as Promise<Rows>, refill, settled: () => Promise.allSettled(pending) };
  }

  /**
   * Runs a fetch of about `bytes` when they fit into the budget of the client. They are claimed with a slot in hand, because a
   * claim does not outlast the wait for a slow disk.
   */
  async withinBudget(call: CallContext, bytes: number, fetch: () => Rows | Promise<Rows>): Promise<Rows> {
    for (;;) {
      await this.#acquireSlot();
      try {
        call.signal.throwIfAborted();
        if (call.budget?.claim(bytes) !== false) return await fetch();
      } finally {
        this.#releaseSlot();
      }
      if (!(await call.budget?.whenFree(bytes, call.signal))) throw overBudget;
    }
  }

  async #acquireSlot(): Promise<void> {
    if (this.#freeSlots > 0) this.#freeSlots--;
    else await new Promise<void>((resolve) => this.#waitingForSlot.push(resolve));
    // Fetches from the cache end at once, so the fetches of all waiting reads would follow each other in one turn.
    if (!this.#lane.hasRoom) await this.#lane.next();
  }

  #releaseSlot(): void {
    const next = this.#waitingForSlot.shift();
    if (next === undefined) this.#freeSlots++;
    else next();
  }
}

export function bytesOf(rows: Rows): number {
  let bytes = 0;
  for (const { length } of rows) bytes += length;
  return bytes;
}
