import { on } from "node:events";
import { Worker } from "node:worker_threads";
import { threadProgram } from "../../../platform/process/thread-program.ts";
import type { HashTask } from "./hash-thread.ts";

/** The thread hashes some slots of the shared memory while the caller fills the next one. */
const SLOTS = 4;
const SLOT_BYTES = 512 << 10;

/**
 * Computes a SHA-256 on a thread of its own. On a processor without instructions for it, the hash takes as long as all other work
 * of a backup. Each call must wait for the one before it, and rejects if the thread has failed.
 */
export class ThreadedHash {
  readonly #memory = Buffer.from(new SharedArrayBuffer(SLOTS * SLOT_BYTES));
  readonly #worker = new Worker(threadProgram("hash-thread"), {
    eval: true,
    execArgv: [],
    workerData: this.#memory.buffer,
  });
  readonly #answers = on(this.#worker, "message");
  #unanswered = 0;
  /** The position of the slot that is being filled, and the number of bytes in it. */
  #start = 0;
  #filled = 0;

  private constructor() {}

  /** Rejects if the system refuses another thread. */
  static async start(): Promise<ThreadedHash> {
    const hash = new ThreadedHash();
    await hash.#answers.next();
    return hash;
  }

  async update(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length; ) {
      const part = bytes.subarray(at, at + SLOT_BYTES - this.#filled);
      const to = this.#start + this.#filled;
      // `set` copies to shared memory byte by byte, unless both sides are aligned.
      this.#memory.fill(part, to, to + part.length);
      this.#filled += part.length;
      at += part.length;
      if (this.#filled === SLOT_BYTES) this.#passSlot();
      if (this.#unanswered === SLOTS) await this.#answer();
    }
  }

  async digest(): Promise<Buffer> {
    this.#passSlot();
    this.#ask("digest");
    while (this.#unanswered > 1) await this.#answer();
    return Buffer.from((await this.#answer()) as Uint8Array);
  }

  async close(): Promise<void> {
    await this.#worker.terminate();
  }

  #passSlot(): void {
    this.#ask({ start: this.#start, bytes: this.#filled });
    this.#start = (this.#start + SLOT_BYTES) % this.#memory.length;
    this.#filled = 0;
  }

  #ask(task: HashTask): void {
    this.#unanswered++;
    this.#worker.postMessage(task);
  }

  async #answer(): Promise<unknown> {
    const { value } = await this.#answers.next();
    this.#unanswered--;
    return value[0];
  }
}
