import { onAbort, pause, settledWithin } from "../../platform/abortable.ts";
import type { KeyContext } from "../key-context.ts";
import type { Key } from "../key-range.ts";
import { Lease, LeaseLostError } from "../lease.ts";
import { isAboveMessageLimit, RequestError } from "../request-error.ts";
import { Watch } from "../watch.ts";
import { type HoldOptions, REVOKE_MS } from "./hold-options.ts";
import { RegisteredKey } from "./registered-key.ts";
import { isCurable, PROBE_MS, Retries, startInBackground } from "./retries.ts";

/** A key that the client writes again whenever it has disappeared. */
export interface Registration<Value = unknown> extends AsyncDisposable {
  /** Resolves after `close`, the signal or the end of the client. Rejects with an error that no retry can cure. */
  readonly ended: Promise<void>;
  /**
   * Changes the value, also for all later writes of the key. Waits during an outage, and returns true when the cluster has this
   * value or that of a later call. Returns false if another client has overwritten the key: the value is then written after the
   * deletion of the key. Rejects if the value is refused, or if the registration ends first.
   */
  update(value: Value): Promise<boolean>;
  /** Deletes the key. During an outage, it returns after two seconds, and the key expires later. */
  close(): Promise<void>;
}

export async function register<Value>(
  context: KeyContext<Value>,
  key: Key,
  value: Value,
  { ttlSeconds, ...options }: HoldOptions,
): Promise<Registration<Value>> {
  const { connection, codec } = context;
  const values = new Values(new RegisteredKey(context, key), Buffer.from(codec.encode(value)));
  const retries = new Retries("register()", connection, options);
  const { signal } = retries;
  let lease: Lease | undefined;

  const hold = async (started: () => void): Promise<never> => {
    // The put moves the key to the new lease. Revoking the former one would hide a running program from the others for a moment.
    if (lease === undefined || lease.signal.aborted) {
      lease = await Lease.grant(connection, { signal, ...(ttlSeconds !== undefined && { ttlSeconds }) });
    }
    const following = new AbortController();
    try {
      const after = { revision: await values.write(lease, signal), changes: 0 };
      await using watch = await Watch.open(context, key, { after, only: "delete", signal });
      started();
      throw await Promise.race([lossOf(watch, lease), values.follow(lease, following.signal)]);
    } catch (error) {
      // The renewals would notice only later that the lease is gone.
      if (error instanceof RequestError && error.reason === "leaseNotFound") await lease.revoke({ signal });
      throw error;
    } finally {
      following.abort();
    }
  };

  const run = async (started: () => void): Promise<void> => {
    try {
      await retries.run(() => hold(started));
      values.end(signal.reason);
    } catch (error) {
      values.end(error);
      throw error;
    } finally {
      if (lease !== undefined) await settledWithin(REVOKE_MS, lease.revoke());
    }
  };

  const { ended } = await startInBackground(retries, run);
  const update = async (next: Value): Promise<boolean> => await values.update(Buffer.from(codec.encode(next)));
  const close = (): Promise<void> => {
    retries.stop();
    return ended;
  };
  return { ended, update, close, [Symbol.asyncDispose]: close };
}

interface Update {
  readonly value: Uint8Array;
  resolve(isOwn: boolean): void;
  reject(error: unknown): void;
}

/** The value of a registration, and the updates that wait to be written. */
class Values {
  readonly #key: RegisteredKey;
  #value: Uint8Array;
  readonly #updates: Update[] = [];
  #onUpdate: (() => void) | undefined;
  #end: { readonly reason: unknown } | undefined;

  constructor(key: RegisteredKey, value: Uint8Array) {
    this.#key = key;
    this.#value = value;
  }

  update(value: Uint8Array): Promise<boolean> {
    if (this.#end !== undefined) return Promise.reject(this.#end.reason);
    return new Promise((resolve, reject) => {
      this.#updates.push({ value, resolve, reject });
      this.#onUpdate?.();
    });
  }

  end(reason: unknown): void {
    this.#end = { reason };
    for (const { reject } of this.#updates.splice(0)) reject(reason);
  }

  /** Writes the newest value. Returns a revision at which the key exists. */
  async write(lease: Lease, signal: AbortSignal): Promise<number> {
    for (;;) {
      const count = this.#updates.length;
      const value = this.#updates.at(-1)?.value ?? this.#value;
      try {
        const { isOwn, revision } = await this.#key.write({ value, lease: lease.id }, signal);
        this.#value = value;
        for (const { resolve } of this.#updates.splice(0, count)) resolve(isOwn);
        return revision;
      } catch (error) {
        if (count === 0 || !isTooLarge(error)) throw error;
        // The registration goes on with the value before.
        this.#updates.splice(count - 1, 1)[0]?.reject(error);
      }
    }
  }

  /** Writes the updates until the key is lost, and returns why. No watch reports what a restore has done to the key. */
  async follow(lease: Lease, signal: AbortSignal): Promise<Error> {
    for (;;) {
      if (this.#updates.length === 0) await this.#untilUpdateOrProbe(signal);
      if (this.#updates.length > 0) await this.write(lease, signal);
      else if (await this.#isLost(signal)) return new LeaseLostError("the registered value has disappeared");
    }
  }

  async #untilUpdateOrProbe(signal: AbortSignal): Promise<void> {
    const waiting = new AbortController();
    this.#onUpdate = () => waiting.abort();
    const removeListener = onAbort(signal, this.#onUpdate);
    // The pause rejects only when it is cut short.
    await pause(PROBE_MS, waiting.signal).catch(() => undefined);
    removeListener();
    signal.throwIfAborted();
  }

  async #isLost(signal: AbortSignal): Promise<boolean> {
    try {
      return await this.#key.isLost(signal);
    } catch (error) {
      // An outage that lasts ends the lease, which is reported.
      if (!isCurable(error)) throw error;
      return false;
    }
  }
}

function isTooLarge(error: unknown): boolean {
  return error instanceof RequestError && (error.reason === "requestTooLarge" || isAboveMessageLimit(error));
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
