import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Cluster, startCluster } from "../support/cluster.ts";
import { EtcdctlSession, etcdctl, hasEtcdctl, run } from "../support/etcdctl.ts";

/** The format of lease ids in etcdctl. */
const hex = (id: number): string => id.toString(16).padStart(16, "0");

if (!hasEtcdctl) console.warn("SKIPPED: etcdctl is not on PATH, so the tutorial session cannot be typed");

// etcdctl-matrix.long.test.ts compares the output of every subcommand with that for etcd.
describe.skipIf(!hasEtcdctl)("the tutorial of etcd, with the original etcdctl and three endpoints", () => {
  let cluster: Cluster;
  const ctl = (...args: string[]): Promise<string> => etcdctl(cluster.endpoints, ...args);

  beforeAll(async () => {
    cluster = await startCluster(3);
  });
  afterAll(() => cluster?.destroy());

  test("put and get of a JSON value", async () => {
    const value = '{"host":"10.0.0.7","port":8080,"tags":["a","ü"]}';
    expect(await ctl("put", "/services/web/1", value)).toBe("OK\n");
    expect(await ctl("get", "/services/web/1")).toBe(`/services/web/1\n${value}\n`);
  });

  test("a lease: grant, put, keep-alive, and the key is gone when it has expired", async () => {
    const granted = await ctl("lease", "grant", "2", "--write-out=json");
    const { ID, TTL } = JSON.parse(granted) as { ID: number; TTL: number };
    expect(TTL).toBe(2);
    expect(Number.isSafeInteger(ID)).toBe(true);
    // As in the tutorial: etcdctl lease grant 10 --write-out=json | jq .ID
    const jq = await run("sh", ["-c", `command -v jq >/dev/null || exit 42; printf '%s' '${granted.trim()}' | jq .ID`]);
    if (jq.code === 42) console.warn("SKIPPED: jq is not on PATH; the id was read by JSON.parse alone");
    else expect(jq.stdout).toBe(`${ID}\n`);
    const id = hex(ID);

    expect(await ctl("put", "session", "alive", `--lease=${id}`)).toBe("OK\n");
    const keepAlive = new EtcdctlSession(cluster.endpoints, "lease", "keep-alive", id);
    try {
      // Three renewals of a lease of 2 s take longer than its time-to-live.
      await keepAlive.until(/(keepalived with TTL\(2\)[\s\S]*){4}/);
      expect(await ctl("get", "session", "--print-value-only")).toBe("alive\n");
      expect(await ctl("lease", "timetolive", id, "--keys")).toMatch(
        new RegExp(`^lease ${id} granted with TTL\\(2s\\), remaining\\([0-2]s\\), attached keys\\(\\[session\\]\\)\n$`),
      );
      expect(await ctl("lease", "list")).toBe(`found 1 leases\n${id}\n`);
    } finally {
      await keepAlive.stop();
    }
    const watch = new EtcdctlSession(cluster.endpoints, "watch", "session", "--rev=1");
    try {
      await watch.until("DELETE\nsession\n");
    } finally {
      await watch.stop();
    }
    expect(await ctl("get", "session")).toBe("");
    expect(await ctl("lease", "timetolive", id)).toBe(`lease ${id} already expired\n`);
    expect(await ctl("lease", "list")).toBe("found 0 leases\n");
  });
});
