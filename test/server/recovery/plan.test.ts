import { describe, expect, test } from "vitest";
import { nextStep } from "../../../src/server/recovery/next-step.ts";
import { lossesOf, planRecovery } from "../../../src/server/recovery/plan.ts";
import type { Extent, Source } from "../../../src/server/recovery/source.ts";

const members = [1, 2, 3].map((n) => ({ name: `m${n}`, id: `${n}`, isVoter: true, urls: [] }));
const timeline = { id: "a", origin: "founded", since: "2026-01-01T00:00:00Z" };
const extent = (revision: number, more: Partial<Extent> = {}): Extent => ({
  ...{ revision, index: revision + 5, term: 2, unapplied: 0, lacks: [] },
  ...more,
});
const running = (n: number, revision: number, more: Partial<Source> = {}): Source => ({
  ...{ kind: "running", name: `m${n}`, memberId: `${n}`, clusterId: "c", timeline, members, joins: true },
  extent: extent(revision),
  ...more,
});
const damaged = (n: number, revision: number, more: Partial<Source> = {}): Source =>
  running(n, revision, { kind: "offline", memberId: undefined, ...more });
const empty = (n: number): Source => ({ kind: "empty", name: `m${n}`, joins: true });
const archive = (revision: number, id = "a", replaced: string[] = []): Source => ({
  ...{ kind: "archive", name: `archive of ${id}`, timeline: { id }, replaced },
  extent: extent(revision, { term: undefined }),
});

function choiceOf(...sources: Source[]) {
  const plan = planRecovery(sources);
  if (plan.kind !== "continue") return plan.kind;
  return [plan.command, plan.source.name, ...lossesOf(plan).map(({ flag }) => flag)].join(" ");
}

describe("the plan", () => {
  test("takes damaged data that has later writes than the running member", () => {
    expect(choiceOf(damaged(1, 34), damaged(2, 33), running(3, 4))).toBe("restore m1");
    expect(choiceOf(damaged(1, 4), damaged(2, 3), running(3, 4))).toBe("force-new-cluster m3");
    expect(choiceOf(damaged(1, 4), damaged(2, 3), running(3, 4, { joins: false }))).toBe("restore m3");
  });

  test("counts the entries that a running member has not applied", () => {
    const behind = running(3, 4, { extent: extent(4, { index: 45, unapplied: 36 }) });
    expect(choiceOf(damaged(1, 34), empty(2), behind)).toBe("force-new-cluster m3");
  });

  test("prefers a whole state, and names the later one as a loss", () => {
    const gaps = damaged(1, 34, { extent: extent(34, { lacks: ["the values of some keys"] }) });
    expect(choiceOf(gaps, empty(2), running(3, 4))).toBe("force-new-cluster m3 --confirm-lost");
    expect(choiceOf(gaps, empty(2), empty(3))).toBe("restore m1");
  });

  test("does not take a member that is silent, busy or of another release for empty", () => {
    for (const third of [[], [{ kind: "busy", name: "m3" }], [{ kind: "unknown", name: "m3" }]] as Source[][])
      expect(choiceOf(running(1, 4), empty(2), ...third)).toBe("force-new-cluster m1 --confirm-lost");
  });

  test("leaves a cluster alone that has a leader or a quorum", () => {
    expect(choiceOf(damaged(1, 99), running(2, 4, { hasLeader: true }))).toBe("serving");
    expect(choiceOf(damaged(1, 99), running(2, 4), running(3, 4))).toBe("quorum");
    expect(choiceOf(empty(1), empty(2), empty(3))).toBe("no data");
  });

  test("takes a timeline in the archive only if it is the members' own, or has replaced that", () => {
    const all = [damaged(1, 34), empty(2), empty(3)];
    expect(choiceOf(...all, archive(34))).toBe("restore m1");
    expect(choiceOf(...all, archive(35))).toBe("restore archive of a");
    expect(choiceOf(...all, archive(2e9, "staging"))).toBe("restore m1");
    expect(choiceOf(...all, archive(2e9, "b", ["a"]))).toBe("restore archive of b");
  });

  test("names a later timeline at other addresses, unless the members' timeline has run beside it", () => {
    const newerOf = (...sources: Source[]) => {
      const plan = planRecovery([damaged(1, 34), empty(2), empty(3), ...sources]);
      return plan.kind === "continue" ? plan.newer?.name : plan.kind;
    };
    expect(newerOf(archive(2e9, "b"), archive(3e9, "c"))).toBe("archive of c");
    expect(newerOf(archive(2e9, "staging"), archive(34))).toBeUndefined();
    expect(newerOf(archive(34, "b"))).toBeUndefined();
    expect(newerOf(archive(2e9, "b", ["a"]))).toBeUndefined();
  });

  test("does not take a staging copy after the loss of all disks", () => {
    const production = { ...archive(34), hasOwnPeerUrls: true };
    const staging = { ...archive(2e9, "b"), timeline: { id: "b", parent: "a" } };
    expect(choiceOf(empty(1), production, staging)).toBe("restore archive of a");
    expect(choiceOf(empty(1), production, { ...staging, hasOwnPeerUrls: true })).toBe("restore archive of b");
  });

  test("does not go back to the time before authentication was enabled", () => {
    const gaps = damaged(1, 34, { hasAuth: true, extent: extent(34, { lacks: ["the values of some keys"] }) });
    expect(choiceOf(gaps, empty(2), running(3, 4, { hasAuth: false }))).toBe("restore m1");
  });

  test("prefers a restored timeline to its predecessor, even at a lower revision", () => {
    const restored = { timeline: { id: "b", origin: "restored", since: "2026-02-01T00:00:00Z", parent: "a" } };
    expect(choiceOf(damaged(1, 500), running(2, 450, restored), empty(3))).toBe("force-new-cluster m2");
  });

  test("prefers restored data that has not started yet to a member of the former cluster", () => {
    const restored = damaged(1, 2e9, { timeline: undefined, clusterId: "d", members: members.slice(0, 1) });
    expect(choiceOf(restored, running(4, 34))).toBe("restore m1 --confirm-lost");
  });

  test("keeps a forced timeline beside its open parent, and names the parent", () => {
    const plan = planRecovery([damaged(1, 7), empty(2), empty(3), archive(19), archive(2e9, "b", ["a"])]);
    expect(plan).toMatchObject({
      source: { name: "archive of b" },
      rivals: [{ name: "m1" }, { name: "archive of a" }],
    });
  });

  test("does not stop a member whose files were deleted", () => {
    const last = running(1, 34, { kind: "withdrawn", hasLostFiles: true });
    expect(choiceOf(last, empty(2), running(3, 4))).toBe("force-new-cluster m3 --confirm-lost");
    expect(nextStep([last, running(2, 34, { hasLeader: true }), running(3, 34)], [])).toBeUndefined();
  });
});

