/** What the recipes share: which errors an outage explains, and the loop that waits for its end. */
import { onAbort, pause } from "../../platform/abortable.ts";
import { steadyNow } from "../../platform/timers.ts";
import { warnIfRejected } from "../async-callbacks.ts";
import { inBackground } from "../background.ts";
import type { Connection } from "../connection.ts";
import { Denials, denialIn, WARN_EVERY_MS, warnOfRetry } from "../denials.ts";
import type { OptionNames } from "../known-options.ts";
import { LeaseLostError } from "../lease.ts";
import {
  type CodeName,
  clientClosed,
  HistoryChangedError,
  isAboveMessageLimit,
  type Reason,
  RequestError,
} from "../request-error.ts";

export interface RetryOptions {
  /** Ends the work and the retries. */
  readonly signal?: AbortSignal | undefined;
  /** Gets each error after which the client tries again. Default: a process warning once a minute, for a denial or if the failures last. */
  readonly onRetry?: ((error: Error) => void) | undefined;
}

export const RETRY_OPTIONS: OptionNames<RetryOptions> = { signal: true, onRetry: true };

/** A member whose disk hangs keeps its streams open, and sends no changes. So the recipes that watch also read this often. */
export const PROBE_MS = 5_000;

const FIRST_PAUSE_MS = 50;
const LONGEST_PAUSE_MS = 2_000;
/** An election or the restart of a member is over sooner. */
const WARN_AFTER_MS = 5_000;

const PASSING_CODES: ReadonlySet<CodeName> = new Set([
  "Unavailable",
  "DeadlineExceeded",
  "Internal",
  "Canceled",
  "ResourceExhausted",
]);
/** The cluster has changed between two requests, or another member can answer. */
const PASSING_REASONS: ReadonlySet<Reason | undefined> = new Set([
  "compacted",
  "futureRevision",
  "leaseNotFound",
  "corrupt",
  "tooManyRequests",
  "oldAuthRevision",
  "invalidAuthToken",
  "notSupportedForLearner",
]);

/** Whether the same program, with the same user, can succeed later. */
export function isCurable(error: unknown): error is Error {
  if (error instanceof LeaseLostError || error instanceof HistoryChangedError) return true;
  // The function of `lead` may limit its requests with AbortSignal.timeout().
  if ((error as Error | undefined)?.name === "TimeoutError") return true;
  if (!(error instanceof RequestError) || isAboveMessageLimit(error)) return false;
  // An etcd that stops passes on the errors of its libraries, which have neither a code nor a known text.
  if (error.code === "Unknown" && error.reason === undefined) return true;
  return PASSING_CODES.has(error.code) || PASSING_REASONS.has(error.reason);
}

/** Repeats the attempts of one recipe until the program stops it or closes the client. */
export class Retries {
  readonly #what: string;
  readonly #connection: Connection;
  readonly #onRetry: RetryOptions["onRetry"];
  readonly #stopping = new AbortController();
  readonly signal: AbortSignal = this.#stopping.signal;
  readonly #denials = new Denials();
  #hasWorked = false;
  #failures = 0;
  #warnsAt: number | undefined = steadyNow() + WARN_AFTER_MS;

  /** `what` names the call in warnings. */
  constructor(what: string, connection: Connection, { signal, onRetry }: RetryOptions) {
    this.#what = what;
    this.#connection = connection;
    this.#onRetry = onRetry && ((error) => warnIfRejected("onRetry", onRetry(error)));
    // Each inner call returns the function that removes its listener, so nothing stays on these long-lived signals.
    onAbort(
      this.signal,
      onAbort(signal, () => this.#stopping.abort(signal?.reason)),
    );
    onAbort(
      this.signal,
      onAbort(connection.closed, () => this.#stopping.abort(clientClosed())),
    );
  }

  /** Returns the result of the first attempt that does not fail, or undefined after a stop. Rejects if no retry can help. */
  async run<Result>(attempt: () => Promise<Result>, mayRetry = isCurable): Promise<Result | undefined> {
    while (!this.signal.aborted) {
      try {
        return await attempt();
      } catch (error) {
        if (this.signal.aborted) break;
        if (mayRetry(error)) this.#report(error);
        else this.#acceptDenial(error);
      }
      const ms = Math.min(FIRST_PAUSE_MS * 2 ** this.#failures++, LONGEST_PAUSE_MS);
      // The pause rejects only after a stop, which ends the loop.
      await pause(ms * (0.5 + Math.random() / 2), this.signal).catch(() => undefined);
    }
    return undefined;
  }

  /** The recipe has had the permissions that it needs. So a later denial may come from a change that is not complete yet. */
  began(): void {
    this.#hasWorked = true;
  }

  /** The outage is over, although the attempt goes on. */
  succeeded(): void {
    this.#hasWorked = true;
    this.#denials.clear();
    this.#failures = 0;
    this.#warnsAt = undefined;
  }

  stop(): void {
    this.#stopping.abort();
  }

  /** Reports a denial that deserves another attempt. Throws any other error. */
  #acceptDenial(error: unknown): void {
    const denial = denialIn(error);
    if (denial === undefined || !this.#hasWorked || !this.#denials.mayRetry(denial)) throw error;
    if (this.#onRetry !== undefined) this.#onRetry(denial);
    else warnOfRetry(this.#connection, this.#what, denial);
  }

  #report(error: Error): void {
    this.#warnsAt ??= steadyNow() + WARN_AFTER_MS;
    if (this.#onRetry !== undefined) this.#onRetry(error);
    else if (steadyNow() >= this.#warnsAt) {
      this.#warnsAt = steadyNow() + WARN_EVERY_MS;
      process.emitWarning(`${this.#what} keeps trying: ${error.message}`, { code: "QUORATE_RETRYING" });
    }
  }
}

/** Runs `work` in the background, and resolves when it calls `started`. Rejects if it ends before. `ended` is the rest of the work. */
export function startInBackground(
  retries: Retries,
  work: (started: () => void) => Promise<unknown>,
): Promise<{ readonly ended: Promise<void> }> {
  return new Promise((resolve, reject) => {
    let hasStarted = false;
    const started = (): void => {
      retries.succeeded();
      // A promise of its own, so that Node reports a failure that the program does not handle.
      if (!hasStarted) resolve({ ended: running.then(() => undefined) });
      hasStarted = true;
    };
    const running = inBackground(() => work(started)).finally(() => retries.stop());
    running.then(() => reject(retries.signal.reason), reject);
  });
}
