/** Writes keys that expire. Each put gets a lease of its own, which the client never renews. */
import { randomBytes } from "node:crypto";
import { inspect } from "node:util";
import { rpcs } from "../../proto/generated/services.ts";
import { settledWithin } from "./abortable.ts";
import type { CallKind, Connection } from "./connection.ts";
import { warnOnce } from "./option-warnings.ts";
import { RequestError } from "./request-error.ts";
import { steadyNow } from "./timers.ts";

/** The lease that a put needs before it is sent. */
export interface Expiry {
  /** As the cluster stores it. */
  readonly key: string;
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
const MAX_REMEMBERED_KEYS = 10_000;

/** Returns undefined for a put that needs no new lease. */
export function expiryOf(key: string, { ttlSeconds, lease = 0n, keepLease }: ExpiryOptions): Expiry | undefined {
  if (ttlSeconds === undefined) return undefined;
  if (lease !== 0n || keepLease === true) {
    warnOnce('put() ignores the option "ttlSeconds" beside "lease" or "keepLease"', "The key expires with that lease.");
    return undefined;
  }
  if (typeof ttlSeconds !== "number" || !(ttlSeconds > 0 && ttlSeconds <= MAX_TTL_SECONDS)) {
    throw new RangeError(
      `ttlSeconds must be a number above 0 and up to ${MAX_TTL_SECONDS}, not ${inspect(ttlSeconds)}`,
    );
  }
  return { key, lease: randomBytes(8).readBigUInt64BE() >> 1n, ttlSeconds: Math.ceil(ttlSeconds) };
}

export interface ExpiringWrite<Response> {
  readonly expiries: readonly Expiry[];
  send(kind: CallKind): Promise<Response>;
  /** The expiries of the puts that were carried out. */
  usedBy(response: Response): readonly Expiry[];
}

/** Grants the leases, and then sends the write. A `timeoutMs` limits both steps together. */
export async function writeExpiring<Response extends { readonly header?: { readonly revision: number } | undefined }>(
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
      await settledWithin(CLEAN_UP_MS, Promise.all(expiries.map(({ lease }) => revokeIfUnused(connection, lease))));
    }
    throw error;
  }
  const used = usedBy(response);
  for (const expiry of expiries) {
    if (used.includes(expiry)) replaceLease(connection, expiry, response.header?.revision ?? 0);
    // An earlier attempt of a repeated transaction may have taken the other branch.
    else if (kind.isRepeatable !== true) void revokeIfUnused(connection, expiry.lease);
  }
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

/** For each client, the latest lease of the keys that it has written last. */
const latestLeases = new WeakMap<Connection, Map<string, { readonly lease: bigint; readonly revision: number }>>();

/** Without this, a key that is written each second, to expire after a day, would leave 86,400 leases in the cluster. */
function replaceLease(connection: Connection, { key, lease }: Expiry, revision: number): void {
  const latest = latestLeases.get(connection) ?? new Map();
  latestLeases.set(connection, latest);
  const [known, own] = [latest.get(key), { lease, revision }];
  // The answers to concurrent puts can arrive in any order.
  const [older, newer] = known?.revision > revision ? [own, known] : [known, own];
  latest.delete(key);
  latest.set(key, newer);
  if (latest.size > MAX_REMEMBERED_KEYS) latest.delete(latest.keys().next().value);
  if (older !== undefined) void revokeIfUnused(connection, older.lease);
}

/** A program may have given the lease to another key. Never rejects, because a lease that stays expires by itself. */
async function revokeIfUnused(connection: Connection, ID: bigint): Promise<void> {
  const kind = { isRepeatable: true };
  try {
    const { keys, TTL } = await connection.call(rpcs.LeaseLeaseTimeToLive, { ID, keys: true }, kind);
    if (TTL > 0 && keys.length === 0) await connection.call(rpcs.LeaseLeaseRevoke, { ID }, kind);
  } catch {
    return;
  }
}
