import type { Mvcc } from "../../../storage/mvcc/mvcc.ts";
import { errors } from "../../api/errors.ts";
import type { Env } from "../../platform/env.ts";
import { nextTurn, Timers } from "../../replica/timers.ts";
import { STORED_HASHES } from "./kv-hashes.ts";

export interface CompactorDeps {
  readonly env: Env;
  readonly mvcc: Mvcc;
  readonly batchKeys: number;
  readonly pauseMs: number;
  /** Computes and stores the hash of a compaction (N-5). */
  readonly storeHash: (target: number, previous: number) => Promise<void>;
  /** Called when a slice has staged deletes, with its duration. */
  readonly onStaged: (milliseconds: number) => void;
  readonly onFinished: (target: number, milliseconds: number) => void;
  readonly onFatal: (error: unknown) => void;
}

/** Keys that are processed in one turn of the event loop, whatever the size of a batch. This takes about a millisecond. */
const KEYS_PER_TURN = 250;

/**
 * Removes the revisions that accepted compactions dropped. It works in slices, so that the member can do other work in
 * between (C-3).
 *
 * The hash of a compaction is computed before the removal begins (N-5), so that members return the same hash whatever
 * their progress. If another compaction is accepted during a removal, the removal pauses until the new hash is stored,
 * and then continues to the new target. The new hash does not depend on the revisions that the earlier compaction
 * removes.
 */
export class Compactor {
  readonly #deps: CompactorDeps;
  /** Accepted compactions without a hash, oldest first. There are at most as many as hashes are stored. */
  readonly #unhashed: { readonly target: number; readonly previous: number }[] = [];
  #job: Promise<void> | undefined;
  /** Whether the removal waits for a range, which a slow client may read. */
  #isBlocked = false;
  readonly #timers: Timers;

  constructor(deps: CompactorDeps) {
    this.#deps = deps;
    this.#timers = new Timers(deps.env);
  }

  /** Called at the start. Continues a removal that was interrupted (C-4). Its hash can no longer be computed. */
  resume(): void {
    if (this.#deps.mvcc.pendingCompaction !== undefined) this.#start();
  }

  /**
   * Called when the state machine has accepted a compaction to `target`. `previous` is the compact revision before it.
   */
  accepted(target: number, previous: number): void {
    this.#unhashed.push({ target, previous });
    if (this.#unhashed.length > STORED_HASHES) this.#unhashed.shift();
    this.#start();
  }

  /** Whether a removal runs and depends on no reader of the store. */
  get isRemoving(): boolean {
    return this.#job !== undefined && !this.#isBlocked;
  }

  /** Resolves when no removal is pending. Rejects with errors.stopped if the compactor stops before that. */
  async finished(): Promise<void> {
    await this.#job;
    if (this.#deps.mvcc.pendingCompaction !== undefined) throw errors.stopped;
  }

  /** Resolves when the compactor no longer uses the store. */
  async stop(): Promise<void> {
    this.#timers.stop();
    await this.#job;
  }

  #start(): void {
    if (this.#job !== undefined || this.#timers.isStopped) return;
    this.#job = this.#work()
      .catch((error: unknown) => {
        if (error !== errors.stopped) this.#deps.onFatal(error);
      })
      .then(() => {
        this.#job = undefined;
      });
  }

  async #work(): Promise<void> {
    const { env, mvcc } = this.#deps;
    const startedAt = env.now();
    await this.#remove();
    if (!this.#timers.isStopped) this.#deps.onFinished(mvcc.compactRevision, env.now() - startedAt);
  }

  async #remove(): Promise<void> {
    const { env, mvcc, batchKeys, pauseMs } = this.#deps;
    let keysLeft = batchKeys;
    while (!this.#timers.isStopped && mvcc.pendingCompaction !== undefined) {
      // There is no `await` between this check and the slice. So no compaction without a hash can be accepted in
      // between.
      const unhashed = this.#unhashed.shift();
      if (unhashed !== undefined) {
        await this.#deps.storeHash(unhashed.target, unhashed.previous);
        continue;
      }
      this.#isBlocked = (mvcc.oldestPin ?? mvcc.pendingCompaction) < mvcc.pendingCompaction;
      if (!this.#isBlocked) {
        const removedAt = env.now();
        const keys = Math.min(keysLeft, KEYS_PER_TURN);
        const done = mvcc.compactSlice(keys);
        this.#deps.onStaged(env.now() - removedAt);
        if (done && mvcc.pendingCompaction === undefined) return;
        keysLeft -= keys;
        if (keysLeft > 0) {
          await nextTurn(env);
          continue;
        }
      }
      keysLeft = batchKeys;
      await this.#timers.sleep(pauseMs);
    }
  }
}
