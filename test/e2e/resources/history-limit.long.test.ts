/** --auto-compaction-before-quota with real members. */
import { expect, test, vi } from "vitest";
import { AlarmRequestAlarmAction } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ApiClient } from "../../support/client.ts";
import { type MemberProcess, quorate } from "../../support/cluster.ts";
import { etcdBinary, run } from "../../support/etcdctl.ts";
import { startForTest } from "../../support/fixtures.ts";
import { metricsOf, sumOf } from "../../support/metrics.ts";
import { createRandom } from "../../support/random.ts";
import { until } from "../../support/until.ts";
import { startWatch } from "../../support/watching.ts";

vi.setConfig({ testTimeout: 180_000 });

const SETTING = "--auto-compaction-before-quota";
const QUOTA_BYTES = 1 << 20;
const QUOTA = `--quota-backend-bytes=${QUOTA_BYTES}`;
const VALUE_BYTES = 20_000;
/** The number of values that fill the quota. */
const FULL = Math.floor(QUOTA_BYTES / VALUE_BYTES);
const COMPACTED = "compacted the oldest history to stay within a quota";
const RAISED = "raising the alarm NOSPACE";
const NEVER_LEADS = ["--election-timeout=50000", "--initial-election-tick-advance=false"];

const random = createRandom(1);
/** It cannot be compressed. */
const VALUE = String.fromCharCode(...Array.from({ length: VALUE_BYTES }, () => 33 + random.below(90)));

const linesOf = ({ log }: MemberProcess, text: string): string[] =>
  log.split("\n").filter((line) => line.includes(text));
const alarmsOf = async (client: ApiClient) =>
  (await client.unary(rpcs.MaintenanceAlarm, { action: AlarmRequestAlarmAction.GET })).alarms;

async function put(client: ApiClient, count: number, keyOf: (i: number) => string): Promise<void> {
  for (let i = 0; i < count; i++) await client.put(keyOf(i), VALUE);
}

async function keptRevisions(member: MemberProcess): Promise<number> {
  const metrics = await metricsOf(member);
  return (
    sumOf(metrics, "etcd_debugging_mvcc_current_revision") - sumOf(metrics, "etcd_debugging_mvcc_compact_revision")
  );
}

test("a member takes twenty times its quota in overwrites, loses no event, and keeps the history that fits", async () => {
  const cluster = await startForTest(1, [QUOTA, SETTING]);
  const [member, client] = [cluster.member(0), cluster.client()];
  const watch = startWatch(client, { key: "k", rangeEnd: "l" });
  await watch.until(() => watch.responses.length > 0);
  const keys = Array.from({ length: 5 }, (_, i) => `k${i}`);
  for (let round = 1; round <= 4 * FULL; round++) {
    await Promise.all(keys.map((key) => client.put(key, VALUE)));
    await watch.until(() => watch.events.length === round * keys.length);
  }
  expect(watch.ended).toEqual([]);
  watch.close();
  expect(linesOf(member, RAISED)).toEqual([]);
  expect(linesOf(member, COMPACTED)[0]).toContain('"quota":"disk"');
  expect(await keptRevisions(member)).toBeGreaterThan(FULL * 0.4);
});

test("writers that together exceed the free room wait, and raise no alarm", async () => {
  const cluster = await startForTest(1, [QUOTA, SETTING]);
  await Promise.all(Array.from({ length: FULL }, () => put(cluster.client(), 4, () => "k")));
  expect(linesOf(cluster.member(0), RAISED)).toEqual([]);
});

test("without the setting, the log and the doctor name it and the share of the history; with it, the alarm ends", async () => {
  const cluster = await startForTest(1, [QUOTA]);
  const [member, client] = [cluster.member(0), cluster.client()];
  const advice = new RegExp(`"history-percent":9\\d,"advice":"set ${SETTING}`);
  await put(client, FULL * 0.85, () => "k");
  await member.logged("a quota is nearly full");
  expect(linesOf(member, "a quota is nearly full")).toEqual([expect.stringMatching(advice)]);
  await expect(put(client, FULL, () => "k")).rejects.toThrow("database space exceeded");
  await member.logged(RAISED);
  expect(linesOf(member, RAISED)).toEqual([expect.stringMatching(advice)]);
  const { stdout } = await run(quorate, ["doctor", `--endpoints=${member.endpoint}`, "--write-out=json"]);
  expect(stdout).toMatch(new RegExp(`9\\d % of that is history. With ${SETTING}`));
  expect(await client.get("k", { revision: 2 })).toBeDefined();

  await member.kill("SIGTERM");
  const restarted = cluster.replace(member, member.variant([SETTING]));
  await cluster.start([restarted]);
  await until(async () => (await alarmsOf(cluster.client())).length === 0);
  expect(await keptRevisions(restarted)).toBeGreaterThan(FULL / 2);
  await cluster.client().put("k", VALUE);
});

test("current data that fills the quota is not compacted for nothing, and a delete ends its alarm", async () => {
  const cluster = await startForTest(1, [QUOTA, SETTING]);
  const [member, client] = [cluster.member(0), cluster.client()];
  await expect(put(client, 2 * FULL, (i) => `k${i}`)).rejects.toThrow("database space exceeded");
  await member.logged(RAISED);
  expect(linesOf(member, RAISED)[0]).toContain('"history-percent":0');
  expect(linesOf(member, COMPACTED)).toEqual([]);
  await client.unary(rpcs.KVDeleteRange, { key: "k", rangeEnd: "k5" });
  await until(async () => (await alarmsOf(client)).length === 0);
  await client.put("k", VALUE);
});

test("the alarm for a write that is too large ends, although the store does not change", async () => {
  const cluster = await startForTest(1, [QUOTA, SETTING]);
  const [member, client] = [cluster.member(0), cluster.client()];
  await put(client, 44, (i) => `k${i}`);
  await put(client, 4, () => "k0");
  await expect(client.put("large", VALUE.repeat(10))).rejects.toThrow("database space exceeded");
  await member.logged(RAISED);
  await until(async () => (await alarmsOf(client)).length === 0);
  await client.put("k0", VALUE);
});

test("a follower with a smaller quota compacts, even if the leader runs etcd", async () => {
  const flags = ({ name }: { name: string }) => (name === "m2" ? [...NEVER_LEADS, QUOTA, SETTING] : []);
  const cluster = await startForTest(2, flags, [etcdBinary, quorate]);
  await put(cluster.client(cluster.member(1)), 3 * FULL, () => "k");
  expect(linesOf(cluster.member(1), RAISED)).toEqual([]);
  await expect(cluster.client(cluster.member(0)).get("k", { revision: 2 })).rejects.toThrow("has been compacted");
});

test("deleted keys do not fill the memory quota", async () => {
  // The memory quota is 9 MiB, and the keys take 12 MB.
  const cluster = await startForTest(1, [SETTING], quorate, { NODE_OPTIONS: "--max-old-space-size=64" });
  const [member, client] = [cluster.member(0), cluster.client()];
  for (let i = 0; i < 60; i++) {
    const key = String(i).padEnd(200_000, "k");
    await client.put(key, "");
    await client.unary(rpcs.KVDeleteRange, { key });
  }
  expect(linesOf(member, RAISED)).toEqual([]);
  expect(linesOf(member, COMPACTED)[0]).toContain('"quota":"memory"');
  expect(await keptRevisions(member)).toBeGreaterThan(40);
});