describe("the next step", () => {
  test("starts the silent members before it gives them up", () => {
    const next = nextStep([running(1, 4), empty(2)], ["http://m3"]);
    expect(next?.step).toEqual({ stop: [], start: ["m3"] });
    expect(next?.ifLost?.step.run).toEqual({ machine: "m1", command: "force-new-cluster" });
  });

  test("names no command while a certificate keeps members apart", () => {
    expect(nextStep([running(1, 4), empty(2), { ...empty(3), hasTlsFailure: true }], [])).toBeUndefined();
  });

  test("brings back the members that a recovery has left out, but not a removed one", () => {
    const led = { hasLeader: true, members: members.slice(0, 2) };
    expect(nextStep([running(1, 4, led), running(2, 4, led)], ["http://m3"])).toBeUndefined();
    const restored = { ...led, timeline: { id: "b", origin: "restored" } };
    expect(nextStep([running(1, 2e9, restored), running(2, 2e9, restored)], ["http://m3"])?.step.start).toEqual([
      "http://m3",
    ]);
  });

  test("keeps the higher revision of a withdrawn member before it offers to give that up", () => {
    const cluster = [running(1, 20, { hasLeader: true }), running(2, 20, { hasLeader: true })];
    const next = nextStep([...cluster, running(3, 34, { kind: "withdrawn" })], []);
    expect(next?.step).toEqual({ stop: ["m1", "m2", "m3"], run: { machine: "m3", command: "restore" }, start: ["m3"] });
    expect(next?.otherwise?.step?.run).toEqual({ machine: "m3", command: "heal" });
    expect(nextStep([...cluster, running(3, 20, { kind: "withdrawn" })], [])?.step.run?.command).toBe("heal");
  });

  test("takes a cluster for a bootstrap beside older data only if that data has its members, and a higher revision", () => {
    const cluster = [running(1, 20, { hasLeader: true }), running(2, 20, { hasLeader: true })];
    const beside = (revision: number, listed = members) => {
      const other = { clusterId: "d", timeline: { ...timeline, id: "b" }, members: listed };
      return nextStep([...cluster, damaged(3, revision, other)], []);
    };
    expect(beside(34)).toMatchObject({
      step: { run: { machine: "m3", command: "restore" } },
      otherwise: { step: { run: { machine: "m3", command: "heal" } } },
    });
    const strangers = members.map((each) => ({ ...each, name: `other-${each.name}` }));
    expect([beside(19), beside(34, strangers)].map((next) => next?.step.run?.command)).toEqual(["heal", "heal"]);
  });

  test("keeps the recovered cluster with more voters, and offers the one with the higher revision second", () => {
    const of = (id: string) => ({ hasLeader: true, timeline: { id, origin: "restored" }, members: [] });
    const next = nextStep([running(1, 2e9, of("b")), running(2, 2e9, of("b")), running(3, 3e9, of("c"))], []);
    expect(next?.step).toEqual({ stop: ["m3"], run: { machine: "m3", command: "heal" }, start: ["m3"] });
    expect(next?.otherwise?.step?.run).toEqual({ machine: "m3", command: "restore" });
  });

  test.for([
    ["founded", "running"],
    ["restored", "running"],
    ["restored", "withdrawn"],
  ] as const)(
    "keeps a %s quorum that serves beside a %s member that was restored alone, with or without writes",
    ([origin, kind]) => {
      const quorum = [2, 3].map((n) => running(n, 2e9, { hasLeader: true, timeline: { ...timeline, origin } }));
      const ofFile = { id: "b", origin: "restored", since: "2026-02-01T00:00:00Z", firstRevision: 3e9 };
      const alone = { kind, hasLeader: kind === "running", timeline: ofFile, members: members.slice(0, 1) };
      for (const revision of [3e9, 3e9 + 1]) {
        const next = nextStep([running(1, revision, alone), ...quorum], []);
        expect(next?.step).toEqual({ stop: ["m1"], run: { machine: "m1", command: "heal" }, start: ["m1"] });
        expect(next?.otherwise?.step?.run).toEqual({ machine: "m1", command: "restore" });
      }
    },
  );

  test("waits for a member that is reading its data", () => {
    expect(nextStep([running(1, 4), empty(2), { kind: "busy", name: "m3" }], [])).toBeUndefined();
  });

  test.for([6e12, 90])(
    "keeps a promoted site at revision %d beside a larger old site that still serves",
    (revision) => {
      const old = [1, 2, 3].map((n) => running(n, 100, { hasLeader: true }));
      const promotion = { id: "b", origin: "forced", since: "2026-02-01T00:00:00Z", parent: "a", supersedes: ["a"] };
      const promoted = running(4, revision, { hasLeader: true, timeline: promotion, members: [] });
      expect(nextStep([...old, promoted], [])?.step).toMatchObject({
        stop: ["m1", "m2", "m3"],
        run: { command: "heal" },
      });
    },
  );

  test("heals a member that the recovered cluster has left out", () => {
    const recovered = running(1, 2e9, { hasLeader: true, timeline: { id: "b" }, members: members.slice(0, 1) });
    expect(nextStep([recovered, empty(2), damaged(3, 4)], [])?.step).toEqual({
      stop: ["m3"],
      run: { machine: "m3", command: "heal" },
      start: ["m3"],
    });
  });

  test("keeps the data beside a cluster that empty members with etcd's flags have bootstrapped", () => {
    const fresh = { joins: false, hasLeader: true, timeline: { ...timeline, id: "b", since: "2026-02-01T00:00:00Z" } };
    const others = [running(2, 2, fresh), running(3, 2, fresh)];
    expect(nextStep([running(1, 34, { joins: false }), ...others], [])?.step).toEqual({
      stop: ["m1", "m2", "m3"],
      run: { machine: "m1", command: "restore" },
      start: ["m1"],
    });
  });

  test("keeps a member that was restored alone beside a cluster that empty members have bootstrapped", () => {
    const fresh = { joins: false, hasLeader: true, timeline: { ...timeline, id: "b" } };
    const others = [running(2, 2, fresh), running(3, 2, fresh)];
    const birth = {
      stage: "born",
      source: "a",
      formerRevision: 34,
      revision: 2e9,
      replaces: members,
      isAlone: true,
    } as const;
    const restored = { id: "c", origin: "restored", since: "2026-03-01T00:00:00Z", parent: "a" };
    const alone = running(1, 2e9, {
      joins: false,
      hasLeader: true,
      timeline: restored,
      birth,
      members: members.slice(0, 1),
    });
    expect(nextStep([alone, ...others], [])?.step).toMatchObject({ stop: ["m2", "m3"], run: { command: "heal" } });
    // The backup of a trial is older than the cluster beside it.
    const production = [running(2, 50, fresh), running(3, 50, fresh)];
    expect(nextStep([alone, ...production], [])?.step).toMatchObject({ stop: ["m1"], run: { command: "heal" } });
  });

  test("keeps a cluster beside its own backup on a machine that it has removed", () => {
    const shrunk = { hasLeader: true, members: members.slice(0, 2) };
    const birth = { stage: "waiting", revision: 2e9, replaces: members } as const;
    const tried = damaged(3, 4, { timeline: undefined, clusterId: "d", birth, isSuperseded: true });
    const step = nextStep([running(1, 6, shrunk), running(2, 6, shrunk), tried], [])?.step;
    expect(step).toMatchObject({ stop: ["m3"], run: { machine: "m3", command: "heal" } });
  });
});

test("voters that all lack archived entries are no quorum", () => {
  const behind = (n: number) => running(n, 4, { isBehindArchive: true });
  expect(planRecovery([behind(1), behind(2), running(3, 34), archive(34)]).kind).toBe("quorum");
  expect(planRecovery([behind(1), behind(2), behind(3), archive(34)])).toMatchObject({
    command: "restore",
    source: { kind: "archive" },
  });
});
