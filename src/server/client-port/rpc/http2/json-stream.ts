import { errors } from "../../../../api/errors.ts";
import type { Exchange } from "../../json/exchange.ts";
import { TOO_MUCH_HELD } from "../plain-http.ts";
import type { ClientAccount } from "./client-account.ts";
import { sendPlain } from "./plain-stream.ts";
import type { PlainHead } from "./request-head.ts";
import type { Http2Stream, StreamReceiver } from "./stream.ts";

/** Unsent bytes of a response above which `write` waits. */
const WAIT_ABOVE_BYTES = 256 << 10;

export class JsonStream implements StreamReceiver, Exchange {
  readonly isEndless = false;
  isGone = false;
  onGone: (() => void) | undefined;
  readonly #stream: Http2Stream;
  readonly #head: PlainHead;
  readonly #client: ClientAccount;
  readonly #serve: (exchange: Exchange) => Promise<void>;
  readonly #sendOn: () => void;
  #received: Buffer[] = [];
  /** The gateway reads no more, or has not read fast enough. */
  #isRefused = false;
  #hasEnded = false;
  #hasBegun = false;
  /** Wakes the reader of the body, or the writer of the response. */
  #wakeReader: () => void = () => undefined;
  #wakeWriter: () => void = () => undefined;

  constructor(
    stream: Http2Stream,
    head: PlainHead,
    client: ClientAccount,
    serve: (exchange: Exchange) => Promise<void>,
    sendOn: () => void,
  ) {
    this.#sendOn = sendOn;
    this.#stream = stream;
    this.#head = head;
    this.#client = client;
    this.#serve = serve;
  }

  // StreamReceiver

  opened(): void {
    const { fieldBytes } = this.#head;
    if (!this.#client.hold(fieldBytes)) {
      sendPlain(this.#stream, TOO_MUCH_HELD, this.method);
      return;
    }
    this.#serve(this)
      .catch((error: unknown) => this.#client.broken(error))
      .finally(() => this.#client.release(fieldBytes));
  }

  data(buffer: Buffer, start: number, end: number): void {
    if (this.#isRefused) return;
    if (this.#client.hold(end - start)) this.#received.push(buffer.subarray(start, end));
    else this.#isRefused = true;
    this.#wakeReader();
  }

  requestEnded(): void {
    this.#hasEnded = true;
    this.#wakeReader();
  }

  sent(): void {
    if (this.#stream.queuedBytes < WAIT_ABOVE_BYTES) this.#wakeWriter();
  }

  gone(): void {
    this.isGone = true;
    this.onGone?.();
    this.#wakeReader();
    this.#wakeWriter();
  }

  // Exchange

  get method(): string {
    return this.#head.request.method;
  }

  get path(): string {
    return this.#head.request.target.split("?", 1)[0] as string;
  }

  header(name: string): string | undefined {
    return this.#head.headers?.get(name);
  }

  async *body(): AsyncGenerator<Buffer> {
    try {
      while (!this.isGone) {
        const chunk = this.#received.shift();
        if (chunk !== undefined) {
          this.#client.release(chunk.length);
          yield chunk;
        } else if (this.#isRefused) throw errors.tooManyRequests;
        else if (this.#hasEnded) return;
        else await new Promise<void>((resolve) => (this.#wakeReader = resolve));
      }
    } finally {
      this.#isRefused = true;
      for (const chunk of this.#received.splice(0)) this.#client.release(chunk.length);
    }
  }

  get peer(): string {
    return this.#client.peer;
  }

  get certificateName(): string | undefined {
    return this.#client.certificateName;
  }

  begin(status: number, { connection, ...headers }: Readonly<Record<string, string>>): void {
    if (this.#hasBegun || this.isGone) return;
    this.#hasBegun = true;
    // HTTP/2 forbids this header, and has GOAWAY instead.
    if (connection === "close") this.#sendOn();
    this.#stream.beginPlain(status, headers);
  }

  async write(text: string): Promise<void> {
    if (this.isGone) return;
    this.#stream.queue(Buffer.from(text));
    if (this.#stream.queuedBytes < WAIT_ABOVE_BYTES) return;
    await new Promise<void>((resolve) => (this.#wakeWriter = resolve));
  }

  disconnect(): void {
    this.#client.disconnect();
  }

  end(): void {
    if (!this.isGone) this.#stream.finishPlain();
  }
}
