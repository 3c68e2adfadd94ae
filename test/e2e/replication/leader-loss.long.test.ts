import { afterEach, describe, expect, test } from "vitest";
import { decode } from "../../../proto/codec.ts";
import { RangeRequestSortTarget } from "../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ApiClient, ServiceError } from "../../support/client.ts";
import { type Cluster, type MemberProcess, startCluster } from "../../support/cluster.ts";
import { Load } from "../../support/load.ts";
import { until } from "../../support/until.ts";
import { REQUIRES_LEADER, ResumingKeepAlive, ResumingWatch } from "./resuming.ts";

const WATCHES = 200;
const LEASES = 40;
const ELECTION_MS = 1_000;
const PATIENCE_MS = 3 * ELECTION_MS;
/** The member may read its clock slightly before the test reads its own. */
const CLOCK_SLACK_MS = 100;

let cluster: Cluster;
const streams: (ResumingWatch | ResumingKeepAlive)[] = [];
afterEach(async () => {
  for (const stream of streams.splice(0)) stream.close();
  await cluster?.destroy();
});

/** The keys of a prefix in the order of their writes. */
async function written(client: ApiClient, prefix: string): Promise<string[]> {
  const { kvs } = await client.range({
    key: prefix,
    rangeEnd: `${prefix}\xff`,
    keysOnly: true,
    sortTarget: RangeRequestSortTarget.MOD,
  });
  return kvs.map((bytes) => decode(KeyValue, bytes).key);
}

describe("W-15 hasleader: the leader is killed", () => {
  test("watches and keep-alives continue, also those that reconnect before there is a new leader", async () => {
    // Long enough for hundreds of clients to reconnect on a busy machine.
    cluster = await startCluster(3, ["--election-timeout=3000"]);
    const leader = await cluster.leader();
    const [survivor, paused] = (await cluster.followers()) as [MemberProcess, MemberProcess];
    const client = cluster.client(survivor);
    const from = ((await client.put("before", "")).header?.revision ?? 0) + 1;
    const memberOf = (n: number): MemberProcess => cluster.member(n % 3);
    const watches = Array.from({ length: WATCHES }, (_, n) => new ResumingWatch(cluster, memberOf(n), "load/", from));
    streams.push(...watches);
    const leases = await Promise.all(
      Array.from({ length: LEASES }, () => client.unary(rpcs.LeaseLeaseGrant, { TTL: 10 })),
    );
    const keepAlives = leases.map(({ ID }, n) => new ResumingKeepAlive(cluster, memberOf(n), ID));
    streams.push(...keepAlives);
    const load = new Load([client], 2, "load");
    await load.progress(20);
    await until("every keep-alive was answered", () => keepAlives.every(({ renewals }) => renewals > 0));

    // Without the paused member there is no new leader, so all clients that reconnect find none.
    paused.signal("SIGSTOP");
    await leader.kill();
    await until("the survivor has no leader", async () => (await client.status()).leader === 0n);
    const late = Array.from({ length: WATCHES }, () => new ResumingWatch(cluster, survivor, "load/", from));
    streams.push(...late);
    await until("the clients of the leader reconnected", () =>
      watches.every(({ resumed }, n) => memberOf(n) !== leader || resumed > 0),
    );
    expect((await client.status()).leader).toBe(0n);
    paused.signal("SIGCONT");
    await load.progress(20);
    await load.stop();

    const renewals = keepAlives.map((keepAlive) => keepAlive.renewals);
    const keys = await written(client, "load/");
    const all = [...watches, ...late];
    await until("every watch has every event, or was cancelled", () =>
      all.every((watch) => watch.cancelledBy !== undefined || watch.keys.length >= keys.length),
    );
    await until("every keep-alive was answered again, or was cancelled", () =>
      keepAlives.every(({ cancelledBy, renewals: now }, n) => cancelledBy !== undefined || now > (renewals[n] ?? 0)),
    );
    expect(streams.flatMap(({ cancelledBy }) => cancelledBy ?? [])).toEqual([]);
    expect(all.filter((watch) => watch.keys.join() !== keys.join())).toEqual([]);
    expect(keepAlives.filter(({ expired }) => expired > 0)).toEqual([]);
  });
});

interface Refusal {
  readonly code: number;
  readonly message: string;
  readonly afterMs: number;
}

/** Returns how a watch that requires a leader ends, and the time from `since` until then. */
function refusal(client: ApiClient, since = performance.now()): Promise<Refusal> {
  return new Promise((resolve, reject) => {
    const stream = client.bidi(rpcs.WatchWatch, REQUIRES_LEADER);
    stream.on("end", () => reject(new Error("the watch ended without an error")));
    stream.on("error", ({ code, details }: ServiceError) =>
      resolve({ code, message: details, afterMs: performance.now() - since }),
    );
    stream.resume();
  });
}

describe("W-15 hasleader: the majority is killed", () => {
  const refused = { code: 14, message: "etcdserver: no leader" };

  test.each(["leader", "follower"] as const)(
    "streams of the remaining %s end after three election timeouts",
    async (role) => {
      cluster = await startCluster(3);
      const leader = await cluster.leader();
      const last = role === "leader" ? leader : ((await cluster.followers())[0] as MemberProcess);
      const client = cluster.client(last);
      const patient = client.bidi(rpcs.WatchWatch);
      let patientEnd: unknown;
      patient.on("error", (error) => {
        patientEnd = error;
      });
      const since = performance.now();
      const running = refusal(client, since);
      await Promise.all(cluster.others(last).map((member) => member.kill()));
      await until("the last member has no leader", async () => (await client.status()).leader === 0n);

      const opened = await refusal(client);
      const ended = await running;
      const unary = client.unary(rpcs.KVRange, { key: "a", serializable: true }, { metadata: REQUIRES_LEADER });
      await expect(unary).rejects.toMatchObject({ code: refused.code, details: refused.message });
      expect([ended, opened]).toMatchObject([refused, refused]);
      for (const { afterMs } of [ended, opened]) expect(afterMs).toBeGreaterThan(PATIENCE_MS - CLOCK_SLACK_MS);
      expect(patientEnd).toBeUndefined();
      patient.cancel();
    },
  );
});
