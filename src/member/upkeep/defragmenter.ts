import type { BackendSize } from "../../../storage/backend.ts";
import { errors } from "../../api/errors.ts";
import type { Env, Timer } from "../../platform/env.ts";
import type { Logger } from "../../platform/log.ts";

export interface DefragmenterDeps {
  readonly env: Env;
  readonly log: Logger;
  readonly quotaBytes: number | undefined;
  readonly size: () => BackendSize;
  readonly deletedRows: () => number;
  /** The number of keys in the index, as an estimate of the remaining rows. */
  readonly keyCount: () => number;
  readonly isNospace: () => boolean;
  /** Resolves when the accepted compactions have removed their revisions. */
  readonly removed: () => Promise<void>;
  readonly flushed: () => Promise<void>;
  readonly compact: () => Promise<void>;
}

/** Smaller stores, and fewer deleted rows, are left to LevelDB's own compactions, unless the quota is near. */
const MIN_STORE_BYTES = 8 << 20;
const MIN_ROWS = 1_000;
/**
 * A client waits this long for the end of a compaction. etcdctl gives up after 5 s, and the background reclaims what is removed
 * later.
 */
const REMOVAL_WAIT_MS = 2_000;
/** Near the quota, even a few deleted rows are reclaimed, but only this often. */
const FEW_ROWS_EVERY_MS = 30_000;

/**
 * Reclaims the disk space of deleted rows. This rewrites the store without blocking reads or writes. It takes 1.2 s for
 * 400 MB, and a flush meanwhile takes up to 60 ms instead of 6 ms.
 *
 * It runs in the background when a quarter of the rows is deleted. Near the quota, a smaller part is enough.
 */
export class Defragmenter {
  readonly #deps: DefragmenterDeps;
  #reclaiming: Promise<void> | undefined;
  #isAskedAgain = false;
  #reclaimedAt = Number.NEGATIVE_INFINITY;
  /** The store does not know which rows were deleted before it was opened. */
  #hasCompacted = false;
  #compactions = 0;
  #stopped = false;

  constructor(deps: DefragmenterDeps) {
    this.#deps = deps;
  }

  /** Reclaims all space at the request of a client (N-3). */
  async defragment(): Promise<void> {
    const { env, log } = this.#deps;
    const startedAt = env.now();
    const before = this.#deps.size().total;
    log.info({ "current-db-size-bytes": before }, "starting defragment");
    await this.#removedSoon();
    await this.#deps.flushed();
    try {
      await this.#compact();
    } catch (error) {
      if (this.#stopped) throw errors.stopped;
      throw error;
    }
    log.info(
      {
        "current-db-size-bytes": this.#deps.size().total,
        "current-db-size-bytes-diff": this.#deps.size().total - before,
        took: `${Math.round(env.now() - startedAt)}ms`,
      },
      "finished defragment",
    );
  }

  async #removedSoon(): Promise<void> {
    const { env, removed } = this.#deps;
    let timer: Timer | undefined;
    const late = new Promise<void>((resolve) => {
      timer = env.setTimer(resolve, REMOVAL_WAIT_MS);
    });
    await Promise.race([removed(), late]).finally(() => timer?.cancel());
  }

  /**
   * Called after a compaction of the history, and during the alarm NOSPACE. Starts in the background if it is worth
   * it.
   */
  consider(): void {
    if (this.#stopped || !this.#isWorthIt()) return;
    if (this.#reclaiming !== undefined) {
      this.#isAskedAgain = true;
      return;
    }
    this.#start();
  }

  /** Resolves when the space of all rows that were deleted before the call is reclaimed, however few they are. */
  async reclaim(): Promise<void> {
    await this.#reclaiming;
    const isNeeded = !this.#hasCompacted || this.#compactions > 0 || this.#deps.deletedRows() > 0;
    if (isNeeded && this.#reclaiming === undefined && !this.#stopped) this.#start();
    await this.#reclaiming;
  }

  #start(): void {
    this.#isAskedAgain = false;
    this.#reclaiming = this.#reclaim().finally(() => {
      this.#reclaiming = undefined;
      // Rows that were deleted meanwhile may still take space.
      if (this.#isAskedAgain) this.consider();
    });
  }

  /** Resolves when nothing runs in the background. */
  async idle(): Promise<void> {
    while (this.#reclaiming !== undefined) await this.#reclaiming;
  }

  stop(): void {
    this.#stopped = true;
  }

  #isWorthIt(): boolean {
    const { quotaBytes = Number.POSITIVE_INFINITY, keyCount, isNospace } = this.#deps;
    const deleted = this.#deps.deletedRows();
    const { inUse } = this.#deps.size();
    // The quota asks every second during an alarm. The store must not be rewritten for a few rows each time.
    const isRare = this.#deps.env.now() >= this.#reclaimedAt + FEW_ROWS_EVERY_MS;
    if (deleted === 0) return !this.#hasCompacted && this.#compactions === 0 && isRare && isNospace();
    if (isNospace() || inUse >= quotaBytes * 0.9) return deleted >= keyCount() / 100 || isRare;
    if (inUse >= quotaBytes * 0.5) return deleted >= keyCount() / 20;
    return inUse >= MIN_STORE_BYTES && deleted >= MIN_ROWS && deleted >= keyCount() / 4;
  }

  async #compact(): Promise<void> {
    this.#compactions++;
    try {
      await this.#deps.compact();
      this.#hasCompacted = true;
    } finally {
      this.#compactions--;
    }
  }

  async #reclaim(): Promise<void> {
    const { env, log } = this.#deps;
    const startedAt = env.now();
    const before = this.#deps.size().inUse;
    this.#reclaimedAt = startedAt;
    try {
      await this.#deps.flushed();
      await this.#compact();
    } catch (error) {
      // The member stops, or its disk failed. The store reports a failed disk to the member.
      log.debug({ error: String(error) }, "the space of deleted rows was not given back");
      return;
    }
    const { inUse } = this.#deps.size();
    log.info(
      { "store-bytes-before": before, "store-bytes": inUse, took: `${Math.round(env.now() - startedAt)}ms` },
      "gave the space of deleted rows back",
    );
  }
}
