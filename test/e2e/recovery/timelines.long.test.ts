import { cp, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { decode } from "../../../proto/codec.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { type Cluster, type MemberProcess, quorate } from "../../support/cluster.ts";
import { etcdBinary, run } from "../../support/etcdctl.ts";
import { createForTest, startForTest } from "../../support/fixtures.ts";
import { metricsOf } from "../../support/metrics.ts";
import { restore, succeed } from "../backup/data-moves.ts";
import { readiness } from "../membership/join-cluster.ts";

const ID = /^[0-9a-f]{16}$/;
const PATIENT = { timeout: 60_000 };
const OTHER = "has another history";
const YIELDED = /has continued without this member/;

const filesOf = ({ dataDir }: MemberProcess): string[] =>
  ["member", "member/wal"].map((folder) => join(dataDir, folder, "history"));
const stop = (members: readonly MemberProcess[]) => Promise.all(members.map((member) => member.kill("SIGTERM")));

/** The different claims of these members. */
async function claimsOf(members: readonly MemberProcess[]): Promise<string> {
  const all = await Promise.all(members.map(metricsOf));
  return [...new Set(all.map((metrics) => metrics.get("quorate_history_keys")?.[0]?.labels["history"]))].join();
}

async function keysAt(cluster: Cluster, member: MemberProcess): Promise<string[]> {
  return (await cluster.client(member).range({ key: "\0", rangeEnd: "\0" })).kvs.map(
    (pair) => decode(KeyValue, pair).key,
  );
}

test.each([true, false])(
  "an old volume is left out of a new bootstrap, and either can continue (with id: %s)",
  async (hasId) => {
    const cluster = await startForTest(3, ["--heal"]);
    const old = cluster.member(0);
    const emptied = cluster.others(old);
    // The old volume has a higher revision than the new cluster will get.
    for (const value of ["0", "1"]) await cluster.client(old).put("old", value);
    const oldText = hasId ? `timeline ${await claimsOf(cluster.members)} (founded` : "a timeline without an id";
    await stop(cluster.members);
    if (!hasId) for (const file of filesOf(old)) await rm(file);
    for (const { dataDir } of emptied) await rm(dataDir, { recursive: true });
    await cluster.start(emptied);
    const fresh = cluster.member(1);
    await cluster.client(fresh).put("new", "1");
    const newId = await claimsOf(emptied);
    const expectBoth = (text: string, advice = "Choose one timeline"): void => {
      for (const part of [oldText, `timeline ${newId} (founded`, "with 1 key", advice]) {
        expect(text.replaceAll(/\s+/g, " ")).toContain(part);
      }
    };

    old.start();
    // Without an id, the member cannot tell a rival from its own cluster, and only exchanges no data with it.
    if (hasId) await readiness(old, YIELDED);
    for (const member of hasId ? [] : [old, fresh]) {
      await member.logged(OTHER);
      expectBoth(member.log);
      expectBoth((await run(quorate, ["doctor", `--endpoints=${member.endpoint}`])).stdout, "Next step");
    }
    const { stdout } = await run(quorate, [
      "doctor",
      "-w",
      "json",
      `--endpoints=${cluster.members.map(({ endpoint }) => endpoint)}`,
    ]);
    // The cluster of the empty members must not replace the data.
    expect(JSON.parse(stdout).problems[0].step?.run).toEqual(
      hasId ? { machine: old.name, command: "restore" } : undefined,
    );
    expect(await keysAt(cluster, fresh)).toEqual(["new"]);
    const read = await run(quorate, [
      "get",
      "old",
      "--consistency=s",
      "--command-timeout=1s",
      `--endpoints=${old.endpoint}`,
    ]);
    expect([read.code, read.stdout]).toEqual([1, ""]);
    await stop(cluster.members);
    const inspected = await run(quorate, ["inspect", ...cluster.members.map(({ dataDir }) => dataDir)]);
    expectBoth(inspected.stdout, hasId ? `${old.dataDir} has the most recent data` : "Choose one timeline");

    await cluster.start(emptied);
    const aside = `${old.dataDir}.old`;
    await rename(old.dataDir, aside);
    const healed = cluster.replace(old, old.variant(["--initial-cluster-state=existing"]));
    await cluster.start([healed]);
    expect([await keysAt(cluster, healed), await claimsOf(cluster.members)]).toEqual([["new"], newId]);
    await stop(cluster.members);

    const forced = cluster.replace(healed, old.variant([`--data-dir=${aside}`, "--force-new-cluster"]));
    await cluster.start([forced]);
    const stopped = emptied.map(({ dataDir }) => dataDir);
    for (const directory of stopped) await cp(directory, `${directory}.copy`, { recursive: true });
    // Members that it has removed yield if they start beside it.
    for (const member of emptied) member.start();
    for (const member of emptied) await readiness(member, YIELDED);
    await stop(cluster.members);

    // It does not stop them if they already run, and does not serve beside them.
    for (const directory of stopped) {
      await rm(directory, { recursive: true });
      await rename(`${directory}.copy`, directory);
    }
    await cluster.start(emptied);
    const returned = cluster.replace(forced, old.variant([`--data-dir=${aside}`]));
    returned.start();
    await readiness(returned, YIELDED);
    await expect(keysAt(cluster, returned)).rejects.toThrow();
    expect(await keysAt(cluster, fresh)).toEqual(["new"]);
  },
);

test("separately restored members agree on an id, and on another one at the next restore of that file", async () => {
  const cluster = await startForTest(3);
  const old = cluster.member(0);
  const backup = join(cluster.directory, "backup.db");
  await cluster.client(old).put("saved", "1");
  await succeed(quorate, "snapshot", "save", backup, `--endpoints=${old.endpoint}`);
  for (const members of [cluster.members, cluster.others(old)]) {
    await stop(cluster.members);
    for (const member of members) {
      await rm(member.dataDir, { recursive: true });
      await restore(backup, member);
    }
    await cluster.start(members);
  }
  old.start();
  await old.logged(`serves the timeline ${await claimsOf(cluster.others(old))}`);
});

test("members that have lost the id learn it again, and a cluster without one gets one", async () => {
  const cluster = await startForTest(3);
  const id = await claimsOf(cluster.members);
  const keeper = cluster.member(0);
  await stop(cluster.members);
  for (const file of cluster.others(keeper).flatMap(filesOf)) await writeFile(file, "damaged");
  await cluster.start(cluster.others(keeper));
  expect(await claimsOf(cluster.others(keeper))).toBe("unnamed");
  await cluster.start([keeper]);
  await expect.poll(() => claimsOf(cluster.members), PATIENT).toBe(id);

  await stop(cluster.members);
  for (const file of cluster.members.flatMap(filesOf)) await rm(file);
  await cluster.start();
  await expect.poll(() => claimsOf(cluster.members), PATIENT).toMatch(ID);
  expect(await claimsOf(cluster.members)).not.toBe(id);
});

test("an etcd applies the entry with the id, and learns the id when it is adopted", async () => {
  const cluster = await createForTest(3, [], [etcdBinary, quorate, quorate]);
  const etcd = cluster.member(0);
  await cluster.start(cluster.others(etcd));
  const id = await claimsOf(cluster.others(etcd));
  expect(id).toMatch(ID);
  await cluster.start([etcd]);
  await cluster.client(etcd).put("key", "1");
  await stop([etcd]);
  await cluster.start([cluster.replace(etcd, etcd.variant(["--adopt-etcd"], quorate))]);
  expect(await claimsOf(cluster.members)).toBe(id);
});
