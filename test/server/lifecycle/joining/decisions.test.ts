import * as v from "valibot";
import { expect, test } from "vitest";
import {
  type Condition,
  decideRecord,
  isNeeded,
  nextToRemove,
  surplusOf,
} from "../../../../src/server/lifecycle/joining/member-records.ts";
import {
  type Answer,
  type Application,
  joinReplySchema,
  type MemberRecord,
  NoReply,
  type Presence,
  shortened,
  type View,
} from "../../../../src/server/lifecycle/joining/messages.ts";
import { hasMemberData, hasReplaced, isNameInUse } from "../../../../src/server/lifecycle/joining/presences.ts";
import { Shrinking } from "../../../../src/server/lifecycle/joining/shrinking.ts";
import { lossesOf } from "../../../../src/server/recovery/plan.ts";
import { chooseSurvivor, recover } from "../../../../src/tools/cli/repair/force/force-command.ts";

const url = (n: number) => `http://m${n}:2380`;
const record = (n: number, more: Partial<MemberRecord> = {}): MemberRecord => ({
  id: `${n}`,
  name: `m${n}`,
  urls: [url(n)],
  role: "voter",
  ...more,
});
const records = (count: number) => Array.from({ length: count }, (_, place) => record(place + 1));
const empty = (n: number, more: Partial<Presence> = {}): Presence => ({
  processId: `p${n}`,
  name: `m${n}`,
  urls: [url(n)],
  founders: [1, 2, 3].map(url),
  phase: "empty",
  hasReplicaFlag: false,
  ...more,
});
const member = (n: number, more: Partial<View> = {}): Presence =>
  empty(n, {
    phase: "running",
    view: {
      clusterId: "c",
      historyId: "a",
      memberId: `${n}`,
      records: records(3),
      surplus: [],
      lastTerm: 2,
      lastIndex: 9,
      appliedIndex: 0,
      ...more,
    },
  });
const answersOf = (...all: Answer[]) => new Map(all.map((answer, place) => [url(place + 1), answer]));
const SILENT = new NoReply("silent", "does not answer (refused)");

test.for<[string, string, number, Partial<Application>, MemberRecord[]?]>([
  ["keep", "m1", 1, { limit: 3 }],
  ["keep", "m4", 4, { memberId: "9", limit: 0 }, [record(1), record(4, { name: "" })]],
  ["move", "m1", 7, { memberId: "1" }],
  ["vacate", "m1", 2, { memberId: "1" }],
  ["refuse", "m1", 2, {}],
  ["vacate", "m1", 2, { mayReplace: true }],
  ["refuse", "m9", 2, { mayReplace: true }],
  ["refuse", "m9", 1, {}],
  ["refuse", "m1", 7, {}],
  ["replace", "m1", 7, { mayReplace: true, limit: 3 }],
  ["add", "m4", 4, {}],
  ["refuse", "m4", 4, { limit: 3 }],
  ["add", "m4", 4, { memberId: "9", limit: 4 }],
  ["refuse", "m4", 4, {}, [record(1), record(2, { role: "learner" })]],
])("%s: %s at address %i with %j", ([kind, name, address, application, listed = records(3)]) => {
  expect(decideRecord(listed, { name, urls: [url(address)] }, { mayReplace: false, ...application }, 1).kind).toBe(
    kind,
  );
});

test.for<[boolean, Answer]>([
  [true, new NoReply("unusable", "is starting")],
  [true, new NoReply("unusable", "does not answer like a member (status 500)")],
  [true, empty(1, { phase: "starting" })],
  [false, SILENT],
  [false, empty(4)],
])("the name m1 is in use (%s) if its address answers %j", ([isInUse, answer]) => {
  expect(isNameInUse(empty(7, { name: "m1" }), answersOf(answer, member(2)))).toBe(isInUse);
});

test("the bootstrap entries do not keep the other initial members waiting", () => {
  expect(hasMemberData(empty(3, { application: { mayReplace: false, memberId: "3" } }))).toBe(false);
});

test("a member with very many URLs does not make a view invalid", () => {
  const from = member(1, { records: [record(2, { urls: Array.from({ length: 129 }, (_, n) => url(n)) })] });
  expect(v.is(joinReplySchema, { from })).toBe(false);
  expect(v.is(joinReplySchema, { from: { ...from, view: shortened(from.view as View) } })).toBe(true);
});

const CONDITIONS: Record<string, Condition> = { r: "running", s: "stopping", l: "slow", d: "down", "?": "silent" };
/** One letter for each member, from m1 on. */
const conditions =
  (letters: string) =>
  ({ id }: MemberRecord) =>
    CONDITIONS[letters[Number(id) - 1] as string] as Condition;

