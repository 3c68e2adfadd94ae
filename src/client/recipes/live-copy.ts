import "../dispose-symbols.ts";
import { isDeepStrictEqual } from "node:util";
import { pause } from "../../platform/abortable.ts";
import { warnIfRejected } from "../async-callbacks.ts";
import type { Change } from "../change.ts";
import { withJsonForm } from "../json-form.ts";
import type { KeyContext } from "../key-context.ts";
import { type Key, type KeyRange, OPEN, wireKey } from "../key-range.ts";
import type { OptionNames } from "../known-options.ts";
import { type Pair, ValueError } from "../pair.ts";
import type { ValueCodec } from "../value-codec.ts";
import { checkValue, type FeedReader, feedRange } from "./range-feed.ts";
import { isCurable, RETRY_OPTIONS, Retries, type RetryOptions, startInBackground } from "./retries.ts";

export interface LiveCopyOptions<Value> extends RetryOptions {
  /** Called after the copy has changed, but not for its first content. After an outage, it gets the differences. It is not awaited. */
  onChange?(changes: readonly Change<Value>[]): void;
  /** Called when the copy loses the cluster, and when it is current again. */
  onStatus?(isCurrent: boolean): void;
  /**
   * Called once for each write of a value that the codec cannot read, also for those in the first content. The copy goes on, and
   * keeps the last readable pair of that key if it has one. Default: such a value stops all updates until it is corrected.
   */
  onUnreadable?(error: ValueError): void;
  /** The most pairs to read in one request. Default: 1,000. */
  readonly pageSize?: number;
}

export const LIVE_COPY_OPTIONS: OptionNames<LiveCopyOptions<unknown>> = {
  ...RETRY_OPTIONS,
  onChange: true,
  onStatus: true,
  onUnreadable: true,
  pageSize: true,
};

/** Stands for a value that the codec has refused. */
class Unreadable {
  readonly cause: unknown;

