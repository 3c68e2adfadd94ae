import type { Entry } from "../../../raft/types.ts";
import type { Backend } from "../../../storage/backend.ts";
import type { Mvcc } from "../../../storage/mvcc/mvcc.ts";
import { revisionKey } from "../../../storage/schema.ts";
import type { Env } from "../../platform/env.ts";
import { type Readers, visitValuesRead } from "../state/values-read.ts";

export interface PrefetcherDeps extends Readers {
  readonly env: Pick<Env, "now">;
  readonly backend: Backend;
  readonly mvcc: Mvcc;
  /** The apply can continue. */
  readonly onFetched: () => void;
  readonly onFailed: (error: unknown) => void;
}

/** One fetch looks at this many entries and values, and must fit into the smallest cache of the store. */
const MOST_ENTRIES = 64;
const MOST_VALUES = 1_024;
const MOST_BYTES = 1 << 20;

/**
 * Applying an entry is synchronous. While the store has to wait for its disk, this brings the values that the next entries need into
 * its cache, so that the event loop goes on meanwhile.
 */
export class Prefetcher {
  /** The start of the fetch that is running, if any. */
  fetchingSince: number | undefined;
  readonly #deps: PrefetcherDeps;
  #fetchedIndex = 0;

  constructor(deps: PrefetcherDeps) {
    this.#deps = deps;
  }

  /** Whether the entry at this position can be applied now. Otherwise a fetch is running. */
  isReady(entries: readonly Entry[], at: number): boolean {
    const { env, backend, onFetched, onFailed } = this.#deps;
    if (this.fetchingSince !== undefined) return false;
    const { slowReads } = backend;
    if (slowReads === undefined || (entries[at] as Entry).index <= this.#fetchedIndex) return true;
    const keys = this.#keysOf(entries.slice(at, at + MOST_ENTRIES)).filter(slowReads.wouldWait);
    if (keys.length === 0) return true;
    this.fetchingSince = env.now();
    slowReads.fetch(keys).then(() => {
      this.fetchingSince = undefined;
      onFetched();
    }, onFailed);
    return false;
  }

  #keysOf(entries: readonly Entry[]): string[] {
    const { mvcc } = this.#deps;
    const keys = new Set<string>();
    let [values, bytes] = [0, 0];
    const hasRoom = (): boolean => values < MOST_VALUES && bytes < MOST_BYTES;
    for (const entry of entries) {
      if (!hasRoom()) break;
      this.#fetchedIndex = entry.index;
      visitValuesRead(mvcc, entry, this.#deps, (version) => {
        keys.add(revisionKey(version.mod.main, version.mod.sub));
        values++;
        bytes += mvcc.valueBytes(version);
        return hasRoom();
      });
    }
    return [...keys];
  }
}
