import { deepStrictEqual, ok, strictEqual } from "node:assert";
import { setTimeout as sleep } from "node:timers/promises";
import { status } from "@grpc/grpc-js";
import { rpcs } from "../../../proto/generated/services.ts";
import { type Client, CompactedError } from "../../../src/client/exports.ts";
import { until } from "../until.ts";
import { APP, renew, type Sites } from "./sites.ts";

const RETRY_MS = 50;
const TTL_SECONDS = 20;

/**
 * An application that uses one member for its writes, its lease and its watch. It reads each write at another member. It repeats
 * a request that was unavailable. Any other error or wrong result makes `progress` and `stop` reject.
 */
export class SiteLoad {
  /** Each value is equal to its key. */
  readonly #written: { readonly key: string; readonly revision: number }[] = [];
  /** The longest time for a put, a read or a renewal, with all its attempts. */
  longestWaitMs = 0;
  retries = 0;
  /** How often the watch has found its revision compacted. */
  compactions = 0;
  readonly #sites: Sites;
  readonly #name: string;
  readonly #prefix: string;
  readonly #db: Client;
  readonly #watched = new Set<string>();
  readonly #tasks: Promise<unknown>[];
  #renewals = 0;
  #isStopping = false;
  #failure: unknown;

  constructor(sites: Sites, name: string, readsAt: string, pauseMs: number) {
    this.#sites = sites;
    this.#name = name;
    this.#prefix = `${APP}${name}/`;
    this.#db = sites.connect(name, "app");
    const fail = (cause: unknown) => (this.#failure ??= new Error(`the load at ${name}: ${cause}`, { cause }));
    this.#tasks = [
      this.#write(sites.connect(readsAt, "app"), pauseMs).catch(fail),
      this.#keepLease(pauseMs).catch(fail),
    ];
    this.#watch().catch(fail);
  }

  /** Resolves after some more writes, reads and renewals, when the watch has had all writes. */
  async progress(): Promise<void> {
    const [puts, renewals] = [this.#written.length + 3, this.#renewals + 2];
    await this.#until("writes and renewals", () => this.#written.length >= puts && this.#renewals >= renewals);
    const expected = [...this.#written];
    await this.#until("watch events", () => expected.every(({ key }) => this.#watched.has(key)));
  }

  async stop(): Promise<void> {
    await this.progress();
    this.#isStopping = true;
    await Promise.all(this.#tasks);
    if (this.#failure) throw this.#failure;
    this.#db.close();
  }

  /** Rejects unless the member of this client has exactly the writes of this load, which has stopped. */
  async verify(db: Client): Promise<void> {
    const { pairs } = await db.getAll({ prefix: this.#prefix });
    const stored = new Map(pairs.map(({ key, value }) => [key, value]));
    deepStrictEqual(stored, new Map(this.#written.map(({ key }) => [key, key])));
  }

  get #isRunning(): boolean {
    return !this.#isStopping && !this.#sites.cluster.destroyed;
  }

  #until(what: string, condition: () => boolean): Promise<void> {
    return until(`${what} at ${this.#name}`, () => {
      if (this.#failure) throw this.#failure;
      return condition();
    });
  }

  async #write(reader: Client, pauseMs: number): Promise<void> {
    for (; this.#isRunning; await sleep(pauseMs)) {
      const key = `${this.#prefix}${this.#written.length}`;
      const { revision } = await this.#request(() => this.#db.put(key, key));
      ok(revision > (this.#written.at(-1)?.revision ?? 0), `the revision has gone back to ${revision}`);
      this.#written.push({ key, revision });
      strictEqual((await this.#request(() => reader.get(key)))?.value, key);
    }
  }

  async #keepLease(pauseMs: number): Promise<void> {
    const client = this.#sites.client(this.#name);
    const { ID } = await this.#request(() => client.unary(rpcs.LeaseLeaseGrant, { TTL: TTL_SECONDS }));
    for (; this.#isRunning; await sleep(2 * pauseMs)) {
      await this.#request(() => renew(client, ID));
      this.#renewals++;
    }
  }

  async #watch(): Promise<void> {
    const range = { prefix: this.#prefix };
    while (this.#isRunning) {
      const { revision, pairs } = await this.#request(() => this.#db.getAll(range));
      this.#watched.clear();
      for (const { key } of pairs) this.#watched.add(key);
      let last = revision;
      try {
        for await (const { key, modRevision } of await this.#db.watch(range, { after: revision })) {
          ok(modRevision > last, `the watch has had revision ${modRevision} after ${last}`);
          last = modRevision;
          this.#watched.add(key);
        }
        return;
      } catch (error) {
        if (!(error instanceof CompactedError)) throw error;
        this.compactions++;
      }
    }
  }

  async #request<T>(send: () => Promise<T>): Promise<T> {
    for (const startedAt = performance.now(); ; await sleep(RETRY_MS)) {
      try {
        const response = await send();
        this.longestWaitMs = Math.max(this.longestWaitMs, performance.now() - startedAt);
        return response;
      } catch (error) {
        const { code } = error as { code?: unknown };
        if (this.#sites.cluster.destroyed || (code !== "Unavailable" && code !== status.UNAVAILABLE)) throw error;
        this.retries++;
      }
    }
  }
}

/** Starts a load at each of these members. Each load reads at the next member. */
export function loadsAt(sites: Sites, names: readonly string[], pauseMs: number): SiteLoad[] {
  return names.map((name, i) => new SiteLoad(sites, name, names[(i + 1) % names.length] as string, pauseMs));
}

export const progressOf = (loads: readonly SiteLoad[]) => Promise.all(loads.map((load) => load.progress()));
export const stopAll = (loads: readonly SiteLoad[]) => Promise.all(loads.map((load) => load.stop()));
