/** The cases that the search in test/explore/recovery leaves out. */
import { describe, expect, test } from "vitest";
import { firstIdAt } from "../../../src/server/datadir/timeline/birth.ts";
import { describeData } from "../../../src/server/recovery/describe.ts";
import { failoverOf, hasWord, verdictOf } from "../../../src/server/recovery/rules.ts";
import type { BirthState, Source } from "../../../src/server/recovery/source.ts";
import type { MemberRecord } from "../../../storage/stored-json.ts";
import { record, settingsOf, unstarted, url } from "../lifecycle/situations.ts";

const voters = (...numbers: number[]) =>
  numbers.map((n) => ({ name: `m${n}`, id: `${n}`, isVoter: true, urls: [url(n)] }));
const extent = (revision: number) => ({ revision, index: 9, unapplied: 0, lacks: [] });
const at = (n: number) => ({ name: `m${n}`, urls: [url(n)] });

/** Has only the fields that a member of 0.8.0 tells too, and the address that was asked. */
function member(n: number, id: string, numbers: number[], more: Partial<Source> = {}): Source {
  const data = { clusterId: id, memberId: `${n}`, timeline: { id }, members: voters(...numbers), extent: extent(50) };
  return { kind: "running", ...at(n), ...data, hasLeader: true, ...more };
}

function etcd(n: number, hasLeader: boolean): Source {
  return { kind: "unknown", ...at(n), clusterId: "old", members: voters(1, 2, 3), hasLeader };
}

function birth(stage: BirthState["stage"], replaced: number[], lost: number[] = []): BirthState {
  const replaces = replaced.map((n) => ({ ...at(n), isLost: lost.includes(n) }));
  return { stage, source: "old", revision: 2e9, replaces };
}

const restored = (lost: number[] = []): Source =>
  member(1, "new", [1], {
    kind: "offline",
    timeline: undefined,
    hasLeader: false,
    birth: birth("waiting", [1, 2, 3], lost),
  });
const empty = (n: number): Source => ({ kind: "empty", ...at(n), configuredUrls: [1, 2, 3].map(url) });
const production = member(2, "old", [1, 2, 3]);

/** The verdicts at the start, and while the member runs. */
const verdicts = (own: Source, ...peers: Source[]): string =>
  [true, false].map((isStarting) => verdictOf(own, peers, isStarting).kind).join(" ");

describe.for([
  ["etcd", etcd],
  ["0.8.0", (n: number, hasLeader: boolean) => member(n, "old", [1, 2, 3], { hasLeader })],
] as const)("a former member that runs %s", ([, former]) => {
  test("stops recovered data if it has a leader, in spite of a word", () => {
    expect(verdictOf(restored([2, 3]), [former(2, true)], true).kind).toBe("yield");
  });

  test("ends the word for it by its answer, and does not offer its machine", () => {
    expect(verdictOf(restored([2]), [], true)).toMatchObject({ kind: "begin", needs: 0 });
    expect(verdictOf(restored([2]), [former(2, false)], true)).toMatchObject({ kind: "wait", lacks: 1 });
  });

  test("is no rival of a member of its cluster", () => {
    expect(verdicts(member(1, "old", [1, 2, 3]), former(2, true))).toBe("run run");
  });

  test("stops a lone voter that was forced out of its cluster, and has kept the cluster id", () => {
    const more = { clusterId: "old", timeline: { id: "new", origin: "forced" }, birth: birth("born", [1, 2, 3]) };
    expect(verdicts(member(1, "new", [1], more), former(2, true))).toBe("yield yield");
    expect(verdicts(member(1, "new", [1], more), former(2, false))).toBe("run run");
  });
});

describe("a cluster that 0.8.0 has recovered", () => {
  const recoveredAt = (firstRevision: number) =>
    member(2, "earlier", [1, 2, 3], { timeline: { id: "earlier", origin: "restored", firstRevision } });

  test("outlasts the word of a running member only if its first revision is higher", () => {
    const own = member(1, "new", [1], { birth: birth("born", [1, 2, 3], [2, 3]) });
    expect([verdicts(own, recoveredAt(1e9)), verdicts(own, recoveredAt(3e9))]).toEqual(["yield run", "yield yield"]);
  });

  test("has a word only if it is a failover", () => {
    const failover = { ...recoveredAt(3e9), timeline: { id: "earlier", supersedes: ["old"] } };
    const own = member(1, "old", [1, 2, 3]);
    expect([recoveredAt(3e9), failover].map((peer) => verdictOf(own, [peer], false).kind)).toEqual(["run", "yield"]);
  });
});

