import { describe, expect, test } from "vitest";
import { decide } from "../../../src/server/lifecycle/decide.ts";
import type { Finding } from "../../../src/server/lifecycle/inspect.ts";
import { NoReply, type Presence } from "../../../src/server/lifecycle/joining/messages.ts";
import { configWith } from "../datadir/machine.ts";
import {
  BIRTH,
  disksOf,
  id,
  type Memory,
  NEW_ID,
  OTHER_TIMELINE,
  type Peer,
  peersAt,
  process,
  record,
  running,
  settingsOf,
  situationOf,
  telling,
  unstarted,
  url,
} from "./situations.ts";

const [settings, disks, m2, m3] = [settingsOf(1), disksOf(1), peersAt(2, 1), peersAt(3, 1)];
const m1 = (peers: Peer[], memory?: Memory, finding: Finding = disks.empty, config = settings.join) =>
  decide(situationOf(1, config, finding, peers, memory));

describe("m1 with --join and without usable data", () => {
  test("bootstraps with initial members that are empty, or have only the bootstrap entries", () => {
    expect(m1([m2.empty, m3["has just bootstrapped"]]).kind).toBe("bootstrap");
  });

  test("asks the leader for a member record", () => {
    expect(m1([running(2, { leader: 3 }), m3.leads])).toEqual({ kind: "apply", url: url(3) });
  });

  test("asks no member that is too old", () => {
    const tooOld = { ...m3.leads, presence: { ...(m3.leads.presence as Presence), hasReplicaFlag: undefined } };
    expect(m1([running(2, { leader: 3 }), tooOld])).toEqual({ kind: "apply", url: url(2) });
    expect(m1([m2.down, tooOld])).toMatchObject({
      kind: "wait",
      reason: expect.stringMatching(/^m3 .* too old: a rolling upgrade skips no release/),
    });
  });

  test("heals if it has run before, and otherwise only joins", () => {
    expect(m1([m2.leads, m3.down], { granted: id(1) })).toMatchObject({ kind: "fetch", state: "healing" });
    expect(m1([m2["has added it again"], m3.down], { granted: NEW_ID })).toMatchObject({
      kind: "fetch",
      state: "joining",
    });
  });

  test("still only joins after a crash has interrupted the installation of its first data", () => {
    const remains = { ...disks.damaged, ids: { ...disks.damaged.ids, nodeID: NEW_ID } };
    expect(m1([m2["has added it again"], m3.down], {}, remains)).toMatchObject({ kind: "fetch", state: "joining" });
    expect(m1([m2.down, m3.down], {}, disks.damaged)).toMatchObject({ kind: "fetch", state: "healing" });
  });

  test("enters without a leader if `member add` has made it the second voter", () => {
    const added = running(2, { leader: 0, members: [{ ...unstarted(1), id: NEW_ID }, record(2)] });
    expect(m1([added])).toMatchObject({ kind: "enter", start: { memberId: NEW_ID } });
  });

  test.for<[string, Peer[], Memory?, Finding?]>([
    ["m3:2380 does not answer", [m2.empty, m3.down]],
    ["m4:2380 does not answer", [m2.empty, m3.empty, m3.down]],
    ["has remains of data", [m2.empty, m3["waits with remains"]]],
    ["needs all founders to be empty", [m2.empty, m3.empty], { hasListened: false }],
    ["must have that URL", [m2.empty, m3["is another machine"]]],
    ["another process", [m2.empty, m3.empty], { own: { processId: "second" } }],
    ["another --join", [m2.empty, m3["has another --join"]]],
    ["the same --name", [m2.empty, process(3, { name: "m2" })]],
    ["with data: m3; without: m1, m2", [m2.empty, m3["has no leader"]]],
    ["m2:2380 has withdrawn: save", [{ presence: new NoReply("withdrawn", "has withdrawn") }, m3["has no leader"]]],
    ["different clusters", [m2.leads, m3["has another history"]]],
    ["has another history", [m2["has another history"], m3.down], {}, disks.removed],
    ["has no leader", [running(2, { leader: 0, members: [unstarted(1), record(2)] })]],
    [
      "m2:2380 has no leader",
      [m2["has no leader"], running(3, { clusterId: 3n, founders: [3], members: [record(3)] })],
    ],
    ["a cluster with another --join", [m2.down, m3["is another cluster"]]],
  ])("waits: %s", ([reason, peers, memory, finding]) => {
    expect(m1(peers, memory, finding)).toMatchObject({ kind: "wait", reason: expect.stringContaining(reason) });
  });

  test.for<[string, string, number[], number[]]>([
    ["wait", "staging", [1, 4], [1, 2, 3]],
    ["wait", "staging", [1], [1, 2, 3]],
    ["wait", "m1", [1, 4, 5], [1, 2, 3]],
    ["wait", "staging", [1, 2, 4, 5], [1, 2, 3]],
    ["apply", "m1", [1], [1, 2, 3]],
    ["apply", "new", [2], [2, 3, 4]],
    ["apply", "new", [1, 2, 3], [2, 3, 4]],
    ["apply", "new", [1, 2, 4, 5], [2]],
  ])(
    "%s: %s with the initial members %j meets a cluster with the initial members %j",
    ([kind, name, own, initialMembers]) => {
      const cluster = running(2, { founders: initialMembers, members: initialMembers.map(record) });
      expect(m1([cluster], { own: { name, founders: own.map(url) } }).kind).toBe(kind);
    },
  );
});

