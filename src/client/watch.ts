import type { OptionNames } from "./known-options.ts";
import "./dispose-symbols.ts";
import { inspect } from "node:util";
import { WatchCreateRequest, type WatchRequest, type WatchResponse } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { onAbort } from "../platform/abortable.ts";
import { steadyNow } from "../platform/timers.ts";
import { inBackground } from "./background.ts";
import { type Change, changeOf, checkedResponse, reachedRevision, revisionOf } from "./change.ts";
import type { OpenStream } from "./connection.ts";
import { Continuity } from "./continuity/continuity.ts";
import { Denials } from "./denials.ts";
import type { Endpoint } from "./endpoint.ts";
import type { KeyContext } from "./key-context.ts";
import type { Key, KeyRange } from "./key-range.ts";
import { clientClosed, RequestError, requestErrorOf } from "./request-error.ts";

/** The progress of a watch. A program can store it as JSON. It is valid for watches with the same keys and the same `only`. */
export interface WatchPosition {
  /** The watch has returned all changes up to this revision. */
  readonly revision: number;
  /** How many changes of the next revision it has returned. One transaction, deletion or lease can change several keys. */
  readonly changes: number;
  /** Only while the watch waits for a future revision: the highest revision that it has seen in the cluster. */
  readonly reached?: number;
}

export interface WatchOptions {
  /**
   * Begin with the first change after the revision of a read, or after the `position` of an earlier watch. Default: with
   * changes from now on.
   */
  readonly after?: number | WatchPosition;
  /** Changes also contain the pair that was there before. */
  readonly withPrevious?: boolean;
  /** Only puts, or only deletes. */
  readonly only?: "put" | "delete";
  /** Ends the watch. Its loop throws the reason of the signal. */
  readonly signal?: AbortSignal;
}

export const WATCH_OPTIONS: OptionNames<WatchOptions> = { after: true, withPrevious: true, only: true, signal: true };

interface Opened extends OpenStream<WatchRequest, WatchResponse> {
  readonly responses: AsyncIterator<WatchResponse>;
}

const NO_PUT = 0;
const NO_DELETE = 1;

/**
 * The changes of some keys, in the order of their revisions. After a lost connection, the watch continues at another
 * member where it stopped: no change is missing or comes twice. Its loop throws a CompactedError if that is impossible,
 * because the history was compacted in the meantime. It throws a HistoryChangedError if the cluster has gone back or was
 * replaced. If its login or its permission is refused, it warns, and throws after five minutes of retries.
 */
export class Watch<Value> implements AsyncIterable<Change<Value>>, AsyncDisposable {
  readonly #context: KeyContext<Value>;
  readonly #request: Partial<WatchCreateRequest>;
  readonly #signal: AbortSignal | undefined;
  readonly #closed = new AbortController();
  readonly #continuity: Continuity;
  #stream: Opened | undefined;
  /** The first revision that is not returned completely, and how many of its changes are returned. */
  #next: number;
  #returned: number;

  private constructor(
    context: KeyContext<Value>,
    range: Key | KeyRange,
    { after, withPrevious = false, only, signal }: WatchOptions,
  ) {
    this.#context = context;
    this.#signal = signal;
    const position = positionOf(after);
    const { revision, changes } = position;
    this.#next = revision + 1;
    this.#returned = changes;
    this.#request = {
      ...context.prefix.range(range),
      startRevision: this.#next,
      prevKv: withPrevious,
      filters: only === undefined ? [] : [only === "put" ? NO_DELETE : NO_PUT],
      // Without progress notifications, a watch of keys that never change would resume at a compacted revision.
      progressNotify: true,
    };
    const lastSeen = changes > 0 ? revision + 1 : Math.max(0, revision);
    // Only a position proves that the cluster has had its revision. A number may be a future revision, for which the watch waits.
    const reached = typeof after === "number" ? 0 : (position.reached ?? lastSeen);
    this.#continuity = new Continuity(context.connection, this.#request, reached, this.#closed.signal);
    for (const reason of [signal, context.connection.closed]) {
      const removeListener = onAbort(reason, () => this.close());
      onAbort(this.#closed.signal, removeListener);
    }
  }

  /** Resolves when a member has created the watch. No later change is missed. Rejects if the client is closed. */
  static async open<Value>(
    context: KeyContext<Value>,
    range: Key | KeyRange,
    options: WatchOptions,
  ): Promise<Watch<Value>> {
    const watch = new Watch(context, range, options);
    try {
      await watch.#connect();
      watch.#signal?.throwIfAborted();
      if (context.connection.closed.aborted) throw clientClosed();
    } catch (error) {
      watch.close();
      throw error;
    }
    return watch;
  }

  /**
   * The watch has returned all changes up to this revision. A change counts as soon as the loop receives it. If the
   * loop ends in the middle of a revision, a new watch with `after: watch.revision` repeats the changes already received
   * from that revision. Use `position` to continue exactly.
   */
  get revision(): number {
    return this.#next - 1;
  }

