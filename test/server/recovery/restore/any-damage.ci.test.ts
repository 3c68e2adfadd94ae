/** Zeroes, cuts or deletes one or two files of a member. The restore gives a state that the member had, or names each difference. */
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import { expect, test } from "vitest";
import { isRestorable } from "../../../../src/server/datadir/files/damaged-data.ts";
import { release } from "../../../../src/server/datadir/start/member-data.ts";
import { appraise } from "../../../../src/server/recovery/restore/appraise.ts";
import { effort } from "../../../support/effort.ts";
import { directoryForTest } from "../../../support/fixtures.ts";
import { createRandom, type Random } from "../../../support/random.ts";
import { type Life, type LivedMember, live, openData, quickDisk } from "./lived-member.ts";
import { contentOf, expectAgreement, filesIn, fingerprintOf, restore } from "./restored.ts";

const KINDS = {
  log: /\.wal$/,
  segment: /\.seg$/,
  index: /\.idx$/,
  keyFile: /\.key$/,
  tableLog: /table\/\d+\.log$/,
  tableFile: /\.ldb$/,
  manifest: /table\/(MANIFEST-\d+|CURRENT)$/,
  other: /state\/CURRENT$|history$|snap\/db$/,
};
type Kind = keyof typeof KINDS;
const ALL = Object.keys(KINDS) as Kind[];
/** The files with the only copy of some data. */
const WITH_DATA: readonly Kind[] = ["log", "segment", "segment", "tableLog", "tableFile"];

/** Returns what it has done. Prefers the newest file and its end, which a power cut hits, and the companions of `earlier`. */
function damage(directory: string, kind: Kind, random: Random, earlier = ""): string {
  const files = filesIn(directory).filter((path) => KINDS[kind].test(path));
  const companion = files.find((path) => earlier.includes(path.replace(/\w+$/, "")));
  const name = companion ?? (random.chance(0.4) ? files.at(-1) : random.pick(files));
  if (name === undefined) return `no ${kind}`;
  const path = join(directory, name);
  const bytes = readFileSync(path);
  const used = bytes.findLastIndex((byte) => byte !== 0) + 1;
  const at = random.pick([0, random.below(used), random.below(used), Math.max(0, used - random.below(6_000))]);
  const how = random.pick(["delete", "cut", "zero the rest of", "zero a part of", "zero a part of"]);
  const end = how === "zero a part of" ? Math.min(bytes.length, at + random.pick([16, 512, 4_096])) : bytes.length;
  if (how === "delete") rmSync(path);
  else writeFileSync(path, how === "cut" ? bytes.subarray(0, at) : bytes.fill(0, at, end));
  return `${how} ${name} at ${at}`;
}

/** Whether the report says that the write of this revision may be missing. */
function isReportedMissing(report: string, revision: number): boolean {
  const ranges = /lost: writes in the revisions (.*?)\./.exec(report)?.[1]?.split(", ") ?? [];
  const isInRange = ranges.some((range) => {
    const [from = 0, to = Number.POSITIVE_INFINITY] = range.match(/\d+/g)?.map(Number) ?? [];
    return from <= revision && revision <= to;
  });
  return isInRange || revision < Number(/which rows before revision (\d+) count/.exec(report)?.[1] ?? 0);
}

async function check(
  member: LivedMember,
  life: Life,
  root: string,
  kinds: readonly Kind[],
  done: string,
): Promise<void> {
  const [source, target] = [join(root, "damaged"), join(root, "new")];
  const before = fingerprintOf(source);
  const appraisal = await appraise({ dataDir: source, walDir: join(source, "member/wal") }, { disk: quickDisk });
  let result = await restore(source, target, "--yes");
  if (result.err.includes("--root-password-file")) {
    const answer = life.hasAuth ? `--root-password-file=${join(root, "password")}` : "--without-auth";
    result = await restore(source, target, "--yes", answer);
  }
  const report = result.err;
  const context = `${done}\n${report}\n${inspect({ ...appraisal, members: undefined })}`;
  expect(result.code, context).toBe(0);
  expect(fingerprintOf(source), context).toBe(before);

  const { pairs, listed, leases, isAuthEnabled, revision: raised } = await contentOf(target);
  const last = member.data.machine.mvcc.currentRevision;
  expect(raised, context).toBeGreaterThan(last + 1e9 - 1_000);
  expect(isAuthEnabled, context).toBe(life.hasAuth);
  for (const { lease } of pairs.values()) if (lease !== 0n) expect(leases, context).toContain(lease);

  const revision = Number(/(?:ends with|the writes after) revision (\d+)/.exec(report)?.[1]);
  // A log whose end has become zeros may look intact.
  if (!kinds.includes("log") && !report.includes("lost: the writes after")) expect(revision, context).toBe(last);
  const hasWholeLog = !life.cutsLog && !kinds.includes("log");
  const hasWholeStore = kinds.every((kind) => !WITH_DATA.includes(kind));
  if (hasWholeLog || hasWholeStore) expect(report, context).toContain("no current data is lost");

  expectAgreement(appraisal, report, member, context);

  const had = member.states.get(revision);
  expect(had, context).toBeDefined();
  const mayBePartial = report.includes("may lack a part of its request");
  for (const key of new Set([...pairs.keys(), ...(had?.keys() ?? [])])) {
    const [got, wanted] = [pairs.get(key), had?.get(key)];
    const equals = (other = wanted) => got?.value === other?.value && got?.lease === other?.lease;
    if (equals() || (mayBePartial && equals(member.states.get(revision - 1)?.get(key)))) continue;
    const isNamed =
      got === undefined
        ? listed.includes(`lost ${key}`) || isReportedMissing(report, wanted?.modRevision ?? 0)
        : listed.includes(`doubtful ${key}`);
    expect(isNamed, `${key}: ${got?.modRevision} instead of ${wanted?.modRevision} after ${context}`).toBe(true);
  }
}

const seeds = Array.from({ length: effort(4, 48) }, (_, seed) => seed);

test.each(seeds)("seed %i", async (seed) => {
  const random = createRandom(seed);
  const life = {
    cutsLog: seed % 4 !== 0,
    hasLargeValues: seed % 3 === 1,
    compacts: seed % 5 >= 2,
    hasAuth: seed % 2 === 1,
  };
  const root = directoryForTest();
  writeFileSync(join(root, "password"), "secret");
  const member = await live(join(root, "member"), seed, life);
  const pairs = Array.from({ length: effort(10, 40) }, () => [random.pick(WITH_DATA), random.pick(ALL)]);
  for (const kinds of [...ALL.map((kind) => [kind]), ["segment" as const], ...pairs]) {
    for (const name of ["damaged", "new"]) rmSync(join(root, name), { recursive: true, force: true });
    cpSync(join(root, "member"), join(root, "damaged"), { recursive: true });
    const done: string[] = [];
    for (const kind of kinds) done.push(damage(join(root, "damaged"), kind, random, done[0]));
    await check(member, life, root, kinds, done.join(", and "));
    // A member logs the command of the restore for these errors.
    const refusal = await openData(join(root, "damaged")).then(release, (error: unknown) => error);
    if (refusal !== undefined) expect(isRestorable(refusal), `${done}: ${refusal}`).toBe(true);
  }
});
