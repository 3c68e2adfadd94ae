import { setTimeout as sleep } from "node:timers/promises";
import { decode } from "../../proto/codec.ts";
import { WatchCreateRequest } from "../../proto/generated/etcdserverpb.ts";
import * as mvccpb from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { type ApiClient, latin1, type ServiceError } from "../support/client.ts";
import type { Acknowledged, Load } from "../support/load.ts";

/**
 * Clients that keep running while the cluster is disturbed, and record their observations. Each runs until `stop`, and
 * tolerates lost connections. The test checks the records at the end.
 */

const TIMEOUT_MS = 5_000;
const NOT_FOUND = 5;

abstract class Witness {
  readonly violations: string[] = [];
  readonly #loops: Promise<void>[] = [];
  #isStopping = false;

  /** Runs `step` again and again until `stop`. */
  protected repeat(pauseMs: number, step: (turn: number) => Promise<void>): void {
    const loop = async (): Promise<void> => {
      for (let turn = 0; !this.#isStopping; turn++) {
        await step(turn);
        await sleep(pauseMs);
      }
    };
    this.#loops.push(loop());
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#loops);
  }
}

export interface SeenEvent {
  readonly type: "put" | "delete";
  readonly key: string;
  readonly revision: number;
}

/** Watches all keys with a prefix at one member. When the stream breaks, it continues after the last revision. */
export class Watcher extends Witness {
  readonly events: SeenEvent[] = [];
  #next: number;
  #cancel: () => void = () => undefined;

  constructor(client: ApiClient, prefix: string, fromRevision: number) {
    super();
    this.#next = fromRevision;
    this.repeat(50, () => this.#follow(client, latin1(prefix)));
  }

  override stop(): Promise<void> {
    this.#cancel();
    return super.stop();
  }

  #follow(client: ApiClient, key: string): Promise<void> {
    return new Promise((resolve) => {
      const stream = client.bidi(rpcs.WatchWatch);
      this.#cancel = () => stream.cancel();
      stream.on("error", () => undefined);
      stream.on("status", () => resolve());
      stream.on("data", (response) => {
        if (response.canceled) this.violations.push(`cancelled: ${response.cancelReason}`);
        for (const event of response.events) this.#see(decode(mvccpb.Event, event));
      });
      const rangeEnd = key.slice(0, -1) + String.fromCharCode(key.charCodeAt(key.length - 1) + 1);
      const create = WatchCreateRequest.create({ key, rangeEnd, startRevision: this.#next });
      stream.write({ requestUnion: { kind: "createRequest", value: create } });
    });
  }

  #see(event: mvccpb.Event): void {
    const kv = decode(mvccpb.KeyValue, event.kv);
    if (kv.modRevision < this.#next) this.violations.push(`${kv.key} at ${kv.modRevision} after ${this.#next - 1}`);
    this.#next = kv.modRevision + 1;
    this.events.push({ type: event.type === 0 ? "put" : "delete", key: kv.key, revision: kv.modRevision });
  }
}

/** Renews a lease at all members in turn. */
export class LeaseKeeper extends Witness {
  renewals = 0;

  constructor(clients: readonly ApiClient[], id: bigint) {
    super();
    this.repeat(300, async (turn) => {
      const ttl = await renewOnce(clients[turn % clients.length] as ApiClient, id);
      if (ttl === 0) this.violations.push("the lease does not exist");
      else if (ttl !== undefined) this.renewals++;
    });
  }
}

/** Returns the new time-to-live in seconds, 0 if the lease does not exist, or undefined without a response. */
function renewOnce(client: ApiClient, ID: bigint): Promise<number | undefined> {
  return new Promise((resolve) => {
    const stream = client.bidi(rpcs.LeaseLeaseKeepAlive);
    const timer = setTimeout(() => stream.cancel(), TIMEOUT_MS);
    stream.on("error", () => undefined);
    stream.on("data", ({ TTL }) => {
      resolve(TTL);
      stream.cancel();
    });
    stream.on("status", () => {
      clearTimeout(timer);
      resolve(undefined);
    });
    stream.write({ ID });
  });
}

/** Reads acknowledged keys at members other than those that wrote them. A linearizable read must find them. */
export class Reader extends Witness {
  reads = 0;

  constructor(clients: readonly ApiClient[], load: Load) {
    super();
    for (const client of clients) this.repeat(20, () => this.#read(client, load.acknowledged.at(-1)));
  }

  async #read(client: ApiClient, put: Acknowledged | undefined): Promise<void> {
    if (put === undefined) return;
    try {
      const { kvs } = await client.range({ key: latin1(put.key) }, TIMEOUT_MS);
      const [found] = kvs.map((bytes) => decode(mvccpb.KeyValue, bytes).modRevision);
      if (found !== put.revision) this.violations.push(`${put.key}: ${found}, not ${put.revision}`);
      this.reads++;
    } catch {
      // The member was just disturbed. No response is not a stale response.
    }
  }
}

/** Sends writes that a member must refuse, because their lease does not exist. None of them may ever be in the store. */
export class RefusedWriter extends Witness {
  readonly refused: string[] = [];

  constructor(clients: readonly ApiClient[], prefix: string) {
    super();
    for (const [place, client] of clients.entries())
      this.repeat(20, (n) => this.#put(client, `${prefix}/${place}/${n}`));
  }

  async #put(client: ApiClient, key: string): Promise<void> {
    try {
      await client.put(key, "never", { lease: 0x7eadn }, TIMEOUT_MS);
      this.violations.push(`${key} was accepted`);
    } catch (error) {
      if ((error as ServiceError).code === NOT_FOUND) this.refused.push(key);
    }
  }
}
