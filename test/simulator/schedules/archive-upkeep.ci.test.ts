/** Schedules in which the archive must look after itself, and must not delete too much on the way. */
import { expect, test } from "vitest";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { NEWEST, readCatalogs } from "../../../src/server/archive/catalog.ts";
import { type Host, INITIAL_MEMBERS, play } from "../../server/member/timeline/branch-scene.ts";
import { type Stage, until } from "../joining/stage.ts";
import { ARCHIVE_URL } from "../sim-archive.ts";
import { joining, startAll } from "./steps.ts";

const ARCHIVE = [`--archive=${ARCHIVE_URL}`, "--archive-interval=1s", "--archive-retention=20s"];
const ALONE = [...joining(1), ...ARCHIVE];
const SHORT_LOG = [
  "--wal-segment-bytes=4096",
  "--max-wals=1",
  "--snapshot-catchup-entries=5",
  "--backend-batch-interval=1ms",
];
const LONG_RETENTION = "--archive-retention=1h";
const UPLOADED_MS = 4_000;
/** Enough for a base to become due, to expire, and to be found. */
const PRUNED_MS = 60_000;

const pathsIn = ({ archive }: Stage, folder: string): string[] =>
  [...archive.stored.objects.keys()].filter((path) => path.includes(`/${folder}/`)).sort();

async function restart(hosts: readonly Host[], ...flags: string[]): Promise<void> {
  for (const host of hosts) host.kill();
  for (const host of hosts) host.start(...flags);
  for (const host of hosts) await host.serves();
}

async function addBases(host: Host, stage: Stage, count: number): Promise<string[]> {
  await until(stage, `there are ${count} bases`, async () => {
    await host.put("key", 1);
    return pathsIn(stage, "seals").filter((path) => path.includes(".db.gz")).length === count;
  });
  return pathsIn(stage, "base");
}

/** Writes until each member has deleted all log files that it has now. */
async function cutLogs(hosts: readonly Host[], stage: Stage): Promise<void> {
  for (const host of hosts) {
    const files = () => host.pod.disk.paths().filter((path) => path.endsWith(".wal"));
    await host.put("filler", 10);
    const before = files();
    await until(stage, "the log is cut", async () => {
      await host.put("filler", 10);
      return !files().some((path) => before.includes(path));
    });
  }
}

async function makeLeader(host: Host, running: readonly Host[]): Promise<void> {
  if (!host.isLeader) await running.find(({ isLeader }) => isLeader)?.server.moveLeader(host.server.memberId, PATIENT);
}

test.for([0, 1])("a full store is pruned after a restart, and the backup goes on (writes that fit: %i)", (puts) =>
  play(ALONE, async ([host], stage) => {
    await restart([host]);
    const [, second] = await addBases(host, stage, 2);
    stage.archive.putsLeft = puts;
    await host.put("late", 1);
    await host.logs("the store is full");
    await restart([host]);
    await stage.sleep(PRUNED_MS);
    expect(pathsIn(stage, "base")).toEqual([second]);
    stage.archive.putsLeft = Infinity;
    await stage.sleep(PRUNED_MS);
    expect(host.server.measure().archive).toMatchObject({ lagMs: 0, problems: new Map() });
  }),
);

test("a full store with a damaged newest base is pruned only up to the last intact one", () =>
  play(ALONE, async ([host], stage) => {
    await restart([host]);
    const [, intact, damaged = ""] = await addBases(host, stage, 3);
    stage.archive.putsLeft = 0;
    stage.archive.stored.objects.set(damaged, Buffer.alloc(100));
    // Both bases have expired when the leader first searches.
    await restart([host], LONG_RETENTION);
    await stage.sleep(PRUNED_MS);
    await restart([host]);
    await stage.sleep(PRUNED_MS);
    expect(pathsIn(stage, "base")).toEqual([intact, damaged]);
  }));

test("a quiet cluster that restarts more often than its retention is pruned", () =>
  play([...ALONE, "--archive-retention=60s"], async ([host], stage) => {
    for (let day = 0; day < 12; day++) {
      await restart([host]);
      await stage.sleep(20_000);
    }
    expect(pathsIn(stage, "base").length).toBeLessThanOrEqual(4);
  }));

