import { CALL_OPTIONS } from "./connection.ts";
import { checkOptions, type OptionNames } from "./known-options.ts";
import "./dispose-symbols.ts";
import { randomBytes } from "node:crypto";
import { rpcs } from "../../proto/generated/services.ts";
import { LONGEST_TIMER_MS, onAbort, pause, settledWithin } from "../platform/abortable.ts";
import { clearTimeout, setTimeout, steadyNow, wallNow } from "../platform/timers.ts";
import { inBackground } from "./background.ts";
import type { CallKind, CallOptions, Connection, OpenStream } from "./connection.ts";
import { warnOfRetry } from "./denials.ts";
import { type HeldLease, heldLeases } from "./held-lease.ts";
import { RequestError, requestErrorOf } from "./request-error.ts";

/**
 * The program can no longer rely on a lease, lock or leadership, although its keys may still exist. This error is the
 * `reason` of the aborted signal.
 */
export class LeaseLostError extends Error {
  override readonly name = "LeaseLostError";
}

export interface LeaseOptions extends CallOptions {
  /** After this time without a renewal, the cluster deletes the keys of the lease. Default: 30. */
  readonly ttlSeconds?: number;
}

export const LEASE_OPTIONS: OptionNames<LeaseOptions> = { ttlSeconds: true, ...CALL_OPTIONS };

const TTL_SECONDS = 30;

/** A lease is renewed three times in its time to live, so that it survives the change of a leader. */
const RENEWALS = 3;
const RETRY_MS = 1_000;

/** For a holder that must stop its work before the lease can expire. */
export interface Renewal {
  /** The number of renewals in the time to live. */
  readonly perTtl: number;
  /** Called after the grant and after each renewal. `leftMs` returns the time for which the lease is certain to exist. */
  readonly onConfirmed?: (leftMs: () => number, ttlMs: number) => void;
}

/** A lease that renews itself. Keys that are written with its `id` exist as long as the lease. */
export class Lease implements AsyncDisposable {
  readonly id: bigint;
  readonly ttlSeconds: number;
  readonly #connection: Connection;
  readonly #ended: AbortController;
  readonly #renewal: Renewal;
  /** When the last successful renewal was sent. The cluster received it later, so the lease expires later there. */
  #renewed: Moment;
  #expiry: NodeJS.Timeout | undefined;
  /** Why the renewals fail, if a member has refused the login or the permission. */
  #denial: RequestError | undefined;

