/** Writes keys that expire. Each put gets a lease of its own, which the client never renews. */
import { randomBytes } from "node:crypto";
import { inspect } from "node:util";
import { rpcs } from "../../proto/generated/services.ts";
import { settledWithin } from "../platform/abortable.ts";
import { steadyNow } from "../platform/timers.ts";
import type { CallKind, Connection } from "./connection.ts";
import { checkOneLifetime } from "./known-options.ts";
import { RequestError } from "./request-error.ts";

/** The lease that a put needs before it is sent. */
export interface Expiry {
  readonly lease: bigint;
  readonly ttlSeconds: number;
}

interface ExpiryOptions {
  readonly ttlSeconds?: number | undefined;
  readonly lease?: bigint;
  readonly keepLease?: boolean;
}

/** The limit of etcd's API. */
const MAX_TTL_SECONDS = 9_000_000_000;
const CLEAN_UP_MS = 1_000;

/** Returns undefined for a put that needs no new lease. */
export function expiryOf({ ttlSeconds, lease = 0n, keepLease }: ExpiryOptions): Expiry | undefined {
  if (ttlSeconds === undefined) return undefined;
  checkOneLifetime(ttlSeconds, lease !== 0n || keepLease === true);
  if (typeof ttlSeconds !== "number" || !(ttlSeconds > 0 && ttlSeconds <= MAX_TTL_SECONDS)) {
    throw new RangeError(
      `ttlSeconds must be a number above 0 and up to ${MAX_TTL_SECONDS}, not ${inspect(ttlSeconds)}`,
    );
  }
  return { lease: randomBytes(8).readBigUInt64BE() >> 1n, ttlSeconds: Math.ceil(ttlSeconds) };
}

export interface ExpiringWrite<Response> {
  readonly expiries: readonly Expiry[];
  send(kind: CallKind): Promise<Response>;
  /** The expiries of the puts that were carried out. */
  usedBy(response: Response): readonly Expiry[];
}

/** Grants the leases, and then sends the write. A `timeoutMs` limits both steps together. */
export async function writeExpiring<Response>(
  connection: Connection,
  { expiries, send, usedBy }: ExpiringWrite<Response>,
  kind: CallKind,
): Promise<Response> {
  const began = steadyNow();
  let response: Response;
  try {
    await Promise.all(expiries.map((expiry) => grant(connection, expiry, kind)));
    const timeoutMs = kind.timeoutMs && Math.max(1, Math.ceil(kind.timeoutMs - (steadyNow() - began)));
    // The grants have waited in the queue. The leases could expire during a second wait.
    response = await send({ ...kind, timeoutMs, isUrgent: true });
  } catch (error) {
    // If the write may be applied, its keys need their leases.
    if (error instanceof RequestError && !error.mayBeApplied && error.code !== "DeadlineExceeded") {
      await settledWithin(CLEAN_UP_MS, Promise.all(expiries.map(({ lease }) => revoke(connection, lease))));
    }
    throw error;
  }
  // An earlier attempt of a repeated transaction may have taken the other branch.
  const used = kind.isRepeatable === true ? expiries : usedBy(response);
  for (const expiry of expiries) if (!used.includes(expiry)) void revoke(connection, expiry.lease);
  return response;
}

async function grant(connection: Connection, { lease, ttlSeconds }: Expiry, kind: CallKind): Promise<void> {
  try {
    await connection.call(rpcs.LeaseLeaseGrant, { ID: lease, TTL: ttlSeconds }, { ...kind, isRepeatable: true });
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    // The id is random, so a repeated request can only find its own lease. After any other error, the write is not sent.
    if (error.reason !== "leaseExists") throw error.with({ mayBeApplied: false });
  }
}

/**
 * Only for a lease that no key has ever had. Another program may have read the lease of a key, and may be giving it to a key of its own.
 * Never rejects, because a lease that stays expires by itself.
 */
async function revoke(connection: Connection, ID: bigint): Promise<void> {
  await connection.call(rpcs.LeaseLeaseRevoke, { ID }, { isRepeatable: true }).catch(() => undefined);
}
