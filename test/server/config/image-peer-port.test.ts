import { expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { MemberProcess, quorate } from "../../support/cluster.ts";
import { createForTest } from "../../support/fixtures.ts";

const ALL = "http://0.0.0.0:2380";

function inImage(flags: string, variables = {}) {
  const env = { QUORATE_DEFAULT_LISTEN_PEER_URLS: ALL, ...variables };
  const parsed = parseConfig(flags.split(" "), env, String, () => "192.0.2.1");
  if (parsed.kind !== "run") throw new Error(`${flags} runs no member`);
  return parsed.config;
}

test.for([
  "--name=a",
  "--initial-cluster=",
  "--initial-advertise-peer-urls=http://127.0.0.1:2380",
  "--initial-cluster=default=http://localhost:2380",
])("a member with %s begins on the loopback address", (flags) => {
  expect(inImage(flags)).toMatchObject({ lonePeerUrl: "http://127.0.0.1:2380", listenPeerUrls: [ALL] });
});

test.for([
  "--initial-advertise-peer-urls=http://a:2380",
  "--initial-cluster=default=http://192.0.2.1:2380,b=http://192.0.2.2:2380",
  "--join=http://a:2380 --join-token-file=token",
  "--discovery-srv=example.test",
  "--discovery-endpoints=http://registry:2379 --discovery-token=t",
  `--listen-peer-urls=${ALL}`,
])("a member with %s listens on all addresses at once", (flags) => {
  expect(inImage(flags)).toMatchObject({ lonePeerUrl: undefined, listenPeerUrls: [ALL] });
});

test("variables count like flags", () => {
  expect(inImage("--name=a", { ETCD_INITIAL_ADVERTISE_PEER_URLS: "http://a:2380" }).lonePeerUrl).toBeUndefined();
  expect(inImage("--name=a", { ETCD_LISTEN_PEER_URLS: "http://[::1]:1" }).listenPeerUrls).toEqual(["http://[::1]:1"]);
});

test("a single member advertises the address at which later members reach it", () => {
  expect(inImage("--name=a").advertisePeerUrls).toEqual(["http://192.0.2.1:2380"]);
});

// Only Linux has a second loopback address, which stands for the network here.
test.runIf(process.platform === "linux")("the port opens when the data has a second member", async () => {
  const cluster = await createForTest(1);
  const { name, dataDir, clientPort, peerPort, flags } = cluster.member(0);
  const env = { QUORATE_DEFAULT_LISTEN_PEER_URLS: `http://0.0.0.0:${peerPort}` };
  const others = flags.filter((flag) => !flag.startsWith("--listen-peer-urls"));
  const member = new MemberProcess(name, dataDir, clientPort, peerPort, others, quorate, env);
  await cluster.start([cluster.replace(cluster.member(0), member)]);
  const membersAt = async (host: string) => (await fetch(`http://${host}:${peerPort}/members`)).json();
  expect(await membersAt("127.0.0.1")).toHaveLength(1);
  await expect(membersAt("127.0.0.2")).rejects.toMatchObject({ cause: { code: "ECONNREFUSED" } });

  await cluster
    .client()
    .unary(rpcs.ClusterMemberAdd, { peerURLs: [`http://127.0.0.3:${clientPort}`], isLearner: true });
  await member.logged("opened the peer port to the network");
  expect(await membersAt("127.0.0.2")).toHaveLength(2);

  await member.kill();
  await cluster.start();
  await member.logged("opened the peer port to the network");
  expect(await membersAt("127.0.0.2")).toHaveLength(2);
});
