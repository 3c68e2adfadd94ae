import { rpcs } from "../../../proto/generated/services.ts";
import { onAbort, pause, settledWithin } from "../abortable.ts";
import type { Connection } from "../connection.ts";
import type { Key } from "../key-range.ts";
import { Lease, LeaseLostError } from "../lease.ts";
import { RequestError } from "../request-error.ts";
import type { Scope } from "../scope.ts";
import { Watch } from "../watch.ts";
import { type HoldOptions, REVOKE_MS } from "./hold-options.ts";
import { isCurable, PROBE_MS, Retries, startInBackground } from "./retries.ts";

/** A key that the client writes again whenever it has disappeared. */
export interface Registration extends AsyncDisposable {
  /** Resolves after `close`, the signal or the end of the client. Rejects with an error that no retry can cure. */
  readonly ended: Promise<void>;
  /** Deletes the key. During an outage, it returns after two seconds, and the key expires later. */
  close(): Promise<void>;
}

export async function register<Value>(
  scope: Scope<Value>,
  key: Key,
  value: Value,
  { ttlSeconds, ...options }: HoldOptions,
): Promise<Registration> {
  const { connection, prefix, codec } = scope;
  const pair = { key: prefix.key(key), value: codec.encode(value) };
  const retries = new Retries("register()", connection, options);
  const { signal } = retries;
  let lease: Lease | undefined;

  const hold = async (started: () => void): Promise<never> => {
    // The put moves the key to the new lease. Revoking the former one would hide a running program from the others for a moment.
    if (lease === undefined || lease.signal.aborted) {
      lease = await Lease.grant(connection, { signal, ...(ttlSeconds !== undefined && { ttlSeconds }) });
    }
    const probing = new AbortController();
    try {
      const { header } = await connection.call(
        rpcs.KVPut,
        { ...pair, lease: lease.id },
        { signal, isRepeatable: true },
      );
      const after = { revision: header?.revision ?? 0, changes: 0 };
      await using watch = await Watch.open(scope, key, { after, only: "delete", signal });
      started();
      throw await Promise.race([lossOf(watch, lease), probe(connection, pair.key, probing.signal)]);
    } catch (error) {
      // The renewals would notice only later that the lease is gone.
      if (error instanceof RequestError && error.reason === "leaseNotFound") await lease.revoke({ signal });
      throw error;
    } finally {
      probing.abort();
    }
  };

  const { ended } = await startInBackground(retries, (started) =>
    retries.run(() => hold(started)).finally(() => lease && settledWithin(REVOKE_MS, lease.revoke())),
  );
  const close = (): Promise<void> => {
    retries.stop();
    return ended;
  };
  return { ended, close, [Symbol.asyncDispose]: close };
}

/** Waits until the key is deleted or may have expired, and returns why. */
async function lossOf<Value>(deletions: Watch<Value>, lease: Lease): Promise<Error> {
  const removeListener = onAbort(lease.signal, () => deletions.close());
  try {
    for await (const { key } of deletions) return new LeaseLostError(`the key ${key} was deleted`);
    return lease.signal.reason;
  } finally {
    removeListener();
  }
}

/** Waits until the key is missing. No watch reports a key that a restore has removed. */
async function probe(connection: Connection, key: string, signal: AbortSignal): Promise<Error> {
  for (;;) {
    await pause(PROBE_MS, signal);
    try {
      const { count } = await connection.call(rpcs.KVRange, { key, countOnly: true }, { signal, isRepeatable: true });
      if (count === 0) return new LeaseLostError("the registered key has disappeared");
    } catch (error) {
      // An outage that lasts ends the lease, which is reported.
      if (!isCurable(error)) throw error;
    }
  }
}
