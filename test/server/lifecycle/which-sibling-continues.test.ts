import { expect, test } from "vitest";
import type { Recovery } from "../../../src/server/datadir/timeline/recovery.ts";
import { replacementBy } from "../../../src/server/lifecycle/decisions/whether-a-rival-serves.ts";
import {
  afterMeetingSiblings,
  isLeftToSiblings,
  withSiblings,
  yieldsTo,
} from "../../../src/server/lifecycle/decisions/which-sibling-continues.ts";
import type { Answered } from "../../../src/server/recovery/standing.ts";
import { disksOf, settingsOf, situationOf } from "./situations.ts";

const SOURCE = "f".repeat(16);
const urlOf = (number: number): string => `http://m${number}:2380`;
const idOf = (number: number): string => String(number).repeat(16);

/** A member of m1 to m3 that was restored from SOURCE, and serves alone without a write. */
function member(number: number, changes: Partial<Answered> = {}, ofRecovery: Partial<Recovery> = {}): Answered {
  const recovery = { sources: [SOURCE], peers: [], formerRevision: 5, revision: 100, authRevision: 1, ...ofRecovery };
  return {
    name: `m${number}`,
    url: urlOf(number),
    urls: [urlOf(number)],
    timeline: { id: idOf(number), origin: "restored", since: "2027-01-01T00:00:00Z", recovery },
    known: [1, 2, 3].filter((each) => each !== number).map(urlOf),
    listed: [],
    hasRun: true,
    hasLeader: true,
    hasWrites: false,
    revision: 100,
    ...changes,
  };
}

const USUAL = situationOf(1, settingsOf(1).join, disksOf(1).intact, []);
const NEW = { hasRun: false, hasLeader: false };
const verdict = (own: Answered, other: Answered, wasSeen = true) =>
  afterMeetingSiblings({ own, others: [other] }, wasSeen)?.kind ?? "continues";
const both = (one: Answered, other: Answered) => [verdict(one, other), verdict(other, one)];
const atStart = (own: Answered, ...others: Answered[]) => withSiblings({ ...USUAL, meeting: { own, others } })?.kind;

test("of any two siblings, exactly one yields", () => {
  const variants = (number: number, other: number): Answered[] =>
    [NEW, {}, { hasWrites: true }].flatMap((phase) =>
      [100, 101].flatMap((revision) =>
        [[], [[urlOf(3)]], [[urlOf(other)]]].flatMap((listed) =>
          [5, 6].map((formerRevision) => member(number, { ...phase, revision, listed }, { formerRevision })),
        ),
      ),
    );
  for (const one of variants(1, 2)) {
    // Members that list each other do not ask each other.
    for (const other of variants(2, 1).filter(({ listed }) => listed[0]?.[0] !== urlOf(1))) {
      expect(yieldsTo(one, other), JSON.stringify([one, other])).toBe(!yieldsTo(other, one));
    }
  }
});

test("a member gives way before its first start to a sibling that serves, whatever its clock has made of its revision", () => {
  expect(atStart(member(1, { ...NEW, revision: 9e12 }), member(2))).toBe("giveWay");
  expect(verdict(member(2), member(1, { ...NEW, revision: 9e12 }))).toBe("continues");
});

test("of members that start together, the one with the latest data runs, and the others wait for it", () => {
  const [stale, latest] = [member(1, { ...NEW, revision: 200 }), member(2, NEW, { formerRevision: 6 })];
  expect([atStart(stale, latest), atStart(latest, stale)]).toEqual(["wait", undefined]);
});

test("a member whose peers are gone runs, unless its restore has named them", () => {
  expect(atStart(member(1, NEW))).toBeUndefined();
  expect(atStart(member(1, NEW, { quorum: 2 }))).toBe("wait");
  expect(atStart(member(1, NEW, { quorum: 2 }), member(2, NEW, { sources: [idOf(9)] }))).toBe("wait");
  expect(atStart(member(1, NEW, { quorum: 2 }), member(2, NEW))).toBeUndefined();
});

test("the higher revision continues, and a member with writes keeps them", () => {
  expect(both(member(1), member(2, { revision: 200 }))).toEqual(["giveWay", "continues"]);
  const written = (number: number, revision: number) => member(number, { hasWrites: true, revision });
  expect(both(written(1, 101), written(2, 201))).toEqual(["retire", "continues"]);
});

