import { decode } from "../../../../proto/codec.ts";
import { Event, KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { checkedResponse } from "../../../client/change.ts";
import type { WireRange } from "../../../client/key-range.ts";
import { CompactedError } from "../../../client/request-error.ts";
import { abortable, pause, settledWithin } from "../../../platform/abortable.ts";
import { messageOf } from "../../cli/failure.ts";
import { folderOf } from "../../cli/key-space/prefix-sizes.ts";
import { RangeReader } from "../../cli/key-space/range-reader.ts";
import {
  isSameRange,
  latestRevision,
  prefixRange,
  type Reader,
  readableRanges,
  within,
} from "../../cli/key-space/readable.ts";
import { WatchStream } from "../../cli/keys/watch-stream.ts";
import { KeyNames } from "./key-names.ts";
import { children, type Listing, matches, PAGE_ENTRIES } from "./listing.ts";

/** A page of a folder, or of the results of a search. */
export interface View {
  readonly prefix: string;
  readonly from: string;
}

export interface Overview {
  /** One for each view. */
  readonly listings: readonly Listing[];
  /** Unless it is "complete", counts are lower bounds, and a search may miss keys that do not begin with its text. */
  readonly state: "loading" | "complete" | "full";
  readonly knownKeys: number;
  /** The user may read only some of the keys. */
  readonly isRestricted: boolean;
  /** Why changes may be missing at the moment. */
  readonly problem: string | undefined;
}

const MEMORY_BYTES = 512 << 20;
/** Beyond this share of the memory, the index adds only the keys of pages that the user opens. */
const LOADED_SHARE = 0.9;
/** A request waits this long for keys that are not loaded. Its next repetition gets the rest. */
const WAIT_MS = 600;
/** A small cluster is loaded within this time. */
const FIRST_WAIT_MS = 100;
const CHECK_MS = 2_000;
const CHECKS_PER_PERMISSIONS = 5;
const IDLE_MS = 15 * 60_000;
/** A full index misses new keys, so it reads the pages that are looked at again. */
const LOOK_AGAIN_MS = 10_000;
const MOST_LOOKS = 1_000;
const DELETE = 1;

/** The names of all keys that the user may read. They are loaded at the first request, and dropped when none comes. */
export class KeyIndex {
  readonly #reader: Reader;
  readonly #memoryBytes: number;
  #copy: Promise<Copy> | undefined;

  constructor(reader: Reader, memoryBytes = MEMORY_BYTES) {
    this.#reader = reader;
    this.#memoryBytes = memoryBytes;
  }

  async tree(separator: string, views: readonly View[], signal: AbortSignal): Promise<Overview> {
    const copy = await this.#prepared(separator, views, signal);
    return copy.overview(views.map(({ prefix, from }) => children(copy.names, prefix, separator, from)));
  }

  /** The first page of the keys with a prefix, without folders. */
  async firstKeys(prefix: string, signal: AbortSignal): Promise<Overview> {
    // The loading begins with the first of all keys, so they need no request of their own.
    const copy = await this.#prepared("", prefix === "" ? [] : [{ prefix, from: "" }], signal);
    return copy.overview([children(copy.names, prefix, "", "")]);
  }

  async search(text: string, from: string, signal: AbortSignal): Promise<Overview> {
    const copy = await this.#prepared("", [{ prefix: text, from }], signal);
    return copy.overview([copy.matches(text, from)]);
  }

  async #prepared(separator: string, views: readonly View[], signal: AbortSignal): Promise<Copy> {
    this.#copy ??= this.#start();
    const copy = await abortable(this.#copy, signal);
    await settledWithin(WAIT_MS, Promise.all(views.map((view) => copy.lookAt(view, separator))));
    return copy;
  }

  async #start(): Promise<Copy> {
    const signal = this.#reader.connection.closed;
    try {
      const ranges = await readableRanges(this.#reader, "", signal);
      const revision = await latestRevision(this.#reader.connection, ranges, { signal });
      const copy = new Copy(this.#reader, ranges, this.#memoryBytes, () => {
        this.#copy = undefined;
      });
      await copy.start(revision);
      return copy;
    } catch (error) {
      this.#copy = undefined;
      throw error;
    }
  }
}

/** The names from one revision on. A copy that cannot follow the changes ends, and the next request makes a new one. */
class Copy {
  readonly names = new KeyNames();
  readonly #reader: Reader;
  readonly #ranges: readonly WireRange[];
  readonly #memoryBytes: number;
  readonly #ended = new AbortController();
  readonly #signal: AbortSignal;
  /** For each running read, the keys that were deleted since it was sent. Its response may still contain them. */
  readonly #deletedDuringReads = new Set<Set<string>>();
  readonly #looks = new Map<string, { readonly at: number; readonly done: Promise<void> }>();
  #state: Overview["state"] = "loading";
  #problem: string | undefined;
  #lastSearch: { readonly id: string; readonly listing: Listing } | undefined;
  #usedAt = performance.now();

  constructor(reader: Reader, ranges: readonly WireRange[], memoryBytes: number, onEnd: () => void) {
    this.#reader = reader;
    this.#ranges = ranges;
    this.#memoryBytes = memoryBytes;
    this.#signal = AbortSignal.any([reader.connection.closed, this.#ended.signal]);
    this.#ended.signal.addEventListener("abort", onEnd);
  }

  /** Resolves after the first page, or for a small cluster after the last. */
  async start(revision: number): Promise<void> {
    for (const range of this.#ranges) void this.#orEnd(this.#follow(range, revision));
    void this.#orEnd(this.#check());
    const readers = this.#ranges.map((range) => this.#readerOf(range));
    const begun = this.#orEnd(this.#add(readers[0] as RangeReader));
    const loaded = begun.then(() => this.#orEnd(this.#load(readers)));
    await Promise.all([settledWithin(WAIT_MS, begun), settledWithin(FIRST_WAIT_MS, loaded)]);
  }

  overview(listings: readonly Listing[]): Overview {
    const isRestricted = !isSameRange(prefixRange(""), this.#ranges[0]);
    return { listings, state: this.#state, knownKeys: this.names.size, isRestricted, problem: this.#problem };
  }

  /** The page repeats its search, which reads all names. */
  matches(text: string, from: string): Listing {
    const id = JSON.stringify([text, from, this.names.changes]);
    if (this.#lastSearch?.id !== id) this.#lastSearch = { id, listing: matches(this.names, text, from) };
    return this.#lastSearch.listing;
  }

  /** Adds the keys of a page ahead of the loading, and one key for each of its folders. */
  async lookAt(view: View, separator: string): Promise<void> {
    const at = performance.now();
    this.#usedAt = at;
    if (this.#state === "complete") return;
    const id = JSON.stringify([view.prefix, view.from, separator]);
    let look = this.#looks.get(id);
    if (look === undefined || (this.#state === "full" && at - look.at > LOOK_AGAIN_MS)) {
      if (this.#looks.size >= MOST_LOOKS) this.#looks.clear();
      look = { at, done: this.#orEnd(this.#readPage(view, separator)) };
      this.#looks.set(id, look);
    }
    await look.done;
  }

  get #isFull(): boolean {
    return this.names.memory > LOADED_SHARE * this.#memoryBytes;
  }

  async #orEnd(work: Promise<unknown>): Promise<void> {
    try {
      await work;
    } catch (error) {
      if (!this.#signal.aborted && !(error instanceof CompactedError)) this.#problem = messageOf(error);
      this.#ended.abort();
    }
  }

  async #load(readers: readonly RangeReader[]): Promise<void> {
    for (const reader of readers) {
      for (; reader.position !== undefined; await reader.rest()) {
        if (this.#isFull) this.#state = "full";
        if (this.#state === "full") return;
        // The user waits for these pages, so they are read first.
        await Promise.all([...this.#looks.values()].map(({ done }) => done));
        await this.#add(reader);
      }
    }
    if (this.#state === "loading") this.#state = "complete";
  }

  async #readPage({ prefix, from }: View, separator: string): Promise<void> {
    const bounds = { ...prefixRange(prefix), ...(from > prefix && { key: from }) };
    const entries = new Set<string>();
    for (const range of within(this.#ranges, bounds)) {
      for (const reader = this.#readerOf(range); reader.position !== undefined; ) {
        if (entries.size > PAGE_ENTRIES || this.#state === "complete") return;
        // A folder with a known key is left out, so that the member does not count it again.
        const rank = this.names.rank(reader.position);
        const known = rank < this.names.rankAfter(prefix) ? this.names.at(rank) : undefined;
        const folder = known && folderOf(known, prefix, separator);
        if (folder !== undefined && folder <= reader.position) {
          entries.add(folder);
          reader.skip(folder);
          continue;
        }
        const pairs = await this.#add(reader, PAGE_ENTRIES + 1, folder);
        for (const { key } of pairs) entries.add(folderOf(key, prefix, separator) ?? key);
        const last = folderOf(pairs.at(-1)?.key ?? "", prefix, separator);
        if (last !== undefined) reader.skip(last);
        if (this.names.memory > this.#memoryBytes) this.#ended.abort();
      }
    }
  }

  #readerOf(range: WireRange): RangeReader {
    return new RangeReader(this.#reader.connection, range, { signal: this.#signal, keysOnly: true });
  }

  async #add(reader: RangeReader, limit?: number, until?: string): Promise<readonly KeyValue[]> {
    const deleted = new Set<string>();
    this.#deletedDuringReads.add(deleted);
    try {
      const pairs = await reader.read(limit, until);
      for (const { key } of pairs) if (!deleted.has(key)) this.names.add(key);
      return pairs;
    } catch (error) {
      // The names so far stay useful while the cluster has no leader.
      await this.#reader.connection.recover(error, undefined, Number.POSITIVE_INFINITY, this.#signal);
      return [];
    } finally {
      this.#deletedDuringReads.delete(deleted);
    }
  }

  async #follow(range: WireRange, reached: number): Promise<void> {
    const request = { ...range, startRevision: reached + 1, reached, progressNotify: true };
    for await (const response of new WatchStream(this.#reader.connection, request, this.#signal).responses()) {
      for (const event of checkedResponse(response).events) {
        const { type, kv } = decode(Event, event);
        const { key, version } = decode(KeyValue, kv);
        if (type === DELETE) {
          this.names.delete(key);
          for (const deleted of this.#deletedDuringReads) deleted.add(key);
        } else if (version === 1) {
          if (this.#isFull) this.#state = "full";
          else this.names.add(key);
        }
      }
    }
  }

  /** A watch is silent both when nothing changes and when the cluster is out of reach. It also ignores new permissions. */
  async #check(): Promise<void> {
    const signal = this.#signal;
    for (let count = 1; performance.now() - this.#usedAt < IDLE_MS; count++) {
      await pause(CHECK_MS, signal);
      try {
        await latestRevision(this.#reader.connection, this.#ranges, { signal, timeoutMs: CHECK_MS });
        this.#problem = undefined;
        if (count % CHECKS_PER_PERMISSIONS > 0) continue;
        const ranges = await readableRanges(this.#reader, "", signal);
        if (ranges.length !== this.#ranges.length) break;
        if (!ranges.every((range, at) => isSameRange(range, this.#ranges[at]))) break;
      } catch (error) {
        this.#problem = messageOf(error);
        await this.#reader.connection.recover(error, undefined, 0, signal);
      }
    }
    this.#ended.abort();
  }
}
