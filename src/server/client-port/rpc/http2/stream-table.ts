import { randomInt } from "node:crypto";
import { IntegerTable } from "../../../../platform/integer-table.ts";
import type { ClientAccount } from "./client-account.ts";
import type { Http2Limits } from "./limits.ts";
import type { Http2Stream } from "./stream.ts";

/** Random, because clients choose the ids of their streams and could otherwise cause collisions. */
const MULTIPLIER = 2 * randomInt(2 ** 31) + 1;

export class StreamTable {
  /** Open streams that could send if the connection's window and socket had room. They take turns. */
  readonly waiting = new Set<Http2Stream>();
  /** Streams that the server has reset. Frames that the client sent before it received the reset are no error. */
  readonly recentResets = new Set<number>();
  /** The highest id that the client has used. Lower ids cannot be opened any more (§5.1.1). */
  lastId = 0;
  readonly #maxResets: number;
  readonly #client: ClientAccount;
  readonly #maxStreams: number;
  readonly #open = new IntegerTable<Http2Stream>(MULTIPLIER);
  /** Streams that were answered before the client had sent the whole request. */
  #answeredEarly: Http2Stream[] = [];
  /** RST_STREAM frames that may still arrive for streams that were answered and removed. */
  #lateResets = 0;
  #onEmpty: (() => void) | undefined;

  constructor(client: ClientAccount, maxStreams: number, limits: Http2Limits) {
    this.#client = client;
    this.#maxStreams = maxStreams;
    this.#maxResets = limits.rememberedResets;
  }

  get size(): number {
    return this.#open.size;
  }

  get isFull(): boolean {
    return this.#open.size >= this.#maxStreams;
  }

  get(id: number): Http2Stream | undefined {
    return this.#open.get(id);
  }

  all(): readonly Http2Stream[] {
    return this.#open.values();
  }

  rememberReset(id: number): void {
    const ids = this.recentResets.add(id);
    if (ids.size > this.#maxResets) ids.delete(ids.values().next().value as number);
  }

  add(stream: Http2Stream): void {
    this.#open.set(stream.id, stream);
    this.#client.countStreams(stream.cost);
  }

  remove(stream: Http2Stream): void {
    if (!this.#open.delete(stream.id)) return;
    this.#client.countStreams(-stream.cost);
    this.waiting.delete(stream);
    if (this.#open.size === 0) this.#onEmpty?.();
  }

  /** Removes a stream whose response is complete. The client may reset it before it receives the response. */
  removeAnswered(stream: Http2Stream): void {
    this.#lateResets = Math.min(this.#lateResets + 1, this.#maxStreams);
    this.remove(stream);
  }

  /** Called when the response is complete. */
  answered(stream: Http2Stream): void {
    if (stream.remoteEnded) this.removeAnswered(stream);
    else this.#answeredEarly.push(stream);
  }

  get hasAnsweredEarly(): boolean {
    return this.#answeredEarly.length > 0;
  }

  /** Returns the streams that were answered early since the last call, and whose client is still sending. */
  takeAnsweredEarly(): Http2Stream[] {
    const early = this.#answeredEarly;
    this.#answeredEarly = [];
    return early.filter((stream) => !stream.remoteEnded && this.#open.get(stream.id) === stream);
  }

  /** Returns whether a reset of a removed stream can be the reset of a stream that was answered. */
  consumeLateReset(): boolean {
    if (this.#lateResets === 0) return false;
    this.#lateResets--;
    return true;
  }

  /** Calls `callback` when no stream is open, also if that is so now. */
  whenEmpty(callback: () => void): void {
    this.#onEmpty = callback;
    if (this.#open.size === 0) callback();
  }

  /** Removes all streams and tells their receivers that they are gone. */
  clear(): void {
    const streams = this.#open.values();
    for (const { cost } of streams) this.#client.countStreams(-cost);
    this.#open.clear();
    this.waiting.clear();
    this.#answeredEarly = [];
    for (const stream of streams) {
      stream.abandon();
      stream.receiver?.gone();
    }
  }
}