  /** A watch after this position begins with the first change that this one has not returned. */
  get position(): WatchPosition {
    const position = { revision: this.revision, changes: this.#returned };
    const { reached } = this.#continuity;
    return reached < position.revision ? { ...position, reached } : position;
  }

  /** Closing the client ends a running loop without an error. A loop that begins later throws. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Change<Value>, void, undefined> {
    this.#signal?.throwIfAborted();
    if (this.#context.connection.closed.aborted) throw clientClosed();
    try {
      while (!this.#closed.signal.aborted) {
        const response = await this.#read();
        if (response !== undefined) yield* this.#changesOf(response);
      }
      this.#signal?.throwIfAborted();
    } finally {
      this.close();
    }
  }

  /** Ends the watch and its loop. */
  close(): void {
    this.#closed.abort();
    this.#stream?.call.cancel();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  /** Moves the position past each change before it is returned. A response contains only whole revisions. */
  *#changesOf(response: WatchResponse): Generator<Change<Value>, void, undefined> {
    const revisions = response.events.map(revisionOf);
    for (const [at, event] of response.events.entries()) {
      if (this.#closed.signal.aborted) return;
      const revision = revisions[at] as number;
      this.#advance(revision);
      // The first response after a position repeats the changes of its revision.
      if (at < this.#returned && revision === revisions[0]) continue;
      this.#returned++;
      if (revisions[at + 1] !== revision) this.#advance(revision + 1);
      // If the value cannot be read, the position is already past it.
      yield changeOf(event, this.#context);
    }
    this.#advance(reachedRevision(response) + 1);
  }

  #advance(next: number): void {
    if (next <= this.#next) return;
    this.#next = next;
    this.#returned = 0;
  }

  /** Returns undefined if the stream had to be opened again, or when the watch is closed. */
  async #read(): Promise<WatchResponse | undefined> {
    const stream = this.#stream as Opened;
    try {
      return await this.#receive(stream);
    } catch (error) {
      stream.call.cancel();
      if (!this.#closed.signal.aborted) await inBackground(() => this.#connect({ error, stream }));
      return undefined;
    }
  }

  /** `failure` describes the previous stream. Without it, the watch is new, and fails after the client's timeout. */
  async #connect(failure?: { readonly error: unknown; readonly stream: Opened | undefined }): Promise<void> {
    const { signal } = this.#closed;
    const deadline =
      failure === undefined ? steadyNow() + this.#context.connection.timeoutMs : Number.POSITIVE_INFINITY;
    const task = failure && { name: "a watch", denials: new Denials(this.#context.denialPatienceMs) };
    let last = failure;
    for (let attempt = 0; ; attempt++) {
      if (last !== undefined) {
        await this.#context.connection
          .recover(last.error, last.stream, attempt, signal, task)
          .catch((error: unknown) => {
            if (!signal.aborted) throw error;
          });
      }
      if (signal.aborted) return;
      let stream: Opened | undefined;
      try {
        const opened = await this.#context.connection.openChecked(rpcs.WatchWatch, (at) => this.#check(at), signal);
        stream = { ...opened, responses: opened.call[Symbol.asyncIterator]() };
        return await this.#create(stream);
      } catch (error) {
        stream?.call.cancel();
        if (!signal.aborted && steadyNow() >= deadline) throw requestErrorOf(error);
        last = { error, stream };
      }
    }
  }

  #check(endpoint: Endpoint): Promise<void> {
    const continuity = this.#continuity;
    return continuity.hasSample ? continuity.verify(endpoint, this.#next) : continuity.sampleKeys(endpoint);
  }

  async #create(stream: Opened): Promise<void> {
    this.#stream = stream;
    this.#closed.signal.throwIfAborted();
    const request = WatchCreateRequest.create({ ...this.#request, startRevision: this.#next });
    stream.call.write({ requestUnion: { kind: "createRequest", value: request } });
    const { header } = await this.#receive(stream);
    if (this.#next === 0) this.#next = (header?.revision ?? 0) + 1;
  }

  async #receive({ responses }: Opened): Promise<WatchResponse> {
    const { done, value } = await responses.next();
    if (done === true) throw new RequestError("Unavailable", "the member ended the watch");
    this.#continuity.accept(checkedResponse(value));
    return value;
  }
}

/** Revision -1 stands for the present. */
function positionOf(after: number | WatchPosition = -1): WatchPosition {
  const position: WatchPosition = typeof after === "number" ? { revision: after, changes: 0 } : after;
  const isAtLeast = (value: number, least: number): boolean => Number.isSafeInteger(value) && value >= least;
  if (!isAtLeast(position?.revision, -1) || !isAtLeast(position.changes, 0) || !isAtLeast(position.reached ?? 0, 0)) {
    throw new RangeError(`\`after\` must be a revision or the position of a watch, not ${inspect(after)}`);
  }
  return position;
}
