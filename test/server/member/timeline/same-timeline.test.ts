import { expect, test } from "vitest";
import type { TimelineReport } from "../../../../src/server/member/timeline/report.ts";
import { isRemovedBy, isSameTimeline, type OwnFacts } from "../../../../src/server/member/timeline/same-timeline.ts";

const timeline = { id: "00000000000000aa", origin: "founded", since: "2026-01-01T00:00:00Z" } as const;
const PEER: TimelineReport = {
  claim: timeline.id,
  history: timeline,
  standing: "has run",
  index: 9,
  revision: 1,
  keys: 0,
  entries: [],
};
const OLD: OwnFacts = { candidate: undefined, hasRun: true, followsAnother: false, index: 9, entries: [] };
const NEW = { candidate: "00000000000000bb", hasRun: false, index: 4 };
const entry = (term: number, checksum: number) => ({ entries: [[5, term, checksum] as const] });

test.each<[string, Partial<OwnFacts>, Partial<TimelineReport>, boolean]>([
  ["a late initial member, or a member that joins", NEW, { standing: "not started" }, true],
  ["an initial member meets an old member", NEW, {}, false],
  ["the same, with equal empty entries", { ...NEW, ...entry(2, 0) }, entry(2, 0), false],
  ["the same, with equal bootstrap entries", { ...NEW, ...entry(1, 7) }, entry(1, 7), false],
  [
    "an initial member whose leader is about to give an id",
    { ...NEW, followsAnother: true },
    { standing: "not started" },
    false,
  ],
  ["a first leader that lost its committed entry", { ...NEW, candidate: timeline.id }, {}, true],
  [
    "a first leader whose entry was replaced",
    { ...NEW, ...entry(2, 7) },
    { standing: "not started", ...entry(3, 0) },
    true,
  ],
  ["an old member meets an initial member", {}, { claim: "new", history: undefined }, false],
  ["an old volume has never run in this timeline", {}, { standing: "not started" }, false],
  ["an old volume has other commands", entry(2, 7), entry(2, 8), false],
  ["an old volume has committed other terms", entry(2, 0), entry(3, 0), false],
  ["a member was down until the logs were cut", {}, {}, true],
  ["the peer does not know this member yet", entry(2, 7), { standing: "unknown", ...entry(2, 7) }, true],
  ["a member was removed while it was down", entry(2, 7), { standing: "removed", ...entry(2, 7) }, true],
  [
    "a member was removed by force",
    entry(2, 7),
    { standing: "removed", history: { ...timeline, origin: "forced" }, ...entry(2, 7) },
    false,
  ],
])("%s", (_, own, peer, isSame) => {
  expect(isSameTimeline({ ...OLD, ...own }, { ...PEER, ...peer })).toBe(isSame);
});

test.each<[string, Partial<OwnFacts>, Partial<TimelineReport>, boolean]>([
  ["the logs do not overlap", {}, {}, true],
  ["the logs differ", entry(2, 7), entry(2, 8), false],
  ["it has a leader of its own", { followsAnother: true }, {}, false],
  ["the cluster was forced", {}, { history: { ...timeline, origin: "forced" } }, false],
])("a member without an id is told of its removal, and %s", (_, own, peer, stops) => {
  expect(isRemovedBy({ ...OLD, ...own }, { ...PEER, standing: "removed", ...peer })).toBe(stops);
});
