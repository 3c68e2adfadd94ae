/** The archive in a directory, as an operator uses it. */

import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { joinCluster, loseDisk, readiness } from "../../e2e/membership/join-cluster.ts";
import { block, runRecorded, testThatBlocksRan } from "../../manual/blocks.ts";
import { Terminal } from "../../manual/terminal.ts";
import { quorate, startCluster } from "../../support/cluster.ts";
import { CommandSession, patient, run } from "../../support/etcdctl.ts";
import { metricsOf, sumOf } from "../../support/metrics.ts";
import { until } from "../../support/until.ts";
import { archived } from "./disaster.ts";
import { directoryPlace, scratch } from "./places.ts";

const OFTEN = "--archive-interval=100ms";

async function loneMember(...flags: string[]) {
  const place = await directoryPlace();
  const cluster = await startCluster(1, [`--archive=${place.url}`, OFTEN, ...flags]);
  onTestFinished(() => cluster.destroy());
  await archived(cluster);
  const objects = (kind: string): string[] => {
    const folder = join(place.path, readdirSync(place.path).find((name) => !name.startsWith(".")) ?? "", kind);
    return readdirSync(folder).map((name) => join(folder, name));
  };
  const put = async (key: string, value = "v") => {
    const { header } = await cluster.client().put(key, value);
    await archived(cluster);
    return header?.revision;
  };
  const restore = (...words: string[]) => run(quorate, ["restore", place.url, `--data-dir=${scratch()}/new`, ...words]);
  return { place, cluster, member: cluster.member(0), objects, put, restore };
}

const nextSecond = (from = Date.now()) => until("a second has passed", () => Date.now() > from + 1_100);

test("the commands of the manual, with users", async () => {
  await using terminal = await Terminal.open();
  const withPlace = (text: string) => text.replaceAll("s3://backups/prod", `file://${terminal.path("archive")}`);
  const type = (text: string) =>
    runRecorded(text, () => terminal.type(withPlace(text).replace("10m ago", "$(cat time)")));
  mkdirSync(terminal.path("archive"));
  const start = block("bin/quorate --archive");
  const member = await runRecorded(start, () => terminal.serve(`${withPlace(start)} ${OFTEN}`));
  await terminal.type(`bin/quorate put /config/a 1
bin/quorate put /config/b 2
bin/quorate user add root:secret
bin/quorate user grant-role root root
bin/quorate auth enable
export ETCDCTL_USER=root:secret`);
  await nextSecond();
  writeFileSync(terminal.path("time"), new Date().toISOString());
  await nextSecond();
  await terminal.type("bin/quorate del --prefix /config/\nbin/quorate put /config/c 3\nbin/quorate compaction 5");
  const recover = block("quorate recover s3:");
  expect(await runRecorded(recover, () => type(`${recover} --yes`))).toContain("Recovered 2 keys");
  expect(await terminal.type("bin/quorate get --prefix /config/ --print-value-only")).toBe("1\n2\n3\n");
  await member.kill("SIGTERM");
  const listed = await type(block("quorate archive list"));
  expect(listed).toMatch(/from revision \d at .* to revision 6 at/);
  expect(await type(block("quorate archive verify s3://backups/prod"))).toMatch(/Verified.*Keys: 3/);
  const choose = block("quorate archive choose");
  const [timeline = ""] = /[0-9a-f]{16}/.exec(listed) ?? [];
  const chosen = await runRecorded(choose, () => terminal.type(withPlace(choose).replace(/[0-9a-f]{16}/, timeline)));
  expect(chosen).toContain(`Restores now take timeline ${timeline}`);
  terminal.write(
    "/etc/quorate.yaml",
    "name: m1\ndata-dir: default.etcd\ninitial-advertise-peer-urls: http://10.0.0.1:2380\ninitial-cluster: m1=http://10.0.0.1:2380\n",
  );
  const restore = block("quorate restore s3:");
  expect(await runRecorded(restore, () => type(`${restore} --discard-own-data`))).toMatch(
    /revision \d{10,}, 2 keys[\s\S]*revision 3 at[\s\S]*authentication is enabled/,
  );
});