test("initial members stay, then the lowest names", () => {
  expect(surplusOf([record(10), record(2), record(3, { name: "" }), record(11)], [url(11)], 2)).toEqual(["3", "10"]);
});

test.for<[string, number, string | undefined]>([
  ["rrrds", 3, "m4"],
  ["rrrss", 3, "m5"],
  ["rrrr?", 3, undefined],
  ["rddss", 3, undefined],
  ["r?s", 1, undefined],
  ["rds", 1, "m2"],
  ["rlld", 3, undefined],
])("of %s with the size %i, m1 removes %s", ([letters, size, name]) => {
  const all = records(letters.length);
  expect(nextToRemove(all, { memberId: "1", size, surplus: surplusOf(all, [], size) }, conditions(letters))?.name).toBe(
    name,
  );
});

test.for([
  ["rrs", ""],
  ["sss", "m2,m3"],
  ["rrsss", "m5"],
  ["r?s", "m3"],
  ["dds", ""],
  ["rs", ""],
  ["ss", "m2"],
  ["ds", "m2"],
  ["sd", ""],
  ["lls", "m3"],
  ["rls", "m3"],
] as const)("of %s, these wait before they stop: %s", ([letters, names]) => {
  const [all, conditionOf] = [records(letters.length), conditions(letters)];
  const waiting = all.filter((own) => conditionOf(own) === "stopping" && isNeeded(all, own, false, conditionOf));
  expect(waiting.map(({ name }) => name).join()).toBe(names);
});

test.for([
  [SILENT, true],
  [new NoReply("unusable", "runs without --join, or is no peer URL"), false],
] as const)("if each connected peer %s, a stopping member waits: %s", async ([answer, waits]) => {
  const replicator = { env: { now: () => 0 }, config: { electionMs: 1_000 }, transport: { activeSince: () => 0 } };
  const channel = { survey: async () => answersOf(answer, answer) };
  const shrinking = new Shrinking({ replicator, channel, ownView: () => member(3).view } as never, [], 3);
  expect(await shrinking.isNeeded()).toBe(waits);
});

test.for([true, false])(
  "a connected peer whose URL is unreachable delays a stop only if it stops too (%s)",
  async (stops) => {
    let now = 0;
    const replicator = { env: { now: () => now }, config: { electionMs: 1_000 }, transport: { activeSince: () => 0 } };
    const channel = { survey: async () => answersOf(member(1), SILENT) };
    const shrinking = new Shrinking({ replicator, channel, ownView: () => member(3).view } as never, [], 3);
    expect(await shrinking.isNeeded()).toBe(true);
    now = 3_000;
    shrinking.heard({ ...member(2, { leaderId: "1" }), phase: stops ? "stopping" : "running" });
    expect(await shrinking.isNeeded()).toBe(stops);
  },
);

test("a stopping member counts on a peer that it cannot dial only while that peer calls and has a leader", async () => {
  let now = 0;
  const replicator = {
    env: { now: () => now },
    config: { electionMs: 1_000 },
    transport: { activeSince: () => undefined },
  };
  const channel = { survey: async () => answersOf(member(1), SILENT) };
  const shrinking = new Shrinking({ replicator, channel, ownView: () => member(3).view } as never, [], 3);
  shrinking.heard(member(2));
  expect(await shrinking.isNeeded()).toBe(true);
  shrinking.heard(member(2, { leaderId: "1" }));
  expect(await shrinking.isNeeded()).toBe(false);
  now = 1_000;
  expect(await shrinking.isNeeded()).toBe(true);
});

test("a surplus member waits for its removal by a caller that it cannot dial, until the calls end", async () => {
  let now = 0;
  const replicator = { env: { now: () => now }, config: { electionMs: 1_000 }, transport: { activeSince: () => 0 } };
  const channel = { survey: async () => answersOf(SILENT) };
  const viewOfTwo = { records: records(2), leaderId: "1" };
  const shrinking = new Shrinking({ replicator, channel, ownView: () => member(2, viewOfTwo).view } as never, [], 2);
  shrinking.heard(member(1, viewOfTwo));
  expect(await shrinking.isNeeded()).toBe(false);
  shrinking.heard(member(1, { ...viewOfTwo, surplus: ["2"] }));
  expect(await shrinking.isNeeded()).toBe(true);
  now = 3_000;
  shrinking.heard(member(1, viewOfTwo));
  expect(await shrinking.isNeeded()).toBe(false);
});

