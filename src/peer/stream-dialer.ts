import { DecodeError } from "../../proto/codec.ts";
import type { Message } from "../../raft/types.ts";
import type { Address } from "../platform/address.ts";
import type { Env, Timer } from "../platform/env.ts";
import type { PeerDialer } from "./dialer.ts";
import type { FrameDecoder } from "./frames.ts";
import { answerMismatch, provesRemoval } from "./headers.ts";
import { describe } from "./http-client.ts";
import type { PeerLimits } from "./limits.ts";
import type { ResponseHead } from "./response-head.ts";
import type { BodyTaker } from "./stream-get.ts";
import { StreamGet } from "./stream-get.ts";
import type { PeerIdentity } from "./transport.ts";
import type { UrlPicker } from "./url-picker.ts";

export interface DialerHooks {
  onMessage(message: Message): void;
  onBytes(count: number): void;
  onConnected(): void;
  /** The connection failed, the peer refused it, or an established stream ended. The dialer tries again. */
  onFailure(reason: string, established: boolean): void;
  /** All addresses of the peer have refused the connection. */
  onNobodyThere(): void;
  /**
   * The peer responded that this member was removed. The dialer tries again nevertheless. The caller decides what to
   * do.
   */
  onRemoved(): void;
}

export interface DialerOptions {
  readonly env: Env;
  readonly limits: PeerLimits;
  readonly identity: PeerIdentity;
  readonly urls: UrlPicker;
  readonly dialer: PeerDialer;
  readonly path: string;
  readonly headers: () => Readonly<Record<string, string>>;
  readonly decoder: () => FrameDecoder;
  readonly hooks: DialerHooks;
}

const REFUSAL_BYTES = 4 * 1024;

/** For a response that was rejected because of its headers. */
const IGNORE_BODY: BodyTaker = { onData: () => undefined, onEnd: () => undefined };

/** Keeps a stream open that a peer writes and this member reads. Dials again when it ends, at a limited rate. */
export class StreamDialer {
  readonly #options: DialerOptions;
  #request: StreamGet | undefined;
  #url = "";
  #established = false;
  #dialledAt = 0;
  /** The number of dials in a row that found a closed port. */
  #closedPorts = 0;
  #heardAt = 0;
  /** Either the dial timeout, the read timeout, or the delay before the next dial. */
  #timer: Timer | undefined;
  #closed = false;

  constructor(options: DialerOptions) {
    this.#options = options;
    this.#again(0);
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#request?.destroy();
    this.#request = undefined;
  }

  #again(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#options.env.setTimer(() => this.#dial(), delayMs);
  }

  #dial(): void {
    const { env, limits, urls, dialer, path, headers } = this.#options;
    this.#dialledAt = env.now();
    this.#url = urls.current() ?? "";
    let address: Address;
    try {
      address = dialer.addressOf(this.#url);
    } catch (error) {
      this.#ended(undefined, describe(error));
      return;
    }

    // A stream uses its connection alone and ends with it, so the connection is not from a pool.
    const request = new StreamGet({
      address,
      dialer,
      path,
      headers: headers(),
      hooks: {
        onConnect: () => {
          this.#closedPorts = 0;
          this.#giveUpIn(request, limits.answerTimeoutMs);
        },
        onHead: (head) => this.#answered(request, head),
        onFailure: (error: NodeJS.ErrnoException) => {
          // ENOENT: the Unix socket does not exist.
          if (error.code === "ECONNREFUSED" || error.code === "ENOENT") this.#metClosedPort(request);
          this.#ended(request, describe(error));
        },
      },
    });
    this.#request = request;
    this.#giveUpIn(request, limits.dialTimeoutMs);
  }

  #giveUpIn(request: StreamGet, ms: number): void {
    this.#timer?.cancel();
    this.#timer = this.#options.env.setTimer(() => this.#ended(request, "dial timed out"), ms);
  }

  #answered(request: StreamGet, head: ResponseHead): BodyTaker {
    const { env, identity, hooks, decoder } = this.#options;
    const { status, headers, body } = head;
    if (status !== 200) return this.#refusal(request, head);
    const misfit =
      answerMismatch(identity, headers) ?? (body.kind === "chunked" ? undefined : "the stream is not chunked");
    if (misfit !== undefined) this.#ended(request, misfit);
    if (request !== this.#request) return IGNORE_BODY;

    this.#heardAt = env.now();
    this.#watchSilence(request);
    this.#established = true;
    hooks.onConnected();
    const frames = decoder();
    return {
      onData: (data) => this.#received(request, frames, data),
      onEnd: (error) => this.#ended(request, error === undefined ? "the peer ended the stream" : describe(error)),
    };
  }

  /** Reads the text of a refusal. It is reported if it is complete and short. */
  #refusal(request: StreamGet, head: ResponseHead): BodyTaker {
    const pieces: Buffer[] = [];
    let size = 0;
    return {
      onData: (data) => {
        size += data.length;
        if (size > REFUSAL_BYTES) this.#refused(request, head, "");
        else pieces.push(Buffer.from(data));
      },
      onEnd: (error) => {
        this.#refused(request, head, error === undefined ? Buffer.concat(pieces).toString("utf8").trim() : "");
      },
    };
  }

  #refused(request: StreamGet, { status, headers }: ResponseHead, text: string): void {
    if (request !== this.#request) return;
    const { identity, hooks } = this.#options;
    if (provesRemoval(identity, status, headers, text)) hooks.onRemoved();
    this.#ended(request, `refused with ${status}${text === "" ? "" : `: ${text}`}`);
  }

  #received(request: StreamGet, frames: FrameDecoder, chunk: Buffer): void {
    if (request !== this.#request) return;
    const { env, hooks } = this.#options;
    this.#heardAt = env.now();
    hooks.onBytes(chunk.length);
    const messages: Message[] = [];
    let failure: string | undefined;
    try {
      frames.push(chunk, messages);
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      failure = error.message;
    }
    for (const message of messages) {
      if (request !== this.#request) return;
      hooks.onMessage(message);
    }
    if (failure !== undefined) this.#ended(request, failure);
  }

  #watchSilence(request: StreamGet): void {
    const { env, limits } = this.#options;
    this.#timer?.cancel();
    const left = this.#heardAt + limits.readTimeoutMs - env.now();
    // If the event loop was blocked, data of the peer may be waiting in the socket. So read it first.
    this.#timer = env.setTimer(() => env.nextTurn(() => this.#judgeSilence(request)), Math.max(1, left));
  }

  #judgeSilence(request: StreamGet): void {
    if (this.#closed || request !== this.#request) return;
    const { env, limits } = this.#options;
    if (env.now() - this.#heardAt < limits.readTimeoutMs) this.#watchSilence(request);
    else this.#ended(request, "the peer fell silent");
  }

  #metClosedPort(request: StreamGet): void {
    if (this.#closed || request !== this.#request) return;
    const { urls, hooks } = this.#options;
    if (++this.#closedPorts >= urls.inOrder().length) hooks.onNobodyThere();
  }

  /** A connection can report its end several times. Only the first report counts. */
  #ended(request: StreamGet | undefined, reason: string): void {
    if (this.#closed || request !== this.#request) return;
    const { env, limits, urls, hooks } = this.#options;
    const established = this.#established;
    this.#established = false;
    this.#request = undefined;
    request?.destroy();
    urls.failed(this.#url);
    this.#again(Math.max(0, this.#dialledAt + limits.dialIntervalMs - env.now()));
    hooks.onFailure(reason, established);
  }
}
