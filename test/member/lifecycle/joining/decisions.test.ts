import { describe, expect, test } from "vitest";
import { hasMemberData, Lobby, type LobbyDeps } from "../../../../src/member/lifecycle/joining/lobby.ts";
import {
  type Condition,
  decideSeat,
  isNeeded,
  nextToRemove,
  surplusOf,
} from "../../../../src/member/lifecycle/joining/member-records.ts";
import {
  type Application,
  isJoinReply,
  type Presence,
  type Seat,
  shortened,
  type View,
} from "../../../../src/member/lifecycle/joining/messages.ts";
import { chooseSurvivor } from "../../../../src/member/lifecycle/joining/recovery.ts";
import { Shrinking } from "../../../../src/member/lifecycle/joining/shrinking.ts";
import { decideStart, isNameInUse, type StartFacts } from "../../../../src/member/lifecycle/joining/start-decision.ts";

const url = (n: number) => `http://m${n}:2380`;
const seat = (n: number, more: Partial<Seat> = {}): Seat => ({
  id: `${n}`,
  name: `m${n}`,
  urls: [url(n)],
  isLearner: false,
  ...more,
});
const seats = (count: number) => Array.from({ length: count }, (_, place) => seat(place + 1));
const empty = (n: number, more: Partial<Presence> = {}): Presence => ({
  processId: `p${n}`,
  name: `m${n}`,
  urls: [url(n)],
  founders: [1, 2, 3].map(url),
  phase: "empty",
  ...more,
});
const member = (n: number, more: Partial<View> = {}): Presence =>
  empty(n, {
    phase: "running",
    view: {
      clusterId: "c",
      historyId: "a",
      memberId: `${n}`,
      seats: seats(3),
      surplus: [],
      lastTerm: 2,
      lastIndex: 9,
      ...more,
    },
  });
const answersOf = (...all: (Presence | string)[]) => new Map(all.map((answer, place) => [url(place + 1), answer]));
const SILENT = "does not answer (refused)";

describe("an empty m1", () => {
  const decide = (others: (Presence | string)[], more: Partial<StartFacts> = {}) =>
    decideStart({ own: empty(1), former: {}, founderIds: ["1"], answers: answersOf(empty(1), ...others), ...more });

  test("founds with founders that are empty, or have only the founding entries", () => {
    expect(decide([empty(2), { ...member(3, { lastTerm: 1 }), phase: "empty" }])).toEqual({ kind: "found" });
  });

  test("asks the leader for a seat", () => {
    expect(decide([member(2, { leaderId: "3" }), member(3, { leaderId: "3" })])).toEqual({
      kind: "apply",
      url: url(3),
    });
  });

  test.for<[string, (Presence | string)[], Partial<StartFacts>?]>([
    ["m3:2380 does not answer", [empty(2), SILENT]],
    ["m4:2380 does not answer", [empty(2), empty(3), SILENT]],
    ["has remains of data", [empty(2), empty(3, { phase: "waiting" })]],
    ["needs all founders to be empty", [empty(2), empty(3)], { own: empty(1, { phase: "waiting" }) }],
    ["must have that URL", [empty(2), empty(4)]],
    ["another process", [empty(2), empty(3)], { own: empty(1, { processId: "second" }) }],
    ["another --join", [empty(2), empty(3, { founders: [url(3)] })]],
    ["the same --name", [empty(2), empty(3, { name: "m2" })]],
    ["with data: m3; without: m1, m2", [empty(2), member(3)]],
    ["different clusters", [member(2, { leaderId: "2" }), member(3, { leaderId: "3", historyId: "b" })]],
    ["another history", [member(2, { leaderId: "2" }), SILENT], { former: { clusterId: "c", historyId: "b" } }],
    ["has no leader", [member(2, { seats: [seat(1, { name: "" }), seat(2)] })]],
  ])("waits: %s", ([reason, others, more]) => {
    expect(decide(others, more)).toEqual({ kind: "wait", reason: expect.stringContaining(reason) });
  });
});