  constructor(cause: unknown) {
    this.cause = cause;
  }
}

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
  /** With `onUnreadable`: the keys whose present value is unreadable, each with the revision of that value. */
  #skipped = new Map<string, number>();
  #ended = Promise.resolve();

  private constructor(retries: Retries, options: LiveCopyOptions<Value>) {
    this.#retries = retries;
    this.#options = options;
  }

  /** @internal */
  static async open<Value>(
    context: KeyContext<Value>,
    keys: Key | KeyRange,
    options: LiveCopyOptions<Value>,
  ): Promise<LiveCopy<Value>> {
    const range = context.prefix.range(keys);
    const hasEnd = range.rangeEnd !== "" && range.rangeEnd !== OPEN;
    if (hasEnd && range.rangeEnd <= range.key) throw new RangeError("`to` must be after `from`");
    const retries = new Retries("liveCopy()", context.connection, options);
    const copy = new LiveCopy(retries, options);
    // One bad value must not end all running instances. They keep their last state until the value is corrected.
    const skips = options.onUnreadable !== undefined;
    const mayRetry = (error: unknown): error is Error =>
      isCurable(error) || (!skips && copy.#hasLoaded && error instanceof ValueError);
    const source: KeyContext<Value | Unreadable> = skips ? { ...context, codec: tolerant(context.codec) } : context;
    const { ended } = await startInBackground(retries, (started) => {
      const reader: FeedReader<Value | Unreadable> = {
        range,
        pageSize: options.pageSize,
        loaded: async (pairs, revision) => {
          const errors = copy.#replace(pairs, revision);
          started();
          // The caller gets the copy before its callbacks run.
          await pause(0);
          copy.#report(errors);
        },
        changed: (changes) => copy.#apply(changes),
      };
      return retries.run(() => copy.#follow(source, reader), mayRetry);
    });
    copy.#ended = ended;
    return copy;
  }

  /** Returns undefined if the key does not exist. While its value is unreadable, returns the last readable pair, if any. Do not modify the result. */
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

  async #follow(context: KeyContext<Value | Unreadable>, reader: FeedReader<Value | Unreadable>): Promise<never> {
    const { signal } = this.#retries;
    try {
      // This read fails until the value is corrected, and spares the cluster a read of the whole range by every instance.
      if (this.#unreadable !== undefined) await checkValue(context, this.#unreadable, signal);
      return await feedRange(context, reader, signal);
    } catch (error) {
      // The error has no exact name for a key that is not UTF-8.
      this.#unreadable = error instanceof ValueError && !error.key.includes("\ufffd") ? error.key : undefined;
      this.#lose();
      throw error;
    }
  }

  /** Returns the errors that have not been reported yet. */
  #replace(pairs: readonly Pair<Value | Unreadable>[], revision: number): ValueError[] {
    const [former, reported, hadLoaded] = [this.#pairs, this.#skipped, this.#hasLoaded];
    const errors: ValueError[] = [];
    this.#pairs = new Map();
    this.#skipped = new Map();
    for (const pair of pairs) {
      const [id, error] = [idOf(pair), errorOf(pair)];
      if (error === undefined) {
        this.#pairs.set(id, pair as Pair<Value>);
        continue;
      }
      this.#skipped.set(id, pair.modRevision);
      if (reported.get(id) !== pair.modRevision) errors.push(error);
      const last = former.get(id);
      // A deletion during the outage has ended the former value.
      if (last?.createRevision === pair.createRevision) this.#pairs.set(id, last);
    }
    this.#revision = revision;
    this.#isCurrent = true;
    this.#hasLoaded = true;
    if (hadLoaded) {
      if (this.#options.onChange) this.#notify([...differences(former, this.#pairs, revision)]);
      warnIfRejected("onStatus of liveCopy()", this.#options.onStatus?.(true));
    }
    return errors;
  }

  #apply(changes: readonly Change<Value | Unreadable>[]): void {
    const applied: Change<Value>[] = [];
    const errors: ValueError[] = [];
    for (const change of changes) {
      const id = idOf(change);
      const error = change.type === "put" ? errorOf(change) : undefined;
      this.#revision = change.modRevision;
      if (error !== undefined) {
        this.#skipped.set(id, change.modRevision);
        errors.push(error);
        continue;
      }
      this.#skipped.delete(id);
      if (change.type === "put") {
        const { type: _, ...pair } = change;
        this.#pairs.set(id, withJsonForm(pair as Pair<Value>));
      } else if (!this.#pairs.delete(id)) continue;
      applied.push(change as Change<Value>);
    }
    this.#notify(applied);
    this.#report(errors);
  }

  #notify(changes: readonly Change<Value>[]): void {
    if (changes.length > 0) warnIfRejected("onChange of liveCopy()", this.#options.onChange?.(changes));
  }

  #report(errors: readonly ValueError[]): void {
    for (const error of errors) warnIfRejected("onUnreadable of liveCopy()", this.#options.onUnreadable?.(error));
  }

  #lose(): void {
    const wasCurrent = this.isCurrent;
    this.#isCurrent = false;
    if (wasCurrent) warnIfRejected("onStatus of liveCopy()", this.#options.onStatus?.(false));
  }
}

const idOf = ({ key, keyBytes }: Pick<Pair<unknown>, "key" | "keyBytes">): string => wireKey(keyBytes ?? key);

function tolerant<Value>(codec: ValueCodec<Value>): ValueCodec<Value | Unreadable> {
  return {
    encode: (value) => codec.encode(value as Value),
    decode: (bytes) => {
      try {
        return codec.decode(bytes);
      } catch (cause) {
        return new Unreadable(cause);
      }
    },
  };
}

function errorOf({ key, modRevision, value }: Pair<unknown>): ValueError | undefined {
  return value instanceof Unreadable ? new ValueError(key, modRevision, value.cause) : undefined;
}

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
    if (!isDeepStrictEqual(former.get(id), pair)) yield withJsonForm({ type: "put", ...pair });
  }
}
