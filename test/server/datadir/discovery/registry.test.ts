import { expect, test } from "vitest";
import type { Env } from "../../../../src/platform/env.ts";
import { createNodeEnv } from "../../../../src/platform/node-env.ts";
import type { Config } from "../../../../src/server/config/config.ts";
import { discover } from "../../../../src/server/datadir/discovery/discover.ts";
import {
  type Registry,
  type RegistryPair,
  RegistryRefusal,
} from "../../../../src/server/datadir/discovery/registry.ts";
import { silent } from "../../../support/silent-logger.ts";
import { configWith } from "../machine.ts";

const SIZE = "/_etcd/registry/t/_config/size";

class FakeRegistry implements Registry {
  readonly pairs = new Map<string, RegistryPair>();
  readonly failures: Error[] = [];
  isOpen = true;

  constructor(size: string | undefined) {
    if (size !== undefined) this.set(SIZE, size);
  }

  set(key: string, value: string): void {
    const createRevision = this.pairs.get(key)?.createRevision ?? this.pairs.size + 1;
    this.pairs.set(key, { key, value, createRevision });
  }

  async list(prefix: string): Promise<readonly RegistryPair[]> {
    const failure = this.failures.shift();
    if (failure !== undefined) throw failure;
    return [...this.pairs.values()]
      .filter(({ key }) => key.startsWith(prefix))
      .sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  async put(key: string, value: string): Promise<void> {
    this.set(key, value);
  }

  close(): void {
    this.isOpen = false;
  }
}

/** Waits a hundredth of the time. */
const real = createNodeEnv();
const env: Env = { ...real, setTimer: (callback, delayMs) => real.setTimer(callback, delayMs / 100) };

function start(registry: Registry, name: string, port: number, ...flags: string[]): Promise<Config> {
  const url = `http://127.0.0.1:${port}`;
  const discovery = ["--discovery-endpoints=x:1", "--discovery-token=t"];
  return discover(configWith(`--name=${name}`, `--initial-advertise-peer-urls=${url}`, ...discovery, ...flags), {
    env,
    log: silent,
    signal: new AbortController().signal,
    resolveHost: async (host) => host,
    resolveService: async () => [],
    openRegistry: () => registry,
  });
}

test("members wait for each other, and all find the same cluster", async () => {
  const registry = new FakeRegistry("3");
  const found = await Promise.all([start(registry, "a", 1), start(registry, "b", 2), start(registry, "c", 3)]);
  for (const { initialCluster, initialClusterToken } of found) {
    expect(initialCluster).toEqual(found[0]?.initialCluster);
    expect(initialCluster.map(({ name }) => name).sort()).toEqual(["a", "b", "c"]);
    expect(initialClusterToken).toBe("t");
  }
  expect(registry.isOpen).toBe(false);
  // A member that lost its data before the cluster has started finds its place again.
  expect((await start(registry, "b", 2)).initialCluster).toEqual(found[0]?.initialCluster);
  await expect(start(registry, "d", 4)).rejects.toThrow("(discovery: cluster is full): 3 other members");
});

test("if too many register at a time, the first ones are the cluster", async () => {
  const registry = new FakeRegistry("1");
  const ends = await Promise.allSettled([start(registry, "a", 1), start(registry, "b", 2)]);
  expect(ends.map(({ status }) => status)).toEqual(["fulfilled", "rejected"]);
});

test.each([
  [
    undefined,
    "(discovery: size key not found): set the number of members there: etcdctl put /_etcd/registry/t/_config",
  ],
  ["0", "(discovery: size key is bad)"],
  ["three", "(discovery: size key is bad)"],
])("with the size %s, no member registers", async (size, message) => {
  const registry = new FakeRegistry(size);
  await expect(start(registry, "a", 1)).rejects.toThrow(message);
  expect([...registry.pairs.keys()].filter((key) => key !== SIZE)).toEqual([]);
});

test("members with the same name, or with a broken URL, do not start", async () => {
  const both = new FakeRegistry("2");
  const ends = await Promise.allSettled([start(both, "a", 1), start(both, "a", 2)]);
  for (const end of ends) expect(String((end as PromiseRejectedResult).reason)).toContain("each member needs a --name");

  const broken = new FakeRegistry("2");
  broken.set("/_etcd/registry/t/members/1", "x=nowhere");
  broken.set("/_etcd/registry/t/members/2", "no member");
  await expect(start(broken, "a", 1)).rejects.toThrow(
    "(discovery: invalid peer URL): the members have registered as x=",
  );
});

test("a registry that does not respond is asked again, and one that refuses is not", async () => {
  const registry = new FakeRegistry("1");
  registry.failures.push(new Error("nobody there"), new Error("nobody there"));
  expect((await start(registry, "a", 1)).initialCluster).toHaveLength(1);
  registry.failures.push(new RegistryRefusal("permission denied"));
  await expect(start(registry, "a", 1)).rejects.toThrow("failed to join discovery cluster (permission denied)");
});

test("a registry is only for new clusters", async () => {
  await expect(start(new FakeRegistry("1"), "a", 1, "--initial-cluster-state=existing")).rejects.toThrow(
    "--discovery-endpoints is only for new clusters",
  );
});
