import { expect, test } from "vitest";
import { CONDITIONS, type Disaster, drawDisaster } from "./disaster.ts";
import type { Reading } from "./machines.ts";
import type { NamedLoss } from "./operator.ts";
import { isWhole, judgeState } from "./verdict.ts";

const disasters = Array.from({ length: 200 }, (_, i) => drawDisaster(`${i}`));
const three = disasters.find(({ members }) => members.map(({ name }) => name).join() === "m1,m2,m3") as Disaster;

const [early, late] = [
  { key: "key", number: 1 },
  { key: "key", number: 2 },
];
const facts = {
  writes: [early, late],
  revision: 3,
  sources: new Map([
    ["m1", [early, late]],
    ["m2", [early]],
  ]),
};
const current: Reading = {
  clusterId: 1n,
  revision: 3,
  values: new Map([["key", "2 ..."]]),
  members: ["m1", "m2", "m3"],
  isProtected: true,
};
const stale: Reading = { ...current, revision: 1_000, values: new Map([["key", "1 ..."]]) };
const verdict = (readings: readonly Reading[], ...losses: NamedLoss[]): number =>
  judgeState({ ...three, protection: "early" }, facts, losses, readings);

test("the generator draws each condition, and the same disaster for the same seed", () => {
  const drawn = disasters.flatMap(({ members }) => members.map(({ condition }) => condition));
  expect(new Set(drawn)).toEqual(new Set(CONDITIONS));
  expect(drawDisaster("7")).toEqual(disasters[7]);
});

test("a cluster is whole only if all machines serve as voters of one cluster", () => {
  expect(isWhole(three, [current, current, current])).toBe(true);
  expect(isWhole(three, [current, current, undefined])).toBe(false);
  expect(isWhole(three, [current, current, { ...current, clusterId: 2n }])).toBe(false);
  expect(isWhole(three, [{ ...current, members: ["m1", "m2", "m3 (learner)"] }, current, current])).toBe(false);
});

test("a write that a source had may be lost only if a plan has named that source", () => {
  expect(verdict([current])).toBe(0);
  expect(() => verdict([stale])).toThrow("write 2 to key is lost. m1 had it");
  expect(() => verdict([stale], { machine: "m2", command: "restore", text: "m3 may have later writes" })).toThrow(
    "no plan has named",
  );
  expect(verdict([stale], { machine: "m2", command: "restore", text: "m1 may have later writes" })).toBe(1);
  expect(() => verdict([stale], { machine: "m1", command: "heal", text: "m1 gives up its data" })).toThrow("no plan");
});

test("the revision never falls, and rises if a write is lost", () => {
  const loss = { machine: "m2", command: "restore", text: "m1 may have later writes" } as const;
  expect(() => verdict([{ ...current, revision: 2 }])).toThrow("after clients have seen 3");
  expect(() => verdict([{ ...stale, revision: 3 }], loss)).toThrow("after clients have seen 3");
});

test("all members must agree, and must still require a login", () => {
  expect(() => verdict([current, stale])).toThrow("different keys");
  expect(() => verdict([current, { ...current, isProtected: false }])).toThrow("without a login");
});
