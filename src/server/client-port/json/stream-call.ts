import { jsonMethods } from "../../../../proto/generated/json-fields.ts";
import { must } from "../../../../raft/assert.ts";
import { type ApiError, errors } from "../../../api/errors.ts";
import type { RequestReceiver, ResponseStream, StreamHandler } from "../../../api/rpc.ts";
import type { Env } from "../../../platform/env.ts";
import { workIn } from "../../../platform/scheduling/meter.ts";
import type { Exchange } from "./exchange.ts";
import type { GatewayContext } from "./gateway-context.ts";
import type { Message } from "./json-fields.ts";
import { JsonParts } from "./message-to-json.ts";
import { breaksConnection, errorHeaders, errorLine, type Headers, OK_HEADERS, statusOf } from "./response-text.ts";
import { UnreadText } from "./unread-text.ts";

/** The server stops reading requests while more responses than this wait for the client. */
const MAX_QUEUED = 64;

/** Some clients, such as etcd3gw, expect a whole response in each chunk of HTTP. Only longer ones are sent in parts. */
const LINE_CHARS = 8 << 20;
/** The text of a larger response is always longer than that. */
const LINE_BYTES = (LINE_CHARS * 3) / 4;

/** A line, or a part of it. It is converted to text when it is sent. */
interface Queued {
  readonly text: Iterable<string>;
  readonly unread: UnreadText;
  /** Defined if the parts of the line are collected. It counts the whole line. */
  readonly whole: UnreadText | undefined;
  readonly endsLine: boolean;
}

export interface StreamCallOptions {
  readonly exchange: Exchange;
  readonly context: GatewayContext;
  /** Sent with the response, beside those of `response-text.ts`. */
  readonly headers: Headers;
  readonly errorOf: (thrown: unknown) => ApiError;
  /** The version of etcd that the member reports. */
  readonly version: () => string;
  readonly env: Env;
}

/** A streaming call. Each response is a line: {"result":...}, or {"error":...} at the end. */
export class JsonStreamCall implements ResponseStream<unknown> {
  readonly #handler: StreamHandler;
  readonly #responseName: string;
  readonly #options: StreamCallOptions;
  readonly #queue: Queued[] = [];
  /** The response of which the service has sent only a part. */
  #unfinished: { readonly parts: JsonParts; readonly whole: UnreadText | undefined } | undefined;
  #collected = "";
  #receiver: RequestReceiver<unknown> | undefined;
  #hasBegun = false;
  #isSending = false;
  #isOver = false;
  #wakeReader: () => void = () => undefined;
  #finished: () => void = () => undefined;
  #failed: (error: unknown) => void = () => undefined;

  constructor(handler: StreamHandler, options: StreamCallOptions) {
    this.#handler = handler;
    this.#responseName = must(jsonMethods[handler.rpc.path], handler.rpc.path)[1];
    this.#options = options;
  }

  /** Resolves when the whole response is sent. Rejects if the call cannot be opened, or the connection fails. */
  async run(requests: AsyncIterable<Message>): Promise<void> {
    const { context } = this.#options;
    const finished = new Promise<void>((resolve, reject) => {
      this.#finished = resolve;
      this.#failed = reject;
    });
    const receiver = this.#handler.open(this, context);
    this.#receiver = receiver;
    if (this.#isOver) receiver.closed();
    context.whenAborted((error) => this.end(error));
    this.#receive(requests, receiver).catch((error: unknown) => this.end(error as Error));
    await finished.finally(() => {
      this.#unfinished?.whole?.release();
      for (const { unread, whole } of this.#queue) {
        unread.release();
        whole?.release();
      }
    });
  }

  async #receive(requests: AsyncIterable<Message>, receiver: RequestReceiver<unknown>): Promise<void> {
    for await (const request of requests) {
      if (this.#queue.length > MAX_QUEUED) await new Promise<void>((resolve) => (this.#wakeReader = resolve));
      if (this.#isOver) return;
      receiver.request(request);
    }
    if (!this.#isOver) receiver.halfClosed();
  }

  // ResponseStream

  send(response: unknown, restBytes = 0): void {
    if (this.#isOver) return;
    const { budget } = this.#options.context;
    const bytes = this.#handler.rpc.response.size(response);
    const beginsLine = this.#unfinished === undefined;
    const endsLine = restBytes === 0;
    const line = this.#unfinished ?? {
      parts: new JsonParts(this.#responseName),
      whole: endsLine || bytes + restBytes > LINE_BYTES ? undefined : new UnreadText(budget, bytes + restBytes),
    };
    this.#unfinished = endsLine ? undefined : line;
    if (line.whole !== undefined) budget.reserve(!endsLine);
    this.#push(textOf(line.parts, response as Message, beginsLine, endsLine), bytes, endsLine, line.whole);
  }

  get writable(): boolean {
    return !this.#isOver && this.#queue.length === 0;
  }

  end(error?: Error): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#wakeReader();
    const { errorOf, exchange, version } = this.#options;
    // A stopping etcd closes the connection. Clients then repeat a renewal elsewhere, but some take an error line for a lost lease.
    const isRefused = !this.#hasBegun && (error === errors.stopped || breaksConnection(error));
    // No error can follow half a line.
    if (this.#unfinished !== undefined || isRefused) {
      if (!exchange.isGone) exchange.disconnect();
    } else if (error === undefined) this.#begin(200, {});
    else {
      const apiError = errorOf(error);
      this.#begin(statusOf(apiError), errorHeaders(apiError));
      this.#push([errorLine(apiError, version())]);
    }
    if (!this.#isSending) this.#finish();
    this.#receiver?.closed();
  }

  // Sending

  #begin(status: number, headers: Headers): void {
    if (!this.#hasBegun) this.#options.exchange.begin(status, { ...this.#options.headers, ...headers });
    this.#hasBegun = true;
  }

  #push(text: Iterable<string>, bytes = 0, endsLine = true, whole?: UnreadText): void {
    this.#begin(200, OK_HEADERS);
    this.#queue.push({ text, unread: new UnreadText(this.#options.context.budget, bytes), whole, endsLine });
    if (!this.#isSending) this.#sendQueued().catch(this.#failed);
  }

  async #sendQueued(): Promise<void> {
    const { exchange, env } = this.#options;
    const lane = env.scheduler.lanes.json;
    this.#isSending = true;
    for (let line = this.#queue[0]; line !== undefined && !exchange.isGone; line = this.#queue[0]) {
      if (!lane.hasRoom) await lane.next();
      const startedAt = env.now();
      // A string that is built from small pieces with `+` takes many times its length in memory.
      this.#collected += [...line.text].join("");
      lane.charge(workIn(env.now() - startedAt));
      if (line.endsLine || line.whole === undefined || this.#collected.length >= LINE_CHARS) {
        const written = exchange.write(this.#collected);
        this.#collected = "";
        await written;
      }
      line.unread.release();
      if (line.endsLine) line.whole?.release();
      this.#queue.shift();
      this.#wakeReader();
      // The service sends more from within this call.
      if (this.#queue.length === 0 && !this.#isOver) this.#receiver?.drained();
    }
    this.#isSending = false;
    if (this.#isOver) this.#finish();
  }

  #finish(): void {
    this.#options.exchange.end();
    this.#finished();
  }
}

function* textOf(parts: JsonParts, part: Message, beginsLine: boolean, endsLine: boolean): Generator<string> {
  if (beginsLine) yield '{"result":';
  yield* parts.add(part);
  if (endsLine) yield `${parts.end()}}\n`;
}
