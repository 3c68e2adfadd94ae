import { readdir } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { expectAcknowledged, expectSameKeys } from "../../support/agreement.ts";
import { type Cluster, type MemberProcess, startCluster } from "../../support/cluster.ts";
import { effort } from "../../support/effort.ts";
import { EtcdctlSession } from "../../support/etcdctl.ts";
import { RetriedLoad } from "../../support/load.ts";
import { metricsOf, sumOf } from "../../support/metrics.ts";
import { SHORT_LOG } from "../../support/reconfigure.ts";
import { until } from "../../support/until.ts";
import { cutAnew, fillUntilCut, segmentsOf } from "./log-cuts.ts";

// The tests restart a member many times that has much to read, under load.
vi.setConfig({ testTimeout: 300_000 });

const APPLIED = "applied snapshot";

/** Connects to a member again and again until it is stopped. Returns the number of connections, and the errors. */
function connecting({ clientPort: port }: MemberProcess): () => Promise<{ readonly tried: number; errors: string[] }> {
  const errors: string[] = [];
  let tried = 0;
  let isStopping = false;
  const running = (async () => {
    for (; !isStopping; tried++) {
      await new Promise<void>((resolve) => {
        const socket = connect({ host: "127.0.0.1", port }, () => socket.destroy());
        socket.on("error", ({ message }) => errors.push(message));
        socket.on("close", () => resolve());
      });
      await sleep(2);
    }
  })();
  return async () => {
    isStopping = true;
    await running;
    return { tried, errors };
  };
}

describe("logs that are cut under load", () => {
  let cluster: Cluster;
  let load: RetriedLoad;

  beforeAll(async () => {
    cluster = await startCluster(3, SHORT_LOG);
    load = new RetriedLoad(cluster, 4, "cut");
  });
  afterAll(() => cluster?.destroy());

  async function check(): Promise<void> {
    await expectAcknowledged(cluster, load);
    await expectSameKeys(cluster);
  }

  test("a follower that was down for longer than the log lasts gets a snapshot", async () => {
    const follower = await cluster.follower();
    await follower.kill();
    const others = cluster.others(follower);
    await fillUntilCut(cluster, others);
    follower.start();
    await follower.logged("receiving database snapshot");
    await load.atFullSpeed(follower.logged(APPLIED).then(() => cluster.ready([follower])));
    await load.progress(100);
    await check();
    expect((await segmentsOf(follower)).length).toBeLessThanOrEqual(3);
    const [received, ...sent] = await Promise.all([follower, ...others].map(metricsOf));
    const successes = sent.map((metrics) => sumOf(metrics, "etcd_network_snapshot_send_success"));
    expect(successes.reduce((sum, count) => sum + count)).toBeGreaterThan(0);
    expect(sumOf(received ?? new Map(), "etcd_network_snapshot_receive_success")).toBeGreaterThan(0);
    expect(sumOf(received ?? new Map(), "etcd_snap_db_save_total_duration_seconds_count")).toBeGreaterThan(0);
  });

  test("W-18: a watch continues when its member installs a snapshot, and misses nothing", async () => {
    const follower = await cluster.follower();
    const session = new EtcdctlSession([follower.endpoint], "watch", "--prefix", "seen/");
    const client = cluster.client(await cluster.leader());
    // Puts before the watch has started have no effect.
    for (let i = 0; !session.output.includes("before"); i++) {
      await client.put("seen/before", `${i}`);
      await sleep(50);
    }
    follower.signal("SIGSTOP");
    const others = cluster.others(follower);
    for (let i = 0; i < 20; i++) await client.put(`seen/${i}`, "away");
    await load.atFullSpeed(cutAnew(others));
    const stopConnecting = connecting(follower);
    follower.signal("SIGCONT");
    await follower.logged(APPLIED);
    await client.put("seen/after", "the snapshot");
    const output = await session.until("seen/after", 60_000);
    const { tried, errors } = await stopConnecting();
    expect(errors).toEqual([]);
    // How many depends on the load of the machine.
    expect(tried).toBeGreaterThan(1);
    await session.stop();
    const seen = [...output.matchAll(/^seen\/(\d+)$/gm)].map(([, i]) => Number(i));
    expect(seen).toEqual(Array.from({ length: 20 }, (_, i) => i));
    await cluster.ready([follower]);
  });

  test("the log stays within its limits over restarts of all members", async () => {
    await cluster.restart();
    await load.progress(100);
    await check();
  });

  test("a follower that is killed repeatedly while it installs a snapshot always starts, and catches up", async () => {
    const follower = await cluster.follower();
    const others = cluster.others(follower);
    const count = (text: string): number => others.flatMap(({ log }) => log.split(`"${text}`).slice(1)).length;
    const sent = (): number => count("sent database snapshot");
    const isSending = (): boolean => count("sending database") > sent() + count("failed to send database");
    await follower.kill();
    for (const moment of effort<(number | "sent")[]>([0, 40, "sent"], [0, 20, 40, 60, 80, "sent", 120, 140])) {
      await fillUntilCut(cluster, others);
      const before = sent();
      follower.start();
      await follower.logged("receiving database snapshot");
      // From the first byte of the file to the restart. On a slow machine, only a round that waits gets past the last byte.
      if (moment === "sent") await until("the snapshot is sent", () => sent() > before);
      else await sleep(moment);
      await follower.kill();
      await until("the leader knows the outcome", () => !isSending());
      if (sent() === before) continue;
      // The leader keeps its log for a follower that has received a snapshot, until the follower has caught up.
      await cluster.start([follower]);
      await load.progress(100);
      await check();
      await follower.kill();
    }
    await cluster.start([follower]);
    await load.progress(100);
    await check();
    expect(others.map(({ log }) => log).join()).toContain('"format":"segments"');
    const left = await readdir(join(follower.dataDir, "member"));
    expect(left.filter((name) => !/^(history|snap|state|wal|lock.*)$/.test(name))).toEqual([]);
  });
});