test("an outdated answer never makes both members yield", () => {
  const written = (number: number, revision: number) => member(number, { hasWrites: true, revision });
  // Each has taken a write since it has answered.
  expect([verdict(written(1, 102), written(2, 101)), verdict(written(2, 102), written(1, 101))]).toEqual([
    "continues",
    "continues",
  ]);
});

test("a member without writes stops no cluster that has some, and does not go on with a lower revision than its clients saw", () => {
  const [idle, production] = [member(1, { revision: 200 }), member(2, { hasWrites: true, revision: 150 })];
  expect(both(idle, production)).toEqual(["retire", "continues"]);
  expect(verdict(idle, production, false)).toBe("giveWay");
});

test("a drill on a machine of a cluster does not stop that cluster", () => {
  const production = member(1, { listed: [[urlOf(2)], [urlOf(3)]] });
  const drill = { hasWrites: true, revision: 9e12 };
  expect(both(production, member(3, drill))).toEqual(["continues", "retire"]);
  expect(verdict(production, member(3, drill, { sources: [idOf(1)] }))).toBe("continues");
});

test("a cluster does not withdraw for a sibling on one of its machines, because that sibling retires", () => {
  const production = member(1, { hasWrites: true, listed: [[urlOf(2)], [urlOf(3)]] });
  const mistake = member(3, { hasWrites: true, revision: 9e12 }, { peers: [urlOf(1), urlOf(2)] });
  const extent = { revision: production.revision, index: 1, unapplied: 0, lacks: [] };
  const own = { ...production, kind: "running", extent, hasServed: true, isUnusedRecovery: false } as const;
  expect(replacementBy(own, mistake)).toBeDefined();
  expect(verdict(mistake, production)).toBe("retire");
  expect(isLeftToSiblings(production, mistake)).toBe(true);
});

test("a listed member that would not yield stays a rival, so that two clusters do not both serve", () => {
  const production = member(1, { hasWrites: true, listed: [[urlOf(2)], [urlOf(3)]] });
  const strong = { hasWrites: true, revision: 9e12 };
  expect(isLeftToSiblings(production, member(3, strong, { sources: [idOf(1), SOURCE] }))).toBe(false);
  expect(isLeftToSiblings(production, member(3, strong, { sources: [idOf(9)] }))).toBe(false);
  expect(isLeftToSiblings(production, member(3, { ...strong, listed: [[urlOf(1)]] }))).toBe(false);
  expect(isLeftToSiblings({ ...production, known: [urlOf(2)] }, member(3, strong))).toBe(false);
});

test("the lower revision continues only in the three cases of the manual, and the other member then never serves it", () => {
  const EITHER = [false, true];
  const pairs = EITHER.flatMap((one) => EITHER.map((other) => [one, other] as const));
  for (const [hasWrites, otherHasWrites] of pairs) {
    for (const [contains, hasReplaced] of pairs) {
      const sources = hasReplaced ? [idOf(2), SOURCE] : [SOURCE];
      const lower = member(1, { hasWrites, revision: 150, listed: contains ? [[urlOf(2)]] : [] }, { sources });
      const higher = member(2, { hasWrites: otherHasWrites, revision: 200 });
      const continues = (hasWrites && !otherHasWrites) || contains || hasReplaced;
      expect(both(lower, higher), JSON.stringify([lower, higher])).toEqual(
        continues ? ["continues", "retire"] : [hasWrites ? "retire" : "giveWay", "continues"],
      );
    }
  }
});

test("a copy at another address, and a member from another source, are no siblings", () => {
  const strong = { hasWrites: true, revision: 9e12 };
  expect(both(member(1), member(4, strong))).toEqual(["continues", "continues"]);
  expect(both(member(1, strong), member(4))).toEqual(["continues", "continues"]);
  expect(both(member(1), member(2, strong, { sources: [idOf(9)] }))).toEqual(["continues", "continues"]);
});

test("no member gives way to a timeline that it has replaced", () => {
  const replaced = { hasWrites: true, revision: 9e12 };
  const restored = member(2, {}, { sources: [SOURCE, idOf(1)] });
  expect(both(restored, member(1, replaced))).toEqual(["continues", "retire"]);
  expect(verdict(restored, member(1, { ...replaced, listed: [[urlOf(2)]] }))).toBe("continues");
});

test("a member gives way to the best of its siblings, and never to one that has given way", () => {
  const others = [member(2, { revision: 200 }), member(3, { revision: 300 })];
  expect(afterMeetingSiblings({ own: member(1), others }, true)).toMatchObject({ url: urlOf(3) });
  expect(verdict(member(1), member(2, { revision: 200, follows: idOf(3) }))).toBe("continues");
});
