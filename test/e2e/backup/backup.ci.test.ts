/** Moves data between Quorate and etcd, with the tools of both, and checks that nothing is lost or changed. */

import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { AlarmRequestAlarmAction as Action, AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ApiClient } from "../../support/client.ts";
import { type Cluster, type MemberProcess, quorate, startAll, startCluster } from "../../support/cluster.ts";
import { effort } from "../../support/effort.ts";
import { etcdBinary, etcdctl, run } from "../../support/etcdctl.ts";
import { createForTest, startForTest } from "../../support/fixtures.ts";
import { Load } from "../../support/load.ts";
import { addMember, NOT_STRICT } from "../../support/reconfigure.ts";
import { ALL_KEYS, PATIENCE } from "../../support/requests.ts";
import { until } from "../../support/until.ts";
import {
  addUsers,
  contentOf,
  databaseOf,
  digestOf,
  expectChecked,
  load,
  restore,
  restoreFlags,
  succeed,
  usersOf,
} from "./data-moves.ts";

/** Starts the members, and returns a client of the first. */
const serving = async (cluster: Cluster): Promise<ApiClient> => (await startAll(cluster)).client();

describe("from Quorate to etcd", () => {
  test("N-6, N-7, N-9: snapshot save, snapshot status, snapshot restore: etcd has every key, every lease and the same hash", async () => {
    const cluster = await startForTest(3);
    const client = cluster.client();
    await load(client);
    const known = await contentOf(client);
    expect(known.kvs.length).toBeGreaterThan(80);
    await until("members that have applied the same entries return the same Hash", async () => {
      const answers = await Promise.all(cluster.clients.map((each) => each.unary(rpcs.MaintenanceHash, {}, PATIENCE)));
      return new Set(answers.map(({ hash }) => hash)).size === 1;
    });
    const file = join(cluster.directory, "saved.db");
    await etcdctl(cluster.endpoints.slice(1, 2), "snapshot", "save", file);
    const status = JSON.parse((await succeed("etcdutl", "snapshot", "status", file, "--write-out=json")).stdout);
    expect(status.revision).toBe(known.revision);

    const there = await createForTest(1, [], etcdBinary);
    await succeed("etcdutl", "snapshot", "restore", file, ...restoreFlags(there.member(0)));
    expect(await contentOf(await serving(there))).toEqual(known);

    // And back, from the data of etcd.
    await there.member(0).kill("SIGTERM");
    const back = await createForTest(1);
    await restore(databaseOf(there.member(0)), back.member(0), "--skip-hash-check");
    expect(await contentOf(await serving(back))).toEqual(known);
  });

  test("N-7: a stop ends a snapshot whose client does not read, and a canceled snapshot leaves nothing behind", async () => {
    const cluster = await startForTest(1);
    const member = cluster.member(0);
    const client = cluster.client(member);
    for (let i = 0; i < 40; i++) await client.put(`large/${i}`, "x".repeat(1_000_000), {}, 60_000);
    // A large file at full speed. etcdctl sends PINGs meanwhile.
    const file = join(cluster.directory, "large.db");
    for (let round = 0; round < effort(1, 3); round++) await etcdctl(cluster.endpoints, "snapshot", "save", file);
    for (let round = 0; round < 5; round++) {
      const given = client.stream(rpcs.MaintenanceSnapshot, {});
      given.on("error", () => undefined);
      await new Promise((resolve) => given.once("data", resolve));
      given.cancel();
      await new Promise((resolve) => given.once("close", resolve));
    }
    const stream = client.stream(rpcs.MaintenanceSnapshot, {});
    const ended = new Promise<Error>((resolve) => stream.on("error", resolve));
    await new Promise((resolve) => stream.once("data", resolve));
    stream.pause();
    await member.kill("SIGTERM");
    stream.resume();
    expect(String(await ended)).toMatch(/server stopped|UNAVAILABLE/);
    expect(member.log).not.toMatch(/cannot go on/);
  });
});