test("an only initial member with damaged data gives up, unless --standby or an interrupted transfer shows a peer", () => {
  const own = ["--name=m1", `--initial-advertise-peer-urls=${url(1)}`];
  const alone = [...own, `--join=${url(1)}`, "--join-token-file=/token", "--cluster-size=1"];
  expect(m1([], {}, disks.unreadable, configWith(...alone)).kind).toBe("refuse");
  expect(m1([], {}, disks.unreadable, configWith(...alone, `--standby=${url(2)}`)).kind).toBe("wait");
  const interrupted = { ...disks.unreadable, isInterrupted: true };
  expect(m1([], {}, interrupted, configWith(...alone)).kind).toBe("wait");
});

describe("the only voter of its data", () => {
  const learner = running(2, { members: [record(1), { ...record(2), role: "learner" as const }] });
  const finding = { ...disks["only voter"], latestMembers: learner.list.members };

  test("runs beside its learner, and is an older copy if that has become a voter", () => {
    expect(m1([learner], {}, finding)).toEqual({ kind: "run", isBehind: false });
    expect(m1([running(2, { members: [1, 2].map(record) })], {}, finding).kind).toBe("distrust");
  });

  test("is refused as an older copy without --heal", () => {
    expect(m1([m2.leads], {}, finding, settings.new)).toMatchObject({
      error: { message: expect.stringContaining("older copy") },
    });
  });
});

test("a store without a log and a timeline id takes nothing from a timeline in which its member has not run", () => {
  const action = m1([m2["has added it again"]], {}, { ...disks.unreadable, isUnnamed: true }, settings["new, heal"]);
  expect(action).toMatchObject({ kind: "wait", reason: expect.stringContaining("in which this member has never run") });
});

test("the disk of another cluster does not serve at the address of a member", () => {
  const foreign = {
    ...disks.intact,
    ids: { nodeID: id(5), clusterID: 9n },
    historyId: "c",
    members: [4, 5].map(record),
  };
  expect(m1([m2.leads], {}, foreign)).toMatchObject({ kind: "retire", peer: { name: "m2" } });
});

describe("m1 with recovered data that has not begun", () => {
  const finding = { ...disks["only voter"], historyId: undefined, isUnborn: true };
  const source = { clusterId: "9", birth: { ...BIRTH, stage: "waiting" } } as const;
  const recovered = (peers: Peer[], isSuperseded = false) => m1(peers, { source }, { ...finding, isSuperseded });

  test("waits for a second machine, and then records the beginning before it runs", () => {
    expect(recovered([m2.down, m3.down])).toMatchObject({ kind: "wait", state: "waiting", lacks: 1 });
    expect(recovered([m2.empty, m3.down])).toMatchObject({ kind: "run", begins: { needs: 1 } });
  });

  test("gives up its birth beside the former cluster, and does not begin after that", () => {
    expect(recovered([m2.leads, m3.down]).kind).toBe("giveUpBirth");
    expect(recovered([m2.leads, m3.down], true).kind).toBe("wait");
    expect(recovered([m2.empty, m3.empty], true).kind).toBe("wait");
  });

  test("joins a recovery that was born first, even after it has yielded", () => {
    const first = telling(running(2, { claim: OTHER_TIMELINE, members: [2, 3].map(record) }), { birth: BIRTH });
    expect(recovered([first], true)).toMatchObject({ kind: "join", isListed: false, peer: { name: "m2" } });
  });
});

