import { encode } from "../../proto/codec.ts";
import * as raftpb from "../../proto/generated/raftpb.ts";
import type { Message } from "../../raft/types.ts";
import { provesRemoval, requestHeaders } from "./headers.ts";
import type { PeerHttpClient } from "./http-client.ts";
import { describe } from "./http-client.ts";
import type { PeerLimits } from "./limits.ts";
import { toWire } from "./message-codec.ts";
import type { PeerIdentity } from "./transport.ts";
import type { UrlPicker } from "./url-picker.ts";

export interface PipelineHooks {
  onSent(bytes: number): void;
  /** A message was lost. */
  onFailure(reason: string): void;
  onRemoved(): void;
}

/**
 * Sends messages while there is no stream. Each message is a POST. A few are in flight at a time, so their order is not
 * kept.
 */
export class Pipeline {
  readonly #client: PeerHttpClient;
  readonly #limits: PeerLimits;
  readonly #identity: PeerIdentity;
  readonly #urls: UrlPicker;
  readonly #hooks: PipelineHooks;
  readonly #queue: Message[] = [];
  #inFlight = 0;
  #closed = false;

  constructor(
    client: PeerHttpClient,
    limits: PeerLimits,
    identity: PeerIdentity,
    urls: UrlPicker,
    hooks: PipelineHooks,
  ) {
    this.#client = client;
    this.#limits = limits;
    this.#identity = identity;
    this.#urls = urls;
    this.#hooks = hooks;
  }

  /** Returns false if the message was dropped. */
  enqueue(message: Message): boolean {
    if (this.#closed) return false;
    if (this.#inFlight < this.#limits.pipelineInFlight) {
      this.#inFlight++;
      void this.#sendFrom(message);
      return true;
    }
    if (this.#queue.length >= this.#limits.pipelineQueueMessages) return false;
    this.#queue.push(message);
    return true;
  }

  /** Requests in flight end when the client is closed. */
  close(): void {
    this.#closed = true;
    this.#queue.length = 0;
  }

  async #sendFrom(first: Message): Promise<void> {
    for (let message: Message | undefined = first; message !== undefined; message = this.#queue.shift()) {
      const url = this.#urls.current() ?? "";
      const failure = await this.#post(url, message);
      if (this.#closed) return;
      if (failure === undefined) continue;
      this.#urls.failed(url);
      this.#hooks.onFailure(failure);
    }
    this.#inFlight--;
  }

  async #post(url: string, message: Message): Promise<string | undefined> {
    const body = encode(raftpb.Message, toWire(message));
    // A long message gets more time, enough for 1 MB/s.
    const timeoutMs = this.#limits.writeTimeoutMs + body.length / 1000;
    try {
      const {
        status,
        headers,
        body: answer,
      } = await this.#client.call(url, {
        method: "POST",
        path: "/raft",
        headers: { ...requestHeaders(this.#identity), "Content-Type": "application/protobuf" },
        body,
        timeoutMs,
        // The leader may have appended a proposal before the connection broke, and would append it again (G-7).
        repeatable: message.type !== "MsgProp",
      });
      if (this.#closed) return undefined;
      if (status === 204) {
        this.#hooks.onSent(body.length);
        return undefined;
      }
      const reason = answer.toString("utf8", 0, 256).trim();
      if (provesRemoval(this.#identity, status, headers, reason)) this.#hooks.onRemoved();
      return `refused with ${status}: ${reason}`;
    } catch (error) {
      return describe(error);
    }
  }
}
