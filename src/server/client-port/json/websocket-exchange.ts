import type { IncomingMessage } from "node:http";
import type { RawData, WebSocket } from "ws";
import { MESSAGE_OVERHEAD_BYTES } from "../rpc/call-rules.ts";
import type { Exchange } from "./exchange.ts";
import { Http1Head } from "./http1-exchange.ts";

/** The server stops reading from the client while more bytes than this wait for the gateway. */
const MAX_UNREAD_BYTES = 1 << 20;
/** Unsent bytes of responses above which `write` waits. */
const WAIT_ABOVE_BYTES = 256 << 10;
const LINE_BREAK = Buffer.from("\n");

/**
 * A WebSocket to the gateway. Each message of the client is a part of the body. Each line of the response is a message, and
 * there is no status.
 */
export class WebSocketExchange extends Http1Head implements Exchange {
  readonly isEndless = true;
  isGone = false;
  onGone: (() => void) | undefined;
  readonly #socket: WebSocket;
  readonly #unread: Buffer[] = [];
  #unreadBytes = 0;
  #wakeReader: () => void = () => undefined;
  /** A part of a message was sent, but not its end. */
  #isWithinMessage = false;

  constructor(request: IncomingMessage, socket: WebSocket) {
    super(request);
    this.#socket = socket;
    socket.on("message", (data) => this.#received(data));
    socket.on("error", () => socket.terminate());
    socket.on("close", () => {
      this.isGone = true;
      this.onGone?.();
      this.#wakeReader();
    });
  }

  /** Browsers can only send GET. */
  override get method(): string {
    return "POST";
  }

  /** Browsers cannot set the header `authorization`. They send the token as a cookie or as a protocol. */
  override header(name: string): string | undefined {
    if (name !== "authorization") return super.header(name);
    const cookie = /(?:^|;\s*)token=([^;]*)/.exec(super.header("cookie") ?? "")?.[1];
    const protocol = /^Bearer\s*,(.*)$/.exec(super.header("sec-websocket-protocol") ?? "")?.[1]?.trim();
    const token = cookie ?? protocol;
    return token === undefined ? super.header(name) : `Bearer ${token}`;
  }

  async *body(): AsyncGenerator<Buffer> {
    while (!this.isGone) {
      const chunk = this.#unread.shift();
      if (chunk === undefined) await new Promise<void>((resolve) => (this.#wakeReader = resolve));
      else {
        this.#unreadBytes -= chunk.length + MESSAGE_OVERHEAD_BYTES;
        if (this.#socket.isPaused && this.#unreadBytes < MAX_UNREAD_BYTES) this.#socket.resume();
        yield chunk;
      }
    }
  }

  #received(data: RawData): void {
    // The line break ends a number, which could otherwise continue in the next message.
    const chunk = Buffer.concat([data as Buffer, LINE_BREAK]);
    this.#unread.push(chunk);
    this.#unreadBytes += chunk.length + MESSAGE_OVERHEAD_BYTES;
    if (this.#unreadBytes >= MAX_UNREAD_BYTES) this.#socket.pause();
    this.#wakeReader();
  }

  begin(): void {
    // The response to the upgrade was the only one with a status.
  }

  async write(text: string): Promise<void> {
    const lines = text.split("\n");
    const rest = lines.pop() as string;
    let sent = Promise.resolve();
    for (const line of lines) {
      if (line !== "" || this.#isWithinMessage) sent = this.#send(line, true);
    }
    if (rest !== "") sent = this.#send(rest, false);
    if (this.#socket.bufferedAmount > WAIT_ABOVE_BYTES) await sent;
  }

  disconnect(): void {
    this.#socket.terminate();
  }

  end(): void {
    if (this.#isWithinMessage) void this.#send("", true);
    this.#socket.close(1000);
  }

  /** Resolves when the text has left the queue, or the connection is closed. */
  #send(text: string, fin: boolean): Promise<void> {
    this.#isWithinMessage = !fin;
    return new Promise((resolve) => this.#socket.send(text, { fin, binary: false }, () => resolve()));
  }
}
