import { decode } from "../../proto/codec.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { CALL_OPTIONS, type CallOptions, type Connection } from "./connection.ts";
import type { WireRange } from "./key-range.ts";
import type { OptionNames } from "./known-options.ts";

export interface ReadOptions extends CallOptions {
  /** Read the keys as they were at this revision. */
  readonly revision?: number;
  /** Any member may answer from its own data, which can be old. This works without a majority of members. */
  readonly mayBeStale?: boolean;
}

export const READ_OPTIONS: OptionNames<ReadOptions> = { ...CALL_OPTIONS, revision: true, mayBeStale: true };

export interface PageOptions extends ReadOptions {
  /** The most pairs to return. */
  readonly limit?: number;
  /** The most pairs to read in one request. Default: 1,000. */
  readonly pageSize?: number;
  /** Begin with the last key. */
  readonly reverse?: boolean;
}

export const PAGE_OPTIONS: OptionNames<PageOptions> = { ...READ_OPTIONS, limit: true, pageSize: true, reverse: true };

const PAGE_SIZE = 1_000;
const DESCENDING = 2;

/** Reads a range in several requests, all at the revision of the first. */
export class Pages {
  readonly #connection: Pick<Connection, "call">;
  readonly #range: WireRange;
  readonly #options: PageOptions & { readonly keysOnly: boolean };
  /** 0 before the first page, unless it was given. */
  revision: number;

  constructor(
    connection: Pick<Connection, "call">,
    range: WireRange,
    options: PageOptions & { readonly keysOnly: boolean },
  ) {
    this.#connection = connection;
    this.#range = range;
    this.#options = options;
    this.revision = options.revision ?? 0;
  }

  async *items<Item>(itemOf: (encoded: Uint8Array) => Item): AsyncGenerator<Item, void, undefined> {
    const { limit = Number.POSITIVE_INFINITY, pageSize = PAGE_SIZE, reverse = false, keysOnly } = this.#options;
    const { signal, timeoutMs, mayBeStale = false } = this.#options;
    if (!(limit > 0) || !(pageSize > 0)) throw new RangeError("limit and pageSize must be positive");
    let { key, rangeEnd } = this.#range;
    for (let left = limit; left > 0; ) {
      const { header, kvs, more } = await this.#connection.call(
        rpcs.KVRange,
        {
          key,
          rangeEnd,
          keysOnly,
          revision: this.revision,
          serializable: mayBeStale,
          limit: Math.min(left, pageSize),
          sortOrder: reverse ? DESCENDING : 0,
        },
        { signal, timeoutMs, isRepeatable: true, needsNoLeader: mayBeStale },
      );
      if (this.revision === 0) this.revision = header?.revision ?? 0;
      for (const encoded of kvs) yield itemOf(encoded);
      const last = kvs.at(-1);
      if (!more || last === undefined) return;
      left -= kvs.length;
      const lastKey = decode(KeyValue, last).key;
      if (reverse) rangeEnd = lastKey;
      else key = `${lastKey}\0`;
    }
  }
}
