import { Readable } from "node:stream";
import { expect, test } from "vitest";
import type { Logger } from "../../../src/platform/logging/log.ts";
import { BadObjectError } from "../../../src/server/archive/archive.ts";
import { NEWEST, type PointInTime, readCatalogs } from "../../../src/server/archive/catalog.ts";
import { addRecord, readRegister, withId } from "../../../src/server/archive/lineage.ts";
import { Marks } from "../../../src/server/archive/marks.ts";
import { basePath, logPath, newBranch, type Seal, type Sealed, sealPath } from "../../../src/server/archive/objects.ts";
import { probe } from "../../../src/server/archive/probe.ts";
import type { Replayed } from "../../../src/server/archive/replay.ts";
import { oldestNeededBase, prune } from "../../../src/server/archive/what-to-prune.ts";
import { chooseTimeline } from "../../../src/server/archive/which-timeline-to-restore.ts";
import { parseArchiveUrl } from "../../../src/server/config/archive.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { replayedText } from "../../../src/server/recovery/restore/restore-archive.ts";
import type { Applied } from "../../../src/server/state/machine.ts";
import { pointInTimeOf } from "../../../src/tools/cli/backup/point-in-time.ts";
import { MemoryArchive } from "../../simulator/sim-archive.ts";

const [A, B, C] = ["a".repeat(16), "b".repeat(16), "c".repeat(16)];
const HOUR = 3_600_000;
/** Entry n has revision n, and is from hour n. */
const point = (index: number, revision = index) => ({ index, revision, time: index * HOUR, fingerprint: 1 });
const base = (index: number, followsGap = false) => basePath(A, point(index), followsGap);
const log = (first: number, last: number) => logPath(A, first, point(last));
const sealOf = (path: string, seal: Partial<Seal> = {}) =>
  sealPath({
    path,
    seal: { checksum: "1".repeat(32), previous: "0", digest: 0, ageMs: 0, writer: "1-1", keys: "0", ...seal },
  } as Sealed);
const revision = (revision: number): PointInTime => ({ kind: "revision", revision });
const hour = (hours: number): PointInTime => ({ kind: "time", time: hours * HOUR });

function archiveOf(...paths: string[]): MemoryArchive {
  const archive = new MemoryArchive();
  for (const path of paths) archive.objects.set(path, Buffer.alloc(0));
  return archive;
}

const catalogOf = async (...paths: string[]) => chooseTimeline("", await readCatalogs(archiveOf(...paths)), NEWEST);

test("a route begins at the last base before its point in time, and passes objects that overlap", async () => {
  const catalog = await catalogOf(
    base(1),
    log(2, 5),
    log(2, 4),
    log(5, 8),
    base(8),
    log(7, 9),
    `${A}/log/notes.txt`,
    "x/y",
  );
  expect(catalog.routeTo(revision(7)).base.index).toBe(1);
  expect(catalog.routeTo(revision(7)).logs.map(({ index }) => index)).toEqual([4, 5, 8, 9]);
  expect(catalog.routeTo(hour(100))).toMatchObject({ base: { index: 8 }, logs: [{ index: 9 }] });
  expect(catalog.spans()).toMatchObject([{ from: { index: 1 }, to: { index: 9 } }]);
});

test("a point in time that the archive lacks is an error with the nearest ones", async () => {
  const catalog = await catalogOf(base(2), log(3, 4), base(7, true), log(8, 9), log(12, 13));
  const gap = /could not archive the entries 5 to 7.*revision 4 at 1970-01-01T04:00:00Z, and revision 7 at/;
  expect(() => catalog.routeTo(revision(5))).toThrow(gap);
  expect(() => catalog.routeTo(hour(4.5))).toThrow(gap);
  expect(() => catalog.routeTo(revision(1))).toThrow(/begins later.*restored: revision 2 /);
  for (const pointInTime of [NEWEST, hour(20), revision(12)]) {
    expect(() => catalog.routeTo(pointInTime)).toThrow(/entry 10 is missing or damaged.*restored: revision 9 /);
  }
  expect(() => catalog.routeTo(revision(9))).not.toThrow();
});

test("a bad object is passed only if the same state can be reached without it", async () => {
  const catalog = await catalogOf(base(1), log(2, 5), base(5), log(6, 7));
  catalog.exclude(new BadObjectError(base(5), "is damaged"));
  expect(catalog.routeTo(NEWEST).logs).toHaveLength(2);
  catalog.exclude(new BadObjectError(log(6, 7), "is missing"));
  expect(() => catalog.routeTo(NEWEST)).toThrow(
    /from6\.log\.br is missing\. The nearest that can be restored: revision 5/,
  );
});

