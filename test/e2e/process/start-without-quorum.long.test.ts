import { join } from "node:path";
import { Client, credentials } from "@grpc/grpc-js";
import { Etcd3 } from "etcd3";
import { expect, onTestFinished, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { READS_REFUSALS } from "../../../src/api/errors.ts";
import { type Cluster, MemberProcess, quorate } from "../../support/cluster.ts";
import { etcdBinary, etcdctl, patient, run, tryEtcdctl } from "../../support/etcdctl.ts";
import { createForTest, startForTest } from "../../support/fixtures.ts";
import { freePort } from "../../support/ports.ts";
import { enableAuth } from "../../support/requests.ts";
import { until } from "../../support/until.ts";
import { ask, refused } from "./starting.ts";

const REFUSABLE = { metadata: { [READS_REFUSALS]: "true" }, timeoutMs: 60_000 };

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
    const { path, request } = rpcs.KVPut;
    const bytes = encode(request, request.create({ key: "k" }));
    return () =>
      new Promise((resolve, reject) => {
        client.makeUnaryRequest(
          path,
          () => bytes,
          String,
          {},
          (error, response) => (error ? reject(error) : resolve(response)),
        );
      });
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
      Array.from({ length: 16 }, () =>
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

/** A member offers its own state after a few election timeouts. */
const QUICK = ["--heartbeat-interval=30", "--election-timeout=300"];
const READ = ["get", "k", "--consistency=s"];

test("a voter that starts again without a quorum serves serializable reads and snapshots, and is not ready", async () => {
  const cluster = await startForTest(2, QUICK);
  const [member, other] = [cluster.member(0), cluster.member(1)];
  await cluster.client(member).put("k", "v", {}, 60_000);
  await other.kill();
  await member.kill("SIGTERM");
  member.start();
  const json = (path: string, body: object) =>
    fetch(`http://${member.endpoint}/v3/kv/${path}`, { method: "POST", body: JSON.stringify(body) });
  expect(await etcdctl([member.endpoint], ...READ)).toBe("k\nv\n");
  const waiting = [json("put", { key: btoa("later") }), json("range", { key: btoa("k") })];
  const own = (...args: string[]) => run(quorate, [...args, `--endpoints=${member.endpoint}`, ...patient]);
  const [read, saved, range] = await Promise.all([
    own(...READ),
    own("snapshot", "save", "--consistency=s", join(cluster.directory, "backup.db")),
    json("range", { key: btoa("k"), serializable: true }),
  ]);
  expect(read).toMatchObject({ code: 0, stdout: "k\nv\n" });
  expect(saved).toMatchObject({ code: 0 });
  expect(await range.text()).toContain(btoa("v"));
  for (const path of ["/v3/maintenance/status", "/v3/cluster/member/list", "/metrics"])
    expect(await ask(member.clientPort, path), path).toMatch(/^200 /);
  for (const path of ["/readyz", "/health"]) expect(await ask(member.clientPort, path), path).toMatch(/^503 /);
  await expect(cluster.client(member).unary(rpcs.HealthCheck, {}, REFUSABLE)).rejects.toThrow("no leader");
  expect(member.log).not.toContain("ready to serve client requests");
  other.start();
  expect((await Promise.all(waiting)).map(({ status }) => status)).toEqual([200, 200]);
});

test("a voter serves no reads from a timeline that a peer has left, even after that peer has stopped", async () => {
  const cluster = await startForTest(2, QUICK);
  const member = cluster.member(0);
  await cluster.client(member).put("k", "v", {}, 60_000);
  await Promise.all(cluster.members.map((each) => each.kill("SIGTERM")));
  member.start();
  await etcdctl([member.endpoint], ...READ);
  const forced = cluster.replace(cluster.member(1), cluster.member(1).variant(["--force-new-cluster"]));
  member.signal("SIGSTOP");
  await cluster.start([forced]);
  member.signal("SIGCONT");
  const read = () => cluster.client(member).unary(rpcs.KVRange, { key: "k", serializable: true }, REFUSABLE);
  await until("the member refuses reads", () =>
    read().then(
      () => false,
      (error) => String(error).includes("no leader"),
    ),
  );
  await forced.kill();
  const { stdout } = await run("etcdctl", [`--endpoints=${member.endpoint}`, "--command-timeout=2s", ...READ]);
  expect(stdout).toBe("");
  await expect(read()).rejects.toThrow("no leader");
});

test("a member that starts again without a majority knows that users must log in", async () => {
  const cluster = await startForTest(2, QUICK);
  const member = await cluster.leader();
  await enableAuth(cluster.client(member));
  await Promise.all(cluster.members.map((each) => each.kill()));
  member.start();
  await member.logged("joined the cluster's peers");
  const paths = ["/v3/maintenance/status", "/v3/cluster/member/list", "/v3/maintenance/snapshot"];
  for (const answer of await Promise.all(paths.map((path) => ask(member.clientPort, path)))) {
    expect(answer).toMatch(/user name is empty|the member is starting/);
  }
});

test("a voter without a quorum checks the permission for a serializable read and a snapshot", async () => {
  const cluster = await startForTest(2, QUICK);
  const member = await cluster.leader();
  await enableAuth(cluster.client(member));
  await Promise.all(cluster.members.map((each) => each.kill("SIGTERM")));
  member.start();
  for (const command of [READ, ["snapshot", "save", join(cluster.directory, "backup.db")]])
    expect((await tryEtcdctl([member.endpoint], ...command)).stderr).toContain("user name is empty");
});
