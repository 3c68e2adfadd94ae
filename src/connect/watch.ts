import { WatchCreateRequest, type WatchRequest, type WatchResponse } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { onAbort } from "./abortable.ts";
import { type Change, changeOf, checkedResponse, reachedRevision } from "./change.ts";
import type { Connection, OpenStream } from "./connection.ts";
import type { Format } from "./format.ts";
import type { Key, KeyRange } from "./key-range.ts";
import { RequestError, requestErrorOf } from "./request-error.ts";

export interface WatchOptions {
  /**
   * Begin with the first change after this revision: that of a read, or the `revision` of an earlier watch. Default: with
   * changes from now on.
   */
  readonly after?: number;
  /** Changes also contain the pair that was there before. */
  readonly withPrevious?: boolean;
  /** Only puts, or only deletes. */
  readonly only?: "put" | "delete";
  /** Ends the watch. Its loop throws the reason of the signal. */
  readonly signal?: AbortSignal;
}

interface Opened extends OpenStream<WatchRequest, WatchResponse> {
  readonly responses: AsyncIterator<WatchResponse>;
}

const NO_PUT = 0;
const NO_DELETE = 1;

/**
 * The changes of some keys, in the order of their revisions. After a lost connection, the watch continues at another
 * member where it stopped: no change is missing or comes twice. Its loop throws a CompactedError if that is impossible,
 * because the history was compacted in the meantime.
 */
export class Watch<Value> implements AsyncIterable<Change<Value>>, AsyncDisposable {
  readonly #connection: Connection;
  readonly #format: Format<Value>;
  readonly #request: Partial<WatchCreateRequest>;
  readonly #signal: AbortSignal | undefined;
  readonly #closed = new AbortController();
  #stream: Opened | undefined;
  #next: number;

  private constructor(
    connection: Connection,
    format: Format<Value>,
    range: Key | KeyRange,
    { after, withPrevious = false, only, signal }: WatchOptions,
  ) {
    this.#connection = connection;
    this.#format = format;
    this.#signal = signal;
    this.#next = after === undefined ? 0 : after + 1;
    this.#request = {
      ...format.prefix.range(range),
      prevKv: withPrevious,
      filters: only === undefined ? [] : [only === "put" ? NO_DELETE : NO_PUT],
      // Without them, a watch of keys that never change would want to resume at a revision that was compacted long ago.
      progressNotify: true,
    };
    for (const reason of [signal, connection.closed]) {
      const forget = onAbort(reason, () => this.close());
      onAbort(this.#closed.signal, forget);
    }
  }

  /** Resolves when a member watches. Changes from then on are not missed. */
  static async open<Value>(
    connection: Connection,
    format: Format<Value>,
    range: Key | KeyRange,
    options: WatchOptions,
  ): Promise<Watch<Value>> {
    const watch = new Watch(connection, format, range, options);
    try {
      await watch.#connect();
      watch.#signal?.throwIfAborted();
    } catch (error) {
      watch.close();
      throw error;
    }
    return watch;
  }

  /** The watch has returned all changes up to this revision. Another watch can continue after it. */
  get revision(): number {
    return this.#next - 1;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Change<Value>, void, undefined> {
    try {
      while (!this.#closed.signal.aborted) {
        const response = await this.#read();
        if (response === undefined) continue;
        for (const event of response.events) yield changeOf(event, this.#format);
        this.#next = Math.max(this.#next, reachedRevision(response) + 1);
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

  /** Returns undefined if the stream had to be opened again, or when the watch is closed. */
  async #read(): Promise<WatchResponse | undefined> {
    const stream = this.#stream as Opened;
    try {
      return await nextOf(stream);
    } catch (error) {
      stream.call.cancel();
      if (!this.#closed.signal.aborted) await this.#connect({ error, stream });
      return undefined;
    }
  }

  /** `failure`: of the stream before. Without one, the watch is new, and gives up after the client's timeout. */
  async #connect(failure?: { readonly error: unknown; readonly stream: Opened | undefined }): Promise<void> {
    const { signal } = this.#closed;
    const deadline = failure === undefined ? Date.now() + this.#connection.timeoutMs : Number.POSITIVE_INFINITY;
    let last = failure;
    for (let attempt = 0; ; attempt++) {
      if (last !== undefined) {
        await this.#connection.recover(last.error, last.stream, attempt, signal).catch((error: unknown) => {
          if (!signal.aborted) throw error;
        });
      }
      if (signal.aborted) return;
      let stream: Opened | undefined;
      try {
        const opened = await this.#connection.open(rpcs.WatchWatch, signal);
        stream = { ...opened, responses: opened.call[Symbol.asyncIterator]() };
        return await this.#create(stream);
      } catch (error) {
        stream?.call.cancel();
        if (!signal.aborted && Date.now() >= deadline) throw requestErrorOf(error);
        last = { error, stream };
      }
    }
  }

  async #create(stream: Opened): Promise<void> {
    this.#stream = stream;
    const request = WatchCreateRequest.create({ ...this.#request, startRevision: this.#next });
    stream.call.write({ requestUnion: { kind: "createRequest", value: request } });
    const { header } = await nextOf(stream);
    if (this.#next === 0) this.#next = (header?.revision ?? 0) + 1;
  }
}

async function nextOf({ responses }: Opened): Promise<WatchResponse> {
  const { done, value } = await responses.next();
  if (done === true) throw new RequestError("Unavailable", "the member ended the watch");
  return checkedResponse(value);
}
