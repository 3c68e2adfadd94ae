import type { IncomingMessage } from "node:http";
import { DecodeError } from "../../../proto/codec.ts";
import type { Env, Timer } from "../../platform/env.ts";
import { readUint64 } from "./frames.ts";

const LENGTH_BYTES = 8;

const EVENTS = ["readable", "end", "close", "error"] as const;

/** Allocated at once for an announced length. Beyond that, the buffer grows with the data that arrives. */
const TRUSTED_BYTES = 1024 * 1024;

/** The body will not be complete. */
export class BrokenBodyError extends Error {
  override readonly name = "BrokenBodyError";
}

/**
 * The body of a snapshot request. It is read only as fast as the caller asks for data. Reading throws if the connection
 * breaks, the sender stops sending, or `abandon` is called.
 */
export class SnapshotBody {
  readonly #env: Env;
  readonly #request: IncomingMessage;
  readonly #idleMs: number;
  /** Data that was read from the request but not returned yet. */
  #rest: Buffer | undefined;
  #failure: BrokenBodyError | undefined;
  #wake: () => void = () => undefined;
  readonly #onEvent = (): void => this.#wake();

  constructor(env: Env, request: IncomingMessage, idleMs: number) {
    this.#env = env;
    this.#request = request;
    this.#idleMs = idleMs;
    for (const event of EVENTS) request.on(event, this.#onEvent);
  }

  /** Whether all data has arrived. Some of it may not have been read yet. */
  get isWhole(): boolean {
    return this.#request.complete;
  }

  get isBroken(): boolean {
    // Node also destroys a request that was read to its end.
    const { destroyed, readableEnded } = this.#request;
    return this.#failure !== undefined || (destroyed && !readableEnded);
  }

  /** Closes the connection. No effect on data that was already returned. */
  abandon(reason: string): void {
    this.#failure ??= new BrokenBodyError(reason);
    this.#request.destroy();
    this.#wake();
  }

  /** Ends the reading. The connection stays open for the response. */
  release(): void {
    this.#failure ??= new BrokenBodyError("the snapshot is no longer read");
    this.#wake();
    for (const event of EVENTS) this.#request.off(event, this.#onEvent);
    // Discard data that has already arrived, so that the next request on the connection is not blocked.
    if (this.#request.complete) this.#request.resume();
  }

  /** Reads the message before the file. It has its own buffer. Throws DecodeError if it is too long or incomplete. */
  async message(maxBytes: number, timeoutMs: number): Promise<Buffer> {
    const late = this.#env.setTimer(() => this.abandon(`no whole message in ${timeoutMs} ms`), timeoutMs);
    try {
      const head = await this.#exactly(LENGTH_BYTES);
      return await this.#exactly(readUint64(head, 0, maxBytes, "message length"));
    } finally {
      late.cancel();
    }
  }

  /** The data after the message. Can be read once. */
  async *file(): AsyncGenerator<Buffer, void, undefined> {
    for (let chunk = await this.#pull(); chunk !== undefined; chunk = await this.#pull()) yield chunk;
  }

  async #exactly(size: number): Promise<Buffer> {
    let bytes = Buffer.allocUnsafeSlow(Math.min(size, TRUSTED_BYTES));
    let have = 0;
    while (have < size) {
      const chunk = await this.#pull();
      if (chunk === undefined) throw new DecodeError("unexpected EOF");
      const wanted = Math.min(chunk.length, size - have);
      if (wanted < chunk.length) this.#rest = chunk.subarray(wanted);
      if (have + wanted > bytes.length) {
        const grown = Buffer.allocUnsafeSlow(Math.min(size, Math.max(have + wanted, bytes.length * 2)));
        bytes.copy(grown, 0, 0, have);
        bytes = grown;
      }
      have += chunk.copy(bytes, have, 0, wanted);
    }
    return bytes;
  }

  /** Returns undefined at the end of a complete body. */
  async #pull(): Promise<Buffer | undefined> {
    const request = this.#request;
    let idleTimer: Timer | undefined;
    try {
      for (;;) {
        if (this.#failure !== undefined) throw this.#failure;
        if (this.#rest !== undefined) {
          const rest = this.#rest;
          this.#rest = undefined;
          return rest;
        }
        const chunk = request.destroyed ? null : (request.read() as Buffer | null);
        if (chunk !== null) return chunk;
        if (request.readableEnded && request.complete) return undefined;
        if (request.readableEnded || request.destroyed) {
          this.#failure = new BrokenBodyError("the connection broke off");
          continue;
        }
        idleTimer ??= this.#startIdleTimer();
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    } finally {
      idleTimer?.cancel();
    }
  }

  #startIdleTimer(): Timer {
    let waiting = true;
    const timer = this.#env.setTimer(
      // If the event loop was blocked, data of the sender may be waiting in the socket. So read it first.
      () => this.#env.nextTurn(() => waiting && this.abandon(`the sender was silent for ${this.#idleMs} ms`)),
      this.#idleMs,
    );
    return {
      cancel: () => {
        waiting = false;
        timer.cancel();
      },
    };
  }
}
