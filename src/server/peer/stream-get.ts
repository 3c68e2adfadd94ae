import type { Socket } from "node:net";
import { DecodeError } from "../../../proto/codec.ts";
import { must } from "../../../raft/assert.ts";
import type { Address } from "../../platform/network/address.ts";
import type { PeerDialer } from "./dialer.ts";
import { BodyReader, catchDecodeError, requestHead } from "./http-message.ts";
import { HeadReader, type ResponseHead } from "./response-head.ts";

export interface BodyHooks {
  /** `data` is only valid during the call. */
  onData(data: Buffer): void;
  /** Called once, as the last call. `error` is undefined if the body is complete. */
  onEnd(error: Error | undefined): void;
}

export interface GetOptions {
  readonly address: Address;
  readonly dialer: PeerDialer;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  onConnect(): void;
  /** Returns undefined if it has destroyed the request. */
  onHead(head: ResponseHead): BodyHooks | undefined;
  /** The request has failed without a response. */
  onFailure(error: Error): void;
}

const READ_BYTES = 64 * 1024;

/**
 * A GET request on its own connection. The body of the response may be endless.
 *
 * Implements only the part of HTTP/1.1 that this needs. Node's client takes more time for a chunk of such a body than
 * for the message in it.
 *
 * All data is read into the same buffer. The receiver of the body must copy what it keeps.
 */
export class StreamGet {
  readonly #options: GetOptions;
  readonly #socket: Socket;
  readonly #headReader = new HeadReader();
  #body: BodyReader | undefined;
  #bodyHooks: BodyHooks | undefined;
  #over = false;

  constructor(options: GetOptions) {
    const { address, dialer, path, headers, onConnect } = options;
    this.#options = options;
    const head = requestHead("GET", address, path, { Connection: "close", ...headers });
    const buffer = Buffer.allocUnsafeSlow(READ_BYTES);
    const callback = (length: number): boolean => {
      this.#received(buffer.subarray(0, length));
      return true;
    };
    this.#socket = dialer.dial(address, { buffer, callback });
    this.#socket.on("connect", () => {
      if (!this.#over) onConnect();
    });
    this.#socket.on("error", (error) => this.#ended(error));
    this.#socket.on("end", () => this.#ended(this.#endOfConnection()));
    this.#socket.on("close", () => this.#ended(this.#endOfConnection()));
    this.#socket.write(head, "latin1");
  }

  /** No hook is called afterwards. */
  destroy(): void {
    this.#over = true;
    this.#socket.destroy();
  }

  #received(bytes: Buffer): void {
    if (this.#over) return;
    let rest = bytes;
    if (this.#body === undefined) {
      const found = catchDecodeError(() => this.#headReader.push(bytes));
      if (found instanceof DecodeError) this.#ended(found);
      if (found === undefined || found instanceof DecodeError) return;
      this.#body = new BodyReader(found.head);
      this.#bodyHooks = this.#options.onHead(found.head);
      rest = found.rest;
    }
    this.#receivedBody(this.#body, rest);
  }

  #receivedBody(body: BodyReader, bytes: Buffer): void {
    const pieces: Buffer[] = [];
    const error = catchDecodeError(() => body.push(bytes, pieces));
    for (const piece of pieces) {
      if (!this.#over) this.#bodyHooks?.onData(piece);
    }
    if (error !== undefined) this.#ended(error);
    else if (body.ended) this.#ended(undefined);
  }

  #endOfConnection(): Error | undefined {
    if (this.#body === undefined) return new Error("the connection ended before an answer");
    return this.#body.mayEnd ? undefined : new Error("the stream broke off");
  }

  /** A connection can report its end several times. Only the first report counts. */
  #ended(error: Error | undefined): void {
    if (this.#over) return;
    this.destroy();
    if (this.#bodyHooks !== undefined) this.#bodyHooks.onEnd(error);
    else this.#options.onFailure(must(error, "a response without a head cannot be complete"));
  }
}