test.for<[string, string, number, Partial<Application>, Seat[]?]>([
  ["keep", "m1", 1, { limit: 3 }],
  ["keep", "m4", 4, { memberId: "9", limit: 0 }, [seat(1), seat(4, { name: "" })]],
  ["move", "m1", 7, { memberId: "1" }],
  ["refuse", "m1", 2, { memberId: "1" }],
  ["refuse", "m9", 1, {}],
  ["refuse", "m1", 7, {}],
  ["replace", "m1", 7, { mayReplace: true, limit: 3 }],
  ["add", "m4", 4, {}],
  ["refuse", "m4", 4, { limit: 3 }],
  ["add", "m4", 4, { memberId: "9", limit: 4 }],
  ["refuse", "m4", 4, {}, [seat(1), seat(2, { isLearner: true })]],
])("%s: %s at address %i with %j", ([kind, name, address, application, listed = seats(3)]) => {
  expect(decideSeat(listed, { name, urls: [url(address)] }, { mayReplace: false, ...application }, 1).kind).toBe(kind);
});

test.for<[boolean, Presence | string]>([
  [true, "is starting"],
  [true, "does not answer like a member (status 500)"],
  [true, empty(1, { phase: "starting" })],
  [false, "does not answer (timed out)"],
  [false, empty(4)],
])("the name m1 is in use (%s) if its address answers %j", ([isInUse, answer]) => {
  expect(isNameInUse(empty(7, { name: "m1" }), answersOf(answer, member(2)))).toBe(isInUse);
});

test("a founder is no longer empty after a call from a process with the data of a member", () => {
  const deps = { host: { env: { now: () => 0 } }, config: { electionMs: 0 }, memberUrls: new Set() };
  const lobby = new Lobby(deps as LobbyDeps);
  lobby.heard(empty(4, { phase: "waiting", application: { mayReplace: false } }));
  expect(lobby.phase).toBe("empty");
  lobby.heard(empty(4, { phase: "waiting", application: { mayReplace: false, memberId: "4" } }));
  expect(lobby.phase).toBe("waiting");
});

test("the founding entries do not keep the other founders waiting", () => {
  expect(hasMemberData(empty(3, { application: { mayReplace: false, memberId: "3" } }))).toBe(false);
});

test("a member with very many URLs does not make a view invalid", () => {
  const from = member(1, { seats: [seat(2, { urls: Array.from({ length: 129 }, (_, n) => url(n)) })] });
  expect(isJoinReply({ from })).toBe(false);
  expect(isJoinReply({ from: { ...from, view: shortened(from.view as View) } })).toBe(true);
});

const CONDITIONS: Record<string, Condition> = { r: "running", s: "stopping", l: "slow", d: "down", "?": "silent" };
/** One letter for each member, from m1 on. */
const conditions =
  (letters: string) =>
  ({ id }: Seat) =>
    CONDITIONS[letters[Number(id) - 1] as string] as Condition;

test("founders stay, then the lowest names", () => {
  expect(surplusOf([seat(10), seat(2), seat(3, { name: "" }), seat(11)], [url(11)], 2)).toEqual(["3", "10"]);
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
  const all = seats(letters.length);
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
  const [all, conditionOf] = [seats(letters.length), conditions(letters)];
  const waiting = all.filter((own) => conditionOf(own) === "stopping" && isNeeded(all, own, false, conditionOf));
  expect(waiting.map(({ name }) => name).join()).toBe(names);
});

test.for([
  [SILENT, true],
  ["runs without --join, or is no peer URL", false],
] as const)("if each connected peer %s, a stopping member waits: %s", async ([answer, waits]) => {
  const replica = { env: { now: () => 0 }, config: { electionMs: 1_000 }, transport: { activeSince: () => 0 } };
  const channel = { survey: async () => answersOf(answer, answer) };
  const shrinking = new Shrinking(replica as never, channel as never, () => member(3).view as View, [], 3);
  expect(await shrinking.isNeeded()).toBe(waits);
});

test("a recovery prefers the later term to the longer log, and refuses while a majority has its data", () => {
  const survivors = [member(1, { seats: seats(5), lastIndex: 99 }), member(2, { seats: seats(5), lastTerm: 3 })];
  expect(chooseSurvivor(answersOf(...survivors, empty(3), empty(4), empty(5)), false).chosen.name).toBe("m2");
  expect(() => chooseSurvivor(answersOf(member(1), member(2), empty(3)), true)).toThrow("the majority is not lost");
  expect(() => chooseSurvivor(answersOf(member(1), empty(2), empty(3, { phase: "starting" })), false)).toThrow(
    "--confirm-lost",
  );
});
