/** Data that etcdutl has restored is not in the log. It must reach new members, and a majority without it must not destroy it. */

import { rm } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { Compare } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { type Cluster, type MemberProcess, quorate, startAll } from "../../support/cluster.ts";
import { etcdBinary, etcdctl, run, tryEtcdctl } from "../../support/etcdctl.ts";
import { createForTest, startForTest } from "../../support/fixtures.ts";
import { addMember, NOT_STRICT, patiently } from "../../support/reconfigure.ts";
import { putOp } from "../../support/requests.ts";
import { until } from "../../support/until.ts";
import { restoreFlags, succeed } from "./data-moves.ts";

const KEYS = ["key1", "key2", "key3"];

/** Returns a cluster that has not started. Only its first member has the restored data. */
async function restored(members: number, ...flags: string[]): Promise<Cluster> {
  const source = await startForTest(1, [], etcdBinary);
  const cluster = await createForTest(members, ["--adopt-etcd", ...flags]);
  for (const key of KEYS) await etcdctl(source.endpoints, "put", key, "restored");
  const backup = join(source.directory, "backup.db");
  await etcdctl(source.endpoints, "snapshot", "save", backup);
  await succeed("etcdutl", "snapshot", "restore", backup, ...restoreFlags(cluster.member(0)));
  return cluster;
}

const keysAt = async ({ endpoint }: MemberProcess): Promise<string[]> =>
  (await patiently([endpoint], "get", "--prefix", "key", "--keys-only")).split("\n").filter(Boolean);

const heal = (member: MemberProcess, from: MemberProcess, ...flags: string[]) =>
  run(quorate, ["heal", ...member.flags, `--endpoints=http://${from.endpoint}`, ...flags]);

/** Starts the member without its state store. Returns its log. */
async function startWithoutStore(member: MemberProcess): Promise<string> {
  await member.kill("SIGTERM");
  await rm(join(member.dataDir, "member", "state"), { recursive: true });
  return await member.failToStart();
}

describe("data that etcdutl has restored", () => {
  test("reaches new members of Quorate and of etcd, and is not replaced by an empty store", async () => {
    const cluster = await startAll(await restored(1, NOT_STRICT));
    for (const [name, binary] of [
      ["second", quorate],
      ["third", etcdBinary],
    ] as const) {
      const member = await addMember(cluster, name, { binary });
      expect(await keysAt(member)).toEqual(KEYS);
    }
    expect(await startWithoutStore(cluster.member(0))).toContain("quorate heal");
  });

  test("survives a majority that lacks it, if the operator follows the messages", async () => {
    const cluster = await restored(3, "--corrupt-check-time=1s");
    const [full, ...empty] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
    await cluster.start(empty);
    // These succeed only where the key is missing, so the members without the data reach the higher revision.
    for (let round = 0; round < 6; round++) {
      await cluster.client(empty[0]).unary(rpcs.KVTxn, {
        compare: [Compare.create({ key: "key1", targetUnion: { kind: "version", value: 0 } })],
        success: [putOp("default")],
      });
    }
    await cluster.start([full]);
    const alarms = async (): Promise<string> => (await tryEtcdctl([full.endpoint], "alarm", "list")).stdout.trim();
    await until("the alarm is raised", async () => (await alarms()) !== "");
    expect(await alarms()).toBe("alarm:CORRUPT");
    expect(cluster.members.map(({ log }) => log).join()).toMatch(/m1 \(\w+\) has MORE data/);
    const backup = join(cluster.directory, "full.db");
    await etcdctl([full.endpoint], "snapshot", "save", backup);
    expect(JSON.parse((await run(quorate, ["status", "-w", "json", backup])).stdout)).toMatchObject({ totalKey: 3 });

    await full.kill("SIGTERM");
    const refused = await heal(full, empty[0]);
    expect(refused.code).toBe(1);
    expect(refused.stdout).toMatch(/this member has MORE keys: this member has 3 keys .* the other one 1 key/);
    await cluster.start([full]);

    for (const member of empty) {
      await member.kill("SIGTERM");
      const { code, stdout, stderr } = await heal(member, full);
      expect([code, stdout + stderr]).toEqual([1, expect.stringContaining("may have data that the other one lacks")]);
      expect(await heal(member, full, "--discard-own-data")).toMatchObject({ code: 0 });
      await cluster.start([member]);
    }
    await patiently([full.endpoint], "alarm", "disarm");
    for (const member of cluster.members) expect(await keysAt(member)).toEqual(KEYS);
    // The log of this member leads to a state without the keys. It is complete, unless the cluster wrote an entry while the member
    // was down: the log then restarted after the copied state.
    const refusal = /the log cannot replace it|it begins at entry \d+, and the state store is missing/;
    expect(await startWithoutStore(empty[0])).toMatch(refusal);
  });
});