test("the former cluster in the archive holds back a bootstrap and an only voter", () => {
  const beside = (finding: Finding) =>
    decide({ ...situationOf(1, settings.new, finding, []), formerCluster: "a reason" });
  for (const finding of [disks.empty, disks["only voter"]])
    expect(beside(finding)).toMatchObject({ kind: "wait", reason: "a reason" });
});

describe.each(["join", "new, heal"] as const)("the data of m1 with other settings (%s)", (flags) => {
  const started = (name: string, at: number, peers: Peer[] = [], finding: Finding = disks.intact) =>
    m1(peers, {}, finding, { ...settings[flags], name, advertisePeerUrls: [url(at)] });
  const refusal = (name: string) => ({ error: { message: expect.stringContaining(`seem to be those of ${name}`) } });

  test("takes neither the name nor the address of a member that is down", () => {
    expect(started("m2", 2)).toMatchObject(refusal("m2"));
    expect(started("m2", 1)).toMatchObject(refusal("m2"));
    expect(started("new", 2)).toMatchObject(refusal("m2"));
    expect(started("m2", 2, [], disks.damaged)).toMatchObject(refusal("m2"));
  });

  test("learns its own name from a peer if it has not stored it", () => {
    const members = [{ ...record(1), name: "" }, record(2), record(3)];
    const unnamed = { ...disks.intact, members, latestMembers: members };
    const peer = running(3, { members: [1, 2, 3].map(record) });
    expect(started("m2", 2, [peer], unnamed)).toMatchObject(refusal("m2"));
    expect(started("m1", 1, [peer], unnamed).kind).toBe("run");
  });

  test("is renamed or moved", () => {
    expect([started("new", 1), started("new", 5), started("m1", 2)].map(({ kind }) => kind)).toEqual([
      "run",
      "run",
      "run",
    ]);
  });

  test("learns from a peer which names are free", () => {
    const peer = running(3, { members: [1, 3, 4].map(record) });
    expect(started("m2", 1, [peer]).kind).toBe("run");
    expect(started("m4", 1, [peer])).toMatchObject(refusal("m4"));
  });
});

test("a member with a misspelt data directory takes no data into the default one, and runs with data that is there", () => {
  const config = {
    ...settings.join,
    protectionGaps: [{ subject: "the data", reason: "data_dir is ignored" } as const],
  };
  const error = { message: expect.stringContaining("data_dir is ignored") };
  expect(m1([m2.leads, m3.leads], {}, disks.empty, config)).toMatchObject({ kind: "refuse", error });
  expect(m1([m2.leads, m3.leads], {}, disks.intact, config).kind).toBe("run");
});

test("the archive does not hold back a member while a peer serves its timeline", () => {
  const succession = { kind: "replaced", successor: "c", archiveUrl: "file:///archive" } as const;
  const beside = (peer: Peer) => decide({ ...situationOf(1, settings.restore, disks.intact, [peer]), succession }).kind;
  const other = running(2, { claim: OTHER_TIMELINE, leader: 0 });
  expect([m2.leads, m2.opens, other].map(beside)).toEqual(["run", "checkSuccessor", "checkSuccessor"]);
  expect(beside(m2["has another history"])).toBe("retire");
});

test("a member looks in the archive unless a peer has a leader", () => {
  const succession = { kind: "unchecked" } as const;
  const beside = (peer: Peer) => decide({ ...situationOf(1, settings.archive, disks.intact, [peer]), succession }).kind;
  expect([m2.leads, m2["has no leader"]].map(beside)).toEqual(["run", "checkSuccessor"]);
});

test("of the members whose logs end before the archive, just an only voter waits", () => {
  const archivedEnd = { timelineId: disks.intact.historyId, index: 20, revision: 15 };
  const alone = (finding: Finding) => decide({ ...situationOf(1, settings.new, finding, []), archivedEnd });
  expect(alone(disks.intact)).toEqual({ kind: "run", isBehind: true, archivedEnd });
  expect(alone(disks["only voter"])).toMatchObject({ reason: expect.stringContaining("up to revision 15") });
});