test("without records, a restored cluster continues its timeline, and one that was bootstrapped again does not hide it", async () => {
  const old = [base(1), log(2, 5)];
  const restored = await readCatalogs(archiveOf(...old, basePath(B, point(6, 2e9), false)));
  expect(
    [NEWEST, hour(3), hour(7), revision(4)].map((pointInTime) => chooseTimeline("", restored, pointInTime).history),
  ).toEqual([B, A, B, A]);
  expect(() => chooseTimeline("", restored, hour(5.5))).toThrow(
    /between two timelines.*revision 5 at.*revision 2000000000 at/,
  );
  const bootstrapped = await readCatalogs(archiveOf(...old, basePath(B, point(6, 1), false)));
  expect(() => chooseTimeline("", bootstrapped, NEWEST)).toThrow(/do not continue each other.*--timeline/);
  expect(chooseTimeline("", bootstrapped, NEWEST, A).last.revision).toBe(5);
});

async function record(
  archive: MemoryArchive,
  timeline: string,
  replaced: Record<string, number> = {},
  event = "restored",
) {
  const replaces = Object.entries(replaced).map(([timeline, index]) => ({ history: timeline, index }));
  const register = await withId(archive, await readRegister(archive), { random: () => 1 });
  await addRecord(archive, register, { history: timeline, event, writer: "", parent: replaces[0], replaces });
}

const chosen = async (archive: MemoryArchive, pointInTime = NEWEST) =>
  chooseTimeline("", await readCatalogs(archive), pointInTime).history;
const DOUBT = /do not continue each other.*archive choose/;

/** B was restored from the end of A. */
async function restoredArchive() {
  const first = basePath(B, point(9, 2e9), false);
  const archive = archiveOf(base(1), log(2, 5), first, sealOf(first));
  await record(archive, A);
  await expect(chosen(archive)).rejects.toThrow(DOUBT);
  await record(archive, B, { [A]: 5 });
  expect(await chosen(archive)).toBe(B);
  return archive;
}

test("a replaced timeline that grows leaves the newest state in doubt, until an operator chooses", async () => {
  const archive = await restoredArchive();
  archive.objects.set(log(6, 7), Buffer.alloc(0));
  await expect(chosen(archive)).rejects.toThrow(DOUBT);
  await record(archive, A, { [B]: 9 }, "chosen");
  expect(await chosen(archive)).toBe(A);
  await record(archive, B, { [A]: 7 }, "chosen");
  expect([await chosen(archive), await chosen(archive, hour(4))]).toEqual([B, A]);
  await expect(chosen(archive, hour(6))).rejects.toThrow(/between two timelines.*revision 5 at/);
});

test("an idle cluster disputes its successor, also if that record is damaged or cut off", async () => {
  const archive = await restoredArchive();
  await record(archive, A, {}, "running");
  await expect(chosen(archive)).rejects.toThrow(DOUBT);
  const last = [...archive.objects.keys()].at(-1) ?? "";
  archive.objects.set(last, Buffer.from("{}"));
  await expect(chosen(archive)).rejects.toThrow(DOUBT);
  for (const path of archive.objects.keys()) if (path.startsWith(".") && path >= last) archive.objects.delete(path);
  await expect(chosen(archive)).rejects.toThrow(DOUBT);
});

test("a timeline replaces another only once it has a base, and still does after its own removal", async () => {
  const archive = await restoredArchive();
  await record(archive, C, { [B]: 9 });
  expect(await chosen(archive)).toBe(B);
  archive.objects.set(basePath(C, point(12, 4e9), false), Buffer.alloc(0));
  for (const path of archive.objects.keys()) if (path.startsWith(B)) archive.objects.delete(path);
  expect(await chosen(archive)).toBe(C);
});

test("the loss of the newest timeline does not make the one before it the newest", async () => {
  const archive = await restoredArchive();
  await record(archive, B, {}, "running");
  for (const path of archive.objects.keys()) if (path.startsWith(B)) archive.objects.delete(path);
  await expect(chosen(archive)).rejects.toThrow(`has lost the objects of timeline ${B}`);
  await record(archive, A, { [B]: 0 }, "chosen");
  expect(await chosen(archive)).toBe(A);
});

const BRANCH = newBranch(B, { random: () => 1 });
const without = ({ objects }: MemoryArchive, ...prefixes: string[]) =>
  new MemoryArchive([...objects].filter(([path]) => !prefixes.some((prefix) => path.startsWith(prefix))));

