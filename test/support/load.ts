import { setTimeout as sleep } from "node:timers/promises";
import { status } from "@grpc/grpc-js";
import { decode } from "../../proto/codec.ts";
import * as mvccpb from "../../proto/generated/mvccpb.ts";
import type { ApiClient, ServiceError } from "./client.ts";
import type { Cluster } from "./cluster.ts";
import { until } from "./until.ts";

export interface Acknowledged {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
  /** performance.now() when the request was sent. */
  readonly sentAt: number;
  /** performance.now() when the response arrived. */
  readonly at: number;
}

/** A writer's pause between two puts. Without it, writers would use a whole core while a test waits for a timer or a start. */
const PAUSE_MS = 100;
const RETRY_MS = 10;

/** Writers that put new keys below a prefix, one after the other. They pause between puts, except during `atFullSpeed`. */
export abstract class Writers {
  readonly prefix: string;
  readonly acknowledged: Acknowledged[] = [];
  /** All keys that were sent. The store may contain no others. */
  readonly sent = new Set<string>();
  /** Errors that a client would not expect. */
  readonly problems: string[] = [];
  readonly #writers: Promise<void>[] = [];
  #isStopping = false;
  #isFast = false;

  constructor(prefix: string) {
    this.prefix = `${prefix}/`;
  }

  /** Whether a pair with this revision can be the result of a put that was acknowledged with `acknowledged`. */
  protected abstract fits(stored: number, acknowledged: number): boolean;

  /** `put` returns the revision, or undefined if the put has failed. */
  protected addWriter(isOver: () => boolean, put: (key: string, value: string) => Promise<number | undefined>): void {
    const prefix = `${this.prefix}${this.#writers.length}/`;
    const write = async (): Promise<void> => {
      for (let n = 0; !this.#isStopping && !isOver(); n++) {
        const key = `${prefix}${n}`;
        const value = `value of ${key}`;
        this.sent.add(key);
        const sentAt = performance.now();
        const revision = await put(key, value);
        if (revision !== undefined) this.acknowledged.push({ key, value, revision, sentAt, at: performance.now() });
        if (!this.#isFast) await sleep(PAUSE_MS);
        else if (revision === undefined) await sleep(RETRY_MS);
      }
    };
    this.#writers.push(write());
  }

  /** Writes without pauses until the promise is settled. */
  atFullSpeed<T>(work: Promise<T>): Promise<T> {
    this.#isFast = true;
    return work.finally(() => (this.#isFast = false));
  }

  /**
   * Resolves when `more` further puts were acknowledged. Each writer that is not retrying then has a put in flight. The timeout
   * applies to each put, so it does not limit the speed.
   */
  progress(more: number, timeoutMs = 60_000): Promise<void> {
    const goal = this.acknowledged.length + more;
    const wait = async (): Promise<void> => {
      while (this.acknowledged.length < goal) {
        const { length } = this.acknowledged;
        await until(`the next of ${goal - length} more puts`, () => this.acknowledged.length > length, timeoutMs);
      }
    };
    return this.atFullSpeed(wait());
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#writers);
  }

  /** The longest time between two successive responses from `since` on, in milliseconds. */
  longestGap(since: number): number {
    const times = this.acknowledged.map(({ at }) => at).filter((at) => at >= since);
    return times.reduce((longest, at, i) => Math.max(longest, at - (times[i - 1] ?? since)), 0);
  }

  /** Returns the puts that were acknowledged before this call, and that the member lacks or has with another value or revision. */
  async lostAt(client: ApiClient): Promise<Acknowledged[]> {
    const expected = [...this.acknowledged];
    const stored = await readAll(client, this.prefix);
    return expected.filter(({ key, value, revision }) => {
      const kv = stored.get(key);
      return kv === undefined || !this.fits(kv.modRevision, revision) || Buffer.from(kv.value).toString() !== value;
    });
  }
}

/** Writers that stay with one member each, and send each put once. They end when their clients are closed. */
export class Load extends Writers {
  failures = 0;

  constructor(clients: readonly ApiClient[], writersPerClient: number, prefix: string, timeoutMs = 10_000) {
    super(prefix);
    for (const client of clients) {
      const put = async (key: string, value: string): Promise<number | undefined> => {
        try {
          return (await client.put(key, value, {}, timeoutMs)).header?.revision;
        } catch {
          // The outcome is unknown (G-7), so the next put uses a new key.
          this.failures++;
          return undefined;
        }
      };
      for (let writer = 0; writer < writersPerClient; writer++) this.addWriter(() => client.closed, put);
    }
  }

  protected fits(stored: number, acknowledged: number): boolean {
    return stored === acknowledged;
  }
}

/**
 * Writers that behave like a client library: a put that fails with Unavailable is sent again to the next
 * member. Any other error is a problem. They end with the cluster.
 */
export class RetriedLoad extends Writers {
  retries = 0;

  constructor(cluster: Cluster, writers: number, prefix: string) {
    super(prefix);
    for (let writer = 0; writer < writers; writer++) {
      let turn = writer;
      const put = async (key: string, value: string): Promise<number | undefined> => {
        const deadline = performance.now() + 30_000;
        for (; !cluster.destroyed; await sleep(RETRY_MS)) {
          const member = cluster.member(turn % cluster.members.length);
          try {
            return (await cluster.client(member).put(key, value, {}, 15_000)).header?.revision;
          } catch (error) {
            const { code, details } = error as Partial<ServiceError>;
            this.retries++;
            turn++;
            if (code === status.UNAVAILABLE && performance.now() < deadline) continue;
            this.problems.push(`${key} at ${member.name}: ${code} ${details ?? error}`);
            break;
          }
        }
        return undefined;
      };
      this.addWriter(() => cluster.destroyed, put);
    }
  }

  /** A put that was sent twice may be applied again after its response. */
  protected fits(stored: number, acknowledged: number): boolean {
    return stored >= acknowledged;
  }
}

/** Reads all pairs with a prefix from one member. */
export async function readAll(client: ApiClient, prefix: string): Promise<Map<string, mvccpb.KeyValue>> {
  const end = prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
  const { kvs } = await client.range({ key: prefix, rangeEnd: end }, 30_000);
  return new Map(kvs.map((bytes) => decode(mvccpb.KeyValue, bytes)).map((kv) => [kv.key, kv]));
}
