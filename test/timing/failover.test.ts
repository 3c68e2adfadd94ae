import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { median } from "../../bench/judge.ts";
import { type Cluster, startCluster } from "../support/cluster.ts";
import { Load } from "../support/load.ts";

describe("a lost leader, with etcd's default timings", () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await startCluster(3);
  });
  afterAll(() => cluster?.destroy());

  async function gapAfter(signal: NodeJS.Signals): Promise<number> {
    const leader = await cluster.leader();
    const others = cluster.others(leader);
    const load = new Load(
      others.map((member) => cluster.client(member)),
      2,
      `failover/${signal}/${performance.now()}`,
    );
    await load.progress(100);
    const since = performance.now();
    await load.atFullSpeed(leader.kill(signal));
    await load.progress(200);
    await load.stop();
    await cluster.start([leader]);
    return load.longestGap(since);
  }

  async function fiveGaps(signal: NodeJS.Signals): Promise<number[]> {
    const gaps: number[] = [];
    for (let round = 0; round < 5; round++) gaps.push(await gapAfter(signal));
    console.log(`failover: longest gap between two acknowledged puts after ${signal}: ${gaps.map(Math.round)} ms`);
    return gaps;
  }

  test("kill -9: writes are accepted again within 2 s", async () => {
    const gaps = await fiveGaps("SIGKILL");
    expect(Math.max(...gaps)).toBeLessThan(2_000);
  });

  test("SIGTERM: the leadership is transferred first, and writes continue within 200 ms", async () => {
    const gaps = await fiveGaps("SIGTERM");
    // The median ignores a single delay of a busy machine, but shows a transfer that has to wait for a timeout.
    expect(median(gaps)).toBeLessThan(200);
    expect(Math.max(...gaps)).toBeLessThan(1_000);
  });
});
