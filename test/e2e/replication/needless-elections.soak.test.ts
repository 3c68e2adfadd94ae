import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { quorate } from "../../support/cluster.ts";
import { startForTest } from "../../support/fixtures.ts";
import { inParallel } from "../../support/harness.ts";
import { callQuickly, connectQuickly } from "../../support/quick-client/calls.ts";
import { createRandom } from "../../support/random.ts";

/** The duration of each test. */
const DURATION_MS = 60_000 * Number(process.env["FAULTLESS_MINUTES"] || 2);
const COMPACTING = ["--auto-compaction-mode=periodic", "--auto-compaction-retention=30s"];
const SLOW_SYNCS = { NODE_OPTIONS: `--import=${new URL("../../support/slow-syncs.mjs", import.meta.url)}` };
const KEYS = 10_000;

/** Each writer puts without a pause. With grpc-js, this process would be at its limit while the members are nearly idle. */
async function writeUntil(end: number, endpoint: string, writers: number): Promise<void> {
  const connection = await connectQuickly(endpoint, undefined);
  onTestFinished(() => connection.close());
  const random = createRandom(1);
  await inParallel(writers, async () => {
    while (performance.now() < end) {
      await callQuickly(connection, rpcs.KVPut, { key: `k${random.below(KEYS)}`, value: randomBytes(256) });
    }
  });
}

/** The process ends with this one, however that ends. */
function occupyCore(): void {
  const child = spawn("sh", ["-c", "while kill -0 $PPID; do :; done"], { stdio: "ignore" });
  onTestFinished(() => void child.kill());
}

test.each([
  { state: "is idle", writers: 0 },
  { state: "is under full load", writers: 200 },
  { state: "shares its cores", writers: 1, busyProcesses: 10 },
  { state: "has slow syncs", writers: 10, env: SLOW_SYNCS },
])(
  "a cluster that $state keeps its leader, and fails no put",
  { timeout: DURATION_MS + 120_000 },
  async ({ writers, busyProcesses = 0, env }) => {
    const cluster = await startForTest(3, COMPACTING, quorate, env);
    const term = async (): Promise<number> => (await cluster.client(await cluster.leader()).status()).raftTerm;
    const first = await term();
    for (let i = 0; i < busyProcesses; i++) occupyCore();
    const end = performance.now() + DURATION_MS;
    await Promise.all([sleep(DURATION_MS), ...cluster.endpoints.map((endpoint) => writeUntil(end, endpoint, writers))]);
    expect(await term()).toBe(first);
  },
);