test("the longest retention counts while its member is down, until that member shortens it", () =>
  play([INITIAL_MEMBERS, ...ARCHIVE], async (hosts, stage) => {
    const [leader, other, keeper] = await startAll(hosts);
    const [first] = await addBases(leader, stage, 2);
    await restart([keeper], LONG_RETENTION);
    await stage.sleep(UPLOADED_MS);
    keeper.kill();
    await restart([leader, other]);
    await stage.sleep(PRUNED_MS);
    expect(pathsIn(stage, "base")).toContain(first);
    for (const { server } of [leader, other]) {
      for (const kind of ["access", "retention"] as const)
        expect(server.measure().archive?.problems.get(kind)).toBeUndefined();
    }
    await restart([keeper]);
    await until(stage, "the first base is pruned", () => pathsIn(stage, "base")[0] !== first);
  }));

test("a member that is down does not stop the pruning, unless its retention is unknown", () =>
  play([INITIAL_MEMBERS, ...ARCHIVE], async ([one, two, three], stage) => {
    await startAll([one, two, three]);
    await addBases(one, stage, 2);
    three.kill();
    await restart([one, two]);
    await until(stage, "one base is left", () => pathsIn(stage, "base").length === 1);
    const [first] = pathsIn(stage, "base");
    one.kill();
    await one.pod.disk.remove("/data/member/archive-notes");
    await restart([one]);
    await makeLeader(one, [one, two]);
    await stage.sleep(PRUNED_MS);
    expect(pathsIn(stage, "base")).toContain(first);
    expect(one.server.measure().archive?.problems.get("retention")).toContain("--archive-retention of m3 is unknown");
  }));

test.for([0, 1, 2, 3])("a member that restarts in an outage continues its timeline (calls that succeed: %i)", (calls) =>
  play([...ALONE, ...SHORT_LOG, LONG_RETENTION], async ([host], stage) => {
    await restart([host]);
    await stage.sleep(UPLOADED_MS);
    stage.archive.callsLeft = calls;
    await host.put("key", 1);
    await stage.sleep(UPLOADED_MS);
    await restart([host]);
    await cutLogs([host], stage);
    await restart([host]);
    stage.archive.callsLeft = Infinity;
    await host.logs("archived a base");
    const catalogs = await readCatalogs(stage.archive.stored);
    expect(catalogs.map((catalog) => catalog.routeTo(NEWEST).base.followsGap)).toEqual([true]);
  }),
);

test("followers that restart in an outage continue the timeline of a leader that stays down", () =>
  play([INITIAL_MEMBERS, ...ARCHIVE, ...SHORT_LOG, LONG_RETENTION], async (hosts, stage) => {
    const [leader, ...followers] = await startAll(hosts);
    await stage.sleep(UPLOADED_MS);
    stage.archive.putsLeft = 1;
    await leader.put("key", 1);
    await stage.sleep(UPLOADED_MS);
    stage.archive.callsLeft = 0;
    leader.kill();
    await restart(followers);
    await cutLogs(followers, stage);
    Object.assign(stage.archive, { callsLeft: Infinity, putsLeft: Infinity });
    await until(stage, "a second base", () => pathsIn(stage, "base").length === 2);
    expect(await readCatalogs(stage.archive.stored)).toHaveLength(1);
  }));

test("a disk that is rolled back during an outage does not continue the uploads that it has missed", () =>
  play([...ALONE, ...SHORT_LOG], async ([host], stage) => {
    await restart([host]);
    await stage.sleep(UPLOADED_MS);
    const rollBack = host.copyDisk();
    await host.put("lost", 1);
    await stage.sleep(UPLOADED_MS);
    const logs = pathsIn(stage, "log");
    rollBack();
    stage.archive.callsLeft = 0;
    await restart([host]);
    await cutLogs([host], stage);
    stage.archive.callsLeft = Infinity;
    await host.logs("another cluster has written to the archive");
    await stage.sleep(PRUNED_MS);
    expect(pathsIn(stage, "log")).toEqual(logs);
  }));

test("a quiet cluster is pruned although its clock was set back before its last base", () =>
  play(ALONE, async ([host], stage) => {
    await restart([host]);
    await stage.sleep(UPLOADED_MS);
    host.pod.clock.wallOffsetMs -= 25_000;
    await host.put("key", 1);
    await stage.sleep(2 * PRUNED_MS);
    expect([...pathsIn(stage, "base"), ...pathsIn(stage, "log")]).toHaveLength(1);
  }));