test("a recovery prefers the later term to the longer log, and refuses while a majority has its data", () => {
  const survivors = [
    member(1, { records: records(5), lastIndex: 99 }),
    member(2, { records: records(5), lastTerm: 3 }),
  ];
  expect(chooseSurvivor(answersOf(...survivors, empty(3), empty(4), empty(5))).chosen.name).toBe("m2");
  expect(() => chooseSurvivor(answersOf(member(1), member(2), empty(3)))).toThrow("the majority is not lost");
  const { continuation } = chooseSurvivor(answersOf(member(1), empty(2), empty(3, { phase: "starting" })));
  expect(lossesOf(continuation)).toEqual([
    { text: expect.stringMatching(/^m3 may still have data/), flag: "--confirm-lost" },
  ]);
});

test.for([member(1), empty(1)])(
  "force-new-cluster names a withdrawn member beside one that is $phase",
  async (first) => {
    const lines: string[] = [];
    const surveyAll = async () => answersOf(first, new NoReply("withdrawn", "has withdrawn"), empty(3));
    const channel = { surveyAll, describe: async () => undefined };
    const env = { now: () => 0, wallClock: () => 0 };
    const recovery = { env, channel, urls: [], isLossConfirmed: false, say: (line: string) => lines.push(line) };
    await expect(recover(recovery as never)).rejects.toThrow("nothing was changed");
    expect(lines[0]).toBe(`Warning: ${url(2)} has withdrawn: save its data first, as its log says.`);
  },
);

test("a member yields only to a running copy of itself whose address the member list has", () => {
  const own = member(1).view as View;
  const moved = { memberId: "1", records: [record(1, { urls: [url(4)] }), record(2), record(3)] };
  const yieldsTo = (other: Presence) => hasReplaced(other, own, [url(1)]);
  expect(yieldsTo(member(4, moved))).toBe(true);
  expect(yieldsTo({ ...member(4, moved), phase: "starting" })).toBe(false);
  expect(yieldsTo(member(4, { ...moved, historyId: "b" }))).toBe(false);
  expect(yieldsTo(member(4, { ...moved, memberId: "2" }))).toBe(false);
  expect(yieldsTo(member(4, { memberId: "1" }))).toBe(false);
  expect(yieldsTo(member(1))).toBe(false);
});

test("among equal logs, a recovery prefers a member without an alarm, and then one of --voters", () => {
  const records = [record(1), ...[2, 3].map((n) => record(n, { role: "replica" }))];
  const choose = (third: Partial<View>) =>
    chooseSurvivor(answersOf(empty(1), member(2, { records }), member(3, { records, ...third })), ["m3"]).chosen.name;
  expect([{}, { hasAlarm: true }, { isCorrupt: true }, { lastIndex: 1 }].map(choose)).toEqual(["m3", "m2", "m2", "m2"]);
});

test("a recovery continues with a corrupt replica only if no other member has data", () => {
  const listed = [record(1), ...[2, 3].map((n) => record(n, { role: "replica" }))];
  const corrupt = member(2, { records: listed, lastIndex: 99, isCorrupt: true });
  const intact = member(3, { records: listed });
  const { chosen, continuation } = chooseSurvivor(answersOf(empty(1), corrupt, intact));
  expect(chosen.name).toBe("m3");
  expect(lossesOf(continuation)).toEqual([{ text: expect.stringMatching(/^m2 .*CORRUPT/), flag: "--confirm-lost" }]);
  expect(chooseSurvivor(answersOf(empty(1), corrupt, empty(3))).chosen.name).toBe("m2");
});

test("a recovery during a move never advises to stop intact voters in favour of a corrupt replica", () => {
  const records = [record(1), record(2, { roleChanges: 1 }), record(3), record(4, { role: "replica" })];
  const voters = [2, 3].map((n) => member(n, { records }));
  const choose = (isCorrupt: boolean) => () =>
    chooseSurvivor(answersOf(empty(1), ...voters, member(4, { records, lastIndex: 99, isCorrupt })));
  expect(choose(false)).toThrow("also finds no leader: stop m2, m3, run");
  expect(choose(true)).toThrow("also finds no leader: stop m3, run");
});

test("a recovery does not count a waiting member as empty while it reads its data", () => {
  const waiting = [2, 3].map((n) => empty(n, { phase: "waiting" }));
  const busy = waiting.map(({ name }) => ({ kind: "busy", name }) as const);
  const { continuation } = chooseSurvivor(answersOf(member(1), ...waiting), [], busy);
  expect(continuation.silent.map(({ name }) => name)).toEqual(["m2", "m3"]);
});