test("recover shows the difference, asks, and skips a key that changes meanwhile", async () => {
  const { place, cluster, put } = await loneMember();
  const client = cluster.client();
  const { ID: lease } = await client.unary(rpcs.LeaseLeaseGrant, { TTL: 600 });
  await client.put("/p/lock", "held", { lease });
  for (const key of ["/p/changed", "/p/raced", "/p/same", "/q"]) await client.put(key, "old");
  const revision = await put("/p/gone\x1b[2J", "old");
  const file = `${scratch()}/backup.db`;
  await run(quorate, ["snapshot", "save", file, `--endpoints=${cluster.endpoints}`, ...patient]);
  await client.unary(rpcs.LeaseLeaseRevoke, { ID: lease });
  await client.unary(rpcs.KVDeleteRange, { key: "/p/g", rangeEnd: "/p/s" });
  for (const key of ["/p/changed", "/p/new", "/q"]) await client.put(key, "new");

  const session = new CommandSession(quorate, cluster.endpoints, [
    "recover",
    place.url,
    "--prefix=/p/",
    `--to-revision=${revision}`,
  ]);
  expect(await session.until("Write 3 keys? [y/N]")).toMatch(
    /\/p\/changed\n- new\n\+ old\n"\/p\/gone\\x1b[\s\S]*Left out: 1 key whose lease/,
  );
  await client.put("/p/raced", "of another client");
  session.type("y\n");
  expect(await session.ended).toBe(0);
  await session.until('Recovered 2 keys.\nSkipped 1 key that changed meanwhile: "/p/raced"');
  const values = () =>
    Promise.all(["/p/changed", "/p/raced", "/p/new", "/p/lock", "/q"].map((key) => client.text(key)));
  expect(await values()).toEqual(["old", "of another client", "new", undefined, "new"]);

  const fromFile = [
    "recover",
    file,
    "--prefix=/p/l",
    "--any-prefix",
    "--without-lease",
    `--endpoints=${cluster.endpoints}`,
    ...patient,
  ];
  const unanswered = await run("sh", ["-c", '"$0" "$@" </dev/null', quorate, ...fromFile]);
  expect(unanswered).toMatchObject({ code: 1, stderr: expect.stringContaining("--yes skips") });
  expect((await run(quorate, [...fromFile, "--yes"])).stdout).toContain("Recovered 1 key.");
  expect(await client.get("/p/lock")).toMatchObject({ lease: 0n });
});

test("recover refuses a time that a stalled archive has not reached, and restore warns", async () => {
  const { place, cluster, put, restore } = await loneMember();
  await put("a");
  const stalled = scratch();
  cpSync(place.path, stalled, { recursive: true });
  await put("a", "later");
  await nextSecond();
  const words = [
    "recover",
    `file://${stalled}`,
    "--prefix=a",
    "--any-prefix",
    "--to-time=1s ago",
    "--yes",
    `--endpoints=${cluster.endpoints}`,
  ];
  expect((await run(quorate, [...words, ...patient])).stderr).toContain(
    "ends before that time, at revision 2, and the cluster is at 3",
  );
  expect((await restore("--to-time=1s ago")).stderr).toContain("warning: the archive ends before that time");
  const several = await restore(
    "--to-time=1s ago",
    "--initial-cluster=default=http://localhost:2380,b=http://localhost:2381",
    "--bump-revision=0",
  );
  expect(several.stderr).toMatch(/give all of them --to-time \d{4}-/);
});

test("a damaged or missing object is an error with the nearest point in time, and the next leader repairs a hole", async () => {
  const { cluster, member, objects, put, restore } = await loneMember();
  for (const key of "abc") await put(key);
  const [path = ""] = objects("log").filter((name) => name.includes("-r3-"));
  const intact = readFileSync(path);
  for (const damaged of [
    intact.subarray(0, intact.length >> 1),
    Buffer.from(intact).fill(7, 20, 24),
    Buffer.alloc(0),
  ]) {
    writeFileSync(path, damaged);
    expect(await restore()).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/is damaged.*restored: revision 2 at/),
    });
  }
  expect((await restore("--to-revision=2")).stdout).toContain("1 key");
  rmSync(path);
  expect((await restore()).stderr).toMatch(/is missing or damaged.*restored: revision 2 at/);
  await cluster.restart([member]);
  await archived(cluster);
  expect((await restore()).stdout).toContain("3 keys");
});

test("a mount that is replaced by its empty mount point for a while leaves no hole", async () => {
  const { place, put, restore } = await loneMember();
  await put("a");
  const comeBack = place.goAway();
  mkdirSync(place.path, { recursive: true });
  for (const key of "bc") await put(key);
  rmSync(dirname(place.path), { recursive: true });
  comeBack();
  await put("d");
  expect((await restore()).stdout).toContain("4 keys");
});

test("writes that were shipped after a crash have no exact time", async () => {
  const { place, cluster, member, put, restore } = await loneMember();
  await put("a");
  const comeBack = place.goAway();
  await cluster.client().put("b", "v");
  await member.kill();
  comeBack();
  await nextSecond();
  const time = new Date().toISOString();
  await cluster.start();
  await archived(cluster);
  expect((await restore(`--to-time=${time}`)).stderr).toMatch(/does not know the state.*revision 2 at.*revision 3 at/);
});

