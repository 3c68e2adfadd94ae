import type { Mvcc } from "../../../../storage/mvcc/mvcc.ts";
import { errors } from "../../../api/errors.ts";
import type { Env } from "../../../platform/env.ts";
import { CHANGE_WORK, SLICE_WORK } from "../../../platform/scheduling/meter.ts";
import type { Scope } from "../../replication/scope.ts";
import { STORED_HASHES } from "./kv-hashes.ts";

export interface CompactorDeps {
  readonly env: Env;
  readonly scope: Scope;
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

interface Task {
  readonly target: number;
  /** The compact revision before it. Undefined for one that continues after a start. */
  readonly previous?: number;
  readonly acceptedAt: number;
}

/** Thousands of clients can write more than a slice removes. A turn then has further slices, so that the removal overtakes them. */
const KEYS_PER_PUT = 4;
/**
 * If a compaction has waited longer for its turn, all that wait are done as one, without a hash. Members compare hashes only if
 * they have them.
 */
const LONGEST_WAIT_MS = 10_000;

/**
 * Removes the revisions that accepted compactions dropped. It works in slices, so that the member can do other work in
 * between (C-3).
 *
 * The hash of a compaction is computed before the removal begins (N-5), so that members return the same hash whatever
 * their progress. Compactions take turns, and each ends before the hash of the next begins. A hash also reads the rows
 * that wait for their removal. So if hashes went first, one slow hash would slow down all later ones, and nothing would
 * be removed any more.
 */
export class Compactor {
  readonly #deps: CompactorDeps;
  /** Oldest first. There are at most as many as hashes are stored: a later compaction also does the work of earlier ones. */
  readonly #waiting: Task[] = [];
  /** The current compaction. */
  #job: Promise<void> | undefined;
  #finishedTarget = -1;
  /** Whether the removal waits for a range, which a slow client may read. */
  #isBlocked = false;
  readonly #scope: Scope;

  constructor(deps: CompactorDeps) {
    this.#deps = deps;
    this.#scope = deps.scope.child();
  }

  /** Called at the start. Continues a removal that was interrupted (C-4). Its hash can no longer be computed. */
  resume(): void {
    const target = this.#deps.mvcc.pendingCompaction;
    if (target !== undefined) this.#waiting.push({ target, acceptedAt: this.#deps.env.now() });
    this.#next();
  }

  /**
   * Called when the state machine has accepted a compaction to `target`. `previous` is the compact revision before it.
   */
  accepted(target: number, previous: number): void {
    this.#waiting.push({ target, previous, acceptedAt: this.#deps.env.now() });
    if (this.#waiting.length > STORED_HASHES) this.#waiting.shift();
    this.#next();
  }

  /** Whether a removal runs and depends on no reader of the store. */
  get isRemoving(): boolean {
    return this.#job !== undefined && !this.#isBlocked;
  }

  /** Resolves when the compactions so far have finished. Rejects with errors.stopped if the compactor stops before that. */
  async finished(): Promise<void> {
    const target = this.#deps.mvcc.pendingCompaction ?? -1;
    while (this.#finishedTarget < target) {
      if (this.#job === undefined) throw errors.stopped;
      await this.#job;
    }
  }

  /** Resolves when the compactor no longer uses the store. */
  async stop(): Promise<void> {
    this.#scope.end();
    await this.#job;
  }

  #next(): void {
    if (this.#job !== undefined || this.#scope.hasEnded) return;
    const task = this.#waiting.shift();
    if (task === undefined) return;
    const isLate = this.#deps.env.now() - task.acceptedAt > LONGEST_WAIT_MS;
    const { target } = (isLate && this.#waiting.splice(0).at(-1)) || task;
    this.#job = this.#work(target, isLate ? undefined : task.previous)
      .catch((error: unknown) => {
        this.#scope.end();
        if (error !== errors.stopped) this.#deps.onFatal(error);
      })
      .then(() => {
        this.#job = undefined;
        this.#next();
      });
  }

  async #work(target: number, previous: number | undefined): Promise<void> {
    const { env, storeHash, onFinished } = this.#deps;
    const startedAt = env.now();
    try {
      if (previous !== undefined) await storeHash(target, previous);
    } catch (error) {
      // The scrubber reports and repairs the damage. The compaction itself reads no rows.
      if (error !== errors.damagedData) throw error;
    }
    if (!(await this.#remove(target))) return;
    this.#finishedTarget = target;
    onFinished(target, env.now() - startedAt);
  }

  /** Returns false if the compactor has stopped. */
  async #remove(target: number): Promise<boolean> {
    const { env, mvcc, batchKeys, pauseMs } = this.#deps;
    let keysLeft = batchKeys;
    let { puts } = mvcc.operations;
    while (!this.#scope.hasEnded) {
      await env.scheduler.lanes.compaction.next();
      if (this.#scope.hasEnded) break;
      const owed = KEYS_PER_PUT * (mvcc.operations.puts - puts);
      puts = mvcc.operations.puts;
      this.#isBlocked = (mvcc.oldestPin ?? target) < target;
      if (!this.#isBlocked) {
        const keys = this.#removeSome(target, keysLeft, owed);
        if (keys === "all") return true;
        keysLeft -= keys;
        if (keysLeft > 0) continue;
      }
      keysLeft = batchKeys;
      await this.#scope.sleep(pauseMs);
    }
    return false;
  }

  /** Does the slices of one turn, and returns the number of their keys. */
  #removeSome(target: number, keysLeft: number, owed: number): number | "all" {
    const { env, mvcc, onStaged } = this.#deps;
    const sliceKeys = Math.min(Math.max(keysLeft, owed), SLICE_WORK / CHANGE_WORK);
    let keys = 0;
    do {
      const startedAt = env.now();
      const isDone = mvcc.compactSlice(sliceKeys, target);
      onStaged(env.now() - startedAt);
      if (isDone) return "all";
      keys += sliceKeys;
    } while (keys < owed && !env.scheduler.isLate());
    return keys;
  }
}
