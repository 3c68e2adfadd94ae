import { DecodeError } from "../../../proto/codec.ts";
import type { Message, NodeId } from "../../../raft/types.ts";
import type { Env, Timer } from "../../platform/env.ts";
import type { Address } from "../../platform/network/address.ts";
import type { PeerDialer } from "./dialer.ts";
import type { FrameDecoder, StreamType } from "./frames.ts";
import { answerMismatch, formatId, header, isOfCluster, provesRemoval, requestHeaders } from "./headers.ts";
import { describe } from "./http-client.ts";
import type { PeerLimits } from "./limits.ts";
import { messageDecoder } from "./message-frames.ts";
import { msgAppDecoder } from "./msgapp-frames.ts";
import type { ResponseHead } from "./response-head.ts";
import { type BodyHooks, StreamGet } from "./stream-get.ts";
import { TIMELINE_HEADER } from "./timeline-claim.ts";
import type { PeerIdentity } from "./transport.ts";
import type { UrlPicker } from "./url-picker.ts";

export interface DialerOptions {
  readonly env: Env;
  readonly limits: PeerLimits;
  readonly identity: PeerIdentity;
  readonly urls: UrlPicker;
  readonly dialer: PeerDialer;
  readonly type: StreamType;
  readonly peerId: NodeId;
  onMessage(message: Message): void;
  onBytes(count: number): void;
  onConnected(): void;
  /** The connection failed, the peer refused it, or an established stream ended. The dialer tries again. */
  onFailure(reason: string, established: boolean): void;
  /** All addresses of the peer have refused the connection. */
  onPortsClosed(): void;
  /** The peer responded that this member was removed. The dialer tries again nevertheless. */
  removed(): void;
}

const REFUSAL_BYTES = 4 * 1024;

/** Keeps a stream open that a peer writes and this member reads. Dials again when it ends, at a limited rate. */
export class StreamDialer {
  readonly #options: DialerOptions;
  /** Calls no hook after it was destroyed, so all calls are about the current dial. */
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
    this.#schedule(() => this.#dial(), 0);
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#request?.destroy();
  }

  #schedule(callback: () => void, delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#options.env.setTimer(callback, delayMs);
  }

  #dial(): void {
    const { env, limits, identity, urls, dialer, type, peerId, onPortsClosed } = this.#options;
    this.#dialledAt = env.now();
    this.#url = urls.current();
    let address: Address;
    try {
      address = dialer.addressOf(this.#url);
    } catch (error) {
      this.#ended(describe(error));
      return;
    }
    const timedOut = (): void => this.#ended("dial timed out");
    // A stream uses its connection alone and ends with it, so the connection is not from a pool.
    this.#request = new StreamGet({
      address,
      dialer,
      path: `/raft/stream/${type}/${formatId(identity.memberId)}`,
      headers: { ...requestHeaders(identity), "X-Raft-To": formatId(peerId) },
      onConnect: () => {
        this.#closedPorts = 0;
        this.#schedule(timedOut, limits.answerTimeoutMs);
      },
      onHead: (head) => {
        if (isOfCluster(identity, head.headers))
          identity.timeline?.onClaim?.(peerId, header(head.headers, TIMELINE_HEADER));
        return head.status === 200 ? this.#accepted(head) : this.#refused(head);
      },
      onFailure: (error: NodeJS.ErrnoException) => {
        // ENOENT: the Unix socket does not exist.
        const isClosed = error.code === "ECONNREFUSED" || error.code === "ENOENT";
        if (isClosed && ++this.#closedPorts >= urls.inOrder().length) onPortsClosed();
        this.#ended(describe(error));
      },
    });
    this.#schedule(timedOut, limits.dialTimeoutMs);
  }

  #accepted({ headers, body }: ResponseHead): BodyHooks | undefined {
    const { env, limits, identity, type, peerId, onConnected } = this.#options;
    const mismatch =
      answerMismatch(identity, headers) ?? (body === "chunked" ? undefined : "the stream is not chunked");
    if (mismatch !== undefined) {
      this.#ended(mismatch);
      return undefined;
    }
    this.#heardAt = env.now();
    this.#established = true;
    this.#scheduleReadTimeout();
    onConnected();
    const maxBytes = limits.messageBytes;
    const frames = type === "message" ? messageDecoder(maxBytes) : msgAppDecoder(maxBytes, peerId, identity.memberId);
    return {
      onData: (data) => this.#received(frames, data),
      onEnd: (error) => this.#ended(error === undefined ? "the peer ended the stream" : describe(error)),
    };
  }

  /** Reads the text of a refusal. It is reported if it is complete and short. */
  #refused(head: ResponseHead): BodyHooks {
    const { identity, removed } = this.#options;
    const pieces: Buffer[] = [];
    let size = 0;
    const end = (text: string): void => {
      if (provesRemoval(identity, head, text)) removed();
      this.#ended(`refused with ${head.status}${text === "" ? "" : `: ${text}`}`);
    };
    return {
      onData: (data) => {
        size += data.length;
        if (size > REFUSAL_BYTES) end("");
        else pieces.push(Buffer.from(data));
      },
      onEnd: (error) => end(error === undefined ? Buffer.concat(pieces).toString("utf8").trim() : ""),
    };
  }

  #received(frames: FrameDecoder, chunk: Buffer): void {
    const { env, onBytes, onMessage } = this.#options;
    this.#heardAt = env.now();
    onBytes(chunk.length);
    const messages: Message[] = [];
    let failure: string | undefined;
    try {
      frames.push(chunk, messages);
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      failure = error.message;
    }
    for (const message of messages) {
      if (this.#closed) return;
      onMessage(message);
    }
    if (failure !== undefined) this.#ended(failure);
  }

  #scheduleReadTimeout(): void {
    const { env, limits } = this.#options;
    const leftMs = (): number => this.#heardAt + limits.readTimeoutMs - env.now();
    const check = (): void => {
      if (this.#closed || !this.#established) return;
      if (leftMs() > 0) this.#scheduleReadTimeout();
      else this.#ended("the peer fell silent");
    };
    // If the event loop was blocked, data of the peer may be waiting in the socket. So read it first.
    this.#schedule(() => env.nextTurn(check), Math.max(1, leftMs()));
  }

  #ended(reason: string): void {
    if (this.#closed) return;
    const { env, limits, urls, onFailure } = this.#options;
    const established = this.#established;
    this.#established = false;
    this.#request?.destroy();
    urls.failed(this.#url);
    this.#schedule(() => this.#dial(), Math.max(0, this.#dialledAt + limits.dialIntervalMs - env.now()));
    onFailure(reason, established);
  }
}
