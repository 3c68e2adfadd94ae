import { encode } from "../../../proto/codec.ts";
import * as raftpb from "../../../proto/generated/raftpb.ts";
import type { Message } from "../../../raft/types.ts";
import { provesRemoval, requestHeaders } from "./headers.ts";
import { describe, type PeerHttpClient } from "./http-client.ts";
import { toWire } from "./message-codec.ts";
import { messageBytes } from "./message-size.ts";
import type { DialerOptions } from "./stream-dialer.ts";

/** A larger POST takes longer for its bytes than for its round trip. */
const JOINED_BYTES = 64 << 10;

export interface PipelineOptions extends Pick<DialerOptions, "limits" | "identity" | "urls"> {
  readonly client: PeerHttpClient;
  onSent?(bytes: number): void;
  /** A message was lost. */
  onFailure(reason: string): void;
  /** The peer responded that this member was removed. */
  removed(): void;
}

/**
 * Sends messages while there is no stream. Each message is a POST. Their order is kept only if `pipelineInFlight` is 1.
 */
export class Pipeline {
  readonly #options: PipelineOptions;
  readonly #queue: Message[] = [];
  #queuedBytes = 0;
  #inFlight = 0;
  /** The messages in flight, by the controller that aborts their POST. */
  readonly #posts = new Map<AbortController, Message>();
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
    if (this.#queuedBytes >= queueBytes) return false;
    if (this.#joinWithLast(message)) return true;
    if (this.#queue.length >= this.#options.limits.pipelineQueueMessages) return false;
    this.#queuedBytes += messageBytes(message);
    this.#queue.push(message);
    return true;
  }

  /** Requests in flight end when the client is closed. */
  close(): void {
    this.#closed = true;
    this.#queue.length = 0;
  }

  /** Aborts the requests in flight, and returns all messages that are not known to have arrived, oldest first. */
  takeAll(): Message[] {
    const messages = [...this.#posts.values(), ...this.#queue.splice(0)];
    this.#queuedBytes = 0;
    for (const post of this.#posts.keys()) post.abort();
    this.#posts.clear();
    return messages;
  }

  /** Each POST takes a round trip, so small MsgApps that continue each other share one. */
  #joinWithLast(message: Message): boolean {
    const last = this.#queue.at(-1);
    if (last?.type !== "MsgApp" || message.type !== "MsgApp") return false;
    if (last.term !== message.term || last.index + last.entries.length !== message.index) return false;
    const joined = { ...last, entries: [...last.entries, ...message.entries], commit: message.commit };
    if (messageBytes(joined) > JOINED_BYTES) return false;
    this.#queuedBytes += messageBytes(joined) - messageBytes(last);
    this.#queue[this.#queue.length - 1] = joined;
    return true;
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
      const post = new AbortController();
      this.#posts.set(post, message);
      const failure = await this.#post(url, message, post.signal);
      this.#posts.delete(post);
      if (this.#closed) return;
      if (failure === undefined || post.signal.aborted) continue;
      urls.failed(url);
      onFailure(failure);
    }
    this.#inFlight--;
  }

  async #post(url: string, message: Message, signal: AbortSignal): Promise<string | undefined> {
    const { client, limits, identity, onSent, removed } = this.#options;
    const body = encode(raftpb.Message, toWire(message));
    const timeoutMs = limits.writeTimeoutMs + body.length / limits.slowestBytesPerMs;
    try {
      const answer = await client.call(url, {
        method: "POST",
        path: "/raft",
        headers: { ...requestHeaders(identity), "Content-Type": "application/protobuf" },
        body,
        timeoutMs,
        signal,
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
