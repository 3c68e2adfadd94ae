import { readFileSync } from "node:fs";
import { request } from "node:https";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import * as pb from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { type Cluster, quorate, startCluster } from "../../support/cluster.ts";
import { etcdBinary } from "../../support/etcdctl.ts";
import { createForTest, forTest, startForTest } from "../../support/fixtures.ts";
import { metricForms, metricsOf, sumOf } from "../../support/metrics.ts";
import { freePorts } from "../../support/ports.ts";
import { compactAll, putOp, rangeOp } from "../../support/requests.ts";
import { Certificates, createSecureCluster } from "../../support/secure-cluster.ts";
import { until } from "../../support/until.ts";
import { alertQueries, dashboardQueries, usedIn } from "./monitoring.ts";

/** The metrics in the queries of etcd's published dashboard and alert rules, with the labels that they use. */
const PUBLISHED: Readonly<Record<string, readonly string[]>> = {
  etcd_server_has_leader: [],
  etcd_server_leader_changes_seen_total: [],
  etcd_server_proposals_failed_total: [],
  etcd_server_quota_backend_bytes: [],
  etcd_mvcc_db_total_size_in_bytes: [],
  etcd_mvcc_db_total_size_in_use_in_bytes: [],
  etcd_disk_wal_fsync_duration_seconds_bucket: ["le"],
  etcd_disk_backend_commit_duration_seconds_bucket: ["le"],
  etcd_network_client_grpc_received_bytes_total: [],
  etcd_network_client_grpc_sent_bytes_total: [],
  etcd_network_peer_sent_bytes_total: ["To"],
  etcd_network_peer_sent_failures_total: ["To"],
  etcd_network_peer_received_bytes_total: ["From"],
  etcd_network_peer_round_trip_time_seconds_bucket: ["To", "le"],
  grpc_server_started_total: ["grpc_method", "grpc_service", "grpc_type"],
  grpc_server_handled_total: ["grpc_code", "grpc_method", "grpc_service", "grpc_type"],
  grpc_server_handling_seconds_bucket: ["grpc_method", "grpc_service", "grpc_type", "le"],
  process_resident_memory_bytes: [],
};

