import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect, createServer } from "node:net";
import { Client, credentials } from "@grpc/grpc-js";
import { Etcd3 } from "etcd3";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { callUnary } from "../../src/client/grpc-client.ts";
import { type Cluster, MemberProcess, quorate } from "../support/cluster.ts";
import { etcdBinary, etcdctl, patient, run } from "../support/etcdctl.ts";
import { createForTest, forTest, startForTest } from "../support/fixtures.ts";
import { metricsOf, sumOf } from "../support/metrics.ts";
import { freePort } from "../support/ports.ts";
import { enableAuth } from "../support/requests.ts";
import { Certificates, createSecureCluster } from "../support/secure-cluster.ts";
import { until } from "../support/until.ts";

async function ask(port: number, path: string): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, { method: path.startsWith("/v3") ? "POST" : "GET" });
  return `${response.status} ${await response.text()}`;
}

async function refused(starting: MemberProcess, method: string): Promise<number> {
  return sumOf(await metricsOf(starting), "grpc_server_handled_total", { grpc_method: method });
}

test("all ports are open, and /livez answers, before the member has any data", async () => {
  // The member waits for the answer of this discovery service.
  const [registryPort, metricsPort] = [await freePort(), await freePort()];
  const registry = createServer((socket) => socket.on("error", () => socket.destroy())).listen(
    registryPort,
    "127.0.0.1",
  );
  onTestFinished(() => void registry.close());
  const cluster = await createForTest(1, [
    "--initial-cluster=",
    "--discovery-token=t",
    `--discovery-endpoints=http://127.0.0.1:${registryPort}`,
    `--listen-metrics-urls=http://127.0.0.1:${metricsPort}`,
  ]);
  const member = cluster.member(0);
  member.start();
  await once(registry, "connection");
  await once(connect(member.peerPort, "127.0.0.1"), "connect");
  for (const port of [member.clientPort, metricsPort]) {
    expect(await ask(port, "/livez")).toBe("200 ok\n");
    expect(await ask(port, "/health?serializable=true")).toBe('200 {"health":"true","reason":""}');
    expect((await fetch(`http://127.0.0.1:${port}/livez`)).headers.get("connection")).toBe("close");
    for (const path of ["/readyz", "/health", "/metrics"]) expect(await ask(port, path)).toMatch(/^503 .*is starting/);
  }
  expect(await ask(member.clientPort, "/v3/maintenance/status")).toMatch(/^503 .*"code": ?14/);
  expect(await ask(member.clientPort, "/v3/watch")).toMatch(/^503 .*is starting/);
  const doctor = await run(quorate, ["doctor", `--endpoints=${member.endpoint}`, ...patient]);
  expect(doctor.stdout).toContain("the member is starting");
  expect(await member.kill("SIGTERM")).toEqual({ code: null, signal: "SIGTERM" });
});

test("/livez answers over HTTP/2 with TLS without a leader", async () => {
  const certificates = new Certificates();
  const member = forTest(await createSecureCluster(certificates, [quorate, quorate])).member(0);
  member.start();
  await member.logged("joined the cluster's peers");
  const { cert, key } = certificates.client;
  const session = connectHttp2(`https://${member.endpoint}`, { ca: certificates.authority.cert, cert, key });
  const [headers] = await once(session.request({ ":path": "/livez" }), "response");
  session.destroy();
  expect(headers[":status"]).toBe(200);
});

