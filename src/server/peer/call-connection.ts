import type { Socket } from "node:net";
import { DecodeError } from "../../../proto/codec.ts";
import type { Env, Timer } from "../../platform/env.ts";
import type { Address } from "../../platform/network/address.ts";
import type { PeerDialer } from "./dialer.ts";
import { BodyReader, catchDecodeError, requestHead } from "./http-message.ts";
import { HeadReader, type ResponseHead } from "./response-head.ts";
import { PeerCallError, type PeerRequest, type PeerResponse } from "./transport.ts";

interface Call {
  readonly resolve: (response: PeerResponse) => void;
  readonly reject: (error: PeerCallError) => void;
  readonly timer: Timer;
  readonly headReader: HeadReader;
  readonly pieces: Buffer[];
  /** What the body may still take, including the marks of its chunks. */
  leftBytes: number;
  response: { readonly head: ResponseHead; readonly body: BodyReader } | undefined;
}

const READ_BYTES = 16 * 1024;
const NO_BODY = Buffer.alloc(0);

/**
 * A connection for frequent small calls, one at a time. Node's client takes more time for such a call than the member does
 * for its content. Any failure closes the connection, so a late response never answers a later call.
 */
export class CallConnection {
  readonly #env: Env;
  readonly #url: string;
  readonly #address: Address;
  readonly #socket: Socket;
  readonly #onClosed: () => void;
  #call: Call | undefined;
  #isConnected = false;
  #isClosed = false;

  constructor(env: Env, dialer: PeerDialer, url: string, onClosed: () => void) {
    this.#env = env;
    this.#url = url;
    this.#address = dialer.addressOf(url);
    this.#onClosed = onClosed;
    const buffer = Buffer.allocUnsafeSlow(READ_BYTES);
    const callback = (length: number): boolean => {
      const error = catchDecodeError(() => this.#received(Buffer.from(buffer.subarray(0, length))));
      if (error !== undefined) this.close(error.message);
      return true;
    };
    this.#socket = dialer.dial(this.#address, { buffer, callback }).setNoDelay();
    dialer.whenReady(this.#socket, () => (this.#isConnected = true));
    this.#socket.on("error", (error) => this.close(error.message));
    this.#socket.on("end", () => {
      if (this.#call?.response?.body.mayEnd) this.#answer(this.#call, this.#call.response.head);
      this.close("the connection has ended");
    });
    this.#socket.on("close", () => this.close("the connection has ended"));
  }

  get isFree(): boolean {
    return this.#call === undefined;
  }

  /** The connection must be free. */
  call({ method, path, headers, body = NO_BODY, timeoutMs }: PeerRequest, maxBytes: number): Promise<PeerResponse> {
    const head = requestHead(method, this.#address, path, { ...headers, "Content-Length": String(body.length) });
    return new Promise((resolve, reject) => {
      const timer = this.#env.setTimer(() => this.close(`no answer in ${timeoutMs} ms`), timeoutMs);
      const headReader = new HeadReader();
      this.#call = { resolve, reject, timer, headReader, pieces: [], leftBytes: maxBytes, response: undefined };
      this.#socket.write(Buffer.concat([Buffer.from(head, "latin1"), body]));
    });
  }

  /** Fails the call in flight with this reason. */
  close(reason: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#socket.destroy();
    this.#onClosed();
    this.#call?.timer.cancel();
    this.#call?.reject(new PeerCallError(`${this.#url}: ${reason}`, this.#isConnected));
  }

  #received(bytes: Buffer): void {
    const call = this.#call;
    if (call === undefined) throw new DecodeError("an answer without a request");
    let rest = bytes;
    if (call.response === undefined) {
      const found = call.headReader.push(bytes);
      if (found === undefined) return;
      call.response = { head: found.head, body: new BodyReader(found.head) };
      rest = found.rest;
    }
    call.leftBytes -= rest.length;
    if (call.leftBytes < 0) throw new DecodeError("the answer is too long");
    call.response.body.push(rest, call.pieces);
    if (call.response.body.ended) this.#answer(call, call.response.head);
  }

  #answer({ timer, resolve, pieces }: Call, { status, headers }: ResponseHead): void {
    this.#call = undefined;
    timer.cancel();
    if (headers["connection"] === "close") this.close("the peer closes the connection");
    resolve({ status, headers, body: Buffer.concat(pieces) });
  }
}
