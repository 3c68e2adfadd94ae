import { ApiError, Code } from "./errors.ts";

/** Smaller responses never wait for the budget. */
export const SMALL_RESPONSE_BYTES = 16 << 10;

export const overBudget = new ApiError(
  Code.ResourceExhausted,
  "quorate: there is no memory for this response, because earlier ones are unread: read them, or send fewer requests at a time",
);

/** The memory for responses that a client has not read yet. A service claims its part of this budget before it builds a large response. */
export interface ResponseBudget {
  /** Whether even small events of watches should wait: all clients together have far too much unread, and this client has some. */
  isCrowded?(): boolean;
  /** Returns whether so many bytes may be sent in this turn of the event loop. */
  claim(bytes: number): boolean;
  /**
   * Resolves when another `claim` is likely to succeed, or when the signal is aborted. Resolves with false after a minute
   * without a claim. A read must then fail, because compactions wait for it.
   */
  whenFree(bytes: number, signal: AbortSignal): Promise<boolean>;
}

/** Resolves when the bytes are claimed. Rejects with the reason of the signal, or with `overBudget`. */
export async function claimBudget(
  call: { readonly budget?: ResponseBudget; readonly signal: AbortSignal },
  bytes: number,
): Promise<void> {
  while (call.budget?.claim(bytes) === false) {
    if (!(await call.budget.whenFree(bytes, call.signal))) throw overBudget;
    call.signal.throwIfAborted();
  }
}