test("the first member tells its status while it is alone, and the writes of many clients wait for the second", async () => {
  const cluster = await createForTest(2);
  const first = cluster.member(0);
  first.start();
  await first.logged("joined the cluster's peers");
  expect(await etcdctl([first.endpoint], "endpoint", "status")).toContain("etcdserver: no leader");
  expect(await ask(first.clientPort, "/v3/cluster/member/list")).toContain(cluster.member(1).peerUrl);
  for (const path of ["/readyz", "/health", "/version", "/v3/kv/range", "/v3/maintenance/snapshot"]) {
    expect(await ask(first.clientPort, path), path).toMatch(/^503 /);
  }
  const write = (program: string, command: string) =>
    run(program, [command, "k", "v", `--endpoints=${first.endpoint}`, ...patient]);
  const writes = [write(quorate, "del"), ...Array.from({ length: 120 }, () => write("etcdctl", "put"))];
  // gRPC itself repeats a call only once.
  const wereRefused = async () => (await refused(first, "DeleteRange")) > 0 && (await refused(first, "Put")) > 2 * 120;
  await until("the writes were refused several times", wereRefused, 40_000);
  expect(await etcdctl([first.endpoint], "endpoint", "status")).toContain("etcdserver: no leader");
  cluster.member(1).start();
  expect((await Promise.all(writes)).flatMap(({ code, stderr }) => (code === 0 ? [] : stderr.slice(-200)))).toEqual([]);
});

/** Each returns a function that writes the key k. */
const WRITERS: Record<string, (endpoints: string[], cluster: Cluster) => Promise<() => Promise<unknown>>> = {
  async Go(endpoints, cluster) {
    // etcd's proxy has one such client, which uses its endpoints in turn.
    const port = await freePort();
    const flags = [
      `--endpoints=${endpoints}`,
      `--listen-addr=127.0.0.1:${port}`,
      `--advertise-client-url=127.0.0.1:${port}`,
    ];
    const proxy = new MemberProcess("proxy", "", port, 0, ["grpc-proxy", "start", ...flags], etcdBinary);
    cluster.include(proxy);
    proxy.start();
    const client = cluster.client(proxy);
    await client.connected();
    return () => client.put("k", "v");
  },
  async "grpc-js"(endpoints) {
    const options = { "grpc.service_config": JSON.stringify({ loadBalancingConfig: [{ round_robin: {} }] }) };
    const client = new Client(`ipv4:${endpoints}`, credentials.createInsecure(), options);
    onTestFinished(() => client.close());
    return () => callUnary(client, rpcs.KVPut, { key: "k" }, { timeoutMs: 60_000 });
  },
  async etcd3(hosts) {
    const client = new Etcd3({ hosts });
    onTestFinished(() => client.close());
    return () => client.put("k").value("v").exec();
  },
};

test.each(Object.entries(WRITERS))("the client %s loses no write to an endpoint that is not ready", async (_, open) => {
  const cluster = await startForTest(1);
  const starting = (await createForTest(2)).member(0);
  starting.start();
  await etcdctl([starting.endpoint], "endpoint", "status");
  const put = await open([starting.endpoint, ...cluster.endpoints], cluster);
  let puts = 0;
  const failures: unknown[] = [];
  await until("the starting member has refused several puts", async () => {
    await Promise.all(
      [1, 2, 3, 4, 5, 6].map(() =>
        put().then(
          () => puts++,
          (error) => failures.push(error),
        ),
      ),
    );
    return (await refused(starting, "Put")) > 5;
  });
  expect(failures).toEqual([]);
  expect((await cluster.client().get("k"))?.version).toBe(puts);
});

test("a member that starts again without a majority serves no backup, because its store may be old", async () => {
  const cluster = await startForTest(2);
  const member = cluster.member(0);
  await Promise.all(cluster.members.map((each) => each.kill("SIGTERM")));
  member.start();
  await member.logged("joined the cluster's peers");
  await until("it tells its status", async () =>
    (await ask(member.clientPort, "/v3/maintenance/status")).startsWith("200"),
  );
  expect(await ask(member.clientPort, "/v3/maintenance/snapshot")).toMatch(/^503 /);
  expect(await ask(member.clientPort, "/health?serializable=true")).toMatch(/^200 /);
});

test("a member that starts again without a majority knows that users must log in", async () => {
  const cluster = await startForTest(2);
  const member = await cluster.leader();
  await enableAuth(cluster.client(member));
  await Promise.all(cluster.members.map((each) => each.kill()));
  member.start();
  await member.logged("joined the cluster's peers");
  for (const path of ["/v3/maintenance/status", "/v3/cluster/member/list", "/v3/maintenance/snapshot"]) {
    expect(await ask(member.clientPort, path)).toMatch(/user name is empty|the member is starting/);
  }
});