describe("from etcd to Quorate: snapshot save, quorate restore", () => {
  let from: Cluster;
  let client: ApiClient;
  let known: Awaited<ReturnType<typeof contentOf>>;
  let file: string;

  beforeAll(async () => {
    from = await startCluster(1, [], etcdBinary);
    client = from.client();
    await load(client);
    known = await contentOf(client);
    file = join(from.directory, "saved.db");
    await etcdctl(from.endpoints, "snapshot", "save", file);
  });
  afterAll(() => from?.destroy());

  test("three members restored from one file, and one that joins later, have every key, every lease and the same hash", async () => {
    const cluster = await createForTest(3, [NOT_STRICT]);
    for (const member of cluster.members) {
      const { stdout } = await restore(file, member);
      expect(stdout).toContain(`revision ${known.revision}, ${known.kvs.length} keys, ${known.attached.length} leases`);
    }
    await startAll(cluster);
    for (const member of cluster.members) expect(await contentOf(cluster.client(member))).toEqual(known);
    const first = cluster.client();
    const { header } = await first.put("after", "the restore", {}, 60_000);
    expect(header?.revision).toBe(known.revision + 1);
    await cluster.restart();
    expect(await first.text("after")).toBe("the restore");

    const member = await addMember(cluster, "late");
    await cluster.ready([member]);
    await cluster.client(member).get("a linearizable read first");
    const [late, other] = await Promise.all([member, cluster.member(0)].map((m) => contentOf(cluster.client(m))));
    expect(late).toEqual(other);
    expect(late?.kvs).toHaveLength(known.kvs.length + 1);
  });

  test("refuses a member that was restored from another file, and one that was not restored", async () => {
    await client.put("later", "than the file", {}, 60_000);
    const other = join(from.directory, "other.db");
    await etcdctl(from.endpoints, "snapshot", "save", other);
    const mixed = await createForTest(3);
    const [one, two, three] = mixed.members as [MemberProcess, MemberProcess, MemberProcess];
    await restore(file, one);
    await restore(other, two);
    for (const member of mixed.members) member.start();
    await Promise.all([one, two, three].map((member) => member.logged("ID mismatch")));
    for (const member of mixed.members) expect(member.log).not.toContain("ready to serve client requests");
  });

  test("users, roles, passwords and alarms are restored, and the restore mentions them", async () => {
    await addUsers(client);
    const { header } = await client.status();
    await client.unary(rpcs.MaintenanceAlarm, {
      action: Action.ACTIVATE,
      memberID: header?.memberId ?? 0n,
      alarm: AlarmType.NOSPACE,
    });
    await client.unary(rpcs.AuthAuthEnable, {}, PATIENCE);
    await client.login("root", "secret");
    const users = await usersOf(client);
    const withAuth = join(from.directory, "auth.db");
    await etcdctl(from.endpoints, "--user=root:secret", "snapshot", "save", withAuth);
    const there = await createForTest(1, ["--auto-disarm-nospace=false"]);
    const { stderr } = await restore(withAuth, there.member(0));
    expect(stderr).toMatch(/warning: 1 alarm restored.*\nauthentication is enabled: clients need the users/);
    const restored = await serving(there);
    await restored.login("root", "secret");
    expect(await usersOf(restored)).toEqual(users);
    const { alarms } = await restored.unary(rpcs.MaintenanceAlarm, {}, PATIENCE);
    expect(alarms.map(({ alarm }) => alarm)).toEqual([AlarmType.NOSPACE]);
    for (const alarm of alarms)
      await restored.unary(rpcs.MaintenanceAlarm, { ...alarm, action: Action.DEACTIVATE }, PATIENCE);
    await expectChecked(restored);
  });

  test("--bump-revision: works as in etcdutl, also after it; clients that wait for later revisions notice it", async () => {
    const bump = ["--bump-revision=1000", "--mark-compacted"];
    const theirs = await createForTest(1, [], etcdBinary);
    await succeed("etcdutl", "snapshot", "restore", file, ...bump, ...restoreFlags(theirs.member(0)));
    const again = await createForTest(1);
    await restore(databaseOf(theirs.member(0)), again.member(0), "--skip-hash-check");
    const ours = await createForTest(1);
    await restore(file, ours.member(0), ...bump);
    const contents = [];
    for (const each of [theirs, again, ours]) {
      const there = await serving(each);
      const before = await contentOf(there);
      expect(before.revision).toBe(known.revision + 1000);
      const { header } = await there.put("behind", "the bump", {}, 60_000);
      expect(header?.revision).toBe(known.revision + 1001);
      await expect(there.range({ ...ALL_KEYS, revision: known.revision })).rejects.toThrow("compacted");
      contents.push({ before: before.kvs, after: await contentOf(there) });
    }
    expect(contents[1]).toEqual(contents[0]);
    expect(contents[2]).toEqual(contents[0]);
  });
});

