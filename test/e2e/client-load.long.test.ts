import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { connect, type RequestError } from "../../src/client/exports.ts";
import { root } from "../support/cluster.ts";
import { startForTest } from "../support/fixtures.ts";

test("100,000 puts without await succeed in a heap of 256 MiB, and keep a lease alive", async () => {
  const cluster = await startForTest(1);
  const program = [join(root, "test/client/burst.mjs"), "quorate/client", ...cluster.endpoints];
  const { stdout } = await promisify(execFile)(process.execPath, ["--max-old-space-size=256", ...program], {
    timeout: 280_000,
  });
  console.log(stdout);
  const cost = JSON.parse(stdout);
  expect(cost).toMatchObject({ stored: 100_000, isLeaseLost: false });
}, 300_000);

test("members that restart one after the other fail no request, and no put is applied twice", async () => {
  const cluster = await startForTest(3);
  const clients = Array.from({ length: 6 }, () => connect({ endpoints: cluster.endpoints, timeoutMs: 60_000 }));
  for (const client of clients) onTestFinished(() => client.close());
  let isRestarting = true;
  const failures: string[] = [];
  const writers = [...clients, ...clients, ...clients].map(async (db, writer) => {
    let puts = 0;
    for (; isRestarting; puts++) {
      await db.put(`${writer}`, "v").catch((error: RequestError) => failures.push(`put: ${error}`));
      await db.get(`${writer}`).catch((error: unknown) => failures.push(`get: ${error}`));
    }
    return { puts, version: (await db.get(`${writer}`))?.version ?? 0 };
  });
  try {
    for (const member of cluster.members) await cluster.restart([member], "SIGTERM");
  } finally {
    isRestarting = false;
  }
  const results = await Promise.all(writers);
  console.log(`${results.reduce((sum, { puts }) => sum + puts, 0)} pairs of put and get`);
  expect(failures).toEqual([]);
  expect(results.filter(({ puts, version }) => version !== puts)).toEqual([]);
});