describe("timelines that do not name each other", () => {
  test("a copy at other addresses stops nothing, even with a wrong address in its settings", () => {
    for (const configuredUrls of [[], [url(2)]]) {
      const copy = member(4, "copy", [4], { birth: birth("born", [4, 5], [5]), configuredUrls });
      expect([verdicts(production, copy), verdicts(copy, production)]).toEqual(["run run", "run run"]);
    }
  });

  test.for([[[4]], [[4, 5, 6]]])(
    "a wrong address in the settings of the unrelated cluster %j stops nothing",
    ([numbers = []]) => {
      const unrelated = member(4, "other", numbers, { configuredUrls: [url(2)] });
      for (const named of [production, member(2, "old", [2])])
        expect([verdicts(named, unrelated), verdicts(unrelated, named)]).toEqual(["run run", "run run"]);
    },
  );

  test("a lone voter yields to several voters that name it, if both come from the same data", () => {
    const lone = (source: string) => member(1, "new", [1], { birth: { ...birth("born", [1]), source } });
    const sibling = member(2, "sibling", [2, 3], { birth: birth("born", [1, 2, 3]) });
    expect([production, sibling].map((peer) => verdicts(lone("old"), peer))).toEqual(["yield yield", "yield yield"]);
    expect(verdicts(production, lone("old"))).toBe("run run");
    expect(verdicts(lone("other"), production)).toBe("run run");
    expect(
      verdicts(lone("old"), { ...sibling, members: voters(2), birth: { ...birth("born", [1, 2]), revision: 3e9 } }),
    ).toBe("run run");
  });
});

test("a replaced voter that is still reading its data delays a birth, and another process does not", () => {
  const beside = (n: number) => verdictOf(restored(), [empty(2), { kind: "busy", ...at(n) }], true);
  expect(beside(3)).toEqual({ kind: "wait", reason: "m3 has not told yet what data it has" });
  expect(beside(4)).toMatchObject({ kind: "begin", needs: 1 });
});

describe("what a recovered timeline tells about m2", () => {
  const ID = "b".repeat(16);
  const first = firstIdAt(ID, url(2));

  function described(isLost: boolean, others: MemberRecord[], removed?: bigint): Source {
    const replaces = [{ ...at(1), isFirst: true }, { ...at(2), isLost }, at(3)];
    const stored = { source: "old", replaces, needs: isLost ? 0 : 1, formerRevision: 50, revision: 2e9 };
    const history = { id: ID, origin: "restored", since: "2026-01-01T00:00:00Z", birth: stored } as const;
    const list = { members: () => [record(1), ...others], isRemoved: (id: bigint) => id === removed };
    const data = { timeline: { history }, list, extent: extent(2e9), clusterId: 1n };
    return { kind: "running", ...describeData(settingsOf(1).new, data) };
  }

  test.for<[string, boolean, MemberRecord[], bigint?]>([
    ["holds while it is away", true, []],
    ["holds while it is added, and has not started", true, [{ ...unstarted(2), id: first, role: "learner" }]],
    ["holds when another machine joins", true, [record(3)]],
    ["ends when it has joined", false, [{ ...record(2), id: first }]],
    ["stays ended after its removal", false, [], first],
    ["stays ended after it has moved", false, [{ ...record(2), id: first, peerURLs: [url(5)] }]],
  ])("the word %s", ([, holds, others, removed]) => {
    const source = described(true, others, removed);
    expect(hasWord(source, production)).toBe(holds);
    expect(source.birth?.joined?.includes(url(2))).toBe(!holds);
  });

  test("the timeline is born when m2 is a voter, and tells its raised revision only then", () => {
    const told = (role: MemberRecord["role"]) => described(false, [{ ...record(2), id: first, role }]);
    expect(told("learner")).toMatchObject({
      birth: { stage: "gathering", missingVoters: 1 },
      extent: { revision: 50 },
    });
    expect(told("voter")).toMatchObject({ birth: { stage: "born" }, extent: { revision: 2e9 } });
  });
});

describe("a replica with damaged data", () => {
  const own: Source = { kind: "offline", ...at(5), memberId: "5", timeline: { id: "old" } };
  const replica = { ...at(5), id: "5", isVoter: false };
  const timeline = { id: "new", supersedes: ["old"] };
  const failover = member(4, "new", [], { timeline, members: [...voters(4), replica] });

  test("follows a failover that lists it, by its name if it has lost its id", () => {
    expect(failoverOf(own, [{ ...production, hasLeader: false }, failover])).toBe(failover);
    expect(failoverOf({ ...own, memberId: undefined }, [failover])).toBe(failover);
  });

  test("heals from its own timeline while that has a leader", () => {
    expect(failoverOf(own, [production, failover])).toBeUndefined();
  });

  test.for<[string, Partial<Source>]>([
    ["has no leader", { hasLeader: false }],
    ["has superseded another timeline", { timeline: { id: "new", supersedes: ["other"] } }],
    ["does not list it", { members: voters(4) }],
    ["lists it as a voter", { members: voters(4, 5) }],
    ["lists another member at its address", { members: [...voters(4), { ...replica, id: "9" }] }],
    ["lists it at another address", { members: [...voters(4), { ...replica, urls: [url(9)] }] }],
  ])("does not follow a failover that %s", ([, change]) => {
    expect(failoverOf(own, [{ ...failover, ...change }])).toBeUndefined();
  });
});
