/** Leases that must not end early, whoever leads: some are renewed all the time, others are left to expire. */
import { decode } from "../../proto/codec.ts";
import type { LeaseKeepAliveResponse } from "../../proto/generated/etcdserverpb.ts";
import { Event, EventEventType, KeyValue } from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { Cluster } from "../support/cluster.ts";
import { until } from "../support/until.ts";
import type { Record } from "./record.ts";

export const LEASED = "lease/";
const RENEWED = 10;
const RENEWED_TTL_SECONDS = 30;
const EXPIRING_TTL_SECONDS = 10;
const TURN_MS = 1_000;
const RENEWAL_TIMEOUT_MS = 3_000;

interface Lease {
  readonly id: bigint;
  readonly ttlSeconds: number;
  readonly isRenewed: boolean;
  /** The lease must not end before (performance.now()). */
  until: number;
}

export class Leases {
  readonly #cluster: Cluster;
  readonly #record: Record;
  readonly #leases = new Map<string, Lease>();
  readonly #timer: NodeJS.Timeout;
  #turn = 0;
  #next = 0;
  expired = 0;
  renewals = 0;

  constructor(cluster: Cluster, record: Record) {
    this.#cluster = cluster;
    this.#record = record;
    this.#timer = setInterval(() => this.#work(), TURN_MS);
  }

  #work(): void {
    this.#turn++;
    const renewed = [...this.#leases.values()].filter(({ isRenewed }) => isRenewed);
    if (renewed.length < RENEWED) this.#grant(RENEWED_TTL_SECONDS, true);
    else this.#grant(EXPIRING_TTL_SECONDS, false);
    for (const lease of renewed) this.#renew(lease);
  }

  #client() {
    const running = this.#cluster.members.filter((member) => member.running);
    const member = running[this.#next++ % running.length];
    return member && this.#cluster.client(member);
  }

  #grant(ttlSeconds: number, isRenewed: boolean): void {
    const client = this.#client();
    if (client === undefined) return;
    const sentAt = performance.now();
    const key = `${LEASED}${this.#turn}`;
    client
      .unary(rpcs.LeaseLeaseGrant, { TTL: ttlSeconds })
      .then(async ({ ID: id, TTL }) => {
        this.#leases.set(key, { id, ttlSeconds: TTL, isRenewed, until: sentAt + TTL * 1_000 });
        // Without its key, nobody would see the lease end.
        await client.put(key, "", { lease: id }).catch(() => this.#leases.delete(key));
      })
      // The member has just ended. The next turn grants another lease.
      .catch(() => undefined);
  }

  #renew(lease: Lease): void {
    const stream = this.#client()?.bidi(rpcs.LeaseLeaseKeepAlive);
    if (stream === undefined) return;
    const sentAt = performance.now();
    const timer = setTimeout(() => stream.cancel(), RENEWAL_TIMEOUT_MS);
    const end = (): void => clearTimeout(timer);
    stream.on("error", end).on("end", end);
    stream.on("data", ({ TTL }: LeaseKeepAliveResponse) => {
      if (TTL > 0) {
        this.renewals++;
        lease.until = Math.max(lease.until, sentAt + TTL * 1_000);
      } else if (sentAt < lease.until) {
        this.#record.report(`a renewal of lease ${lease.id} says that it is gone`);
      }
      stream.cancel();
    });
    stream.write({ ID: lease.id });
  }

  /** Called with each event of a key that is attached to a lease. */
  event(bytes: Uint8Array): void {
    const event = decode(Event, bytes);
    if (event.type !== EventEventType.DELETE) return;
    const { key } = decode(KeyValue, event.kv);
    const lease = this.#leases.get(key);
    if (lease === undefined) return;
    this.#leases.delete(key);
    const earlyMs = lease.until - performance.now();
    if (earlyMs > 0) this.#record.report(`${key} (${lease.ttlSeconds} s) ended ${Math.ceil(earlyMs)} ms early`);
    else this.expired++;
  }

  /** Grants and renews no more leases. */
  end(): void {
    clearInterval(this.#timer);
  }

  /** Resolves when all leases have expired, because nobody renews them any more. */
  async stop(): Promise<void> {
    this.end();
    await until("all leases expire", () => this.#leases.size === 0, 120_000);
  }
}
