import { Client, credentials } from "@grpc/grpc-js";
import { Etcd3 } from "etcd3";
import { expect, onTestFinished, test } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { READS_REFUSALS } from "../../../src/api/errors.ts";
import { type Cluster, MemberProcess } from "../../support/cluster.ts";
import { etcdBinary, etcdctl } from "../../support/etcdctl.ts";
import { createForTest, startForTest } from "../../support/fixtures.ts";
import { freePort } from "../../support/ports.ts";
import { enableAuth } from "../../support/requests.ts";
import { until } from "../../support/until.ts";
import { ask, refused } from "./starting.ts";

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

test("a member that starts again without a majority serves no backup, because its store may be old", async () => {
  const cluster = await startForTest(2);
  const member = cluster.member(0);
  await Promise.all(cluster.members.map((each) => each.kill("SIGTERM")));
  member.start();
  await member.logged("joined the cluster's peers");
  await until("it tells its status", async () =>
    (await ask(member.clientPort, "/v3/maintenance/status")).startsWith("200"),
  );
  const options = { metadata: { [READS_REFUSALS]: "true" }, timeoutMs: 60_000 };
  await cluster.client(member).connected();
  await expect(cluster.client(member).unary(rpcs.MaintenanceSnapshot, {}, options)).rejects.toThrow("no leader");
  expect(await ask(member.clientPort, "/health?serializable=true")).toMatch(/^200 /);
});

test("a member that starts again without a majority knows that users must log in", async () => {
  const cluster = await startForTest(2);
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
