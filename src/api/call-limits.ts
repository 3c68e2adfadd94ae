import type { Env } from "../platform/env.ts";
import { errors } from "./errors.ts";

/** When a call must give up. */
export interface CallLimits {
  /** Whether the caller has gone. Most calls only check this from time to time, and need no signal. */
  readonly aborted: boolean;
  /** Is aborted when `aborted` becomes true. */
  readonly signal: AbortSignal;
  /** In milliseconds, as in env.now(). Undefined if there is none. */
  readonly deadline: number | undefined;
  /** How long the writes of the call have waited for their turn. The member adds to it if it is defined. */
  delayMs?: number;
  proposalListener?: ProposalListener | undefined;
  /** Whether the client repeats the call if the member refuses it, at another member if it has one. */
  isMovable?: boolean;
}

/** Gets the request id of each command of a call, before the command can be applied. */
export interface ProposalListener {
  proposed(requestId: bigint): void;
  /** The last proposal has ended outside Raft, and will never be applied. */
  withdrawn(): void;
}

export function limitsOf(signal: AbortSignal, deadline?: number): CallLimits {
  return {
    get aborted() {
      return signal.aborted;
    },
    signal,
    deadline,
  };
}

/** The limits of calls that never give up. */
export const PATIENT: CallLimits = {
  aborted: false,
  /** Each use gets a new signal. Node warns when many calls add listeners to the same one. */
  get signal() {
    return new AbortController().signal;
  },
  deadline: undefined,
};

/** Settles like `promise`, or rejects with the error of the limit that is exceeded first. */
export function withLimits<T>(env: Env, promise: Promise<T>, { signal, deadline }: CallLimits): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(errors.canceled);
    if (signal.aborted) abort();
    signal.addEventListener("abort", abort, { once: true });
    const timer =
      deadline === undefined ? undefined : env.setTimer(() => reject(errors.deadlineExceeded), deadline - env.now());
    promise.then(resolve, reject).finally(() => {
      timer?.cancel();
      signal.removeEventListener("abort", abort);
    });
  });
}
