import { describe, expect, test } from "vitest";
import type { Facts } from "../../../src/server/archive/member/decisions/facts.ts";
import {
  type NextStep,
  nextShippingStep,
  nextStartStep,
  nextUpkeepStep,
  type Step,
} from "../../../src/server/archive/member/decisions/next-step.ts";
import { reasonForBase } from "../../../src/server/archive/member/decisions/when-to-upload-a-base.ts";
import { plansAfter } from "../../../src/server/archive/member/decisions/when-to-verify-and-prune.ts";
import {
  countedOutcome,
  failedReplayAfter,
} from "../../../src/server/archive/member/decisions/which-outcome-counts.ts";
import { retentionInSettings } from "../../../src/server/archive/member/longest-retention.ts";
import type { Outcome } from "../../../src/server/archive/member/report.ts";
import {
  type Activity,
  initialState,
  newLeadership,
  newPosition,
  newUpkeep,
  type Position,
  type State,
  type Upkeep,
} from "../../../src/server/archive/member/state.ts";

const HOUR = 3_600_000;
const timeline = "0123456789abcdef";
const through = { history: timeline, index: 10 };
const seal = { checksum: "", previous: "0", digest: 1, ageMs: 0, writer: "", keys: "0" };
const BASE = { index: 10, revision: 5, time: 0, fingerprint: 1, path: "base", followsGap: false, seal };
const TASK = { id: "1", verifier: "1", after: 0, through, kept: BASE.path };
const UNREAD = { kept: BASE.path, retentionMs: HOUR, isKeptIntact: false };
const READ = { ...UNREAD, isKeptIntact: true };
const FACTS: Facts = {
  now: 5_000,
  time: 5_000,
  leadingTerm: 2,
  hasTimelineId: true,
  appliedIndex: 20,
  storeBytes: 1 << 20,
  isCorrupt: false,
  keys: "0",
  intervalMs: 5_000,
  retentionMs: 168 * HOUR,
};

interface Changes {
  readonly state?: Partial<State>;
  readonly position?: Partial<Position>;
  readonly upkeep?: Partial<Upkeep>;
  readonly facts?: Partial<Facts>;
  /** The activities that have failed, each with the end of its pause. */
  readonly failed?: Partial<Record<Activity, number>>;
}

/** Without changes: a healthy leader that has uploaded, verified and searched at the time 0. */
function leader(...changes: Changes[]) {
  const all = <K extends keyof Changes>(part: K): Changes[K] => Object.assign({}, ...changes.map((each) => each[part]));
  const overview = { names: [], ids: [], records: [], lastNumber: 0, tips: [] };
  const place = {
    overview,
    history: timeline,
    tip: undefined,
    record: undefined,
    isUnsure: false,
    obstacle: undefined,
  };
  const facts = { ...FACTS, ...all("facts") };
  const position = { ...newPosition(place, 0), isClaimed: true, bases: [BASE], end: BASE, ...all("position") };
  const upkeep = { ...newUpkeep(timeline), searchedAt: 0, ...all("upkeep") };
  const failures = Object.entries(all("failed") ?? {});
  const state: State = {
    ...initialState(0),
    hasProbed: true,
    hasSurveyed: true,
    verified: { passedAt: 0, isReplayed: true, through },
    failures: new Map(failures.map(([activity, until]) => [activity as Activity, { ms: 1, until }])),
    leadership: { ...newLeadership(2), roundAt: facts.now, logRoundAt: 0, position, upkeep },
    ...all("state"),
  };
  return { state, position, upkeep, facts };
}

/** The steps of a round in which no step changes the state. */
function round(next: NextStep, { state, facts }: ReturnType<typeof leader>): Step[] {
  const tried = new Set<Step>();
  for (let step = next(state, facts, tried); step !== undefined; step = next(state, facts, tried)) {
    if (tried.has(step)) throw new Error(`"${step}" is chosen again after ${[...tried]}`);
    tried.add(step);
  }
  return [...tried];
}

const FULL: Changes = { state: { hasProbed: false }, position: { isClaimed: false }, failed: { probe: 0 } };
const FOLLOWER: Changes = { state: { leadership: undefined }, facts: { leadingTerm: undefined } };
const IN_FLIGHT: Changes = { state: { baseInFlight: { index: 15, restartsLog: false } } };

