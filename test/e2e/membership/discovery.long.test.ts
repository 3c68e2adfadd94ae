import { describe, expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { DnsServer } from "../../server/datadir/discovery/dns-server.ts";
import { CertificateFiles, createAuthority } from "../../support/certificates.ts";
import { type Cluster, type MemberProcess, type Place, quorate, startAll } from "../../support/cluster.ts";
import { etcdBinary, newerEtcdBinary } from "../../support/etcdctl.ts";
import { createForTest, forTest, startForTest } from "../../support/fixtures.ts";
import { patiently } from "../../support/reconfigure.ts";
import { enableAuth } from "../../support/requests.ts";
import { Certificates, createSecureCluster } from "../../support/secure-cluster.ts";

/** Members without --initial-cluster, not started. */
const scattered = (
  binaries: readonly string[],
  flagsOf: (place: Place) => readonly string[],
  env = {},
): Promise<Cluster> =>
  createForTest(binaries.length, (place) => ["--initial-cluster=", ...flagsOf(place)], binaries, env);

const registryFlags = (registry: Cluster, ...more: string[]): string[] => [
  `--discovery-endpoints=http://127.0.0.1:1,${registry.endpoints.join()}`,
  "--discovery-token=new",
  ...more,
];

async function setSize(registry: Cluster, size: number): Promise<void> {
  await registry.client().put("/_etcd/registry/new/_config/size", String(size));
}

async function memberNames(cluster: Cluster, member: MemberProcess): Promise<string[]> {
  const { members } = await cluster.client(member).unary(rpcs.ClusterMemberList, {});
  return members.map(({ name }) => name).sort();
}

describe.each([
  ["Quorate", quorate],
  ["etcd", etcdBinary],
])("with a registry on %s", (_, binary) => {
  test("three members form a cluster, and later start without it", async () => {
    const registry = await startForTest(1, [], binary);
    await setSize(registry, 3);
    const cluster = await scattered([quorate, quorate, newerEtcdBinary], () => registryFlags(registry));
    const [first, ...others] = cluster.members as [MemberProcess, ...MemberProcess[]];
    first.start();
    await first.logged("waiting for peers from discovery service");
    for (const member of others) member.start();
    await cluster.ready();
    for (const member of cluster.members) expect(await memberNames(cluster, member)).toEqual(["m1", "m2", "m3"]);

    await registry.destroy();
    await first.kill();
    first.start();
    await first.ready();
  });
});

test("the registry can require TLS, a client certificate and a login", async () => {
  const certificates = new Certificates();
  const registry = forTest(await createSecureCluster(certificates, [quorate]));
  await registry.start();
  await setSize(registry, 1);
  await enableAuth(registry.client(), "a:secret");

  const flags = [
    `--discovery-endpoints=${registry.endpoints.join()}`,
    "--discovery-token=new",
    `--discovery-cacert=${certificates.path("ca.crt")}`,
    `--discovery-cert=${certificates.path("client.crt")}`,
    `--discovery-key=${certificates.path("client.key")}`,
  ];
  const withPassword = (password: string) =>
    scattered([quorate], () => [...flags, "--discovery-user=root", `--discovery-password=${password}`]);
  const refused = (await withPassword("wrong")).member(0);
  expect(await refused.failToStart()).toContain("authentication failed, invalid user ID or password");
  const accepted = await startAll(await withPassword("a:secret"));
  expect(accepted.member(0).log).not.toContain("secret");
  certificates.files.remove();
});

/** The value of NODE_OPTIONS with which a member asks this server. */
function optionsFor(server: DnsServer): string {
  const program = `import dns from "node:dns"; dns.setServers(["${server.address}"]);`;
  return `--import=data:text/javascript,${encodeURIComponent(program)}`;
}

const localUrl = (port: number): string => `http://localhost:${port}`;

async function openDnsServer(): Promise<DnsServer> {
  const server = await DnsServer.open();
  onTestFinished(() => server.close());
  return server;
}

const recordsOf = (members: readonly MemberProcess[]) =>
  members.map(({ peerPort }) => ({ target: "localhost", port: peerPort }));

test("SRV records also lead to members of etcd, and to a running cluster", async () => {
  const server = await openDnsServer();
  const publish = (...members: MemberProcess[]) => server.set("_etcd-server._tcp.example.test", recordsOf(members));
  const flagsOf = ({ name, peer }: Place, all: readonly Place[]): string[] => {
    const initialMembers = all.slice(0, 2).map((place) => `${place.name}=${localUrl(place.peer)}`);
    return [
      `--initial-advertise-peer-urls=${localUrl(peer)}`,
      ...(name === "m1"
        ? [`--initial-cluster=${initialMembers}`]
        : ["--initial-cluster=", "--discovery-srv=example.test"]),
      ...(name === "m3" ? ["--initial-cluster-state=existing"] : []),
    ];
  };
  const binaries = [etcdBinary, quorate, quorate];
  const cluster = await createForTest(3, flagsOf, binaries, { NODE_OPTIONS: optionsFor(server) });
  const [etcd, initialMember, joiner] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
  publish(etcd, initialMember);
  await cluster.start([etcd, initialMember]);

  expect(await joiner.failToStart()).toContain("cannot find local etcd member");
  publish(etcd, initialMember, joiner);
  expect(await joiner.failToStart()).toContain("member count is unequal");
  await patiently([initialMember.endpoint], "member", "add", joiner.name, `--peer-urls=${localUrl(joiner.peerPort)}`);
  await cluster.start([joiner]);
  for (const member of cluster.members) expect(await memberNames(cluster, member)).toEqual(["m1", "m2", "m3"]);
});

test("members find each other in SRV records, and may share a certificate for their domain", async () => {
  const server = await openDnsServer();
  const authority = createAuthority();
  const files = new CertificateFiles();
  onTestFinished(() => files.remove());
  const names = { names: ["example.test"], addresses: [] };
  const { cert, key } = files.write("shared", authority.issue("shared", "both", 30, names));
  const env = {
    NODE_OPTIONS: optionsFor(server),
    NODE_EXTRA_CA_CERTS: files.text("ca.crt", authority.cert),
  };
  const flagsOf = ({ peer }: Place): string[] => [
    "--discovery-srv=example.test",
    "--discovery-srv-name=east",
    `--listen-peer-urls=https://127.0.0.1:${peer}`,
    `--initial-advertise-peer-urls=https://127.0.0.1:${peer}`,
    `--peer-cert-file=${cert}`,
    `--peer-key-file=${key}`,
  ];
  const cluster = await scattered([quorate, quorate], flagsOf, env);
  const name = "_etcd-server-ssl-east._tcp.example.test";
  expect(await cluster.member(0).failToStart()).toContain(`error querying DNS SRV records for ${name}`);
  server.set(name, recordsOf(cluster.members));
  await cluster.start();
  for (const member of cluster.members) expect(await memberNames(cluster, member)).toEqual(["m1", "m2"]);
});
