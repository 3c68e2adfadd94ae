import { decode } from "../../../../proto/codec.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";
import { afterPrefix, OPEN, type WireRange } from "../../../client/key-range.ts";
import { pause } from "../../../platform/abortable.ts";

export interface ReadOptions {
  readonly signal: AbortSignal;
  readonly keysOnly?: boolean;
  /** Default: each page has the latest revision. */
  readonly revision?: number;
}

const MOST_KEYS = 100;
/** A request cannot limit its bytes. So the number of values in a page follows the size of those before. */
const VALUES = { first: 16, bytes: 1 << 20 };
/** A paced reader waits this many times as long as its requests take. */
const REST = 3;
const WIDE_GAP_PAGES = 3;
const UNPACED_PAGES = 20;
const LONGEST_REST_MS = 250;

/**
 * Reads a range in small pages. A member counts all keys of a requested range, whatever the limit, and etcd blocks writes
 * meanwhile. So each request ends shortly after its first key. That distance grows while pages are nearly empty, and shrinks
 * when the member has counted far more keys than it has returned.
 */
export class RangeReader {
  readonly #connection: Pick<Connection, "call">;
  readonly #options: ReadOptions;
  readonly #end: string;
  #from: string | undefined;
  /** A request ends at its first key plus one in this bit. Bit 0 is the highest of the first byte. Negative: no limit. */
  #bit = -1;
  #emptyPages = 0;
  /** The width of the last wide gap. Folders with similar names have similar gaps between them. */
  #gapBit = Number.POSITIVE_INFINITY;
  #lastKey = "";
  #skippedTo: string;
  #limit: number;
  #pages = 0;
  #restMs = 0;

  /** The range must have an end, which may be OPEN. */
  constructor(connection: Pick<Connection, "call">, { key, rangeEnd }: WireRange, options: ReadOptions) {
    this.#connection = connection;
    this.#options = options;
    this.#from = key;
    this.#skippedTo = key;
    this.#end = rangeEnd;
    this.#limit = options.keysOnly ? MOST_KEYS : VALUES.first;
  }

  /** All smaller keys have been read. Undefined at the end. */
  get position(): string | undefined {
    return this.#from;
  }

  /** Returns the next pairs, but none from `until` on. A page before the end can be empty. */
  async read(limit = this.#limit, until = OPEN): Promise<KeyValue[]> {
    const key = this.#from;
    if (key === undefined) return [];
    const { signal, keysOnly = false, revision = 0 } = this.#options;
    const rangeEnd = [plusBit(key, this.#bit), until, this.#end].reduce(earlierEnd);
    const startedAt = performance.now();
    const { kvs, more, count } = await this.#connection.call(
      rpcs.KVRange,
      { key, rangeEnd, limit, keysOnly, revision },
      { signal, isRepeatable: true },
    );
    const pairs = kvs.map((row) => decode(KeyValue, row));
    if (++this.#pages > UNPACED_PAGES) this.#restMs += REST * (performance.now() - startedAt);
    const [first, last] = [pairs[0], pairs.at(-1)];
    if (more && last !== undefined) this.#moveTo(`${last.key}\0`);
    else this.#moveTo(rangeEnd);
    if (first === undefined || last === undefined) {
      this.#emptyPages++;
      this.#bit -= Math.min(this.#emptyPages, 4) << (this.#emptyPages >> 4);
      if (this.#emptyPages === WIDE_GAP_PAGES) this.#bit = Math.min(this.#bit, this.#gapBit);
      return pairs;
    }
    if (this.#emptyPages >= WIDE_GAP_PAGES) this.#gapBit = differingBit(this.#lastKey, first.key) | 7;
    this.#lastKey = last.key;
    this.#emptyPages = 0;
    if (count > 16 * limit) this.#bit = differingBit(first.key, last.key);
    else if (count < limit / 2) this.#bit -= 2;
    if (!keysOnly) {
      const fitting = Math.ceil((VALUES.bytes * kvs.length) / kvs.reduce((sum, { length }) => sum + length, 0));
      this.#limit = Math.max(2, Math.min(fitting, 2 * limit, MOST_KEYS));
    }
    return pairs;
  }

  /** Continues after the keys with this prefix. */
  skip(prefix: string): void {
    const target = afterPrefix(prefix);
    if (this.#from === undefined || !isBefore(this.#from, target)) return;
    // The next folder probably differs in the same byte as the one before.
    this.#bit = differingBit(this.#skippedTo, target) | 7;
    this.#skippedTo = target;
    this.#moveTo(target);
  }

  /** Waits, so that a long read leaves most of the member's time to other clients. */
  async rest(): Promise<void> {
    if (this.#restMs < 2) return;
    await pause(Math.min(this.#restMs, LONGEST_REST_MS), this.#options.signal);
    this.#restMs = 0;
  }

  #moveTo(key: string): void {
    this.#from = key !== OPEN && isBefore(key, this.#end) ? key : undefined;
  }
}

/** Reads the ranges at a moderate pace. No page is empty. */
export async function* pagesOf(
  connection: Pick<Connection, "call">,
  ranges: readonly WireRange[],
  options: ReadOptions,
): AsyncGenerator<readonly KeyValue[]> {
  for (const range of ranges) {
    for (const reader = new RangeReader(connection, range, options); reader.position !== undefined; ) {
      const pairs = await reader.read();
      if (pairs.length > 0) yield pairs;
      await reader.rest();
    }
  }
}

export const isBefore = (key: string, rangeEnd: string): boolean => rangeEnd === OPEN || key < rangeEnd;

export const earlierEnd = (one: string, other: string): string => (one !== OPEN && isBefore(one, other) ? one : other);

function plusBit(key: string, bit: number): string {
  if (bit < 0) return OPEN;
  const at = bit >> 3;
  const head = key.slice(0, at).padEnd(at, "\0");
  const sum = (key.charCodeAt(at) || 0) + (0x80 >> (bit & 7));
  return sum > 0xff ? afterPrefix(head) : head + String.fromCharCode(sum);
}

function differingBit(one: string, other: string): number {
  let at = 0;
  while (at < one.length && one[at] === other[at]) at++;
  return 8 * at + Math.clz32((one.charCodeAt(at) || 0) ^ (other.charCodeAt(at) || 0)) - 24;
}
