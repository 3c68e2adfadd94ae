import assert from "node:assert/strict";
import { describe, expect, test } from "vitest";
import { hexId, memberIdOf } from "../../../src/api/ids.ts";
import { isLost, type LineageRecord, NOTHING, type Records } from "../../../src/server/archive/lineage.ts";
import {
  type Decision,
  type Situation,
  whichTimelineToContinue,
} from "../../../src/server/archive/member/decisions/which-timeline-to-continue.ts";
import type { Ownership } from "../../../src/server/archive/member/own-log.ts";
import { openTimelines, type Tip } from "../../../src/server/archive/overview.ts";
import { currentSuccessor } from "../../../src/server/archive/successor.ts";
import { descentOf } from "../../../src/server/datadir/timeline/descent.ts";
import { configOf } from "../../../src/tools/cli/data/member-config.ts";

const config = configOf({});
const MEMBER = hexId(memberIdOf(config.advertisePeerUrls, config.initialClusterToken));
const [OWN, OTHER] = ["a".repeat(16), "b".repeat(16)];
const [BRANCH, NEW_BRANCH] = [`branch-${OWN}-00000001`, `branch-${OWN}-00000002`];
const FORK = { history: OWN, index: 3 };
const PATIENCE_MS = 10 * config.electionMs;

/** With the index 0, the objects of the timeline are lost. */
function tipOf(timeline: string, index: number, isEncrypted = false): Tip {
  const last = { ...NOTHING, index, revision: index, path: "", followsGap: false };
  const seals = { lastSealed: undefined, isSealed: true, ageMs: 0 };
  return { history: timeline, bases: [last], first: last, last, end: last, objects: 0, isEncrypted, ...seals };
}

function recordOf(timeline: string, event: string, ...replaced: string[]): LineageRecord {
  return { history: timeline, event, writer: "1-1", replaces: replaced.map((each) => ({ history: each, index: 5 })) };
}

function situationOf(tips: readonly Tip[], records: Records, changes: Partial<Situation> = {}): Situation {
  return {
    overview: { tips, records, names: [], ids: [], lastNumber: records.length },
    own: { id: OWN, origin: "founded", since: "" },
    archive: { url: "file:///archive", encrypts: false },
    config,
    isLeader: true,
    signature: { writer: `${MEMBER}-1`, revision: 9 },
    restoredAtStart: [],
    unsureMs: 0,
    ownerships: new Map([[OWN, "own"]]),
    branchName: NEW_BRANCH,
    fork: FORK,
    ...changes,
  };
}

function decide(situation: Situation): Decision {
  const result = whichTimelineToContinue(situation);
  assert(!("needs" in result));
  return result;
}

const recordsAfter = ({ place: { overview, record } }: Decision): Records =>
  record === undefined ? overview.records : [...overview.records, record];
const openNames = (tips: readonly Tip[], records: Records) =>
  openTimelines(tips, records).map(({ history }) => history);

/** Returns all lists that take one item from each of the choices. */
function combinations<T>(...choices: readonly (readonly T[])[]): T[][] {
  return choices.reduce<T[][]>((lists, items) => lists.flatMap((list) => items.map((item) => [...list, item])), [[]]);
}

/** Three timelines that are absent, lost, short or long, up to two records, and all that a log can say about the family. */
function* smallSituations(): Generator<Situation> {
  const statesOf = (timeline: string) => [[], ...[0, 5, 8].map((index) => [tipOf(timeline, index)])];
  const records = [
    undefined,
    recordOf(OWN, "founded"),
    recordOf(OWN, "running"),
    recordOf(OWN, "chosen", BRANCH, OTHER),
    recordOf(BRANCH, "chosen", OWN, OTHER),
    recordOf(NEW_BRANCH, "branched"),
    recordOf(OTHER, "restored", OWN),
    recordOf(OTHER, "running"),
  ];
  const registers = [[], ...combinations(records), ...combinations(records, records)];
  const answersOf = (timeline: string) =>
    (["own", "other", "unknown"] as const).map((answer) => [timeline, answer] as const);
  for (const tips of combinations(statesOf(OWN), statesOf(BRANCH), statesOf(OTHER))) {
    for (const answers of combinations(answersOf(OWN), answersOf(BRANCH))) {
      for (const register of registers) yield situationOf(tips.flat(), register, { ownerships: new Map(answers) });
    }
  }
}