  private constructor(
    connection: Connection,
    id: bigint,
    ttlSeconds: number,
    granted: Moment,
    ended: AbortController,
    renewal: Renewal,
  ) {
    this.#connection = connection;
    this.id = id;
    this.ttlSeconds = ttlSeconds;
    this.#renewed = granted;
    this.#ended = ended;
    this.#renewal = renewal;
    this.#confirmed();
    const removeListener = onAbort(connection.closed, () => this.#end("the client was closed"));
    onAbort(ended.signal, () => {
      clearTimeout(this.#expiry);
      removeListener();
    });
    void inBackground(() => this.#renew());
  }

  static async grant(
    connection: Connection,
    { ttlSeconds = TTL_SECONDS, ...options }: LeaseOptions,
    renewal: Renewal = { perTtl: RENEWALS },
  ): Promise<Lease> {
    const id = randomBytes(8).readBigInt64BE() & 0x7fff_ffff_ffff_ffffn;
    let granted = now();
    const ended = new AbortController();
    let lease: Lease | undefined;
    if (heldLeases.hasSubscribers) {
      heldLeases.publish({
        id,
        addresses: connection.endpoints.map(({ address }) => address),
        ended: ended.signal,
        renewed: () => {
          if (lease !== undefined) lease.#renewed = now();
        },
        aged: (ms) => {
          if (lease !== undefined) lease.#age(ms);
        },
        lost: (reason) => ended.abort(new LeaseLostError(reason)),
      } satisfies HeldLease);
    }
    const onStart = (): void => {
      granted = now();
    };
    try {
      const grantedTtl = await requestLease(connection, id, Math.ceil(ttlSeconds), { ...options, onStart });
      lease = new Lease(connection, id, grantedTtl, granted, ended, renewal);
      return lease;
    } catch (error) {
      ended.abort();
      throw error;
    }
  }

  /**
   * Aborted when the lease may have expired, or was revoked. Pass it on to everything that relies on the lease. A blocked
   * event loop delays the abort, so read this property again after blocking work. Each read checks the clock, and aborts
   * the signal if the time to live has passed.
   */
  get signal(): AbortSignal {
    if (this.#leftMs() <= 0) this.#end(LATE);
    return this.#ended.signal;
  }

  /** Ends the lease, which deletes its keys. */
  async revoke(options: CallOptions = {}): Promise<void> {
    checkOptions("revoke()", options, CALL_OPTIONS);
    this.#end("the lease was revoked");
    try {
      await this.#connection.call(rpcs.LeaseLeaseRevoke, { ID: this.id }, { ...options, isRepeatable: true });
    } catch (error) {
      if (!(error instanceof RequestError) || error.reason !== "leaseNotFound") throw error;
    }
  }

  /** Revokes the lease. Never rejects if the lease has already ended, because a second error would hide why it ended. */
  async [Symbol.asyncDispose](): Promise<void> {
    await (this.signal.aborted ? settledWithin(RETRY_MS, this.revoke()) : this.revoke());
  }

  #end(reason: string): void {
    if (this.#ended.signal.aborted) return;
    const cause = reason === LATE ? this.#denial : undefined;
    this.#ended.abort(new LeaseLostError(cause ? `${reason}: ${cause.message}` : reason, cause && { cause }));
  }

  get #intervalMs(): number {
    return (this.ttlSeconds * 1_000) / this.#renewal.perTtl;
  }

  #confirmed(): void {
    this.#watchExpiry();
    this.#renewal.onConfirmed?.(() => this.#leftMs(), this.ttlSeconds * 1_000);
  }

  #leftMs(): number {
    return this.ttlSeconds * 1_000 - msSince(this.#renewed);
  }

  #age(ms: number): void {
    this.#renewed = { steady: this.#renewed.steady - ms, wall: this.#renewed.wall - ms };
    if (this.#leftMs() > 0) this.#watchExpiry();
    else this.#end(LATE);
  }

  #watchExpiry(): void {
    clearTimeout(this.#expiry);
    this.#expiry = setTimeout(
      () => (this.#leftMs() > 0 ? this.#watchExpiry() : this.#end(LATE)),
      Math.min(Math.max(0, this.#leftMs()), LONGEST_TIMER_MS),
    );
  }

  async #renew(): Promise<void> {
    const { signal } = this.#ended;
    // The grant counts as the first renewal. So a lease that is needed only briefly opens no stream.
    await pause(Math.max(0, this.#intervalMs - msSince(this.#renewed)), signal).catch(() => undefined);
    for (let attempt = 0; !signal.aborted; attempt++) {
      const before = this.#renewed;
      let stream: OpenStream<{ readonly ID: bigint }, { readonly TTL: number }> | undefined;
      try {
        stream = await this.#connection.open(rpcs.LeaseLeaseKeepAlive, signal);
        await this.#renewAt(stream);
      } catch (error) {
        if (signal.aborted) return;
        if (this.#renewed !== before) attempt = 0;
        this.#noteFailure(requestErrorOf(error));
        // If the error persists, the lease expires.
        const retry = (): Promise<void> => pause(RETRY_MS, signal);
        await this.#connection
          .recover(error, stream, attempt, signal)
          .catch(retry)
          .catch(() => undefined);
      }
    }
  }

  #noteFailure(error: RequestError): void {
    if (!this.#connection.isLastingDenial(error)) return;
    this.#denial = error;
    warnOfRetry(this.#connection, "the renewal of a lease", error);
  }

  /** Renews the lease at one member. Rejects if the stream fails. */
  async #renewAt({ call }: OpenStream<{ readonly ID: bigint }, { readonly TTL: number }>): Promise<void> {
    const { signal } = this.#ended;
    const removeListener = onAbort(signal, () => call.cancel());
    const timeoutMs = (this.ttlSeconds * 1_000) / RENEWALS;
    try {
      const responses = call[Symbol.asyncIterator]();
      for (;;) {
        const sent = now();
        call.write({ ID: this.id });
        const timeout = setTimeout(() => call.cancel(), Math.min(timeoutMs, LONGEST_TIMER_MS));
        const { done, value } = await responses.next().finally(() => clearTimeout(timeout));
        if (done === true) throw new RequestError("Unavailable", "the member ended the renewals");
        if (value.TTL <= 0) return this.#end("the lease has expired");
        if (signal.aborted) return;
        this.#renewed = sent;
        this.#denial = undefined;
        this.#confirmed();
        await pause(this.#intervalMs, signal);
      }
    } finally {
      removeListener();
      call.cancel();
    }
  }
}

/** Returns the time-to-live that the cluster has granted. */
async function requestLease(connection: Connection, ID: bigint, TTL: number, options: CallKind): Promise<number> {
  try {
    // The id is random, so a repeated request can only find its own lease.
    const kind = { ...options, isRepeatable: true, isUrgent: true };
    return (await connection.call(rpcs.LeaseLeaseGrant, { ID, TTL }, kind)).TTL;
  } catch (error) {
    if (error instanceof RequestError && error.reason === "leaseExists") return TTL;
    throw error;
  }
}

const LATE = "the lease was not renewed in time";

/** The steady clock stands still while the machine sleeps. The wall clock can be set back. So both are read. */
interface Moment {
  readonly steady: number;
  readonly wall: number;
}

function now(): Moment {
  return { steady: steadyNow(), wall: wallNow() };
}

function msSince({ steady, wall }: Moment): number {
  return Math.max(steadyNow() - steady, wallNow() - wall);
}
