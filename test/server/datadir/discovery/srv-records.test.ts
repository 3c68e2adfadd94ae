import { Resolver } from "node:dns/promises";
import { afterAll, describe, expect, test } from "vitest";
import { createNodeEnv } from "../../../../src/platform/node-env.ts";
import type { Config } from "../../../../src/server/config/config.ts";
import { discover } from "../../../../src/server/datadir/discovery/discover.ts";
import { initialStartOf } from "../../../../src/server/datadir/start/initial-members.ts";
import { silent } from "../../../support/silent-logger.ts";
import { configWith } from "../machine.ts";
import { DnsServer, type ServiceRecord } from "./dns-server.ts";

const HOSTS: Readonly<Record<string, string>> = { "a.test": "10.0.0.1", "b.test": "10.0.0.2", "c.test": "10.0.0.3" };
const at = (target: string, port = 2380): ServiceRecord => ({ target, port });
const PLAIN = { "_etcd-server._tcp.test": [at("c.test"), at("a.test"), at("b.test")] };

let server: DnsServer | undefined;
afterAll(() => server?.close());

async function find(records: Readonly<Record<string, readonly ServiceRecord[]>>, ...flags: string[]): Promise<Config> {
  server?.close();
  server = await DnsServer.open(records);
  const resolver = new Resolver();
  resolver.setServers([server.address]);
  return await discover(configWith("--name=m", "--discovery-srv=test", ...flags), {
    env: createNodeEnv(),
    log: silent,
    signal: new AbortController().signal,
    resolveHost: async (host) => {
      const address = /^[\d.]+$/.test(host) ? host : HOSTS[host];
      if (address === undefined) throw new Error(`no address for ${host}`);
      return address;
    },
    resolveService: (name) => resolver.resolveSrv(name),
    openRegistry: () => {
      throw new Error("SRV records need no registry");
    },
  });
}

const own = (...urls: string[]): string => `--initial-advertise-peer-urls=${urls.join()}`;

describe("--discovery-srv", () => {
  test("each record is a member, and this one has the address that it advertises", async () => {
    const { initialCluster } = await find(PLAIN, own("http://10.0.0.1:2380"));
    expect(initialCluster[0]).toEqual({ name: "m", urls: ["http://a.test:2380"] });
    expect(initialCluster.flatMap(({ urls }) => urls).sort()).toEqual(
      ["a", "b", "c"].map((host) => `http://${host}.test:2380`),
    );
  });

  test("all members bootstrap the same cluster, whatever their names are", async () => {
    const a = initialStartOf(await find(PLAIN, own("http://10.0.0.1:2380")));
    const b = initialStartOf(await find(PLAIN, own("http://b.test:2380"), "--name=b"));
    expect(a.entries).toEqual(b.entries);
    expect(a.memberIds).toHaveLength(3);
    expect(a.memberId).not.toBe(b.memberId);
  });

  test("records for https:// count as well, and --discovery-srv-name is part of the service", async () => {
    const records = {
      "_etcd-server-ssl-east._tcp.test": [at("a.test"), at("b.test")],
      "_etcd-server-east._tcp.test": [at("c.test")],
    };
    const config = await find(records, "--discovery-srv-name=east", own("https://a.test:2380"));
    expect(config.initialCluster.flatMap(({ urls }) => urls)).toEqual([
      "https://a.test:2380",
      "https://b.test:2380",
      "http://c.test:2380",
    ]);
    expect(server?.asked).toEqual(Object.keys(records));
  });

  test("a member whose host has no address yet still belongs to the cluster", async () => {
    const records = { "_etcd-server._tcp.test": [at("a.test"), at("later.test")] };
    const { initialCluster } = await find(records, own("http://a.test:2380"));
    expect(initialCluster).toHaveLength(2);
  });

  test("without records, or without one for each URL of this member, it does not start", async () => {
    await expect(find({}, own("http://a.test:2380"))).rejects.toThrow(
      /^error setting up initial cluster: error querying DNS SRV records for _etcd-server-ssl._tcp.test: .*ENOTFOUND/,
    );
    await expect(find(PLAIN, own("http://a.test:2380", "http://a.test:2381"))).rejects.toThrow(
      'cannot find local etcd member "m" in SRV records: there is none for http://a.test:2381 of',
    );
    // The record is for http://.
    await expect(find(PLAIN, own("https://a.test:2380"))).rejects.toThrow("there is none for https://a.test:2380 of");
  });
});
