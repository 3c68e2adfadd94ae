import { expect, test } from "vitest";
import { CONDITIONS, drawDisaster } from "./disaster.ts";
import { ARCHIVE, Ledger, type Write } from "./ledger.ts";
import type { Reading } from "./machines.ts";
import { MISTAKE_NAMES, namesOf } from "./mistakes.ts";
import { disasterOf } from "./scenarios.ts";
import type { NamedLoss } from "./shell.ts";
import { isWhole, judgeState, judgeVisit, NOTICE_MS, type Story, type Visit } from "./verdict.ts";

const three = disasterOf({ m1: "damaged log", m2: "stale", m3: "empty" });

const early = { key: "key", number: 1, revision: 2, at: 1 };
const late = { key: "key", number: 2, revision: 3, at: 2 };
const current: Reading = {
  clusterId: 1n,
  revision: 3,
  values: new Map([["key", "2 ..."]]),
  members: ["m1", "m2", "m3"],
  isProtected: true,
};
const stale: Reading = { ...current, revision: 6e12, values: new Map([["key", "1 ..."]]) };
const named: NamedLoss = { machine: "m2", command: "restore", text: "m1 may have later writes", at: 10 };

function ledgerWith(holderOfLate: string | undefined): Ledger {
  const ledger = new Ledger();
  ledger.original.push(early, late);
  ledger.has("m2", [early]);
  if (holderOfLate !== undefined) ledger.has(holderOfLate, [early, late]);
  return ledger;
}

const verdict = (readings: readonly Reading[], story: Partial<Story> = {}): number =>
  judgeState(three, { ledger: ledgerWith("m1"), losses: [], hasChosen: false, ...story }, readings);

test("the generator draws each condition and each mistake, and the same disaster for the same seed", () => {
  const disasters = Array.from({ length: 200 }, (_, i) => drawDisaster(`${i}`));
  const conditions = disasters.flatMap(({ members }) => members.map(({ condition }) => condition));
  expect(new Set(conditions)).toEqual(new Set(CONDITIONS));
  expect(new Set(disasters.flatMap(({ mistakes }) => mistakes.flatMap(namesOf)))).toEqual(new Set(MISTAKE_NAMES));
  expect(drawDisaster("7")).toEqual(disasters[7]);
});

test("a cluster is whole only if all machines serve as voters of one cluster", () => {
  expect(isWhole(three, [current, current, current])).toBe(true);
  expect(isWhole(three, [current, current, undefined])).toBe(false);
  expect(isWhole(three, [current, current, { ...current, clusterId: 2n }])).toBe(false);
  expect(isWhole(three, [{ ...current, members: ["m1", "m2", "m3 (learner)"] }, current, current])).toBe(false);
});

test("a write that a source had may be lost only if a plan has named that source since", () => {
  expect(verdict([current])).toBe(0);
  expect(verdict([stale], { losses: [named] })).toBe(1);
  expect(() => verdict([stale])).toThrow("write 2 to key is lost. m1 had it");
  for (const change of [{ text: "m3 may have later writes" }, { at: 1 }, { command: "heal" }] as const)
    expect(() => verdict([stale], { losses: [{ ...named, ...change }] })).toThrow("no plan has named");
});

test("naming another machine covers only the write of a replica, and only if that machine was in its cluster then", () => {
  const judging = (holder: string, losses: NamedLoss[]) => () => {
    const ledger = ledgerWith(undefined);
    const shared = { ...early, at: 3 };
    ledger.has("m1", [shared]);
    ledger.has(holder, [shared, { key: "last", number: 3, revision: 3, at: 6 }]);
    const disaster = disasterOf({ m1: "sound", m2: "sound", m3: "sound", r1: "sound" });
    return judgeState(disaster, { ledger, losses, hasChosen: true }, [current]);
  };
  expect(judging("r1", [named])()).toBe(0);
  expect(judging("m3", [named])).toThrow("m3 had it, and no plan has named");
  expect(judging("r1", [{ ...named, machine: "m1", at: 4 }, named])).toThrow("r1 had it, and no plan has named");
});

test("the question of heal is in time if the operator has chosen other data", () => {
  expect(verdict([stale], { losses: [{ ...named, command: "heal" }], hasChosen: true })).toBe(1);
  expect(() => verdict([stale], { hasChosen: true })).toThrow("no plan has named");
});

test("the doctor's steps keep the writes of a whole source, even if they name the loss", () => {
  const story = { ledger: ledgerWith(ARCHIVE), losses: [{ ...named, text: "the archive has later writes" }] };
  expect(() => verdict([stale], story)).toThrow("the first command that was printed did not keep it");
  expect(verdict([stale], { ...story, hasChosen: true })).toBe(1);
});

test("the revision falls only if no source knew a higher one, and is raised if a known write is lost", () => {
  expect(() => verdict([{ ...current, revision: 2 }])).toThrow("a source knew 3");
  expect(() => verdict([{ ...stale, revision: 50 }], { losses: [named] })).toThrow("a source knew 3");
  const ledger = ledgerWith(undefined);
  expect(verdict([{ ...stale, revision: 2 }], { ledger })).toBe(1);
  ledger.hasRecovered("m3");
  expect(() => verdict([{ ...stale, revision: 2 }], { ledger })).toThrow("a source knew 3");
});

test("all members must agree, and must still require a login", () => {
  expect(() => verdict([current, stale])).toThrow("different keys");
  expect(() => verdict([current, { ...current, isProtected: false }])).toThrow("without a login");
});

/** Each word is the machine and the cluster of one write, such as "m1:a". Returns the first checker that fails. */
function checkerOf(words: string, changes: Partial<Visit> = {}): string | undefined {
  const visits: Visit[] = [];
  const clusters = new Map<string, Write[]>();
  for (const [number, word] of words.split(" ").entries()) {
    const [machine = "", cluster = ""] = word.split(":");
    const began = NOTICE_MS + 10 * number;
    const write = { key: word, number, revision: 10 + number, at: began + 1 };
    clusters.set(cluster, [...(clusters.get(cluster) ?? []), write]);
    const seen = new Set(clusters.get(cluster));
    const visit = { machine, linkedSince: 0, began, known: new Map(), write, seen, ...changes };
    const violation = judgeVisit(visit, visits);
    if (violation !== undefined) return violation.checker;
    visits.push(visit);
  }
  return undefined;
}

test("two clusters may not take writes in turn, once their members have had time to notice each other", () => {
  expect(checkerOf("m1:a m2:b m1:a")).toBe("split brain");
  expect(checkerOf("m1:a m2:b m3:a")).toBe("split brain");
  expect(checkerOf("m1:a m2:a m1:a")).toBeUndefined();
  expect(checkerOf("m1:a m2:b m1:b m2:b")).toBeUndefined();
  expect(checkerOf("m1:a m2:b m1:a", { linkedSince: 5 })).toBeUndefined();
  expect(checkerOf("m1:a m2:b m1:a", { linkedSince: undefined })).toBeUndefined();
});

test("a write gets a revision above all that its member could learn", () => {
  const knowing = (revision: number) => ({ known: new Map([[ARCHIVE, [{ ...early, revision }]]]) });
  expect(checkerOf("m1:a", knowing(9))).toBeUndefined();
  expect(checkerOf("m1:a", knowing(10))).toBe("revisions");
});
