/** A program: grants leases in parallel, attaches keys to them, keeps some alive. */

import { once } from "node:events";
import type { LeaseKeepAliveResponse } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { ApiClient } from "../support/client.ts";
import { inParallel } from "../support/harness.ts";
import { now } from "./clock.ts";
import { serve } from "./helper.ts";
import type { LeaseTimes } from "./lease-times.ts";
import { connect } from "./security.ts";

export interface GrantOrder {
  readonly endpoints: readonly string[];
  /** Ids from this one on. */
  readonly from: number;
  readonly count: number;
  /** A key for each lease, below this prefix. */
  readonly prefix: string | undefined;
  /** A time-to-live, or (by the common clock, milliseconds) the beginning of the second in which all are to end. */
  readonly ttl: { readonly seconds: number } | { readonly endAt: number };
}

export interface GrantResult {
  readonly seconds: number;
  readonly failures: readonly string[];
  readonly failureCount: number;
  /** Granted when it was too late for them to end with the others. */
  readonly stragglers: number;
}

export interface KeepOrder {
  readonly endpoint: string;
  readonly from: number;
  readonly count: number;
  readonly ttlSeconds: number;
}

export interface Kept {
  /** When the last renewal of each lease was sent that was answered with its full time; ids as numbers. */
  readonly renewedAt: readonly (readonly [id: number, at: number])[];
  /** Renewals that reached the cluster when the lease may have been due: this program was late. */
  readonly lapses: number;
  readonly problems: readonly string[];
}

const IN_FLIGHT = 96;
const CALL_TIMEOUT_MS = 30_000;
/** L-1: no lease lives shorter at etcd's default timings. */
const MIN_TTL_SECONDS = 2;

let granted = 0;
let stragglers = 0;

async function grantAll({ endpoints, from, count, prefix, ttl }: GrantOrder): Promise<GrantResult> {
  const clients = endpoints.map((endpoint) => connect(endpoint));
  const failures: string[] = [];
  let failureCount = 0;
  const startedAt = now();
  stragglers = 0;
  let next = 0;
  await inParallel(IN_FLIGHT, async () => {
    while (next < count) {
      const client = clients[next % clients.length] as ApiClient;
      const id = from + next++;
      try {
        await grant(client, id, prefix, ttl);
        granted++;
      } catch (error) {
        failureCount++;
        if (failures.length < 5) failures.push(`lease ${id}: ${error}`);
      }
    }
  });
  for (const client of clients) client.close();
  return { seconds: (now() - startedAt) / 1_000, failures, failureCount, stragglers };
}

async function grant(client: ApiClient, id: number, prefix: string | undefined, ttl: GrantOrder["ttl"]): Promise<void> {
  const sentAt = now();
  const wanted = "seconds" in ttl ? ttl.seconds : Math.ceil((ttl.endAt - sentAt) / 1_000);
  const seconds = Math.max(wanted, MIN_TTL_SECONDS);
  if (wanted < seconds) stragglers++;
  const request = { ID: BigInt(id), TTL: seconds };
  await client.unary(rpcs.LeaseLeaseGrant, request, { timeoutMs: CALL_TIMEOUT_MS });
  if (prefix === undefined) return;
  const times: LeaseTimes = { sentAt, answeredAt: now(), ttlMs: seconds * 1_000 };
  await client.put(`${prefix}${id}`, JSON.stringify(times), { lease: BigInt(id) }, CALL_TIMEOUT_MS);
}

/** Renews every lease three times in its time-to-live. The returned function stops, and waits for the open renewals. */
function keep({ endpoint, from, count, ttlSeconds }: KeepOrder): () => Promise<Kept> {
  const renewedAt = new Map<number, number>();
  /** Replies come in the order of the requests (L-4). */
  const open: { readonly id: number; readonly sentAt: number }[] = [];
  const problems: string[] = [];
  let lapses = 0;
  let isStopped = false;
  const client = connect(endpoint);
  const stream = client.bidi(rpcs.LeaseLeaseKeepAlive);
  stream.on("data", ({ ID, TTL }: LeaseKeepAliveResponse) => {
    const asked = open.shift();
    const safeUntil = (renewedAt.get(Number(ID)) ?? 0) + ttlSeconds * 1_000;
    if (asked?.id !== Number(ID)) problems.push(`a renewal of ${ID} is answered, not that of ${asked?.id}`);
    else if (TTL === ttlSeconds) renewedAt.set(asked.id, asked.sentAt);
    else if (TTL !== 0 || now() < safeUntil) problems.push(`lease ${ID} was kept alive and is told TTL ${TTL}`);
    else lapses++;
  });
  const ended = once(stream, "end").catch((error: unknown) => {
    if (!isStopped) problems.push(`the keep-alive stream failed: ${error}`);
  });
  const renewAll = (): void => {
    for (let id = from; id < from + count; id++) {
      open.push({ id, sentAt: now() });
      stream.write({ ID: BigInt(id) });
    }
  };
  renewAll();
  const timer = setInterval(renewAll, (ttlSeconds * 1_000) / 3);
  return async () => {
    clearInterval(timer);
    isStopped = true;
    stream.end();
    await ended;
    client.close();
    return { renewedAt: [...renewedAt], lapses, problems: problems.slice(0, 5) };
  };
}

let stopKeeping = (): Promise<Kept> => Promise.reject(new Error("nothing is kept alive"));

const desk = {
  grant: grantAll,
  /** Since the beginning. */
  granted: (): number => granted,
  keep(order: KeepOrder): void {
    stopKeeping = keep(order);
  },
  stopKeeping: () => stopKeeping(),
};
export type LeaseLoadDesk = typeof desk;

serve(desk);
