import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { MemberProcess, quorate } from "../support/cluster.ts";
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

test("the first member tells its status while it is alone, and a put waits for the second", async () => {
  const cluster = await createForTest(2);
  const first = cluster.member(0);
  first.start();
  await first.logged("joined the cluster's peers");
  expect(await etcdctl([first.endpoint], "endpoint", "status")).toContain("etcdserver: no leader");
  expect(await ask(first.clientPort, "/v3/cluster/member/list")).toContain(cluster.member(1).peerUrl);
  for (const path of ["/readyz", "/health", "/version", "/v3/kv/range", "/v3/maintenance/snapshot"]) {
    expect(await ask(first.clientPort, path), path).toMatch(/^503 /);
  }
  const puts = [];
  // Start them in turn. The member identifies a refused client only by its address.
  for (const [program, command, method] of [
    [quorate, "del", "DeleteRange"],
    ["etcdctl", "put", "Put"],
  ] as const) {
    puts.push(run(program, [command, "k", "v", `--endpoints=${first.endpoint}`, ...patient]));
    await until(
      `${method} was refused`,
      async () => sumOf(await metricsOf(first), "grpc_server_handled_total", { grpc_method: method }) > 0,
    );
  }
  cluster.member(1).start();
  expect(await Promise.all(puts)).toMatchObject([{ code: 0 }, { code: 0 }]);
});

test("Go's client loses no write to an endpoint that is not ready", async () => {
  const cluster = await startForTest(1);
  const starting = (await createForTest(2)).member(0);
  starting.start();
  await etcdctl([starting.endpoint], "endpoint", "status");
  // etcd's proxy has one such client, which uses its endpoints in turn.
  const port = await freePort();
  const flags = [
    `--endpoints=${cluster.endpoints},${starting.endpoint}`,
    `--listen-addr=127.0.0.1:${port}`,
    `--advertise-client-url=127.0.0.1:${port}`,
  ];
  const proxy = new MemberProcess("proxy", "", port, 0, ["grpc-proxy", "start", ...flags], etcdBinary);
  cluster.include(proxy);
  proxy.start();
  const client = cluster.client(proxy);
  await client.connected();
  let puts = 0;
  const failures: unknown[] = [];
  await until("the starting member has refused a put", async () => {
    await Promise.all(
      [1, 2, 3, 4, 5, 6].map(() => client.put("k", `${puts++}`).catch((error) => failures.push(error))),
    );
    return sumOf(await metricsOf(starting), "grpc_server_handled_total", { grpc_method: "Put" }) > 0;
  });
  expect(failures).toEqual([]);
  expect((await client.get("k"))?.version).toBe(puts);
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