const SHIPPING: [string, Changes, Step[]][] = [
  ["after an interval", {}, ["check own log", "upload log"]],
  ["within an interval", { facts: { intervalMs: 10_000 } }, ["check own log"]],
  ["beside a base", IN_FLIGHT, ["check own log", "upload log"]],
  ["after a failed base", { failed: { base: HOUR } }, ["check own log", "upload log"]],
  ["after a failed pruning", { failed: { pruning: 0, expiry: 0 } }, ["check own log", "upload log"]],
  ["after a failed upload", { failed: { log: 0 } }, ["ask peers", "look for writers", "check own log", "upload log"]],
  ["after many failed uploads", { position: { unconfirmedUploads: 8 } }, ["survey", "check own log", "upload log"]],
  ["in an outage", { failed: { listing: 0 } }, ["ask peers", "look for writers"]],
  ["in a full store", { ...FULL, position: { isOutdated: true } }, ["ask peers", "probe", "survey"]],
  ["without a claim", { position: { isClaimed: false } }, ["claim"]],
  ["after the log was cut", { state: { unreadableIndex: 11 } }, ["check own log", "survey", "restart from base"]],
  ["after a day", { facts: { now: 24 * HOUR } }, ["survey", "check own log", "upload base"]],
  ["on a follower", FOLLOWER, ["ask leader", "confirm"]],
];

const UPKEEP: [string, Changes, Step[]][] = [
  ["a minute after a verification", { facts: { now: 60_000 } }, []],
  ["a minute after it in a full store", { ...FULL, facts: { now: 60_000 } }, ["find expired"]],
  ["after twelve hours", { facts: { now: 12 * HOUR } }, ["find expired", "assign verification"]],
  ["after a failed search", { facts: { now: 12 * HOUR }, failed: { expiry: 13 * HOUR } }, ["assign verification"]],
  ["before the kept base is read", { upkeep: { expired: UNREAD } }, ["assign verification"]],
  ["after the kept base is read", { ...FULL, upkeep: { expired: READ } }, ["prune"]],
  ["while a needed base is on its way", { upkeep: { expired: UNREAD, neededBase: "plain" } }, []],
  ["if that base does not fit", { ...FULL, upkeep: { expired: UNREAD, neededBase: "plain" } }, ["assign verification"]],
  [
    "during a verification",
    { upkeep: { assignment: { task: TASK, verifier: 1n, newestBase: BASE.path, heardAt: 0 } } },
    ["collect verification"],
  ],
  ["after a gap", { position: { bases: [BASE, { ...BASE, index: 15, followsGap: true }] } }, ["assign verification"]],
  ["in an outage", { upkeep: { expired: READ }, failed: { listing: 0 } }, []],
  ["with the plans of an earlier term", { upkeep: { expired: READ }, facts: { leadingTerm: 3 } }, []],
];

describe("the next step", () => {
  test("a member surveys at its start even if the probe fails", () => {
    const starting = leader({ state: initialState(0) });
    expect(round(nextStartStep, starting)).toEqual(["read notes", "probe", "first survey"]);
  });

  test.each(SHIPPING)("shipping %s", (_, changes, steps) => {
    expect(round(nextShippingStep, leader(changes))).toEqual(["compare clocks", ...steps]);
  });

  test.each([true, false])("a round without a log to continue ends with a base (claimed: %s)", (isClaimed) => {
    const member = leader({ state: { unreadableIndex: 11 }, position: { isClaimed } });
    const withEffects: NextStep = (...given) => {
      const step = nextShippingStep(...given);
      if (step === "survey" || step === "claim") member.position.isClaimed = step === "claim";
      return step;
    };
    expect(round(withEffects, member).at(-1)).toBe("restart from base");
  });

  test.each(UPKEEP)("upkeep %s", (_, changes, steps) => {
    expect(round(nextUpkeepStep, leader(changes))).toEqual(steps);
  });

  test("with any three of those situations at once, a round ends, and uploads and prunes only when that is safe", () => {
    const all = [...SHIPPING, ...UPKEEP];
    const triples = all.flatMap((a, at) => all.slice(at).flatMap((b) => all.map((c) => [a, b, c])));
    const unsafe = triples.filter((triple) => {
      const member = leader(...triple.map(([, changes]) => changes));
      const { state, position, upkeep, facts } = member;
      const leads = facts.leadingTerm === 2;
      const mayUpload = leads && state.hasProbed && position.isClaimed && !position.isOutdated;
      const mayPrune = leads && upkeep.expired === READ && upkeep.assignment === undefined;
      const uploads = round(nextShippingStep, member).some((step) => /^(upload|restart)/.test(step));
      return (uploads && !mayUpload) || (round(nextUpkeepStep, member).includes("prune") && !mayPrune);
    });
    expect(unsafe.map((triple) => triple.map(([name]) => name))).toEqual([]);
  });
});

