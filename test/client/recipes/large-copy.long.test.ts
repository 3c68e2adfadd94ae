import { expect, onTestFinished, test } from "vitest";
import { connect, put } from "../../../src/client/exports.ts";
import { collectGarbage } from "../../support/garbage.ts";
import { ownCluster } from "../clusters.ts";

const KEYS = 100_000;
const BATCH = 125;
const MIB = 1 << 20;

async function usedBytes() {
  await collectGarbage();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

test("a copy of 100,000 keys loads in pages, and its memory stays flat over a million changes", async ({
  annotate,
}) => {
  const { endpoints } = await ownCluster(1);
  const db = connect({ endpoints, timeoutMs: 60_000 });
  onTestFinished(() => db.close());
  const textOf = (round: number) => String(round).padEnd(50, ".");
  const writeAll = async (round: number) => {
    const write = (batch: number) => {
      const puts = Array.from({ length: BATCH }, (_, at) => put(`k/${batch * BATCH + at}`, textOf(round)));
      return db
        .transaction()
        .do(...puts)
        .commit();
    };
    for (let batch = 0; batch < KEYS / BATCH; batch += 4) await Promise.all([0, 1, 2, 3].map((n) => write(batch + n)));
  };
  await writeAll(0);

  let changes = 0;
  const copy = await db.liveCopy({ prefix: "k/" }, { onChange: ({ length }) => (changes += length) });
  expect(copy.size).toBe(KEYS);
  const metrics = await (await fetch(`http://${endpoints[0]}/metrics`)).text();
  expect(Number(/^grpc_server_started_total\{.*"Range".*\} (\d+)$/m.exec(metrics)?.[1])).toBeGreaterThanOrEqual(100);

  const used: number[] = [];
  for (let round = 1; round <= 10; round++) {
    await writeAll(round);
    await expect.poll(() => changes, { timeout: 60_000 }).toBe(round * KEYS);
    used.push((await usedBytes()) / MIB);
  }
  await annotate(`MiB after each 100,000 changes: ${used.map(Math.round).join(", ")}`);
  expect(Math.max(...used) - (used[0] as number)).toBeLessThan(5);
  expect(copy.pairs().filter(({ value }) => value === textOf(10))).toHaveLength(KEYS);
});