/** Matches the metrics of etcd that docs/compatibility.md lists as missing. */
const missingMetrics = ((): RegExp => {
  const text = readFileSync("docs/compatibility.md", "utf8");
  const rows =
    text
      .split("## Metrics that are missing")[1]
      ?.split("\n## ")[0]
      ?.match(/^\| `.*? \|/gm) ?? [];
  const names = rows.flatMap((row) =>
    Array.from(row.matchAll(/`(\w+)(\*?)`/g), ([, name = "", star]) => name + (star ? ".*" : "")),
  );
  return new RegExp(`^(${names.join("|")})$`);
})();

describe("/metrics of three members", () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await startCluster(3, ["--metrics=extensive", "--prefix-quota=key/=5000keys"]);
  });
  afterAll(() => cluster?.destroy());

  test("has only metrics that docs/metrics.md lists with their type", async () => {
    const page = readFileSync("docs/metrics.md", "utf8");
    const families = new RegExp(`^(${page.match(/(?<=`)\w+(?=\*`)/g)?.join("|")})`);
    const text = await (await fetch(`http://127.0.0.1:${cluster.members[0]?.clientPort}/metrics`)).text();
    const served = [...text.matchAll(/^# TYPE (\w+) (\w+)$/gm)].filter(([, name = ""]) => !families.test(name));
    expect(served.length).toBeGreaterThan(100);
    expect(served.map(([, name, type]) => `| \`${name}\` | ${type} |`).filter((row) => !page.includes(row))).toEqual(
      [],
    );
  });

  test("has every metric and label that etcd's published dashboard and alert rules use", async () => {
    for (const member of cluster.members) {
      const metrics = await metricsOf(member);
      const found = Object.keys(PUBLISHED).map((name) => [
        name,
        Object.keys(metrics.get(name)?.[0]?.labels ?? {}).sort(),
      ]);
      expect(Object.fromEntries(found)).toEqual(PUBLISHED);
    }
  });

  test("has every metric and label that the project's own dashboard and alert rules use", async () => {
    const client = cluster.client();
    // The series of garbage collections begins with the first one.
    await until("a garbage collection", async () => {
      await Promise.all(Array.from({ length: 1_000 }, (_, i) => client.put(`key/${i}`, "value")));
      return (await metricsOf(cluster.member(0))).has("nodejs_gc_duration_seconds_sum");
    });
    await until("a comparison", async () => (await metricsOf(cluster.member(0))).has("quorate_setting_differs"));
    const metrics = await metricsOf(cluster.member(0));
    for (const { of, expr } of [...alertQueries(), ...dashboardQueries()]) {
      const used = usedIn(expr);
      expect([of, used.length > 0]).toEqual([of, true]);
      // test/tls/expiry.test.ts has members with certificates, test/tools/doctor/restart.long.test.ts some with obstacles,
      // test/tools/console/replicas.long.test.ts a replica, and test/server/archive/disaster.ts some with an archive.
      for (const { name, labels } of used.filter(
        (metric) => !/^up$|^quorate_(archive|certificate|replica|restart)_/.test(metric.name),
      )) {
        const found = Object.keys(metrics.get(name)?.[0]?.labels ?? {});
        const missing = labels.filter((label) => !found.includes(label));
        expect([of, name, metrics.has(name), missing]).toEqual([of, name, true, []]);
      }
    }
  });

  test("has etcd's metrics, except those that the documentation lists", async () => {
    const real = await startForTest(3, ["--metrics=extensive"], etcdBinary);
    const [ours, theirs] = await Promise.all(
      [cluster, real].map(async (each) => {
        await use(each);
        await maintain(each);
        return await metricForms(each.member(0));
      }),
    );
    const wanted = [...(theirs ?? [])];
    const missing = wanted.map(([name]) => name).filter((name) => ours?.has(name) !== true);
    expect(missing.filter((name) => !missingMetrics.test(name))).toEqual([]);
    expect([...(ours?.keys() ?? [])].filter((name) => missingMetrics.test(name))).toEqual([]);
    const common = wanted.filter(([name]) => !missing.includes(name));
    expect(common.length).toBeGreaterThan(70);
    expect(Object.fromEntries(common.map(([name]) => [name, ours?.get(name)]))).toEqual(Object.fromEntries(common));
  });

  test("shows the leader, the other members, and the traffic between them", async () => {
    const leader = await cluster.leader();
    const puts = async () =>
      sumOf(await metricsOf(leader), "grpc_server_handling_seconds_count", { grpc_method: "Put" });
    const before = await puts();
    await cluster.client(leader).put("a", "b");
    expect(await puts()).toBe(before + 1);
    for (const member of cluster.members) {
      const metrics = await metricsOf(member);
      expect(sumOf(metrics, "etcd_server_is_leader")).toBe(member === leader ? 1 : 0);
      expect(sumOf(metrics, "etcd_server_has_leader")).toBe(1);
      expect(sumOf(metrics, "etcd_network_known_peers")).toBe(3);
      expect(metrics.get("etcd_network_peer_sent_bytes_total")).toHaveLength(2);
    }
    const metrics = await metricsOf(leader);
    for (const { value } of metrics.get("etcd_network_peer_sent_bytes_total") ?? []) expect(value).toBeGreaterThan(100);
    expect(sumOf(metrics, "etcd_disk_wal_fsync_duration_seconds_count")).toBeGreaterThan(0);
  });
});

test("the known peers are a single member itself, and a removed member with the value 0", async () => {
  const cluster = await startForTest(1);
  const client = cluster.client();
  const known = async () => (await metricsOf(cluster.member(0))).get("etcd_network_known_peers");
  const Local = (await client.status()).header?.memberId.toString(16);
  const itself = { labels: { Local, Remote: Local }, value: 1 };
  expect(await known()).toEqual([itself]);
  const peerURLs = (await freePorts(1)).map((port) => `http://127.0.0.1:${port}`);
  const ID = (await client.unary(rpcs.ClusterMemberAdd, { peerURLs, isLearner: true })).member?.ID ?? 0n;
  await client.unary(rpcs.ClusterMemberRemove, { ID });
  expect(await known()).toEqual([itself, { labels: { Local, Remote: ID.toString(16) }, value: 0 }]);
});

test("an alarm that names no member has a series, too", async () => {
  const cluster = await startForTest(1);
  const request = { action: pb.AlarmRequestAlarmAction.ACTIVATE, memberID: 0n, alarm: pb.AlarmType.CORRUPT };
  await cluster.client().unary(rpcs.MaintenanceAlarm, request);
  expect(sumOf(await metricsOf(cluster.member(0)), "etcd_debugging_server_alarms", { server_id: "0" })).toBe(1);
});

describe("/debug", () => {
  test("serves profiles that developer tools can read, one at a time, at most until the member stops", async () => {
    const [cluster, without] = [await startForTest(1, ["--enable-pprof"]), await startForTest(1)];
    const url = `http://${cluster.member(0).endpoint}/debug/pprof`;
    const first = await fetch(`${url}/profile?seconds=1`);
    expect(await first.json()).toMatchObject({ nodes: expect.any(Array), samples: expect.any(Array) });
    expect(await (await fetch(`${url}/heap?seconds=1`)).json()).toMatchObject({ head: expect.any(Object) });
    expect(await (await fetch(`${url}/`)).text()).toContain("/debug/pprof/heap");
    expect((await fetch(`http://${without.member(0).endpoint}/debug/pprof/`)).status).toBe(404);
    // Either request may arrive first.
    const both = [1, 2].map(() => fetch(`${url}/profile?seconds=600`));
    expect((await Promise.race(both)).status).toBe(503);
    await cluster.member(0).kill("SIGTERM");
    expect(await (await Promise.all(both)).find(({ ok }) => ok)?.json()).toMatchObject({ nodes: expect.any(Array) });
  });

  test("/debug/vars has the form of etcd's", async () => {
    const clusters = [await startForTest(1), await startForTest(1, [], etcdBinary)];
    const [ours, theirs] = await Promise.all(
      clusters.map(async (cluster) => {
        const response = await fetch(`http://${cluster.member(0).endpoint}/debug/vars`);
        const { "raft.status": raft, memstats, ...others } = (await response.json()) as Record<string, object>;
        const { progress, ...own } = raft as { progress: Record<string, object> };
        const keys = [others, own, Object.values(progress)[0] ?? {}].map((part) => Object.keys(part).sort());
        return [response.headers.get("content-type"), keys, memstats !== undefined];
      }),
    );
    expect(ours).toEqual(theirs);
  });
});

/** Returns by how much the work has changed a metric. */
async function countedBy(
  cluster: Cluster,
  work: () => Promise<void>,
): Promise<(name: string, labels?: Record<string, string>) => number> {
  const member = cluster.member(0);
  const before = await metricsOf(member);
  await work();
  const after = await metricsOf(member);
  return (name, labels) => sumOf(after, name, labels) - sumOf(before, name, labels);
}

async function use(cluster: Cluster): Promise<void> {
  const client = cluster.client();
  await client.put("a", "1");
  await client.put("a", "2", { prevKv: true });
  await client.range({ key: "a" });
  await client.range({ key: "a", serializable: true });
  await client.unary(rpcs.KVDeleteRange, { key: "nothing" });
  await client.unary(rpcs.KVTxn, { success: [putOp("b"), putOp("c"), rangeOp("a")] });
  await client.unary(rpcs.KVTxn, { success: [rangeOp("a")] });
  await client.unary(rpcs.KVTxn, { success: [rangeOp("a"), rangeOp("b")] });
  await client.unary(rpcs.KVTxn, {
    compare: [pb.Compare.create({ key: "new" }), pb.Compare.create({ key: "newer" })],
    success: [putOp("d")],
    failure: [putOp("e")],
  });
  const { ID } = await client.unary(rpcs.LeaseLeaseGrant, { TTL: 100 });
  await client.put("leased", "1", { lease: ID });
  await client.unary(rpcs.LeaseLeaseRevoke, { ID });
  await client.unary(rpcs.LeaseLeaseRevoke, { ID }).catch(() => undefined);
  await client.unary(rpcs.KVDeleteRange, { key: "a", rangeEnd: "\0", prevKv: true });
}

/** Requests that maintain the first member. */
async function maintain(cluster: Cluster): Promise<void> {
  const client = cluster.client();
  await client.unary(rpcs.MaintenanceHash, {});
  await client.unary(rpcs.MaintenanceHashKV, {});
  await client.unary(rpcs.MaintenanceDefragment, {});
  await client.put("a", "1");
  await compactAll(client);
}

const COUNTED = [
  "etcd_mvcc_put_total",
  "etcd_mvcc_delete_total",
  "etcd_mvcc_range_total",
  "etcd_mvcc_txn_total",
  "etcd_debugging_mvcc_total_put_size_in_bytes",
  "etcd_debugging_mvcc_keys_total",
  "etcd_debugging_mvcc_current_revision",
  "etcd_debugging_lease_granted_total",
  "etcd_debugging_lease_revoked_total",
  "etcd_debugging_lease_ttl_total_sum",
  "etcd_server_proposals_failed_total",
  "etcd_server_client_requests_total",
  "etcd_server_apply_duration_seconds_count",
  "grpc_server_started_total",
  "grpc_server_msg_received_total",
  "grpc_server_msg_sent_total",
];

describe("--listen-metrics-urls", () => {
  test("answers before there is a leader, and serves nothing else", async () => {
    const [port = 0] = await freePorts(1);
    const cluster = await createForTest(3, [`--listen-metrics-urls=http://127.0.0.1:${port}`]);
    const url = `http://127.0.0.1:${port}`;
    const status = async (path: string): Promise<number> => (await fetch(url + path)).status;
    const member = cluster.member(0);
    member.start();
    await member.logged("serving metrics");
    const metrics = await metricsOf({ endpoint: `127.0.0.1:${port}` });
    expect([sumOf(metrics, "etcd_server_has_leader"), sumOf(metrics, "etcd_server_id")]).toEqual([0, 1]);
    expect(await (await fetch(`${url}/health`)).text()).toContain("RAFT NO LEADER");
    expect(await Promise.all(["/livez", "/health?serializable=true"].map(status))).toEqual([200, 200]);
    for (const path of ["/version", "/v3/kv/range", "/debug/vars", "/metrics/x", "/"])
      expect(await status(path)).toBe(404);
  });

  test("with https, requires the certificates of clients", async () => {
    const certificates = new Certificates();
    const { authority, client } = certificates;
    const [port = 0] = await freePorts(1);
    const flags = [`--listen-metrics-urls=https://127.0.0.1:${port}`];
    const cluster = forTest(await createSecureCluster(certificates, [quorate], flags));
    const get = (more: object): Promise<number> =>
      new Promise((resolve, reject) => {
        const options = { host: "127.0.0.1", port, path: "/metrics", ca: authority.cert, agent: false, ...more };
        request(options, (response) => resolve(response.resume().statusCode ?? 0))
          .on("error", reject)
          .end();
      });
    cluster.member(0).start();
    await cluster.member(0).logged("serving metrics");
    expect(await get({ cert: client.cert, key: client.key })).toBe(200);
    await expect(get({})).rejects.toThrow();
  });
});

describe("compared with a real etcd", () => {
  test("the same requests count the same", async () => {
    const [ours, theirs] = [await startForTest(1), await startForTest(1, [], etcdBinary)];
    // etcd counts the entry with the version of the cluster, which it proposes after it has become ready.
    const versions = async () => (await fetch(`http://${theirs.member(0).endpoint}/version`)).text();
    await until("etcd has a cluster version", async () => !(await versions()).includes("not_decided"));
    const counts = await Promise.all([ours, theirs].map((cluster) => countedBy(cluster, () => use(cluster))));
    const [own, etcds] = counts.map((count) => ({
      ...Object.fromEntries(COUNTED.map((name) => [name, count(name)])),
      ok: count("grpc_server_handled_total", { grpc_code: "OK", grpc_service: "etcdserverpb.KV" }),
      notFound: count("grpc_server_handled_total", { grpc_code: "NotFound" }),
    }));
    expect(own).toEqual(etcds);
  });
});
