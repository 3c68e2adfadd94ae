import { lowerBound } from "../../../storage/mvcc/lower-bound.ts";

export interface KeySeeker {
  /** The first key that is not below `from`. */
  firstFrom(from: string): string | undefined;
}

/** Iterates in ascending order. */
export interface ReadonlySortedKeys extends KeySeeker, Iterable<string> {
  readonly size: number;
  toArray(): string[];
}

/** The keys must ascend. */
export function seekerOf(keys: readonly string[]): KeySeeker {
  return { firstFrom: (from) => keys[lowerBound(keys, from)] };
}

/** A larger chunk is split. */
const CHUNK_KEYS = 256;

/** The keys of a lease, in sorted chunks. A change replaces its chunk, so copies of the set share all others. */
export class SortedKeys implements ReadonlySortedKeys {
  size = 0;
  /** None is empty. */
  #chunks: (readonly string[])[] = [];

  copy(): SortedKeys {
    const copy = new SortedKeys();
    copy.size = this.size;
    copy.#chunks = this.#chunks.slice();
    return copy;
  }

  firstFrom(from: string): string | undefined {
    const at = this.#chunkFor(from);
    const chunk = this.#chunks[at];
    return chunk && (chunk[lowerBound(chunk, from)] ?? this.#chunks[at + 1]?.[0]);
  }

  /** The set must not have the key. */
  add(key: string): void {
    this.size++;
    const at = this.#chunkFor(key);
    const before = this.#chunks[at];
    if (before === undefined) {
      this.#chunks = [[key]];
      return;
    }
    const chunk = before.toSpliced(lowerBound(before, key), 0, key);
    if (chunk.length <= CHUNK_KEYS) this.#chunks[at] = chunk;
    else this.#chunks.splice(at, 1, chunk.slice(0, CHUNK_KEYS / 2), chunk.slice(CHUNK_KEYS / 2));
  }

  /** The set must have the key. */
  delete(key: string): void {
    this.size--;
    const at = this.#chunkFor(key);
    const before = this.#chunks[at] as readonly string[];
    if (before.length === 1) this.#chunks.splice(at, 1);
    else this.#chunks[at] = before.toSpliced(lowerBound(before, key), 1);
  }

  /** The last chunk that begins at the key or before it, or else 0. */
  #chunkFor(key: string): number {
    let low = 0;
    for (let high = this.#chunks.length - 1; low < high; ) {
      const middle = (low + high + 1) >>> 1;
      if ((this.#chunks[middle]?.[0] as string) <= key) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  toArray(): string[] {
    const keys: string[] = [];
    for (const chunk of this.#chunks) keys.push(...chunk);
    return keys;
  }

  *[Symbol.iterator](): Iterator<string> {
    for (const chunk of this.#chunks) yield* chunk;
  }
}