describe("from etcd to Quorate: quorate import", () => {
  test("an etcd that was killed under load: every acknowledged put, and the same hash", async () => {
    const from = await startForTest(1, ["--snapshot-count=300"], etcdBinary);
    const member = from.member(0);
    await load(from.client(member));
    for (let round = 0; round < effort(1, 3); round++) {
      const writers = new Load([from.client(member)], 8, `import/${round}`, 5_000);
      const running = await run(quorate, ["import", member.dataDir, `--data-dir=${from.directory}/running`]);
      expect([running.code, running.stderr]).toEqual([1, expect.stringMatching(/an etcd runs on .*: stop it first/)]);
      await writers.progress(300 + 170 * round);
      await member.kill("SIGKILL");
      await writers.stop();
      const before = await digestOf(member.dataDir);
      const to = await createForTest(1);
      await succeed(quorate, "import", member.dataDir, ...restoreFlags(to.member(0)));
      expect(await digestOf(member.dataDir)).toBe(before);
      const client = await serving(to);
      expect(await writers.lostAt(client)).toEqual([]);
      const content = await contentOf(client);
      await to.member(0).kill();
      member.start();
      await from.ready();
      expect(await contentOf(from.client(member))).toEqual(content);
    }
    expect(await readdir(from.directory)).not.toContain("running");
  });

  test("an etcd that was killed when its database was far behind: its log has the rest, also users and roles", async () => {
    const lazy = ["--backend-batch-interval=1h", "--backend-batch-limit=1000000"];
    const from = await startForTest(1, lazy, etcdBinary);
    const member = from.member(0);
    const there = from.client(member);
    await load(there);
    await addUsers(there);
    const known = { content: await contentOf(there), users: await usersOf(there) };
    await member.kill("SIGKILL");
    const to = await createForTest(1);
    const { stderr } = await succeed(quorate, "import", member.dataDir, ...restoreFlags(to.member(0)));
    expect(Number(/; (\d+) more entries came from the log/.exec(stderr)?.[1])).toBeGreaterThan(40);
    const imported = await serving(to);
    expect({ content: await contentOf(imported), users: await usersOf(imported) }).toEqual(known);
  });

  test("refuses a directory that is not a data directory of etcd", async () => {
    const cluster = await createForTest(1);
    const into = `--data-dir=${cluster.directory}/into`;
    const nothing = await run(quorate, ["import", cluster.directory, into]);
    expect([nothing.code, nothing.stderr]).toEqual([
      1,
      expect.stringContaining("is not the data directory of an etcd"),
    ]);
    const own = await startForTest(1);
    const ours = await run(quorate, ["import", own.member(0).dataDir, into]);
    expect([ours.code, ours.stderr]).toEqual([1, expect.stringContaining("is a data directory of Quorate")]);
    expect(await readdir(cluster.directory)).toEqual([]);
  });
});
