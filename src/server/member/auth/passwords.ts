import { availableParallelism } from "node:os";
import { Worker } from "node:worker_threads";
import type { CallLimits } from "../../../api/call-limits.ts";
import type { Origin } from "../../../api/caller.ts";
import { ApiError, Code, errors } from "../../../api/errors.ts";
import { type FairItem, FairQueue } from "../../../platform/fair-queue.ts";
import { hostOf } from "../../../platform/network/address.ts";
import { threadProgram } from "../../../platform/process/thread-program.ts";
import { MAX_PASSWORD_BYTES } from "../../config/root-password.ts";
import { loadBcrypt } from "./bcrypt.ts";
import type { PasswordTask } from "./password-thread.ts";

/** Hashes and checks passwords. Rejects with an ApiError if there are too many requests, or if the caller has gone. */
export interface Passwords {
  hash(password: string, call: Caller): Promise<string>;
  matches(password: string, hash: string, call: Caller): Promise<boolean>;
}

type Caller = Pick<CallLimits, "aborted"> & Origin;

export interface OwnPasswords extends Passwords {
  /** Ends the threads. Tasks that run or wait never end. */
  close(): Promise<void>;
}

/** Runs one task at a time. */
export interface PasswordThread {
  run(task: PasswordTask): Promise<string | boolean>;
  close(): Promise<void>;
}

/** More logins are refused. At cost 10 and with one thread, the last one waits for about a minute. */
export const MAX_WAITING = 1_000;
/** A flood of logins leaves the other cores to the rest of the member. */
const THREADS = Math.max(1, Math.floor(availableParallelism() / 4));

export function passwordThreads(most: number): PasswordThread[] {
  loadBcrypt();
  return Array.from({ length: Math.min(THREADS, most) }, () => new WorkerThread());
}

/**
 * Passwords are hashed with bcrypt, which takes a processor core for 50 ms and more. So it runs in threads of its own, with
 * a lower priority than the rest of the member. In the thread pool of Node, it would delay the writes to the disk.
 */
export function createPasswords(
  cost: number,
  threads: readonly PasswordThread[] = passwordThreads(THREADS),
): OwnPasswords {
  const queue = new PasswordQueue(threads);
  return {
    async hash(password, call) {
      if (Buffer.byteLength(password) > MAX_PASSWORD_BYTES) {
        throw new ApiError(Code.Unknown, `bcrypt: password length exceeds ${MAX_PASSWORD_BYTES} bytes`);
      }
      return (await queue.run({ kind: "hash", password, cost }, call)) as string;
    },
    matches: async (password, hash, call) => (await queue.run({ kind: "compare", password, hash }, call)) as boolean,
    close: async () => {
      await Promise.all(threads.map((thread) => thread.close()));
    },
  };
}

interface Waiting extends FairItem<Waiting> {
  readonly call: Caller;
  readonly start: (thread: PasswordThread) => void;
  readonly refuse: (error: ApiError) => void;
}

/** Only root sets passwords, and must be able to do it during a flood of logins. So that costs almost nothing. */
const COSTS = { hash: 1, compare: MAX_WAITING };

/** Addresses take turns, then the users that they claim to be, then their connections. */
class PasswordQueue {
  readonly #idle: PasswordThread[];
  readonly #waiting = new FairQueue<Waiting>();

  constructor(threads: readonly PasswordThread[]) {
    this.#idle = [...threads];
  }

  async run(task: PasswordTask, call: Caller): Promise<string | boolean> {
    const thread = this.#idle.pop() ?? (await this.#wait(task, call));
    try {
      return await thread.run(task);
    } finally {
      this.#next(thread);
    }
  }

  #wait(task: PasswordTask, call: Caller): Promise<PasswordThread> {
    const { peer = "" } = call;
    const path = task.kind === "hash" ? [undefined, "", peer] : [hostOf(peer), task.hash, peer];
    return new Promise((start, refuse) => {
      const cost = COSTS[task.kind];
      this.#waiting.push(path, { call, start, refuse, cost, flow: undefined, before: undefined, after: undefined });
      if (this.#waiting.size <= MAX_WAITING) return;
      const surplus = this.#waiting.surplus();
      // The oldest requests of a client are the first whose callers give up.
      const oldest = surplus?.flow?.first;
      const refused = oldest?.call.aborted ? oldest : surplus;
      if (refused === undefined) return;
      this.#waiting.remove(refused);
      refused.refuse(refused.call.aborted ? errors.canceled : errors.tooManyRequests);
    });
  }

  /** Skips callers that have gone. Otherwise a flood of them would leave no time for the others. */
  #next(thread: PasswordThread): void {
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      if (!next.call.aborted) {
        next.start(thread);
        return;
      }
      next.refuse(errors.canceled);
    }
    this.#idle.push(thread);
  }
}

/** Starts with the first task, because most members never have one. */
class WorkerThread implements PasswordThread {
  #worker: Worker | undefined;
  /** Resolves when the thread has loaded the native module, or has ended. */
  #loaded: Promise<unknown> | undefined;
  #current:
    | { readonly resolve: (result: string | boolean) => void; readonly reject: (error: unknown) => void }
    | undefined;

  run(task: PasswordTask): Promise<string | boolean> {
    this.#worker ??= this.#start();
    const worker = this.#worker;
    // Keeps the process alive only while there is a task.
    worker.ref();
    worker.postMessage(task);
    return new Promise<string | boolean>((resolve, reject) => {
      this.#current = { resolve, reject };
    }).finally(() => worker.unref());
  }

  async close(): Promise<void> {
    this.#current = undefined;
    // The module aborts the process if its thread is ended while it loads.
    await this.#loaded;
    await this.#worker?.terminate();
  }

  #start(): Worker {
    const worker = new Worker(threadProgram("password-thread"), {
      eval: true,
      execArgv: [],
      // The default for young objects takes up to 48 MiB.
      resourceLimits: { maxYoungGenerationSizeMb: 2 },
    });
    this.#loaded = new Promise((resolve) => worker.once("message", resolve).once("exit", resolve));
    worker.on("message", (result: string | boolean) => this.#current?.resolve(result));
    worker.on("error", (error) => {
      this.#worker = undefined;
      this.#current?.reject(error);
    });
    return worker;
  }
}
