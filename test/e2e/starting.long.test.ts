import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { quorate } from "../support/cluster.ts";
import { etcdctl, patient, run } from "../support/etcdctl.ts";
import { createForTest, forTest } from "../support/fixtures.ts";
import { freePort } from "../support/ports.ts";
import { Certificates, createSecureCluster } from "../support/secure-cluster.ts";
import { until } from "../support/until.ts";
import { ask, refused } from "./starting.ts";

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
