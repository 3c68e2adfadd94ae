import { inspect } from "node:util";
import { onAbort, pause, settledWithin } from "../abortable.ts";
import type { Connection } from "../connection.ts";
import { Lease, LeaseLostError } from "../lease.ts";
import { throwBusyAsUnavailable } from "../request-error.ts";
import { retryWhileUnavailable } from "../wait-queue.ts";
import { type HoldOptions, REVOKE_MS } from "./hold-options.ts";
import { isCurable, PROBE_MS, Retries } from "./retries.ts";

/** One period in which this program leads. */
export interface Leading {
  /** Aborted when the leadership may be lost, and when `lead` is stopped. Each read of this property checks the clock. */
  readonly signal: AbortSignal;
  /** A fencing token, as in `Turn`. */
  readonly token: number;
  /** A transaction with the condition `exists(key)` fails once another program leads, unless a restore has brought the key back. */
  readonly key: string;
}

export interface Candidacy {
  readonly connection: Connection;
  campaign(options: { readonly lease: Lease; readonly signal: AbortSignal }): Promise<Leading>;
  /** Whether the first key of the election has this lease. */
  isFirst(lease: Lease, signal: AbortSignal): Promise<boolean>;
}

type Work = (leading: Leading) => unknown;

export async function lead(candidacy: Candidacy, work: Work, { ttlSeconds, ...options }: HoldOptions): Promise<void> {
  if (typeof work !== "function") throw new TypeError("lead() takes a value, and then a function");
  const retries = new Retries("lead()", candidacy.connection, options);
  const { signal } = retries;
  let lease: Lease | undefined;
  try {
    await retries.run(async () => {
      // After an outage, the cluster gives each lease its full time again. The former key would hold up all instances for so long.
      await lease?.revoke({ signal });
      lease = await Lease.grant(candidacy.connection, { signal, ...(ttlSeconds !== undefined && { ttlSeconds }) });
      await leadOnce(candidacy, lease, work, retries);
    });
  } finally {
    retries.stop();
    if (lease !== undefined) await settledWithin(REVOKE_MS, lease.revoke());
  }
}

/** Rejects with a LeaseLostError if the leadership has ended before the work. */
async function leadOnce(candidacy: Candidacy, lease: Lease, work: Work, retries: Retries): Promise<void> {
  const ended = new AbortController();
  const { signal } = ended;
  const endWith = (source: AbortSignal): void => {
    const removeListener = onAbort(source, () => ended.abort(source.reason));
    onAbort(signal, removeListener);
  };
  const isFirst = () =>
    retryWhileUnavailable(() => candidacy.isFirst(lease, signal).catch(throwBusyAsUnavailable), signal);
  let isLeading = false;
  endWith(retries.signal);
  probe(isFirst, () => isLeading, signal).catch((error) => ended.abort(error));
  try {
    const turn = await candidacy.campaign({ lease, signal });
    isLeading = true;
    endWith(turn.signal);
    const leading: Leading = {
      key: turn.key,
      token: turn.token,
      get signal() {
        if (turn.signal.aborted) ended.abort(turn.signal.reason);
        return signal;
      },
    };
    signal.throwIfAborted();
    const [outcome] = await Promise.allSettled([(async () => work(leading))()]);
    const hasFailed = outcome.status === "rejected";
    // The function may have noticed the loss first, because a guarded write has failed.
    if (!leading.signal.aborted && (await isFirst().catch((error) => ended.abort(error)))) {
      if (hasFailed) throw outcome.reason;
      return;
    }
    if (hasFailed) warnUnlessAbort(outcome.reason, signal);
    retries.succeeded();
    throw signal.reason ?? new LeaseLostError(NOT_FIRST);
  } finally {
    ended.abort(new LeaseLostError("the function of lead() has ended"));
  }
}

const NOT_FIRST = "this program is no longer the first in its election";

/** Rejects if the queue differs from what the watches have shown. A restore, for example, can bring back the key of a former leader. */
async function probe(isFirst: () => Promise<boolean>, isLeading: () => boolean, signal: AbortSignal): Promise<never> {
  for (let wasFirst = false; ; ) {
    await pause(PROBE_MS, signal);
    const hasLed = isLeading();
    if (wasFirst && !hasLed) throw new LeaseLostError("the member has not reported the end of the former leader");
    wasFirst = await isFirst();
    if (hasLed && !wasFirst) throw new LeaseLostError(NOT_FIRST);
  }
}

/** Each library has its own error for an aborted signal, so no error may end the program here. But it may also be a bug. */
function warnUnlessAbort(error: unknown, { reason }: AbortSignal): void {
  if (error === reason || (error as Error | undefined)?.name === "AbortError" || isCurable(error)) return;
  process.emitWarning(`the function of lead() failed after the end of its leadership: ${inspect(error)}`, {
    code: "QUORATE_LEAD_FAILED",
  });
}
