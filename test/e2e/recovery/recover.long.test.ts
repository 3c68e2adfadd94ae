/** What `recover` leaves alone, and what a restore does with alarms. */

import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import { AlarmRequestAlarmAction as Action, AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { type Cluster, quorate } from "../../support/cluster.ts";
import { run } from "../../support/etcdctl.ts";
import { createForTest, directoryForTest, startForTest } from "../../support/fixtures.ts";
import { restoreFlags, succeed } from "../backup/data-moves.ts";

const PATIENT = { timeout: 30_000 };
const at = (cluster: Cluster): string => `--endpoints=127.0.0.1:${cluster.member(0).clientPort}`;

async function snapshotOf(cluster: Cluster): Promise<string> {
  const file = `${directoryForTest()}/saved.db`;
  await succeed(quorate, "snapshot", "save", file, at(cluster));
  return file;
}

test("a key of a lease never gets the value of another owner", async () => {
  const cluster = await startForTest(1);
  const client = cluster.client();
  const [dead, former, live] = [1n, 2n, 3n];
  for (const ID of [dead, former, live]) await client.unary(rpcs.LeaseLeaseGrant, { ID, TTL: 600 });
  const leases = Object.entries({
    a: [dead, live],
    b: [former, live],
    c: [0n, live],
    d: [live, live],
    e: [dead, 0n],
  } as const);
  for (const [key, [lease]] of leases) await client.put(key, "old", { lease });
  const words = ["recover", await snapshotOf(cluster), at(cluster), "--all", "-w", "json"];
  await client.unary(rpcs.LeaseLeaseRevoke, { ID: dead });
  for (const [key, [, lease]] of leases) await client.put(key, "new", { lease });
  const state = async () =>
    (await Promise.all(leases.map(([key]) => client.get(key)))).map(
      (pair) => `${Buffer.from(pair?.value ?? [])} ${pair?.lease}`,
    );

  for (const ofEmptyVariable of [
    ["--prefix="],
    ["--prefix=a"],
    ["--prefix=a/", "--to-revision="],
    ["--prefix=a/", "--to-time= "],
  ]) {
    const refused = await run(quorate, [...words.slice(0, 3), ...ofEmptyVariable, "--yes"]);
    expect(refused).toMatchObject({ stdout: "", stderr: expect.stringMatching(/add --any-prefix|give a value/) });
    expect(refused.code).not.toBe(0);
  }
  const { stdout, stderr } = await succeed(quorate, ...words, "--yes");
  expect(stdout).toBe(
    '{"revision":6,"toBringBack":0,"toSetBack":0,"leaseEnded":1,"held":4,"written":0,"skipped":0,"skippedKeys":[]}\n',
  );
  expect(stderr).toContain('Left out: 4 keys with a living lease: "a", "b", "c", "d"');
  expect(await state()).toEqual(["new 3", "new 3", "new 3", "new 3", "new 0"]);
  await succeed(quorate, ...words, "--yes", "--without-lease");
  expect(await state()).toEqual(["new 3", "new 3", "new 3", "new 3", "old 0"]);
  expect(JSON.parse((await succeed(quorate, ...words)).stdout)).toMatchObject({ held: 4, written: 0 });
});

test("the command that audit prints undoes a deletion, and keeps later edits", async () => {
  const log = `${directoryForTest()}/audit.log`;
  const cluster = await startForTest(1, [`--audit-log=${log}`]);
  const client = cluster.client();
  for (const key of ["it's/a", "it's/b"]) await client.put(key, "old");
  await client.unary(rpcs.KVDeleteRange, { key: "i", rangeEnd: "j" });
  await client.put("it's/b", "new");
  const advice = async () => /quorate recover ARCHIVE-URL (.*)/.exec((await run(quorate, ["audit", log])).stderr)?.[1];
  await expect.poll(advice, PATIENT).toBeDefined();
  await succeed(
    "sh",
    "-c",
    `"$0" recover "$@" ${await advice()} --yes`,
    quorate,
    await snapshotOf(cluster),
    at(cluster),
  );
  expect((await succeed(quorate, "get", "--prefix", "i", "--print-value-only", at(cluster))).stdout).toBe("old\nnew\n");
});

test.each(["the same", "another"])(
  "a restored member with %s id clears only the NOSPACE of old members",
  async (id) => {
    const old = await startForTest(1);
    const memberID = (await old.client().status()).header?.memberId ?? 0n;
    const staying = [
      { memberID: 0n, alarm: AlarmType.NOSPACE },
      { memberID: 7n, alarm: AlarmType.CORRUPT },
    ];
    for (const alarm of [
      { memberID, alarm: AlarmType.NOSPACE },
      { memberID: 7n, alarm: AlarmType.NOSPACE },
      ...staying,
    ]) {
      await old.client().unary(rpcs.MaintenanceAlarm, { ...alarm, action: Action.ACTIVATE });
    }
    const file = await snapshotOf(old);
    await old.member(0).kill("SIGTERM");
    rmSync(old.member(0).dataDir, { recursive: true });
    const cluster = id === "another" ? await createForTest(1) : old;
    await succeed(quorate, "restore", file, ...restoreFlags(cluster.member(0)));
    await cluster.start();
    await expect
      .poll(async () => (await cluster.client().unary(rpcs.MaintenanceAlarm, {})).alarms, PATIENT)
      .toEqual(staying);
  },
);
