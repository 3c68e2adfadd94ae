import { Worker } from "node:worker_threads";
import { heapLimitBytes, mib } from "../../../platform/process/heap-limit.ts";
import { threadProgram } from "../../../platform/process/thread-program.ts";
import { type Archive, BadObjectError, type Page, type Stored, WrongKeyError } from "../archive.ts";
import {
  type Call,
  type Calls,
  CHUNK_BYTES,
  movable,
  type Reply,
  type Retry,
  type ThreadData,
  type ThreadSettings,
} from "./protocol.ts";
import { inChunksOf } from "./storage.ts";

/** Followers and idle clusters do without the memory of the thread. */
const IDLE_MS = 60_000;
/** A file system that hangs has no timeout of its own. A part of an upload needs this time at 30 KB/s. */
const CALL_MS = 300_000;
/** A command reports a call that takes this long, and repeats the report at this interval. */
const STALL_MS = 3_000;

type Result<Method extends keyof Calls> = Awaited<ReturnType<Calls[Method]>>;
type Caller = <Method extends keyof Calls>(
  method: Method,
  ...args: Parameters<Calls[Method]>
) => Promise<Result<Method>>;

/** A real archive. Its thread runs only while it is needed, and keeps the process alive only during a call. */
export class ThreadedArchive implements Archive {
  readonly url: string;
  readonly encrypts: boolean;
  keyProblem: string | undefined;
  readonly #settings: ThreadSettings;
  readonly #onStall: ((line: string) => void) | undefined;
  readonly #waiting = new Map<number, (reply: Reply) => void>();
  #worker: Worker | undefined;
  #idleTimer: NodeJS.Timeout | undefined;
  #transfers = 0;
  #lastId = 0;
  #isClosed = false;
  #hasAnswered = false;
  #lastRetry = { problem: "", at: 0 };

  /** Commands pass `onStall`, and their lists wait out an outage. A member repeats its lists itself, and must report the failure. */
  constructor(settings: ThreadSettings, onStall?: (line: string) => void) {
    this.#onStall = onStall;
    this.url = settings.place.url;
    this.encrypts = settings.recipients.length > 0;
    this.#settings = settings;
  }

  /** Rejects if a key is invalid, and sets `keyProblem`. Does not contact the archive. */
  async check(): Promise<void> {
    this.keyProblem = await this.#call("check");
  }

  list(folder: string, after: string): Promise<Page> {
    return this.#call("list", folder, after);
  }

  checksum(path: string): Promise<string> {
    return this.#call("checksum", path);
  }

  remove(path: string): Promise<void> {
    return this.#call("remove", path);
  }

  async put(path: string, content: AsyncIterable<Uint8Array>): Promise<Stored> {
    const transfer = this.#beginTransfer();
    try {
      for await (const chunk of inChunksOf(CHUNK_BYTES, content))
        await transfer.call("write", transfer.id, path, chunk);
      return (await transfer.call("write", transfer.id, path, undefined)) as Stored;
    } finally {
      await transfer.end();
    }
  }

  async *get(path: string): AsyncGenerator<Uint8Array> {
    const transfer = this.#beginTransfer();
    try {
      for (;;) {
        const chunk = await transfer.call("read", transfer.id, path);
        if (chunk === undefined) return;
        yield chunk;
      }
    } finally {
      await transfer.end();
    }
  }

  /** Fails all running and later calls. */
  close(): void {
    this.#isClosed = true;
    this.#endThread("the archive is closed");
  }

  /** A transfer must not continue in another thread, which would store its second half as a whole object. */
  #beginTransfer() {
    const id = ++this.#lastId;
    const worker = this.#thread();
    this.#transfers++;
    const call: Caller = (method, ...args) =>
      this.#worker === worker
        ? this.#call(method, ...args)
        : Promise.reject(new Error("the archive's thread has ended"));
    const end = async (): Promise<void> => {
      this.#transfers--;
      // An ended thread has nothing to close.
      await call("close", id).catch(() => undefined);
    };
    return { id, call, end };
  }

  async #call<Method extends keyof Calls>(method: Method, ...args: Parameters<Calls[Method]>): Promise<Result<Method>> {
    const worker = this.#thread();
    const id = ++this.#lastId;
    // A thread that hangs in a system call cannot end, so it is kept, and the next calls queue behind it.
    const timeout = { id, error: { message: `no answer within ${CALL_MS / 1_000} s`, badPath: undefined } };
    const timer = setTimeout(() => this.#waiting.get(id)?.(timeout), CALL_MS);
    const since = performance.now();
    const reports = this.#onStall && setInterval(() => this.#reportStall(id, since), STALL_MS);
    const { result, error } = await new Promise<Reply>((resolve) => {
      this.#waiting.set(id, resolve);
      worker.postMessage({ id, method, args } satisfies Call, movable(args.at(-1)));
    });
    clearTimeout(timer);
    clearInterval(reports);
    this.#hasAnswered ||= method !== "check" && result !== undefined;
    this.#waiting.delete(id);
    this.#idleTimer?.refresh();
    if (error === undefined) return result as Result<Method>;
    const { message, badPath, isWrongKey } = error;
    if (isWrongKey) throw new WrongKeyError(message);
    throw badPath === undefined ? new Error(message) : new BadObjectError(badPath, message.slice(badPath.length + 1));
  }

  /** Only the oldest of the waiting calls is reported. */
  #reportStall(id: number, since: number): void {
    if (this.#waiting.keys().next().value !== id) return;
    const { problem, at } = this.#lastRetry;
    const seconds = Math.round((performance.now() - since) / 1_000);
    this.#onStall?.(`waiting for ${this.url} (${seconds} s)${at > since ? `: ${problem}` : ""}`);
  }

  #thread(): Worker {
    if (this.#isClosed) throw new Error("the archive is closed");
    if (this.#worker !== undefined) return this.#worker;
    const worker = new Worker(threadProgram("archive-thread"), {
      eval: true,
      execArgv: ["--no-warnings"],
      workerData: {
        ...this.#settings,
        hasAnswered: this.#hasAnswered,
        listsWait: this.#onStall !== undefined,
      } satisfies ThreadData,
      // The default for young objects takes up to 48 MiB. Old objects include the names of a directory, which can be many.
      resourceLimits: { maxYoungGenerationSizeMb: 4, maxOldGenerationSizeMb: mib(heapLimitBytes()) },
    });
    this.#worker = worker;
    worker.on("message", (message: Reply | Retry) => {
      if ("id" in message) this.#waiting.get(message.id)?.(message);
      else this.#lastRetry = { ...message, at: performance.now() };
    });
    worker.on("error", (error) => {
      if (this.#worker === worker) this.#endThread(`the archive's thread has failed: ${error.message}`);
    });
    worker.unref();
    this.#idleTimer = setTimeout(() => {
      if (this.#waiting.size + this.#transfers === 0) this.#endThread("");
    }, IDLE_MS).unref();
    return worker;
  }

  #endThread(message: string): void {
    clearTimeout(this.#idleTimer);
    void this.#worker?.terminate();
    this.#worker = undefined;
    for (const [id, settle] of this.#waiting) settle({ id, error: { message, badPath: undefined } });
  }
}