const MUCH_LOG = { sinceBase: { index: 10, logBytes: 512 << 20 } };
const RESTARTED_AFTER_A_DAY = { sealedAge: { ms: 24 * HOUR, learnedAt: FACTS.now } };
const FUTURE_BASE = { bases: [{ ...BASE, time: 1_000 * HOUR }] };

test.each<[string, Changes, ReturnType<typeof reasonForBase>]>([
  ["an empty timeline", { position: { bases: [], end: undefined } }, "no log to continue"],
  ["a day by the wall clock", { facts: { time: 24 * HOUR } }, "age"],
  ["a day with restarts, and a base from the future", { state: RESTARTED_AFTER_A_DAY, position: FUTURE_BASE }, "age"],
  ["half of a short retention", { facts: { retentionMs: 10_000 } }, "age"],
  ["a day without entries", { facts: { time: 24 * HOUR, appliedIndex: 10 } }, undefined],
  ["a day with a corrupt store", { facts: { time: 24 * HOUR, isCorrupt: true } }, undefined],
  ["much log", { state: MUCH_LOG }, "long log"],
  ["much log of a large store", { state: MUCH_LOG, facts: { storeBytes: 1 << 30 } }, undefined],
  ["another recipient", { facts: { keys: "1" } }, "other keys"],
  ["a base without a seal", { position: { bases: [{ ...BASE, seal: undefined }] } }, "other keys"],
  ["damage", { upkeep: { neededBase: "after damage" } }, "upkeep"],
  ["a failed base", { failed: { base: 0 } }, "retry"],
])("the reason for a base after %s", (_, changes, reason) => {
  const { state, position, facts } = leader(changes);
  expect(reasonForBase(state, position, facts)).toBe(reason);
});

test.each<[Partial<Outcome>, Upkeep["expired"]]>([
  [{}, READ],
  [{ failure: "timeout" }, UNREAD],
  [{ neededBase: "plain" }, UNREAD],
  [{ failure: "damage", neededBase: "after damage", isKeptIntact: true }, READ],
  [{ keptFailure: "damage" }, undefined],
  [{ keptFailure: "damage", isKeptIntact: true }, undefined],
])("what may be pruned after the outcome %j", (outcome, expired) => {
  const { upkeep } = leader({ upkeep: { expired: UNREAD } });
  const after = (kept: string) => plansAfter(upkeep, { ...TASK, kept }, { isReplayed: true, ...outcome }, FACTS);
  expect(after(BASE.path)).toMatchObject({ expired, uselessBases: expired ? [] : [BASE.path] });
  expect(after("another base").expired).toEqual(UNREAD);
});

test.each([
  [{ archive: "file:///a", "archive-read-only": "false", "archive-retention": "604800s" }, 168 * HOUR],
  [{ archive: "file:///a", "archive-retention": "0.5s" }, 500],
  [{ archive: "file:///a", "archive-read-only": "true" }, 0],
  [{ archive: "none" }, 0],
  [{ archive: "file:///a", "archive-retention": "-1s" }, undefined],
  [{ archive: "file:///a" }, undefined],
  [null, undefined],
])("the retention in the settings %j", (settings, ms) => {
  expect(retentionInSettings(settings)).toBe(ms);
});

const DAMAGE = { isReplayed: false, failure: "damage", neededBase: "after damage" } as const;
const FAILED_REPLAY = { ...DAMAGE, hasReplayFailed: true };
const WRONG_CHECKSUM = { ...DAMAGE, hasReplayFailed: false, isKeptIntact: true, isKeptReplayed: false };

test.each<[string, Outcome, Outcome, string, boolean]>([
  ["checksums after a failed replay", FAILED_REPLAY, { isReplayed: false }, "old", false],
  ["a replay after a failed replay", FAILED_REPLAY, { isReplayed: true }, "old", true],
  ["the checksums of a new base", FAILED_REPLAY, { isReplayed: false }, "new", true],
  ["the checksum of the kept base alone", FAILED_REPLAY, WRONG_CHECKSUM, "new", false],
  ["a replay of the kept base", FAILED_REPLAY, { ...WRONG_CHECKSUM, isKeptReplayed: true }, "old", true],
  ["checksums that show the damage", WRONG_CHECKSUM, WRONG_CHECKSUM, "old", true],
])("whether the leader prunes after %s", (_, first, second, newest, prunes) => {
  const earlier = failedReplayAfter(undefined, first, { atStart: "old", atEnd: "old" });
  const outcome = countedOutcome(TASK, second, failedReplayAfter(earlier, second, { atStart: newest, atEnd: newest }));
  const { upkeep } = leader({ upkeep: { expired: UNREAD } });
  expect(plansAfter(upkeep, TASK, outcome, FACTS).expired?.isKeptIntact).toBe(prunes);
});
