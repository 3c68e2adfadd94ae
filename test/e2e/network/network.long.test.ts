/** What depends on the network of the machine: IPv6, the default route and the resolver. Each case also runs with etcd. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import { quorate } from "../../support/cluster.ts";
import { etcdBinary, patient } from "../../support/etcdctl.ts";
import { Namespace, type NetworkPlan } from "./namespace.ts";

let network: Namespace;
afterEach(() => network.close());

const IPV4 = "ip address add 10.9.0.1/24 dev near";
const IPV6 = "ip address add fd00::1/64 dev near nodad";
const CLIENTS = ["--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://localhost:2379"];
const EVERYWHERE = [...CLIENTS, "--listen-peer-urls=http://0.0.0.0:2390"];

async function startIn(plan: NetworkPlan, binary: string, flags: readonly string[]): Promise<string> {
  network = await Namespace.open(plan);
  const member = network.start(binary, "m1", [...flags, "--heartbeat-interval=20", "--election-timeout=200"]);
  await member.logged("serving client traffic");
  return member.log;
}

const statusOf = async (url: string): Promise<string> =>
  (await network.run("curl", ["--silent", "--globoff", "--output", "/dev/null", "--write-out", "%{http_code}", url]))
    .stdout;

/** Returns the peer URL and the client URL of the only member. */
async function advertised(): Promise<string[]> {
  const { stdout } = await network.run("etcdctl", ["member", "list", ...patient]);
  return stdout.split(", ").slice(3, 5);
}

describe.each([
  ["Quorate", quorate, quorate],
  ["etcd", etcdBinary, "etcdctl"],
])("%s", (_, binary, commands) => {
  test("listens on IPv4 and IPv6 at 0.0.0.0", async () => {
    const setup = [IPV4, IPV6, "echo 1 > /proc/sys/net/ipv6/bindv6only"];
    const log = await startIn({ setup }, binary, [...EVERYWHERE, "--listen-metrics-urls=http://0.0.0.0:2381"]);
    expect(log).toContain('"address":"[::]:2379"');
    for (const host of ["127.0.0.1", "10.9.0.1", "[::1]", "[fd00::1]"]) {
      for (const place of ["2379/version", "2390/version", "2381/metrics"]) {
        expect(await statusOf(`http://${host}:${place}`), `${host}:${place}`).toBe("200");
      }
    }
    const put = await network.run(commands, ["put", "k", "v", "--endpoints=[fd00::1]:2379", ...patient]);
    expect(put.stdout).toBe("OK\n");
  });

  test("listens at 0.0.0.0 when IPv6 is turned off, and advertises localhost without a default route", async () => {
    await startIn({ setup: [IPV4, "echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6"] }, binary, EVERYWHERE);
    expect(await statusOf("http://10.9.0.1:2379/version")).toBe("200");
    expect(await advertised()).toEqual(["http://localhost:2380", "http://localhost:2379"]);
  });

  const routed = [
    ...["ip address add 10.8.0.1/24 dev far", IPV4, "ip address add 10.9.0.5/24 dev near", IPV6],
    ...["ip route add default via 10.9.0.2", "ip route add default via fd00::2"],
  ];

  test("advertises the address of the default route", async () => {
    await startIn({ setup: routed }, binary, [...EVERYWHERE, "--initial-cluster=m1=http://10.9.0.1:2390"]);
    expect(await advertised()).toEqual(["http://10.9.0.1:2390", "http://10.9.0.1:2379"]);
  });

  test("does so with a configuration file that has only listen addresses", async () => {
    network = await Namespace.open({ setup: routed });
    const file = join(network.directory, "member.yaml");
    const urls = "listen-client-urls: http://0.0.0.0:2379\nlisten-peer-urls: http://0.0.0.0:2390";
    writeFileSync(file, `name: m1\ndata-dir: ${network.directory}/m1\n${urls}\n`);
    await network.start(binary, "m1", [`--config-file=${file}`]).ready();
    expect(await advertised()).toEqual(["http://10.9.0.1:2390", "http://10.9.0.1:2379"]);
  });

  test.each([
    ["10.9.0.1", "search first.test second.test"],
    ["[fd00::1]", "search first.test second.test\noptions ndots:5"],
  ])("finds the SRV records of a short name, for a member at %s, with %j", async (host, resolver) => {
    const target = "m1.db.second.test";
    const records = {
      "_etcd-server._tcp.db.second.test": [{ target, port: 2390 }],
      "_etcd-client._tcp.db.second.test": [{ target, port: 2479 }],
    };
    const plan = {
      setup: [IPV4, IPV6],
      resolver,
      records,
      hosts: `${host.replace(/[[\]]/g, "")} ${target} ${target}.`,
    };
    await startIn(plan, binary, [
      ...EVERYWHERE,
      "--listen-client-urls=http://0.0.0.0:2479",
      `--initial-advertise-peer-urls=http://${target}:2390`,
      "--discovery-srv=db",
    ]);
    const put = await network.run(commands, ["put", "k", "v", "--discovery-srv=db", ...patient]);
    expect(put).toMatchObject({ code: 0, stdout: "OK\n" });
  });
});

describe("unlike etcd, Quorate", () => {
  test("advertises a valid URL on a machine that has a default route only for IPv6", async () => {
    await startIn({ setup: [IPV4, IPV6, "ip route add default via fd00::2"] }, quorate, EVERYWHERE);
    expect(await advertised()).toEqual(["http://[fd00::1]:2390", "http://[fd00::1]:2379"]);
  });

  test("advertises the address of the default route that is in use", async () => {
    const routes = ["ip route add default via 10.8.0.2 metric 600", "ip route add default via 10.9.0.2 metric 99"];
    await startIn({ setup: [IPV4, "ip address add 10.8.0.1/24 dev far", ...routes] }, quorate, EVERYWHERE);
    expect(await advertised()).toEqual(["http://10.9.0.1:2390", "http://10.9.0.1:2379"]);
  });

  test("listens at 0.0.0.0 and at an IPv6 address with the same port", async () => {
    const flags = [...CLIENTS, "--listen-client-urls=http://0.0.0.0:2379,http://[::1]:2379"];
    await startIn({ setup: [IPV4, IPV6] }, quorate, flags);
    const statuses = ["10.9.0.1", "[::1]", "[fd00::1]"].map((host) => statusOf(`http://${host}:2379/version`));
    expect(await Promise.all(statuses)).toEqual(["200", "200", "000"]);
  });
});
