import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { PREFACE } from "../../../src/server/client-port/rpc/http2/protocol.ts";
import { FrameClient, message, request, settings } from "../../server/client-port/rpc/http2/frame-client.ts";
import { quorate } from "../../support/cluster.ts";
import { etcdctl, patient, run } from "../../support/etcdctl.ts";
import { createForTest, forTest } from "../../support/fixtures.ts";
import { freePort } from "../../support/ports.ts";
import { Certificates, createSecureCluster } from "../../support/secure-cluster.ts";
import { until } from "../../support/until.ts";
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
  const [status, watch, doctor] = await Promise.all([
    ask(member.clientPort, "/v3/maintenance/status"),
    ask(member.clientPort, "/v3/watch"),
    run(quorate, ["doctor", `--endpoints=${member.endpoint}`, ...patient]),
  ]);
  expect(status).toMatch(/^503 .*"code": ?14/);
  expect(watch).toMatch(/^503 .*is starting/);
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
  const paths = ["/readyz", "/health", "/version", "/v3/kv/range", "/v3/maintenance/snapshot"];
  await Promise.all(paths.map(async (path) => expect(await ask(first.clientPort, path), path).toMatch(/^503 /)));
  const write = (program: string, ...words: string[]) =>
    run(program, [...words, `--endpoints=${first.endpoint}`, ...patient]);
  const writes = [write(quorate, "del", "k"), ...Array.from({ length: 120 }, () => write("etcdctl", "put", "k", "v"))];
  // gRPC itself repeats a call only once.
  const wereRefused = async () => (await refused(first, "DeleteRange")) > 0 && (await refused(first, "Put")) > 2 * 120;
  await until("the writes were refused several times", wereRefused, 40_000);
  expect(await etcdctl([first.endpoint], "endpoint", "status")).toContain("etcdserver: no leader");
  cluster.member(1).start();
  expect((await Promise.all(writes)).flatMap(({ code, stderr }) => (code === 0 ? [] : stderr.slice(-200)))).toEqual([]);
});

test("calls wait for the member in both protocols, whether or not their client waits for SETTINGS", async () => {
  const cluster = await createForTest(2);
  const first = cluster.member(0);
  await cluster.start();
  await Promise.all(cluster.members.map((member) => member.kill()));
  first.start();
  await etcdctl([first.endpoint], "endpoint", "status");
  const sendAtOnce = (path: string, body?: Buffer): FrameClient => {
    const client = new FrameClient(first.clientPort);
    client.send(PREFACE, settings(), request(1, path, body));
    return client;
  };

  // A call on the connection of an earlier request would not wait.
  const status = sendAtOnce(rpcs.MaintenanceStatus.path);
  expect(await status.statusOf(1)).toBe("0");
  expect(status.goaway).toMatchObject({ code: 0 });
  expect((await fetch(`http://${first.endpoint}/livez`)).headers.get("connection")).toBe("close");

  const eager = sendAtOnce(rpcs.KVPut.path, message(encode(PutRequest, PutRequest.create({ key: "k" }))));
  const body = JSON.stringify({ key: btoa("k"), value: btoa("v".repeat(1 << 20)) });
  const json = fetch(`http://${first.endpoint}/v3/kv/put`, { method: "POST", body });
  const afterSettings = cluster.client(first).put("k", "v", {}, 60_000);
  await until("the last client was told to connect again", async () => (await refused(first, "Put")) > 0);
  await cluster.start([cluster.member(1)]);
  await afterSettings;
  expect([await eager.statusOf(1), (await json).status]).toEqual(["0", 200]);
  expect((await cluster.client(first).get("k"))?.version).toBe(3);
});
