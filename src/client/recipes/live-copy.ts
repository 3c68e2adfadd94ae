import "../dispose-symbols.ts";
import { isDeepStrictEqual } from "node:util";
import { pause } from "../abortable.ts";
import type { Change } from "../change.ts";
import { type Key, type KeyRange, OPEN, wireKey } from "../key-range.ts";
import type { OptionNames } from "../option-warnings.ts";
import { type Pair, ValueError } from "../pair.ts";
import type { Scope } from "../scope.ts";
import { checkValue, type FeedReader, feedRange } from "./range-feed.ts";
import { isCurable, RETRY_OPTIONS, Retries, type RetryOptions, startInBackground } from "./retries.ts";

export interface LiveCopyOptions<Value> extends RetryOptions {
  /** Called after the copy has changed, but not for its first content. After an outage, it gets the differences. It is not awaited. */
  onChange?(changes: readonly Change<Value>[]): void;
  /** Called when the copy loses the cluster, and when it is current again. */
  onStatus?(isCurrent: boolean): void;
  /** The most pairs to read in one request. Default: 1,000. */
  readonly pageSize?: number;
}

export const LIVE_COPY_OPTIONS: OptionNames<LiveCopyOptions<unknown>> = {
  ...RETRY_OPTIONS,
  onChange: true,
  onStatus: true,
  pageSize: true,
};

/** Some keys of the cluster in the memory of this program. The copy always has the state of one revision, and keeps it during an outage. */
export class LiveCopy<Value> implements AsyncDisposable {
  readonly #retries: Retries;
  readonly #options: LiveCopyOptions<Value>;
  /** By the exact bytes of the key. */
  #pairs = new Map<string, Pair<Value>>();
  #revision = 0;
  #isCurrent = false;
  #hasLoaded = false;
  /** The key whose value has ended the last attempt. */
  #unreadable: string | undefined;
  #ended = Promise.resolve();

  private constructor(retries: Retries, options: LiveCopyOptions<Value>) {
    this.#retries = retries;
    this.#options = options;
  }

  /** @internal */
  static async open<Value>(
    scope: Scope<Value>,
    keys: Key | KeyRange,
    options: LiveCopyOptions<Value>,
  ): Promise<LiveCopy<Value>> {
    const range = scope.prefix.range(keys);
    const hasEnd = range.rangeEnd !== "" && range.rangeEnd !== OPEN;
    if (hasEnd && range.rangeEnd <= range.key) throw new RangeError("`to` must be after `from`");
    const retries = new Retries("liveCopy()", scope.connection, options);
    const copy = new LiveCopy(retries, options);
    // One bad value must not end all running instances. They keep their last state until the value is corrected.
    const mayRetry = (error: unknown): error is Error =>
      isCurable(error) || (copy.#hasLoaded && error instanceof ValueError);
    const { ended } = await startInBackground(retries, (started) => {
      const reader: FeedReader<Value> = {
        range,
        pageSize: options.pageSize,
        loaded: async (pairs, revision) => {
          copy.#replace(pairs, revision);
          started();
          // The caller gets the copy before its callbacks run.
          await pause(0);
        },
        changed: (changes) => copy.#apply(changes),
      };
      return retries.run(() => copy.#follow(scope, reader), mayRetry);
    });
    copy.#ended = ended;
    return copy;
  }

  /** Returns undefined if the key does not exist. Do not modify the result. */
  get(key: Key): Pair<Value> | undefined {
    return this.#pairs.get(wireKey(key));
  }

  /** Returns all pairs in a new array, in no particular order. */
  pairs(): Pair<Value>[] {
    return [...this.#pairs.values()];
  }

  get size(): number {
    return this.#pairs.size;
  }

  /** The cluster had these pairs at this revision. It can fall after a restore. */
  get revision(): number {
    return this.#revision;
  }

  /** Whether the copy gets its changes from a working member. A change may still be on its way, and a silent failure takes some seconds to show. */
  get isCurrent(): boolean {
    return this.#isCurrent && !this.#retries.signal.aborted;
  }

  /** Resolves after `close`, the signal or the end of the client. Rejects with an error that no retry can cure, or that a callback has thrown. */
  get ended(): Promise<void> {
    return this.#ended;
  }

  /** Ends the updates. The last state stays readable. */
  close(): void {
    this.#retries.stop();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  async #follow(scope: Scope<Value>, reader: FeedReader<Value>): Promise<never> {
    const { signal } = this.#retries;
    try {
      // This read fails until the value is corrected, and spares the cluster a read of the whole range by every instance.
      if (this.#unreadable !== undefined) await checkValue(scope, this.#unreadable, signal);
      return await feedRange(scope, reader, signal);
    } catch (error) {
      // The error has no exact name for a key that is not UTF-8.
      this.#unreadable = error instanceof ValueError && !error.key.includes("\ufffd") ? error.key : undefined;
      this.#lose();
      throw error;
    }
  }

  #replace(pairs: readonly Pair<Value>[], revision: number): void {
    const { onChange, onStatus } = this.#options;
    const former = this.#hasLoaded ? this.#pairs : undefined;
    this.#pairs = new Map(pairs.map((pair) => [idOf(pair), pair]));
    this.#revision = revision;
    this.#isCurrent = true;
    this.#hasLoaded = true;
    if (former === undefined) return;
    const changes = onChange ? [...differences(former, this.#pairs, revision)] : [];
    if (changes.length > 0) onChange?.(changes);
    onStatus?.(true);
  }

  #apply(changes: readonly Change<Value>[]): void {
    for (const change of changes) {
      if (change.type === "put") {
        const { type: _, ...pair } = change;
        this.#pairs.set(idOf(pair), pair);
      } else this.#pairs.delete(idOf(change));
      this.#revision = change.modRevision;
    }
    if (changes.length > 0) this.#options.onChange?.(changes);
  }

  #lose(): void {
    const wasCurrent = this.isCurrent;
    this.#isCurrent = false;
    if (wasCurrent) this.#options.onStatus?.(false);
  }
}

const idOf = ({ key, keyBytes }: Pick<Pair<unknown>, "key" | "keyBytes">): string => wireKey(keyBytes ?? key);

type PairMap<Value> = ReadonlyMap<string, Pair<Value>>;

/** The revision of a deletion is unknown, so it gets that of the new state. */
function* differences<Value>(
  former: PairMap<Value>,
  present: PairMap<Value>,
  revision: number,
): Generator<Change<Value>> {
  for (const [id, { key, keyBytes }] of former) {
    if (!present.has(id)) yield { type: "delete", key, ...(keyBytes && { keyBytes }), modRevision: revision };
  }
  for (const [id, pair] of present) {
    // After a restore, the same revision can have another value.
    if (!isDeepStrictEqual(former.get(id), pair)) yield { type: "put", ...pair };
  }
}