async function branchedArchive() {
  const archive = await restoredArchive();
  await record(archive, BRANCH, {}, "branched");
  expect(await chosen(archive), "the branch has no base yet").toBe(B);
  archive.objects.set(basePath(BRANCH, point(10, 2e9), false), Buffer.alloc(0));
  await record(archive, BRANCH, { [B]: 9 }, "chosen");
  return archive;
}

test("a replaced parent can be deleted by its prefix, and so can a replaced branch", async () => {
  const archive = await branchedArchive();
  expect(await chosen(without(archive, B))).toBe(BRANCH);
  await record(archive, B, { [BRANCH]: 10 }, "chosen");
  expect(await chosen(without(archive, BRANCH))).toBe(B);
});

test("a copy without the hidden folder has the branch, and does not prefer its parent", async () => {
  await expect(chosen(without(await branchedArchive(), ".", A)).catch(String)).resolves.toContain(BRANCH);
});

test("a copy without the branch names what it lacks", async () => {
  const copy = without(await branchedArchive(), BRANCH);
  await expect(chosen(copy)).rejects.toThrow(`has lost the objects of timeline ${BRANCH}`);
  await record(copy, A, { [B]: 9, [BRANCH]: 0 }, "chosen");
  expect(await chosen(copy)).toBe(A);
});

test("a seal shows that the last object is lost, and which of two objects the next one continues", async () => {
  const lost = await catalogOf(base(1), log(2, 5), sealOf(log(6, 7)));
  expect(() => lost.routeTo(NEWEST)).toThrow(/entry 6 is missing/);
  const stray = logPath(A, 2, point(5, 3));
  const seals = [
    sealOf(stray, { checksum: "2".repeat(32) }),
    sealOf(log(2, 5)),
    sealOf(log(6, 9), { previous: "1".repeat(16) }),
  ];
  const catalog = await catalogOf(base(1), stray, log(2, 5), log(2, 7), log(6, 9), ...seals);
  expect(catalog.routeTo(NEWEST).logs.map(({ path }) => path)).toEqual([log(2, 5), log(6, 9)]);
  const repaired = await catalogOf(base(1), ...[log(2, 5), log(4, 5)].flatMap((path) => [path, sealOf(path)]));
  expect(repaired.routeTo(NEWEST).logs).toMatchObject([{ first: 2 }]);
});

test.each([
  { wrong: 9_000, known: [2.5, 5.5], doubtful: [] },
  { wrong: 5.7, known: [2.5, 6.5], doubtful: [5.5] },
  { wrong: 0.5, known: [2.5, 5.5], doubtful: [3.5, 4.5] },
])("an object of hour 4 has the time $wrong", async ({ wrong, known, doubtful }) => {
  const odd = logPath(A, 4, { ...point(4), time: wrong * HOUR });
  const catalog = await catalogOf(base(1), odd, ...[2, 3, 5, 6, 7].map((index) => log(index, index)));
  const indexAt = (hours: number) => catalog.routeTo(hour(hours), 100 * HOUR).certainIndex;
  expect(known.map(indexAt)).toEqual(known.map(Math.floor));
  for (const hours of doubtful) expect(() => indexAt(hours)).toThrow("a clock was wrong");
});

test.each([
  ["list", { list: async () => ({ names: [], isLast: true }) }],
  ["return", { get: () => Readable.from([]) }],
])("a store that does not %s the probe is no archive", async (what, fault) => {
  const archive = new MemoryArchive();
  await probe(archive, { random: () => 1 }, {} as Logger);
  await expect(probe(Object.assign(archive, fault), { random: () => 1 }, {} as Logger)).rejects.toThrow(
    `does not ${what} it`,
  );
  expect(archive.objects.size).toBe(0);
});

async function pruned(archive: MemoryArchive, hours: number, ageHours = hours) {
  const kept = await oldestNeededBase(archive, A, { time: hours * HOUR, ageMs: ageHours * HOUR });
  if (kept !== undefined) await prune(archive, A, kept.path);
  return [...archive.objects.keys()];
}

test("pruning keeps the base before the retention, the newest state, and other timelines", async () => {
  const other = basePath(B, point(1), false);
  const seals = [1, 4, 8].map((index) => sealOf(base(index), { ageMs: index * HOUR }));
  const all = [other, base(1), log(2, 4), base(4), log(3, 6), log(7, 8), base(8), log(9, 9), ...seals];
  const archive = archiveOf(...all);
  expect(await pruned(archive, 9_000, 3), "the clock is ahead").toEqual(all);
  expect(await pruned(archive, 7)).toEqual([
    other,
    base(4),
    log(3, 6),
    log(7, 8),
    base(8),
    log(9, 9),
    ...seals.slice(1),
  ]);
  expect(await pruned(archive, 1_000)).toEqual([other, base(8), log(9, 9), seals[2]]);
});

