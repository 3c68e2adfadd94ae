import { inspect } from "node:util";
import { onAbort, pause, settledWithin } from "../../platform/abortable.ts";
import { clearTimeout, setTimeout, steadyNow } from "../../platform/timers.ts";
import type { Condition } from "../conditions.ts";
import type { Connection } from "../connection.ts";
import { Denials, denialIn, withCauses } from "../denials.ts";
import { Lease, LeaseLostError } from "../lease.ts";
import type { Pair } from "../pair.ts";
import { writesEnded } from "../pending-writes.ts";
import { BlockedQueueError } from "../queue-warnings.ts";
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
  /** The conditions for the transactions of a leader, as in `Turn`. */
  readonly guard: readonly Condition<never>[];
  /** The key of this program in the election. */
  readonly key: string;
}

export interface Candidacy {
  readonly connection: Connection;
  campaign(options: { readonly lease: Lease; readonly signal: AbortSignal }): Promise<Leading>;
  /** Reads the key of the election that was created first. */
  first(signal: AbortSignal): Promise<Pair<unknown> | undefined>;
}

type Work = (leading: Leading) => unknown;

export async function lead(candidacy: Candidacy, work: Work, { ttlSeconds, ...options }: HoldOptions): Promise<void> {
  if (typeof work !== "function") throw new TypeError("lead() takes a value, and then a function");
  const retries = new Retries("lead()", candidacy.connection, options);
  const { signal } = retries;
  // Unlike the denials of `retries`, these do not end when a probe succeeds. The function may need other keys than the probe.
  const denialsOfWork = new Denials();
  const countedWork: Work = async (leading) => {
    try {
      await work(leading);
    } catch (error) {
      const denial = denialIn(error);
      // A denial with which one task has given up is final for `retries` too.
      if (denial !== undefined) denialsOfWork.mayRetry(denial);
      throw error;
    }
  };
  let lease: Lease | undefined;
  try {
    await retries.run(async () => {
      // After an outage, the cluster gives each lease its full time again. The former key would hold up all instances for so long.
      await lease?.revoke({ signal });
      lease = await Lease.grant(candidacy.connection, { signal, ...(ttlSeconds !== undefined && { ttlSeconds }) });
      await leadOnce(candidacy, lease, countedWork, retries);
    }, isCausedByOutage);
  } finally {
    retries.stop();
    const revoking = writesEnded(candidacy.connection).then(() => lease?.revoke());
    if (lease !== undefined) await settledWithin(REVOKE_MS, revoking);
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
  const isFirst = async () => (await leadingLease(candidacy, signal)) === lease.id;
  let isLeading = false;
  endWith(retries.signal);
  const isStillFirst = async (): Promise<boolean> => {
    // A campaign that is denied from its start has ended before the first probe.
    retries.began();
    const result = await isFirst();
    retries.succeeded();
    return result;
  };
  probe(isStillFirst, () => isLeading, signal).catch((error) => ended.abort(error));
  try {
    const turn = await candidacy.campaign({ lease, signal }).catch(throwBlockedAsLost);
    isLeading = true;
    retries.began();
    endWith(turn.signal);
    const leading: Leading = {
      key: turn.key,
      guard: turn.guard,
      token: turn.token,
      get signal() {
        if (turn.signal.aborted) ended.abort(turn.signal.reason);
        return signal;
      },
    };
    signal.throwIfAborted();
    const stopWarning = warnWhileStuck(turn.key, signal);
    const [outcome] = await Promise.allSettled([work(leading)]);
    stopWarning();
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

const STUCK_AFTER_MS = 5_000;
const STUCK_EVERY_MS = 60_000;

/** Warns while the function runs on after its signal. Returns a function that ends the warnings. */
function warnWhileStuck(key: string, signal: AbortSignal): () => void {
  let timer: NodeJS.Timeout | undefined;
  const warn = (abortedAt: number): void => {
    const seconds = Math.round((steadyNow() - abortedAt) / 1_000);
    process.emitWarning(
      `the function of lead() for ${JSON.stringify(key)} still runs ${seconds} s after its signal was aborted. ` +
        "Until it ends, this instance can neither campaign nor stop. Pass the signal to everything that the function awaits.",
      { code: "QUORATE_LEAD_STUCK" },
    );
    timer = setTimeout(warn, STUCK_EVERY_MS, abortedAt).unref();
  };
  const removeListener = onAbort(signal, () => {
    timer = setTimeout(warn, STUCK_AFTER_MS, steadyNow()).unref();
  });
  return () => {
    removeListener();
    clearTimeout(timer);
  };
}

/** A running service must not end because of a misplaced key. It reports the key, and campaigns again. */
function throwBlockedAsLost(error: unknown): never {
  throw error instanceof BlockedQueueError ? new LeaseLostError(error.message) : error;
}

/** Rejects if the first key has no lease. */
async function leadingLease(candidacy: Candidacy, signal: AbortSignal): Promise<bigint | undefined> {
  const first = await retryWhileUnavailable(() => candidacy.first(signal).catch(throwBusyAsUnavailable), signal);
  if (first !== undefined && first.lease === undefined) throwBlockedAsLost(new BlockedQueueError(first.key));
  return first?.lease;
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

function isCausedByOutage(error: unknown): error is Error {
  return withCauses(error).some(isCurable);
}

/** Each library has its own error for an aborted signal, so no error may end the program here. But it may also be a bug. */
function warnUnlessAbort(error: unknown, { reason }: AbortSignal): void {
  if (error === reason || (error as Error | undefined)?.name === "AbortError" || isCausedByOutage(error)) return;
  process.emitWarning(`the function of lead() failed after the end of its leadership: ${inspect(error)}`, {
    code: "QUORATE_LEAD_FAILED",
  });
}
