import { expect, test } from "vitest";
import { BadObjectError } from "../../src/archive/archive.ts";
import { chooseHistory, type Moment, NEWEST, readCatalogs } from "../../src/archive/catalog.ts";
import { Marks } from "../../src/archive/marks.ts";
import { basePath, logPath, prune } from "../../src/archive/objects.ts";
import { momentOf } from "../../src/cli/archive/moment.ts";
import { parseArchiveUrl } from "../../src/config/archive.ts";
import { parseConfig } from "../../src/config/config.ts";
import type { Applied } from "../../src/state/machine.ts";
import { MemoryArchive } from "../simulator/sim-archive.ts";

const [A, B] = ["a".repeat(16), "b".repeat(16)];
const HOUR = 3_600_000;
/** Entry n has revision n, and is from hour n. */
const point = (index: number, revision = index) => ({ index, revision, time: index * HOUR, fingerprint: 1 });
const base = (index: number, followsGap = false) => basePath(A, point(index), followsGap);
const log = (first: number, last: number) => logPath(A, first, point(last));
const revision = (revision: number): Moment => ({ kind: "revision", revision });
const hour = (hours: number): Moment => ({ kind: "time", time: hours * HOUR });

function archiveOf(...paths: string[]): MemoryArchive {
  const archive = new MemoryArchive();
  for (const path of paths) archive.objects.set(path, Buffer.alloc(0));
  return archive;
}

const catalogOf = async (...paths: string[]) => chooseHistory("", await readCatalogs(archiveOf(...paths)), NEWEST);

test("a route begins at the last base before its moment, and passes objects that overlap", async () => {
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

test("a moment that the archive lacks is an error with the nearest ones", async () => {
  const catalog = await catalogOf(base(2), log(3, 4), base(7, true), log(8, 9), log(12, 13));
  const gap = /could not archive the entries 5 to 7.*revision 4 at 1970-01-01T04:00:00Z, and revision 7 at/;
  expect(() => catalog.routeTo(revision(5))).toThrow(gap);
  expect(() => catalog.routeTo(hour(4.5))).toThrow(gap);
  expect(() => catalog.routeTo(revision(1))).toThrow(/begins later.*restored: revision 2 /);
  for (const moment of [NEWEST, hour(20), revision(12)]) {
    expect(() => catalog.routeTo(moment)).toThrow(/entry 10 is missing or damaged.*restored: revision 9 /);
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

test("a restored cluster continues its history, and one that was founded again does not hide it", async () => {
  const old = [base(1), log(2, 5)];
  const restored = await readCatalogs(archiveOf(...old, basePath(B, point(6, 2e9), false)));
  expect([NEWEST, hour(3), hour(7), revision(4)].map((moment) => chooseHistory("", restored, moment).history)).toEqual([
    B,
    A,
    B,
    A,
  ]);
  expect(() => chooseHistory("", restored, hour(5.5))).toThrow(
    /between two histories.*revision 5 at.*revision 2000000000 at/,
  );
  const founded = await readCatalogs(archiveOf(...old, basePath(B, point(6, 1), false)));
  expect(() => chooseHistory("", founded, NEWEST)).toThrow(/do not continue each other.*--history/);
  expect(chooseHistory("", founded, NEWEST, A).last.revision).toBe(5);
});

test("pruning keeps the base before the retention, the newest state, and other histories", async () => {
  const other = basePath(B, point(1), false);
  const archive = archiveOf(other, base(1), log(2, 4), base(4), log(3, 6), log(7, 8), base(8), log(9, 9));
  const { signal } = new AbortController();
  await prune(archive, A, 7 * HOUR, signal);
  expect([...archive.objects.keys()]).toEqual([other, base(4), log(3, 6), log(7, 8), base(8), log(9, 9)]);
  await prune(archive, A, 1_000 * HOUR, signal);
  expect([...archive.objects.keys()]).toEqual([other, base(8), log(9, 9)]);
});

test("of two bases with the same index, the later one stays", async () => {
  const again = basePath(A, { ...point(4), time: 6 * HOUR }, false);
  const archive = archiveOf(base(4), again);
  const { signal } = new AbortController();
  await prune(archive, A, 5 * HOUR, signal);
  expect([...archive.objects.keys()]).toEqual([base(4), again]);
  await prune(archive, A, 6 * HOUR, signal);
  expect([...archive.objects.keys()]).toEqual([again]);
});

test("marks end with each second, and their times never decrease", () => {
  const marks = new Marks(1, 1, 0, 0);
  for (const [at, time] of [5_100, 5_900, 6_100, 2_000].entries()) {
    marks.add({ index: at + 2, revision: at + 2 } as Applied, 1, 10, time, time, 0);
  }
  expect(marks.following(1, 0, marks.close(), 1_000)).toEqual([
    { after: 1, index: 3, revision: 3, earliest: 5_100, latest: 5_900, hash: 2 },
    { after: 3, index: 4, revision: 4, earliest: 6_100, latest: 6_100, hash: 1 },
    { after: 4, index: 5, revision: 5, earliest: 2_000, latest: 6_100, hash: 1 },
  ]);
});

const NOW = Date.parse("2026-06-01T12:00:00Z");
const timeOf = (text: string) => momentOf((name) => (name === "to-time" ? text : ""), NOW).moment;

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
