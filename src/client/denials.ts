/** Lets work that runs for long outlast a change of passwords or permissions, and reports the wait. */
import { pause } from "../platform/abortable.ts";
import { steadyNow } from "../platform/timers.ts";
import { isFunctionError } from "./option-function.ts";
import { isDenied, RequestError } from "./request-error.ts";

/** Kubernetes can take two minutes to update the file of a secret. */
const PATIENCE_MS = 300_000;
/** Attempts follow each other sooner. So a denial after this time has another cause than the one before. */
const GAP_MS = 60_000;
const RETRY_MS = 1_000;
export const WARN_EVERY_MS = 60_000;

/** Whether a member has refused the password, or the program has not delivered one. */
export function isFailedLogin(error: unknown): boolean {
  if (!(error instanceof RequestError)) return false;
  return error.reason === "authFailed" || error.reason === "noPasswordUser" || isFunctionError("user", error);
}

/** Whether other credentials or permissions would cure the error. */
export function isDenial(error: unknown): error is RequestError {
  return error instanceof RequestError && (isDenied(error) || error.reason === "userEmpty" || isFailedLogin(error));
}

/** The error and all its causes. A program may wrap the error of a request in its own. */
export function withCauses(error: unknown): unknown[] {
  const chain = new Set([error]);
  // The loop also visits what it adds, and the set ends a cycle.
  for (const link of chain) chain.add((link as Error | undefined)?.cause);
  return [...chain];
}

export function denialIn(error: unknown): RequestError | undefined {
  return withCauses(error).find(isDenial);
}

/** The denials with which a task has given up. A task around it must not begin another wait. */
const final = new WeakSet<Error>();

/** The denials that one task has met in a row. */
export class Denials {
  readonly #patienceMs: number;
  #firstAt = 0;
  #lastAt = Number.NEGATIVE_INFINITY;

  constructor(patienceMs = PATIENCE_MS) {
    this.#patienceMs = Math.min(patienceMs, PATIENCE_MS);
  }

  /** Records a denial. Returns whether the task should try again. */
  mayRetry(denial: Error, now = steadyNow()): boolean {
    if (now - this.#lastAt > GAP_MS) this.#firstAt = now;
    this.#lastAt = now;
    if (now - this.#firstAt >= this.#patienceMs) final.add(denial);
    return !final.has(denial);
  }

  /** The task works again. */
  clear(): void {
    this.#lastAt = Number.NEGATIVE_INFINITY;
  }
}

/** For each connection: when it has last warned of each kind of task. */
const warnings = new WeakMap<object, Map<string, number>>();

/** Warns once a minute, even if a client has thousands of such tasks. */
export function warnOfRetry(connection: object, what: string, error: Error): void {
  const times = warnings.get(connection) ?? new Map<string, number>();
  warnings.set(connection, times);
  if (steadyNow() - (times.get(what) ?? Number.NEGATIVE_INFINITY) < WARN_EVERY_MS) return;
  times.set(what, steadyNow());
  process.emitWarning(`${what} keeps trying: ${error.message}`, { code: "QUORATE_RETRYING" });
}

/** Repeats a step of a task that has worked before, while that step is denied. `what` names the task in warnings. */
export async function outlastDenials<Result>(
  connection: object,
  what: string,
  step: () => Promise<Result>,
  signal: AbortSignal | undefined,
  denials = new Denials(),
): Promise<Result> {
  for (;;) {
    try {
      return await step();
    } catch (error) {
      if (signal?.aborted || !isDenial(error) || !denials.mayRetry(error)) throw error;
      warnOfRetry(connection, what, error);
    }
    await pause(RETRY_MS, signal);
  }
}
