import { once } from "node:events";
import { setTimeout } from "node:timers/promises";
import { LeaseKeepAliveRequest } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { ApiClient } from "../../test/support/client.ts";
import { type Cluster, quorate } from "../../test/support/cluster.ts";
import { withDistantCluster } from "../../test/support/distant-cluster.ts";
import { etcdBinary } from "../../test/support/etcdctl.ts";
import { freePort } from "../../test/support/ports.ts";
import { startWatch } from "../../test/support/watching.ts";
import { type Figure, type Figures, inMs } from "./figure.ts";

const MAX_RATIO = 1.2;
/**
 * On a busy machine, a member waits for a core at each of up to four messages. A request that needs no other member shows how
 * long that takes.
 */
const LOCAL = "serializable read at a follower";
const MESSAGES = 4;
const MIN_ROUNDS = 3;
/** If a result is too slow, further rounds show whether that was chance. */
const MAX_MEASURING_MS = 90_000;
/** Only the leader of etcd answers these without asking a majority whether it still leads. */
const CONFIRMED = ["keep-alive at the leader", "time-to-live at the leader"];
/** The follower and the leader are a majority of three voters, so this needs one round trip. With etcd, it needs two. */
const ONE_ROUND_TRIP = ["read at a follower"];
const OVERLAPPING_PUTS = 50;

/** The durations of all requests to a cluster, by operation and role of the member. */
class Measurement {
  readonly #clients: readonly ApiClient[];
  readonly #durations = new Map<string, number[]>();

  /** The client of the leader is the first. */
  constructor(clients: readonly ApiClient[]) {
    this.#clients = clients;
  }

  static async of(cluster: Cluster): Promise<Measurement> {
    const members = [await cluster.leader(), ...(await cluster.followers())];
    return new Measurement(members.map((member) => cluster.client(member)));
  }

  get names(): string[] {
    return [...this.#durations.keys()];
  }

  median(name: string): number {
    const sorted = (this.#durations.get(name) ?? []).toSorted((a, b) => a - b);
    return sorted[sorted.length >> 1] ?? Number.NaN;
  }

  async round(): Promise<void> {
    await this.#atAll("put", (client) => client.put("k", "v"));
    await this.#watchEvents();
    await this.#atAll("read", (client) => client.get("k"));
    await this.#atAll("serializable read", (client) => client.get("k", { serializable: true }));
    await this.#leases();
    await this.#overlappingPuts();
    await this.#membership();
  }

  /** The time from the start of a put at the leader to its event at each member. */
  async #watchEvents(): Promise<void> {
    const watches = this.#clients.map((client) => startWatch(client, { key: "w" }));
    await Promise.all(watches.map((watch) => watch.until(() => watch.responses.length > 0)));
    const events = watches.map((watch, at) =>
      this.#time("watch", at, () => watch.until(() => watch.events.length > 0)),
    );
    await Promise.all([this.#clients[0]?.put("w", "v"), ...events]);
    for (const watch of watches) watch.close();
  }

  async #leases(): Promise<void> {
    const leases = await this.#atAll("grant", (client) => client.unary(rpcs.LeaseLeaseGrant, { TTL: 600 }));
    const ID = leases[0]?.ID ?? 0n;
    await this.#atAll("keep-alive", async (client) => {
      const stream = client.bidi(rpcs.LeaseLeaseKeepAlive);
      stream.end(LeaseKeepAliveRequest.create({ ID }));
      const [{ TTL }] = await once(stream, "data");
      if (TTL !== 600) throw new Error(`the lease was renewed for ${TTL} s`);
    });
    await this.#atAll("time-to-live", (client) => client.unary(rpcs.LeaseLeaseTimeToLive, { ID }));
  }

  /** Each put has its own message to the followers, and many are in flight. */
  async #overlappingPuts(): Promise<void> {
    const puts = Array.from({ length: OVERLAPPING_PUTS }, async (_, i) => {
      await setTimeout(10 * i);
      await this.#time("overlapping puts", 0, async () => this.#clients[0]?.put("k", "v"));
    });
    await Promise.all(puts);
  }

  /** A cluster makes one change at a time. */
  async #membership(): Promise<void> {
    for (const [at, client] of this.#clients.entries()) {
      const learner = { peerURLs: [`http://127.0.0.1:${await freePort()}`], isLearner: true };
      const { member } = await this.#time("member add", at, () => client.unary(rpcs.ClusterMemberAdd, learner));
      await this.#time("member remove", at, () => client.unary(rpcs.ClusterMemberRemove, { ID: member?.ID ?? 0n }));
    }
  }

  #atAll<T>(operation: string, request: (client: ApiClient) => Promise<T>): Promise<T[]> {
    return Promise.all(this.#clients.map((client, at) => this.#time(operation, at, () => request(client))));
  }

  async #time<T>(operation: string, at: number, request: () => Promise<T>): Promise<T> {
    const startedAt = performance.now();
    const result = await request();
    const name = `${operation} at ${at === 0 ? "the leader" : "a follower"}`;
    this.#durations.set(name, [...(this.#durations.get(name) ?? []), performance.now() - startedAt]);
    return result;
  }
}

async function compare(own: Measurement, etcd: Measurement, delayMs: number): Promise<Figure[]> {
  const expectedMs = (name: string): number => {
    if (CONFIRMED.includes(name)) return etcd.median(name) + 2 * delayMs;
    return etcd.median(name) - (ONE_ROUND_TRIP.includes(name) ? 2 * delayMs : 0);
  };
  const limitOf = (name: string): number => MAX_RATIO * expectedMs(name) + MESSAGES * own.median(LOCAL);
  const figureOf = (name: string): Figure =>
    inMs(`${delayMs} ms apart, ${name} (etcd ${etcd.median(name).toFixed(0)} ms)`, own.median(name), limitOf(name));
  const judged = (): string[] => own.names.filter((name) => !name.startsWith("serializable"));
  const isTooSlow = (): boolean => judged().some((name) => own.median(name) > limitOf(name));
  const end = performance.now() + MAX_MEASURING_MS;
  for (let round = 0; round < MIN_ROUNDS || (isTooSlow() && performance.now() < end); round++) {
    await Promise.all([own.round(), etcd.round()]);
  }
  return judged().map(figureOf);
}

/** Distant members must answer about as fast as those of etcd, apart from the round trips that they add or save. */
export async function* distance(): Figures {
  for (const delayMs of [20, 100, 150, 300]) {
    const electionMs = Math.max(2_000, 10 * delayMs);
    const flags = [
      `--election-timeout=${electionMs}`,
      `--heartbeat-interval=${electionMs / 10}`,
      // Changes of the membership need not wait until the members have been connected for five seconds.
      "--strict-reconfig-check=false",
      // All clusters share one disk.
      "--unsafe-no-fsync",
    ];
    yield* await withDistantCluster(delayMs, flags, quorate, (own) =>
      withDistantCluster(delayMs, flags, etcdBinary, async (etcd) =>
        compare(await Measurement.of(own), await Measurement.of(etcd), delayMs),
      ),
    );
  }
}
