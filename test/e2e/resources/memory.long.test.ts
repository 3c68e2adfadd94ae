import { describe, expect, onTestFinished, test, vi } from "vitest";
import { AlarmRequestAlarmAction, type RequestOp } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ApiClient, ServiceError } from "../../support/client.ts";
import { quorate } from "../../support/cluster.ts";
import { startForTest } from "../../support/fixtures.ts";
import { addMember } from "../../support/reconfigure.ts";
import { compactAll, outcomeOf, putOp } from "../../support/requests.ts";
import { until } from "../../support/until.ts";

const WRITERS = 8;
const NO_SPACE = "etcdserver: mvcc: database space exceeded";

/** The keys are long, so that fewer of them take the same memory and the test is quick. */
const KEY_BYTES = 1_000;

function longKeys(prefix: string, first: number, keyBytes = KEY_BYTES): RequestOp[] {
  return Array.from({ length: 128 }, (_, i) => putOp(prefix + String(first + i).padStart(keyBytes - 1, "0")));
}

/** Puts keys without values, 128 per transaction, until a put is refused. Returns the number of successful ones. */
async function fill(client: ApiClient, prefix: string): Promise<number> {
  let next = 0;
  let done = 0;
  let refusal: string | undefined;
  const write = async (): Promise<void> => {
    while (refusal === undefined) {
      const first = next;
      next += 128;
      const success = longKeys(prefix, first);
      try {
        await client.unary(rpcs.KVTxn, { success }, { timeoutMs: 30_000 });
        done += 128;
      } catch (error) {
        refusal = (error as ServiceError).details;
      }
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
  expect(refusal).toBe(NO_SPACE);
  return done;
}

async function disarmAll(client: ApiClient): Promise<void> {
  const { alarms } = await client.unary(rpcs.MaintenanceAlarm, {});
  for (const alarm of alarms) {
    await client.unary(rpcs.MaintenanceAlarm, { action: AlarmRequestAlarmAction.DEACTIVATE, ...alarm });
  }
}

describe("keys that would exhaust a member's memory", () => {
  test("are refused; reads, a restart and deleting all keys work; then there is room again", async () => {
    // With this heap, a few ten thousand long keys reach the limit.
    const cluster = await startForTest(1, [], quorate, { NODE_OPTIONS: "--max-old-space-size=256" });
    const client = cluster.client();
    const done = await fill(client, "a");
    expect(done).toBeGreaterThan(60_000);
    expect((await client.status()).errors.join("\n")).toMatch(/^(?=.*alarm:NOSPACE)(?=.*delete keys and compact)/s);
    await cluster.member(0).logged("out of memory, not of disk space");

    await cluster.restart();
    const all = { key: "a", rangeEnd: "b" };
    expect((await client.range({ ...all, countOnly: true }, 30_000)).count).toBeGreaterThanOrEqual(done);
    await client.unary(rpcs.KVDeleteRange, all, { timeoutMs: 60_000 });
    await compactAll(client);
    // The member raises the alarm again until it has room.
    const isWritable = async (): Promise<boolean> => {
      await disarmAll(client);
      return (await outcomeOf(client.put("a", "1"))) === "OK";
    };
    await until("writes are accepted", isWritable, 60_000);
    expect(cluster.member(0).running).toBe(true);
  });
});

test("a learner replays more keys than fit into its memory, if they were compacted", async () => {
  const cluster = await startForTest(1);
  const client = cluster.client();
  vi.stubEnv("NODE_OPTIONS", "--max-old-space-size=96");
  onTestFinished(() => void vi.unstubAllEnvs());
  // With these pauses, the removal is slower than the replay on any machine.
  const extraFlags = ["--compaction-batch-limit=100", "--compaction-sleep-interval=50ms"];
  const learner = await addMember(cluster, "learner", { learner: true, extraFlags });
  await learner.ready(120_000);
  // A new member would get a snapshot instead of the log.
  await learner.kill("SIGTERM");
  for (let round = 0; round < 10; round++) {
    for (let i = 0; i < 8; i++) {
      await client.unary(rpcs.KVTxn, { success: longKeys("a", (round * 8 + i) * 128, 10_000) });
    }
    const { header } = await client.unary(rpcs.KVDeleteRange, { key: "a", rangeEnd: "b" });
    await client.unary(rpcs.KVCompact, { revision: header?.revision ?? 0 });
  }
  learner.start();
  await learner.ready(120_000);
  await client.put("a", "1");
  expect(learner.log).not.toContain("raising the alarm");
});
