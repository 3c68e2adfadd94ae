import { encode } from "../../proto/codec.ts";
import * as raftpb from "../../proto/generated/raftpb.ts";
import type { Message } from "../../raft/types.ts";
import { provesRemoval, requestHeaders } from "./headers.ts";
import { describe, type PeerHttpClient } from "./http-client.ts";
import { toWire } from "./message-codec.ts";
import { messageBytes } from "./message-size.ts";
import type { DialerOptions } from "./stream-dialer.ts";

export interface PipelineOptions extends Pick<DialerOptions, "limits" | "identity" | "urls"> {
  readonly client: PeerHttpClient;
  onSent?(bytes: number): void;
  /** A message was lost. */
  onFailure(reason: string): void;
  /** The peer responded that this member was removed. */
  removed(): void;
}

/**
 * Sends messages while there is no stream. Each message is a POST. A few are in flight at a time, so their order is not
 * kept.
 */
export class Pipeline {
  readonly #options: PipelineOptions;
  readonly #queue: Message[] = [];
  #queuedBytes = 0;
  #inFlight = 0;
  #closed = false;

  constructor(options: PipelineOptions) {
    this.#options = options;
  }

  /** Returns false if the message was dropped. */
  enqueue(message: Message, queueBytes = this.#options.limits.streamQueueBytes): boolean {
    if (this.#closed) return false;
    if (this.#inFlight < this.#options.limits.pipelineInFlight) {
      this.#inFlight++;
      void this.#sendFrom(message);
      return true;
    }
    const { pipelineQueueMessages } = this.#options.limits;
    if (this.#queue.length >= pipelineQueueMessages || this.#queuedBytes >= queueBytes) return false;
    this.#queuedBytes += messageBytes(message);
    this.#queue.push(message);
    return true;
  }

  /** Requests in flight end when the client is closed. */
  close(): void {
    this.#closed = true;
    this.#queue.length = 0;
  }

  #take(): Message | undefined {
    const message = this.#queue.shift();
    if (message !== undefined) this.#queuedBytes -= messageBytes(message);
    return message;
  }

  async #sendFrom(first: Message): Promise<void> {
    const { urls, onFailure } = this.#options;
    for (let message: Message | undefined = first; message !== undefined; message = this.#take()) {
      const url = urls.current();
      const failure = await this.#post(url, message);
      if (this.#closed) return;
      if (failure === undefined) continue;
      urls.failed(url);
      onFailure(failure);
    }
    this.#inFlight--;
  }

  async #post(url: string, message: Message): Promise<string | undefined> {
    const { client, limits, identity, onSent, removed } = this.#options;
    const body = encode(raftpb.Message, toWire(message));
    // A long message gets more time, enough for 1 MB/s.
    const timeoutMs = limits.writeTimeoutMs + body.length / 1000;
    try {
      const answer = await client.call(url, {
        method: "POST",
        path: "/raft",
        headers: { ...requestHeaders(identity), "Content-Type": "application/protobuf" },
        body,
        timeoutMs,
        // The leader may have appended a proposal before the connection broke, and would append it again (G-7).
        repeatable: message.type !== "MsgProp",
      });
      if (this.#closed) return undefined;
      if (answer.status === 204) {
        onSent?.(body.length);
        return undefined;
      }
      const reason = answer.body.toString("utf8", 0, 256).trim();
      if (provesRemoval(identity, answer, reason)) removed();
      return `refused with ${answer.status}: ${reason}`;
    } catch (error) {
      return describe(error);
    }
  }
}