test("a long outage bounds the log, and leaves a recorded gap", async () => {
  const { place, cluster, member, put, restore } = await loneMember(
    "--wal-segment-bytes=65536",
    "--max-wals=2",
    "--backend-batch-interval=1ms",
    "--snapshot-catchup-entries=1",
  );
  await put("a");
  const comeBack = place.goAway();
  const files = () => readdirSync(`${member.dataDir}/member/wal`).filter((name) => name.endsWith(".wal"));
  const [first] = files();
  let most = 0;
  await until("the log is cut", async () => {
    await cluster.client().put("big", "x".repeat(30_000));
    most = Math.max(most, files().length);
    return files()[0] !== first;
  });
  expect(most).toBeGreaterThanOrEqual(10);
  for (let count = 0; count < 5; count++) await cluster.client().put("big", "x".repeat(30_000));
  await cluster.restart([member]);
  comeBack();
  await put("b");
  expect(sumOf(await metricsOf(member), "quorate_archive_gaps_total")).toBe(1);
  expect((await run(quorate, ["archive", "list", place.url])).stdout).toContain(
    "then a gap: the cluster could not archive",
  );
  expect((await restore("--to-revision=4")).stderr).toMatch(/could not archive.*revision 2 at.*, and revision \d+ at/);
  expect((await restore()).stdout).toContain("3 keys");
});

test("old objects are pruned, and an idle cluster adds none", async () => {
  const { member, objects, put, restore } = await loneMember("--archive-retention=1s");
  await put("a");
  await until("only the newest base is left", () => objects("base").length === 1 && objects("log").length === 0);
  const [before, bases] = [objects("base"), member.log.split("archived a base").length];
  await nextSecond();
  expect([objects("base"), objects("log"), member.log.split("archived a base").length]).toEqual([before, [], bases]);
  expect((await restore()).stdout).toContain("1 key");
});

test("empty initial members do not start an empty cluster, and restore the archive each time they lose all disks", async () => {
  const place = await directoryPlace();
  const flags = [`--archive=${place.url}`, OFTEN];
  const { cluster, start, startThree, expectKey, voters } = await joinCluster();
  const first = await startThree(flags);
  await archived(cluster);
  await loseDisk(...first);
  const comeBack = place.goAway();
  for (const member of first) member.start();
  await readiness(first[0], /may have data, and cannot be read/);
  comeBack();
  await readiness(first[1], /has data: start all with --archive-restore/);
  await Promise.all(first.map((member) => member.kill()));

  const revisionOfClock = (): number => (Date.now() - Date.UTC(2025, 0, 1)) * 100;
  const earliest = revisionOfClock();
  const members = [1, 2, 3].map((number) => start(number, [...flags, "--archive-restore"]));
  let former = 2;
  for (let loss = 1; loss <= 2; loss++) {
    await expectKey(...members);
    expect(await voters(members[0] as (typeof first)[0])).toBe("m1,m2,m3");
    const revision = (await cluster.client(members[2]).range({ key: "key" })).header?.revision ?? 0;
    expect(revision).toBeGreaterThanOrEqual(Math.max(former + 1e9, earliest));
    expect(revision).toBeLessThanOrEqual(Math.max(former + 2e9, revisionOfClock()));
    former = revision;
    await archived(cluster);
    await loseDisk(...members);
    for (const member of members) member.start();
  }
});

test("an initial member gives up its restore if the others get their disks back meanwhile", async () => {
  const place = await directoryPlace();
  const { cluster, startThree, expectKey } = await joinCluster();
  const members = await startThree([`--archive=${place.url}`, OFTEN, "--archive-restore"]);
  await archived(cluster);
  await Promise.all(members.map((member) => member.kill()));
  // A pipe in place of the base holds the restore until the test writes to it.
  const folder = join(place.path, readdirSync(place.path).find((name) => !name.startsWith(".")) ?? "", "base");
  const base = join(folder, readdirSync(folder)[0] ?? "");
  const content = readFileSync(base);
  rmSync(base);
  await run("mkfifo", [base]);
  for (const member of members) {
    renameSync(member.dataDir, `${member.dataDir}.away`);
    member.start();
  }
  const [first, ...others] = members.toSorted((a, b) => (a.peerUrl < b.peerUrl ? -1 : 1)) as [...typeof members];
  await readiness(first, /restores the archive: /);
  for (const member of others) {
    await member.kill();
    renameSync(`${member.dataDir}.away`, member.dataDir);
    member.start();
  }
  await expectKey(...others);
  await cluster.client(others[0]).put("key", "value");
  await writeFile(base, content);
  await expectKey(first);
  expect(await cluster.client(first).get("key")).toMatchObject({ version: 2 });
});

testThatBlocksRan(import.meta.url);
