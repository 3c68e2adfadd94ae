import { onAbort, settledWithin } from "../abortable.ts";
import type { Connection } from "../connection.ts";
import { Lease, LeaseLostError } from "../lease.ts";
import type { OptionNames } from "../option-warnings.ts";
import { RETRY_OPTIONS, Retries, type RetryOptions } from "./retries.ts";

export interface HoldOptions extends RetryOptions {
  /** If this program dies or is cut off, its key disappears after this time. Default: 30. */
  readonly ttlSeconds?: number;
}

export const HOLD_OPTIONS: OptionNames<HoldOptions> = { ...RETRY_OPTIONS, ttlSeconds: true };

/** A program that stops waits this long for the end of its lease. During an outage, the lease expires later. */
export const REVOKE_MS = 2_000;

/** One period in which this program leads. */
export interface Leading {
  /** Aborted when the leadership may be lost, and when `lead` is stopped. Each read of this property checks the clock. */
  readonly signal: AbortSignal;
  /** A fencing token, as in `Turn`. */
  readonly token: number;
  /** A transaction with the condition `exists(key)` succeeds only during this period. */
  readonly key: string;
}

type Campaign = (options: { readonly lease: Lease; readonly signal: AbortSignal }) => Promise<Leading>;

export async function lead(
  connection: Connection,
  campaign: Campaign,
  work: (leading: Leading) => unknown,
  { ttlSeconds, ...options }: HoldOptions,
): Promise<void> {
  if (typeof work !== "function") throw new TypeError("lead() takes a value, and then a function");
  const retries = new Retries("lead()", connection, options);
  const { signal } = retries;
  let lease: Lease | undefined;
  try {
    await retries.run(async () => {
      // After an outage, the cluster gives each lease its full time again. The former key would hold up all instances for so long.
      await lease?.revoke({ signal });
      lease = await Lease.grant(connection, { signal, ...(ttlSeconds !== undefined && { ttlSeconds }) });
      await workDuring(await campaign({ lease, signal }), work, retries);
    });
  } finally {
    retries.stop();
    if (lease !== undefined) await settledWithin(REVOKE_MS, lease.revoke());
  }
}

/** Rejects with a LeaseLostError if the leadership has ended before the work. */
async function workDuring(turn: Leading, work: (leading: Leading) => unknown, retries: Retries): Promise<void> {
  const ended = new AbortController();
  for (const source of [turn.signal, retries.signal]) {
    const removeListener = onAbort(source, () => ended.abort(source.reason));
    onAbort(ended.signal, removeListener);
  }
  ended.signal.throwIfAborted();
  try {
    await work({
      key: turn.key,
      token: turn.token,
      get signal() {
        if (turn.signal.aborted) ended.abort(turn.signal.reason);
        return ended.signal;
      },
    });
  } catch (cause) {
    // Each library has its own error for an aborted signal.
    throw turn.signal.aborted ? new LeaseLostError(turn.signal.reason.message, { cause }) : cause;
  } finally {
    ended.abort(new LeaseLostError("the function of lead() has ended"));
    // A function that fails while it leads is called again after ever longer pauses.
    if (turn.signal.aborted) retries.succeeded();
  }
  turn.signal.throwIfAborted();
}