function always(rule: string, check: (situation: Situation, decision: Decision) => void): void {
  test(rule, () => {
    for (const situation of smallSituations()) {
      try {
        check(situation, decide(situation));
      } catch (cause) {
        throw new Error(JSON.stringify([situation.overview, [...situation.ownerships]]), { cause });
      }
    }
  });
}

describe("in every small situation", () => {
  const endingWith = ({ overview, ownerships }: Situation, ...answers: Ownership[]) =>
    overview.tips.filter((tip) => !isLost(tip) && answers.some((answer) => answer === ownerships.get(tip.history)));

  always(
    "a cluster continues its longest timeline, and never appends to the entries of another",
    (situation, { place }) => {
      const own = endingWith(situation, "own");
      if (own.length > 0) {
        assert(place.tip !== undefined && own.includes(place.tip));
        assert.equal(place.history, place.tip.history);
        assert.equal(place.tip.last.index, Math.max(...own.map(({ last }) => last.index)));
      } else {
        assert.equal(place.tip, undefined);
        assert.equal(place.history, endingWith(situation, "other", "unknown").length > 0 ? NEW_BRANCH : OWN);
      }
    },
  );

  always(
    "a leader waits for a limited time before it leaves a timeline that may be its own",
    (situation, { place }) => {
      const isUnsure = place.tip === undefined && endingWith(situation, "unknown").length > 0;
      assert.equal(place.obstacle, isUnsure ? "waiting for peers" : undefined);
      if (isUnsure) assert.equal(decide({ ...situation, unsureMs: PATIENCE_MS }).place.obstacle, undefined);
    },
  );

  always("a bootstrapped cluster needs at most one record, which replaces no timeline", (situation, decision) => {
    const records = recordsAfter(decision);
    const { history, record } = decision.place;
    assert(records.some((each) => each?.history === history));
    assert.equal(record?.replaces.length ?? 0, 0);
    const again = decide({ ...situation, overview: { ...situation.overview, records } }).place;
    assert.equal(again.history, history);
    assert.equal(again.record, undefined);
  });

  always("a continued timeline is open, and the member warns unless it is the only one", ({ overview }, decision) => {
    if (decision.place.tip === undefined) return;
    const open = openNames(overview.tips, recordsAfter(decision));
    assert(open.includes(decision.place.history));
    assert.equal(decision.rivalWarning !== undefined, open.length > 1);
  });
});

test("the decision asks for each missing fact, and only if it needs that fact", () => {
  const [short, long] = [tipOf(OWN, 5), tipOf(BRANCH, 8)];
  const ask = (changes: Partial<Situation>) =>
    whichTimelineToContinue(
      situationOf([short, long, tipOf(OTHER, 9)], [], { branchName: undefined, fork: undefined, ...changes }),
    );
  expect(ask({ ownerships: new Map() })).toEqual({ needs: "ownership", tip: long });
  expect(ask({ ownerships: new Map([[BRANCH, "own"]]) })).toMatchObject({ place: { tip: long } });
  const ownerships = new Map<string, Ownership>([[BRANCH, "other"]]);
  expect(ask({ ownerships })).toEqual({ needs: "ownership", tip: short });
  ownerships.set(OWN, "other");
  expect(ask({ ownerships })).toEqual({ needs: "branch name" });
  expect(ask({ ownerships, branchName: BRANCH })).toEqual({ needs: "branch name" });
  expect(ask({ ownerships, branchName: NEW_BRANCH })).toEqual({ needs: "fork", family: [long, short] });
  expect(ask({ ownerships, branchName: NEW_BRANCH, fork: FORK })).toMatchObject({
    place: { record: { parent: FORK } },
  });
});

test.each([
  ["its encrypted timeline", [tipOf(OWN, 5, true)], "no recipient"],
  ["a new timeline beside an encrypted one", [tipOf(OTHER, 5, true)], "no recipient"],
  ["its plain timeline beside an encrypted one", [tipOf(OWN, 5), tipOf(OTHER, 5, true)], undefined],
])("whether a member needs a recipient for %s", (_, tips, obstacle) => {
  expect(decide(situationOf(tips, [])).place.obstacle).toBe(obstacle);
  expect(decide(situationOf(tips, [], { archive: { url: "", encrypts: true } })).place.obstacle).toBeUndefined();
});

