import type { BackendSize } from "../../../../storage/backend.ts";
import { isDiskFull } from "../../../../storage/store/errors.ts";
import { ApiError, Code, errors } from "../../../api/errors.ts";
import type { Env } from "../../../platform/env.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import type { Scope } from "../../replication/scope.ts";

export interface DefragmenterDeps {
  readonly env: Env;
  readonly scope: Scope;
  readonly log: Logger;
  /** Infinity: no limit. */
  readonly quotaBytes: () => number;
  readonly size: () => BackendSize;
  readonly droppedBytes: () => number;
  readonly hasSnapshots: () => boolean;
  readonly isNospace: () => boolean;
  /** Resolves when the accepted compactions have removed their revisions. */
  readonly removed: () => Promise<void>;
  /** Backend.defragment. */
  readonly defragment: (minShare: number) => Promise<void>;
}

/** Less is only reclaimed near the quota. */
const MIN_BYTES = 2 << 20;
const USUAL_SHARE = 1 / 4;
/**
 * A client waits this long for the end of a compaction. etcdctl gives up after 5 s, and the background reclaims what is removed
 * later.
 */
const REMOVAL_WAIT_MS = 2_000;
/** Near the quota, even a few deleted rows are reclaimed, but only this often. */
const FEW_ROWS_EVERY_MS = 30_000;
const REST_MS = 60_000;
const REST_POLL_MS = 1_000;

/**
 * Reclaims the disk space of deleted rows, by rewriting their segments. This does not block reads or writes.
 *
 * It runs in the background when they take a quarter of the store, for the segments in which they take that much. Near the quota, a
 * smaller share is enough.
 */
export class Defragmenter {
  readonly #deps: DefragmenterDeps;
  #reclaiming: Promise<void> | undefined;
  #isAskedAgain = false;
  #reclaimedAt = Number.NEGATIVE_INFINITY;
  /** An attempt on a full disk takes the space that the log needs, so it is not repeated at once. */
  #isResting = false;

  constructor(deps: DefragmenterDeps) {
    this.#deps = deps;
  }

  /** Why a recent attempt has failed. A snapshot keeps the original segments, so a small disk has no room for their copies. */
  get obstacle(): "snapshot" | "other" | undefined {
    if (!this.#isResting) return undefined;
    return this.#deps.hasSnapshots() ? "snapshot" : "other";
  }

  /** Reclaims all space at the request of a client (N-3). */
  async defragment(): Promise<void> {
    const { env, log } = this.#deps;
    const startedAt = env.now();
    const before = this.#deps.size().total;
    log.info({ "current-db-size-bytes": before }, "starting defragment");
    await this.#removedSoon();
    try {
      await this.#deps.defragment(0);
    } catch (error) {
      if (this.#deps.scope.hasEnded) throw errors.stopped;
      if (!isDiskFull(error)) throw error;
      const needed = this.#deps.hasSnapshots()
        ? "512 MiB and the size of the store, or try again when no backup, snapshot or hash reads the store"
        : "32 MiB and a sixteenth of the size of the store";
      throw new ApiError(Code.ResourceExhausted, `quorate: the disk is too full to defragment: free ${needed}`);
    }
    // A member that stops leaves out the remaining segments.
    if (this.#deps.scope.hasEnded) throw errors.stopped;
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
    const wait = this.#deps.scope.child();
    await Promise.race([this.#deps.removed(), wait.sleepOrThrow(REMOVAL_WAIT_MS)]).finally(() => wait.end());
  }

  /**
   * Called at the start, after a compaction of the history, and during the alarm NOSPACE. Starts in the background if it is worth
   * it.
   */
  consider(): void {
    const minShare = this.#minShare();
    const dropped = this.#deps.droppedBytes();
    if (this.#deps.scope.hasEnded || dropped === 0 || dropped < minShare * this.#deps.size().inUse) return;
    if ((minShare === USUAL_SHARE && dropped < MIN_BYTES) || this.#isResting) return;
    if (this.#reclaiming === undefined) this.#start(minShare);
    else this.#isAskedAgain = true;
  }

  /** Resolves when the space of all rows that were deleted before the call is reclaimed, however few they are. */
  async reclaim(): Promise<void> {
    await this.#reclaiming;
    if (this.#deps.droppedBytes() > 0 && this.#reclaiming === undefined && !this.#deps.scope.hasEnded) this.#start(0);
    await this.#reclaiming;
  }

  #start(minShare: number): void {
    this.#isAskedAgain = false;
    this.#reclaiming = this.#reclaim(minShare).finally(() => {
      this.#reclaiming = undefined;
      // Rows that were deleted meanwhile may still take space.
      if (this.#isAskedAgain) this.consider();
    });
  }

  /** Resolves when nothing runs in the background. */
  async idle(): Promise<void> {
    while (this.#reclaiming !== undefined) await this.#reclaiming;
  }

  /** Tries again later. A rewrite needs less room once no snapshot keeps its originals, or once more rows are deleted. */
  async #rest(): Promise<void> {
    const { scope, hasSnapshots, droppedBytes } = this.#deps;
    this.#isResting = true;
    const [hadSnapshots, droppedBefore] = [hasSnapshots(), droppedBytes()];
    for (let restedMs = 0; restedMs < REST_MS; restedMs += REST_POLL_MS) {
      await scope.sleep(REST_POLL_MS);
      if (scope.hasEnded) return;
      if ((hadSnapshots && !hasSnapshots()) || droppedBytes() > droppedBefore) break;
    }
    this.#isResting = false;
    this.consider();
  }

  #minShare(): number {
    const { env, isNospace } = this.#deps;
    const quotaBytes = this.#deps.quotaBytes();
    const { inUse } = this.#deps.size();
    if (!isNospace() && inUse < quotaBytes * 0.9) return inUse < quotaBytes * 0.5 ? USUAL_SHARE : 1 / 20;
    // The quota asks every second during an alarm. The store must not be rewritten for a few rows each time.
    return env.now() >= this.#reclaimedAt + FEW_ROWS_EVERY_MS ? 0 : 1 / 100;
  }

  async #reclaim(minShare: number): Promise<void> {
    const { env, log } = this.#deps;
    const startedAt = env.now();
    const before = this.#deps.size().inUse;
    this.#reclaimedAt = startedAt;
    try {
      await this.#deps.defragment(minShare);
    } catch (error) {
      if (!this.#isResting) void this.#rest();
      // The disk is full, or it has failed. The store reports the latter to the member.
      if (!this.#deps.scope.hasEnded)
        log.warn({ error: String(error) }, "the space of deleted rows was not given back");
      return;
    }
    const { inUse } = this.#deps.size();
    log.info(
      { "store-bytes-before": before, "store-bytes": inUse, took: `${Math.round(env.now() - startedAt)}ms` },
      "gave the space of deleted rows back",
    );
  }
}