test("pruning keeps the objects that show a slow clock, but not those of a fast one", async () => {
  const at = (index: number, hours: number) => basePath(A, { ...point(index), time: hours * HOUR }, false);
  const slow = [at(3, 3), at(4, 1), at(8, 8)].flatMap((path) => [path, sealOf(path)]);
  expect(await pruned(archiveOf(...slow), 7)).toEqual(slow);
  expect(await pruned(archiveOf(...slow), 8)).toEqual(slow.slice(4));
  const fast = [at(3, 9_000), at(4, 4)].flatMap((path) => [path, sealOf(path)]);
  expect(await pruned(archiveOf(...fast), 7)).toEqual(fast.slice(2));
});

test("of two bases with the same index, the later one stays", async () => {
  const again = basePath(A, { ...point(4), time: 6 * HOUR }, false);
  const all = [base(4), sealOf(base(4)), again, sealOf(again)];
  const archive = archiveOf(...all);
  expect(await pruned(archive, 5)).toEqual(all);
  expect(await pruned(archive, 6)).toEqual(all.slice(2));
});

test("marks end with each second, and a clock that was set back gets an object of its own", () => {
  const marks = new Marks(1, 1, 0, 0);
  for (const [at, time] of [5_100, 5_900, 6_100, 5_000, 2_000, 3_000].entries()) {
    marks.add({ index: at + 2, revision: at + 2 } as Applied, 1, 10, time, time, 0);
  }
  expect(marks.following(1, 0, marks.close(), 1_000)).toEqual([
    { after: 1, index: 3, revision: 3, earliest: 5_100, latest: 5_900, hash: 2 },
    { after: 3, index: 4, revision: 4, earliest: 6_100, latest: 6_100, hash: 1 },
    { after: 4, index: 5, revision: 5, earliest: 5_000, latest: 6_100, hash: 1 },
  ]);
  expect(marks.following(5, 6_100, 7, 1_000)).toMatchObject([{ index: 6, latest: 2_000 }]);
});

test.each(["0 entries", "1 entry", "2 entries"])("a replay reports %s", async (text) => {
  const machine = { appliedIndex: 1, mvcc: { currentRevision: 1 } };
  const replayed = { machine, time: 0, entries: Number.parseInt(text, 10), checkedEntries: 0 } as Replayed;
  expect(replayedText(await catalogOf(base(1)), replayed)).toContain(`a base and ${text}, `);
});

const NOW = Date.parse("2026-06-01T12:00:00Z");
const timeOf = (text: string) => pointInTimeOf((name) => (name === "to-time" ? text : ""), NOW).pointInTime;

test.each([
  ["10m ago", "2026-06-01T11:50:00Z"],
  ["1h30m ago", "2026-06-01T10:30:00Z"],
  ["2 days ago", "2026-05-30T12:00:00Z"],
  ["2026-06-01 13:00:00+02:00", "2026-06-01T11:00:00Z"],
])("--to-time %s", (text, time) => expect(timeOf(text)).toEqual({ kind: "time", time: Date.parse(time) }));

test.each(["ago", "10 ago", "2026-05-01T12:00:00", "2026-02-30T00:00:00Z", "2027-01-01T00:00:00Z"])(
  "--to-time %s is refused",
  (text) => expect(() => timeOf(text)).toThrow(/is no time|in the future/),
);

test("URLs", () => {
  expect(parseArchiveUrl("s3://b")).toMatchObject({ bucket: "b", prefix: "" });
  expect(parseArchiveUrl("s3://b/p/q/")).toMatchObject({ bucket: "b", prefix: "p/q/" });
  expect(parseArchiveUrl("file:///a%20b")).toMatchObject({ path: "/a b" });
  for (const url of ["/dir", "file://dir/x", "s3://", "s3://b/../c", "gs://b"])
    expect(() => parseArchiveUrl(url)).toThrow(/is neither/);
  expect(() => parseArchiveUrl("s3://key:sec/ret@b/p")).toThrow(/^the URL of an archive has no credentials/);
});

test.each([
  ["--archive-restore", "need --archive"],
  ["--archive=s3://b --archive-restore", "needs --join"],
  ["--archive=s3://b --archive-interval=0", "not between"],
  ["--archive=s3://b --archive-retention=0", "less than twice"],
  ["--archive=s3://b --archive-recipient=AGE-SECRET-KEY-1X", /^--archive-recipient takes public keys[^X]*$/],
])("a member refuses %s", (words, error) => expect(() => parseConfig(words.split(" "), {}, () => "")).toThrow(error));