test.each([
  ["restored", [tipOf(OTHER, 5)], 5, false, false],
  ["restored", [tipOf(OTHER, 8)], 5, false, true],
  ["forced", [tipOf(OTHER, 5)], 5, false, false],
  ["forced", [tipOf(OTHER, 8)], 8, true, false],
  ["forced", [tipOf(OTHER, 8), tipOf(`branch-${OTHER}-00000001`, 8)], 5, false, true],
] as const)("how much of its former timeline a %s cluster replaces (%#)", (origin, tips, index, abandons, warns) => {
  const own = { id: OWN, origin, since: "", descent: `${OTHER}@5 ${OTHER}@5` };
  const { place, abandoned, rivalWarning } = decide(situationOf(tips, [], { own }));
  expect(place.record).toMatchObject({ event: origin, replaces: [{ history: OTHER, index }] });
  expect([abandoned !== undefined, rivalWarning !== undefined]).toEqual([abandons, warns]);
});

test.each([
  [[], [OWN]],
  [[tipOf(OTHER, 5)], [OWN]],
  [[tipOf(OTHER, 8)], [OTHER, OWN]],
])("etcd's flag replaces the former timeline only as far as the member had it (%#)", (tips, open) => {
  const own = { id: OWN, origin: "forced", since: "", descent: descentOf({ id: OTHER }, 5, false) } as const;
  const decision = decide(situationOf(tips, [], { own }));
  expect(decision.place.record?.replaces).toEqual([{ history: OTHER, index: 5 }]);
  expect(openNames([...tips, tipOf(OWN, 9)], recordsAfter(decision))).toEqual(open);
  expect(decision.rivalWarning !== undefined).toBe(open.length > 1);
});

describe("a race with staging leaves both timelines open, so that a restore asks for a choice", () => {
  const [production, staging] = [tipOf(OWN, 5), tipOf(OTHER, 5)];
  const both = [production, staging];
  const restored = recordOf(OTHER, "restored", OWN);

  test("staging dies between its first base and its next record", () => {
    const beforeBase = decide(situationOf([production], [recordOf(OWN, "running"), restored]));
    expect(beforeBase.rivalWarning).toBeUndefined();
    const records = recordsAfter(beforeBase);
    expect(openNames(both, records)).toEqual([OWN, OTHER]);
    // The base does not change the register, so the warning has to wait for the periodic survey.
    expect(decide(situationOf(both, records)).rivalWarning).toContain("such as a staging copy");
  });

  test("staging has the same peer URLs, and is restored during the first claim after an upgrade from 0.3.0", () => {
    const tips = [{ ...production, isSealed: false }, staging];
    const { record } = decide(situationOf(tips.slice(0, 1), [], { restoredAtStart: undefined })).place;
    const racing = [record, { ...restored, writer: `${MEMBER}-2` }];
    for (const records of [racing, racing.toReversed()]) {
      // The first register that production reads has the restore already, so staging looks like a successor.
      const decision = decide(situationOf(tips, records, { restoredAtStart: [OTHER] }));
      expect(decision.place).toMatchObject({ history: OWN, obstacle: undefined });
      expect(decision.rivalWarning).toMatch(/outdated data.*First check that this other timeline is not of a copy/);
      expect(openNames(tips, recordsAfter(decision))).toEqual([OWN, OTHER]);
      expect(currentSuccessor(recordsAfter(decision), OWN, config)).toBeUndefined();
      // With an earlier register, production knows that it ran during the restore.
      expect(decide(situationOf(tips, records)).rivalWarning).toContain("such as a staging copy");
    }
  });

  test("the first base of staging arrives during `archive choose`, which therefore omits it", () => {
    const racing = [recordOf(OWN, "chosen"), recordOf(OTHER, "running")];
    for (const last of [racing, racing.toReversed()]) {
      const records = [recordOf(OWN, "running"), restored, ...last];
      expect(openNames(both, records)).toEqual([OWN, OTHER]);
      expect(decide(situationOf(both, records)).rivalWarning).toContain(`--timeline ${OWN}`);
      expect(decide(situationOf(both, [...records, recordOf(OWN, "chosen", OTHER)])).rivalWarning).toBeUndefined();
    }
  });
});
