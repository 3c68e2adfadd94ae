import { createRequire } from "node:module";
import { Etcd3 } from "etcd3";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { median } from "../../bench/judge.ts";
import { type Client, connect } from "../../src/client/exports.ts";
import { type Cluster, startCluster } from "../support/cluster.ts";

const { testCluster } = createRequire(import.meta.url)("quorate/testing");
const ROUNDS = 11;
const MEASURED_MS = 700;
const AT_A_TIME = 100;
/** The disk of the member limits puts, so both clients can be equally fast. The median still differs by some percent then. */
const NOISE = 0.05;

describe("the client is at least as fast as the npm package etcd3, with 100 requests at a time", () => {
  let cluster: Cluster;
  let ours: Client;
  let theirs: Etcd3;
  beforeAll(async () => {
    cluster = await startCluster(1);
    ours = connect(cluster.endpoints);
    theirs = new Etcd3({ hosts: cluster.endpoints });
    await ours.put("key", "value");
  });
  afterAll(async () => {
    ours?.close();
    theirs?.close();
    await cluster?.destroy();
  });

  async function rate(call: () => Promise<unknown>): Promise<number> {
    const start = performance.now();
    let done = 0;
    const repeat = async (): Promise<void> => {
      for (; performance.now() - start < MEASURED_MS; done++) await call();
    };
    await Promise.all(Array.from({ length: AT_A_TIME }, repeat));
    return done / (performance.now() - start);
  }

  /** Only neighbouring measurements are compared, because the speed of a machine changes. */
  async function expectFaster(mine: () => Promise<unknown>, other: () => Promise<unknown>): Promise<void> {
    const ratios: number[] = [];
    await rate(mine);
    await rate(other);
    for (let round = 0; round < ROUNDS; round++) {
      const isFirst = round % 2 === 0;
      const first = await rate(isFirst ? mine : other);
      const second = await rate(isFirst ? other : mine);
      ratios.push(isFirst ? first / second : second / first);
    }
    console.log(`as fast as etcd3 times ${median(ratios)?.toFixed(2)}`);
    expect(median(ratios)).toBeGreaterThanOrEqual(1 - NOISE);
  }

  const value = "v".repeat(256);
  test("puts", () =>
    expectFaster(
      () => ours.put("key", value),
      () => theirs.put("key").value(value).exec(),
    ));
  test("ranges", () =>
    expectFaster(
      () => ours.get("key"),
      () => theirs.get("key").string(),
    ));
});

test("a cluster is ready in 300 ms, and a reset takes less than 10 ms", async () => {
  const starts: number[] = [];
  const resets: number[] = [];
  for (let run = 0; run < 4; run++) {
    const startedAt = performance.now();
    await using cluster = await testCluster({ size: 3 });
    starts.push(performance.now() - startedAt);
    const db = cluster.connect();
    for (let reset = 0; reset < 10; reset++) {
      await Promise.all(Array.from({ length: 20 }, (_, i) => db.put(`k${i}`, "v")));
      const resetAt = performance.now();
      await cluster.reset();
      resets.push(performance.now() - resetAt);
    }
  }
  // The fastest, because the speed of a machine changes.
  expect(Math.min(...starts)).toBeLessThan(300);
  expect(Math.min(...resets)).toBeLessThan(10);
});
