import { expect, test } from "vitest";
import {
  type Own,
  replacementBy,
  strayingBeside,
  unlistedRivals,
} from "../../../src/server/lifecycle/decisions/whether-a-rival-serves.ts";
import type { Source } from "../../../src/server/recovery/source.ts";
import type { Answered } from "../../../src/server/recovery/standing.ts";

const urlOf = (name: string): string => `http://${name}:2380`;
const listed = (...names: string[]) => names.map((name) => ({ name, id: name, isVoter: true, urls: [urlOf(name)] }));
const at = (revision: number) => ({ revision, index: revision, unapplied: 0, lacks: [] });
const [EARLIER, LATER] = ["2026-01-01T00:00:00Z", "2026-06-01T00:00:00Z"];

const production: Source = {
  kind: "running",
  name: "m2",
  extent: at(500),
  timeline: { id: "old", origin: "founded", since: EARLIER },
  members: listed("m1", "m2", "m3"),
  hasLeader: true,
};
const serving: Own = { ...production, urls: [urlOf("m2")], hasServed: true, isUnusedRecovery: false };
const recovery = { sources: ["old"], peers: [urlOf("m2")], formerRevision: 400, revision: 6e12, authRevision: 0 };
const recovered: Answered = {
  ...{ name: "m1", url: urlOf("m1"), urls: [urlOf("m1")], known: [urlOf("m2")], listed: [] },
  ...{ hasRun: true, hasLeader: true, hasWrites: true, revision: 6e12 + 1 },
  timeline: { id: "new", origin: "restored", since: LATER, recovery },
};

test("the former cluster stops for a recovery that has taken writes, and does not start beside any", () => {
  expect(replacementBy(serving, recovered)).toContain("m1 was recovered without this member");
  expect(replacementBy({ ...serving, hasServed: false }, { ...recovered, hasWrites: false })).toBeDefined();
});

test.each<[string, Partial<Answered>]>([
  ["has taken no write", { hasWrites: false }],
  ["has no leader", { hasLeader: false }],
  ["has a lower revision", { revision: 499 }],
  ["was made for another cluster", { timeline: { ...recovered.timeline, recovery: { ...recovery, peers: [] } } }],
  ["is its own timeline", { timeline: { ...recovered.timeline, id: "old" } }],
])("a cluster that serves does not stop for a recovery that %s", (_, change) => {
  expect(replacementBy(serving, { ...recovered, ...change })).toBeUndefined();
});

test("members at new addresses stop for a member that was forced from their timeline, but not for a copy", () => {
  const moved = { ...serving, urls: [urlOf("elsewhere")] };
  const reasonFor = (origin: "forced" | "restored", ...sources: string[]) => {
    const timeline = { ...recovered.timeline, origin, recovery: { ...recovery, sources } };
    return replacementBy(moved, { ...recovered, timeline });
  };
  expect(reasonFor("forced", "old")).toContain("m1 was recovered without this member");
  expect(reasonFor("restored", "old")).toBeUndefined();
  expect(reasonFor("forced", "staging", "old")).toBeUndefined();
});

test("a cluster that has removed a member does not ask that member's machine", () => {
  const configured = ["m1", "m2", "m3"].map(urlOf);
  const members = (...names: string[]) => names.map((name) => ({ peerURLs: [urlOf(name)] }));
  expect(unlistedRivals(configured, members("m1", "m2"), false)).toEqual([]);
  expect(unlistedRivals(configured, members("m1", "m2"), true)).toEqual([urlOf("m3")]);
  expect(unlistedRivals(configured, members("m1"), false)).toEqual([urlOf("m2"), urlOf("m3")]);
});

const alone: Own = {
  ...serving,
  ...{ name: "m1", urls: [urlOf("m1")], extent: at(3), members: listed("m1") },
  timeline: { id: "foreign", origin: "founded", since: LATER },
};

test("a cluster of one stops beside the older cluster of its settings", () => {
  const leaderless = { ...production, hasLeader: false };
  expect(strayingBeside(alone, production)).toContain("a cluster of its own");
  expect(strayingBeside({ ...alone, hasServed: false }, leaderless)).toBeDefined();
  // A new member may have been started with a forgotten disk.
  expect(strayingBeside(alone, leaderless)).toBeUndefined();
});

test("of two foreign clusters of one, the newer one stops", () => {
  const other = { ...production, members: listed("m2"), missesMembers: true };
  expect(strayingBeside(alone, other)).toBeDefined();
  expect(strayingBeside({ ...serving, ...other }, { ...alone, missesMembers: true })).toBeUndefined();
});

test("a cluster of one goes on beside a cluster that is newer or does not list it, and a larger cluster always does", () => {
  const mistaken = { ...production, timeline: { id: "new", origin: "founded", since: "2026-07-01T00:00:00Z" } };
  expect(strayingBeside(alone, mistaken)).toBeUndefined();
  expect(strayingBeside(alone, { ...production, members: listed("m2", "m3") })).toBeUndefined();
  expect(strayingBeside({ ...alone, members: listed("m1", "m4") }, production)).toBeUndefined();
});

test("a recovered member does not begin to serve beside its former cluster, unless it has taken writes", () => {
  const starting = { ...alone, timeline: { id: "new", origin: "restored" }, hasServed: false, isUnusedRecovery: true };
  expect(strayingBeside(starting, production)).toContain("m2 still serves");
  expect(strayingBeside(starting, { ...production, hasLeader: false })).toBeUndefined();
  expect(strayingBeside({ ...starting, isUnusedRecovery: false }, production)).toBeUndefined();
  expect(strayingBeside({ ...starting, hasServed: true }, production)).toBeUndefined();
});
