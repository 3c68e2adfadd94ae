import { HASH_OF_NOTHING } from "../../../../storage/mvcc/hash.ts";
import type { Mvcc } from "../../../../storage/mvcc/mvcc.ts";
import { isStoreDamage } from "../../../../storage/store/errors.ts";
import { errors } from "../../../api/errors.ts";
import type { Scope } from "../../replication/scope.ts";

export interface KvHash {
  readonly hash: number;
  readonly compactRevision: number;
  readonly hashRevision: number;
}

export interface KvHashesDeps {
  /** Its end fails all requests with errors.stopped. */
  readonly scope: Scope;
  readonly mvcc: Mvcc;
  /** Computes HashKV (N-4) of a readable revision. Rejects with the signal's reason if that is aborted. */
  readonly hash: (revision: number, compactRevision: number, signal: AbortSignal) => Promise<number>;
  /** Computes the hash that a compaction stores (N-5). Called before the compaction removes any row. */
  readonly hashCompaction: (target: number, previous: number, signal: AbortSignal) => Promise<number>;
  /** Computes the hash of the whole store (N-6) at the time of the call. */
  readonly hashStore: (signal: AbortSignal) => Promise<number>;
  /** HashKV calls that may wait at a time. */
  readonly maxPending: number;
}

/** The number of stored compaction hashes, as in etcd (N-5). */
export const STORED_HASHES = 10;

/**
 * Hashes of the key space, stored by compactions (N-5) or computed on request (N-4), and hashes of the whole store
 * (N-6).
 *
 * A hash reads the whole store. So only one is computed at a time, identical requests share a result, and the queue is
 * bounded. Clients that ask often slow down each other, not the member.
 */
export class KvHashes {
  readonly #deps: KvHashesDeps;
  readonly #stored: KvHash[] = [];
  /** Requested hashes, by revision. */
  readonly #running = new Map<number, Promise<KvHash>>();
  #last: Promise<unknown> = Promise.resolve();
  /** The next hash of the whole store. Until it starts, new callers share it. */
  #nextOfStore: Promise<number> | undefined;

  constructor(deps: KvHashesDeps) {
    this.#deps = deps;
  }

  /** The hashes of the last compactions, oldest first. */
  get stored(): readonly KvHash[] {
    return this.#stored;
  }

  /**
   * Returns the hash at a revision; 0 means the current one. `isFresh` ignores stored hashes and reads the store.
   * Rejects with an ApiError: future revision, compacted, too many requests, or stopped.
   */
  async ask(asked: number, isFresh = false): Promise<KvHash> {
    const { mvcc } = this.#deps;
    const revision = asked === 0 ? mvcc.currentRevision : asked;
    if (revision > mvcc.currentRevision) throw errors.futureRevision;
    // No key has a negative revision. As in etcd, this holds also after a compaction.
    if (revision < 0) {
      return { hash: HASH_OF_NOTHING, compactRevision: mvcc.compactRevision, hashRevision: revision };
    }
    // Stored hashes remain available after later compactions.
    const stored = asked === 0 || isFresh ? undefined : this.#stored.find((hash) => hash.hashRevision === revision);
    if (stored !== undefined) return stored;
    if (revision < mvcc.compactRevision) throw errors.compacted;
    const shared = this.#running.get(revision);
    if (shared !== undefined) return await shared;
    if (this.#running.size >= this.#deps.maxPending) throw errors.tooManyRequests;
    const own = this.#inTurn(async (signal) => {
      // A compaction may have removed the revision while this request waited.
      const { compactRevision } = mvcc;
      if (revision < compactRevision) throw errors.compacted;
      const hash = await this.#deps.hash(revision, compactRevision, signal);
      return { hash, compactRevision, hashRevision: revision };
    });
    this.#running.set(revision, own);
    try {
      return await own;
    } catch (error) {
      if (asked !== 0 || error !== errors.compacted) throw error;
    } finally {
      this.#running.delete(revision);
    }
    return await this.ask(0);
  }

  /** Returns the hash of the store at some time between the call and the response. Rejects in the same way as `ask`. */
  askStore(): Promise<number> {
    this.#nextOfStore ??= this.#inTurn((signal) => {
      this.#nextOfStore = undefined;
      return this.#deps.hashStore(signal);
    });
    return this.#nextOfStore;
  }

  /** Stores the hash of a compaction. Called before the compaction removes any row. */
  async store(target: number, previous: number): Promise<void> {
    const hash = await this.#inTurn((signal) => this.#deps.hashCompaction(target, previous, signal));
    this.#stored.push({ hash, compactRevision: previous, hashRevision: target });
    if (this.#stored.length > STORED_HASHES) this.#stored.shift();
  }

  /** Resolves when no hash is being computed. */
  async settled(): Promise<void> {
    await this.#last;
  }

  #inTurn<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { signal } = this.#deps.scope;
    const result = this.#last.then(() => {
      signal.throwIfAborted();
      return work(signal).catch((error: unknown) => Promise.reject(isStoreDamage(error) ? errors.damagedData : error));
    });
    // A failure is reported to its caller only, and does not affect the next request.
    this.#last = result.catch(() => undefined);
    return result;
  }
}
