import { execFileSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { RequestError } from "../../../src/client/request-error.ts";
import { failureOf } from "../../../src/tools/console/cluster/failures.ts";
import { type NewMember, startCommandOf } from "../../../src/tools/console/cluster/new-member.ts";
import { confirm, factsOf, type Operation, planOf, successorOf } from "../../../src/tools/console/cluster/plans.ts";
import { type ClusterState, type MemberState, obstacleOf } from "../../../src/tools/console/cluster/state.ts";
import { forPage } from "../../../src/tools/console/page-words.ts";

const DOWN = { isReachable: false, isWorking: false };
const LEARNER = { role: "learner" as const };
const REPLICA = { role: "replica" as const };
const added: NewMember = {
  name: "new",
  peerUrl: "http://10.0.0.9:2380",
  clientUrl: "http://10.0.0.9:2379",
  dataDir: "",
  program: "etcd",
};

/** The members are m1, m2 and so on, with the ids 1, 2 and so on. The first one leads. */
function clusterOf(...members: Partial<MemberState>[]): ClusterState {
  const usual = (id: number): MemberState => ({
    id: String(id),
    name: `m${id}`,
    peerUrls: [`http://10.0.0.${id}:2380`],
    clientUrls: [`http://10.0.0.${id}:2379`],
    address: undefined,
    role: "voter",
    isLeader: id === 1,
    isReachable: true,
    isWorking: true,
    program: "etcd",
    version: "3.5.0",
    applied: 100_000,
    lag: 0,
    size: 1_000,
    sizeInUse: 500,
    quota: 2 * 1024 ** 3,
  });
  return { members: members.map((own, at) => ({ ...usual(at + 1), ...own })), alarms: [], revision: 50, compacted: 10 };
}

const three = clusterOf({}, {}, {});
const oneDown = clusterOf({}, {}, DOWN);
const corrupt: ClusterState = { ...three, alarms: [{ kind: "CORRUPT", member: "2" }] };
const add = (own: Partial<NewMember>): Operation => ({ kind: "add", added: { ...added, ...own } });

describe("plans", () => {
  test.each<[Operation, ClusterState, string]>([
    [
      { kind: "remove", member: "2" },
      oneDown,
      "2 of 2 remaining voters will be needed for a majority, and only 1 would work",
    ],
    [{ kind: "remove", member: "2" }, clusterOf({}, {}, { isWorking: false }), "would lose quorum"],
    [{ kind: "remove", member: "1" }, clusterOf({}, LEARNER), "the only voter"],
    [{ kind: "remove", member: "7" }, three, "no member 7"],
    [
      { kind: "remove", member: "2" },
      clusterOf({ ...DOWN, isLeader: false }, { isWorking: false }, DOWN),
      "1 of 3 voters answer",
    ],
    [{ kind: "promote", member: "2" }, clusterOf({}, { ...LEARNER, ...DOWN }), "does not work yet"],
    [{ kind: "promote", member: "2" }, clusterOf({}, { ...LEARNER, lag: 5_000 }), "5,000 entries behind"],
    [{ kind: "promote", member: "2" }, three, "already has a vote"],
    [{ kind: "lead", member: "3" }, oneDown, "m3 does not work"],
    [{ kind: "lead", member: "2" }, clusterOf({}, LEARNER), "cannot lead"],
    [{ kind: "replace", member: "2", added: { ...added, peerUrl: "http://10.0.0.2:2380" } }, three, "m2 still runs"],
    [{ kind: "replace", member: "2", added }, corrupt, "Heal it instead"],
    [{ kind: "lead", member: "2" }, corrupt, "m2 has the alarm CORRUPT"],
    [{ kind: "remove", member: "1" }, { ...clusterOf({}, {}), alarms: corrupt.alarms }, "First heal m2"],
    [{ kind: "backup", member: "2", isOwnState: true }, corrupt, "Choose another member"],
    [{ kind: "defragment" }, oneDown, "would lose quorum"],
    [{ kind: "compact", revision: 10 }, three, "already begins at revision 10"],
    [{ kind: "promote", member: "2" }, clusterOf({}, REPLICA), "quorate set-voters"],
    [{ kind: "lead", member: "2" }, clusterOf({}, REPLICA), "Choose a voter"],
    [{ kind: "replace", member: "2", added }, clusterOf({}, REPLICA), "with the same name"],
    [{ kind: "remove", member: "2" }, clusterOf({}, {}, DOWN, REPLICA, REPLICA), "would lose quorum"],
    [add({}), clusterOf({}, REPLICA), "only members of Quorate with --join"],
    [{ kind: "disarm" }, three, "No alarm"],
    [add({ name: "a,b" }), three, "cannot have a comma"],
    [add({ name: "a\x1b[2J" }), three, "control characters"],
    [add({ peerUrl: "10.0.0.9:2380" }), three, "The peer URL needs a scheme"],
    [add({ clientUrl: "http://h:70000" }), three, "The client URL needs"],
    [add({ peerUrl: "http://0.0.0.0:2380" }), three, "must name the machine"],
    [add({ clientUrl: added.peerUrl }), three, "different ports"],
    [add({ clientUrl: "https://10.0.0.1:2379" }), three, "already uses"],
  ])("refuses %j", (operation, state, reason) => {
    expect(() => planOf(operation, state)).toThrow(reason);
  });

  test("a removal names the majority that remains", () => {
    const { effects, warnings } = planOf({ kind: "remove", member: "3" }, oneDown);
    expect(effects).toEqual(["2 of 2 remaining voters will be needed for a majority."]);
    expect(warnings).toEqual(["The failure of one more voter will stop the cluster."]);
  });

  test("a corrupt member does not take over from a leader that is removed", () => {
    expect([successorOf(three)?.name, successorOf(corrupt)?.name]).toEqual(["m2", "m3"]);
  });

  test("Quorate is defragmented while a member is down, with the leader last", () => {
    const state = clusterOf({ program: "quorate" }, { program: "quorate" }, DOWN);
    expect(planOf({ kind: "defragment" }, state).steps.map((step) => step.slice(11, 13))).toEqual(["m2", "m1"]);
  });

  test("disarming warns if a member is still full", () => {
    const state: ClusterState = { ...clusterOf({ quota: 1_000 }), alarms: [{ kind: "NOSPACE", member: "1" }] };
    expect(planOf({ kind: "disarm" }, state).warnings).toEqual([expect.stringContaining("m1 still has 1.0 kB")]);
  });

  test("a preview stays valid while clients write, and not when members or alarms change", () => {
    const attempt = (state: ClusterState) => () => confirm({ kind: "compact", revision: 20 }, factsOf(three), state);
    expect(attempt({ ...clusterOf({ size: 9 }, { lag: 3 }, {}), revision: 99 })).not.toThrow();
    for (const changed of [oneDown, corrupt, clusterOf({}, {}), clusterOf({}, {}, {}, LEARNER)]) {
      expect(attempt(changed)).toThrow("Nothing was done");
    }
  });
});

test("a shell reads the start command as it is meant", () => {
  const own = { ...added, name: `-'$(exit 1)" ü`, peerUrl: "https://new.lan:2380", dataDir: "/a b" };
  const { members } = clusterOf(
    { name: "a,b", quota: 8e9 },
    { name: "" },
    { name: "`x`" },
    { name: "", peerUrls: [own.peerUrl] },
  );
  const { command, notes } = startCommandOf(own, members);
  expect(
    execFileSync("bash", ["--norc", "-c", `printf '%s\\n' ${command}`], { encoding: "utf8" })
      .trim()
      .split("\n"),
  ).toEqual([
    "etcd",
    `--name=${own.name}`,
    "--data-dir=/a b",
    "--initial-cluster-state=existing",
    `--initial-cluster=1=http://10.0.0.1:2380,2=http://10.0.0.2:2380,\`x\`=http://10.0.0.3:2380,${own.name}=https://new.lan:2380`,
    "--initial-advertise-peer-urls=https://new.lan:2380",
    "--listen-peer-urls=https://0.0.0.0:2380",
    "--advertise-client-urls=http://10.0.0.9:2379",
    "--listen-client-urls=http://10.0.0.9:2379",
    "--quota-backend-bytes=8000000000",
  ]);
  expect(notes.join()).toContain("--peer-cert-file");
});

test("a timeout has an unknown outcome, and a refusal has not", () => {
  expect(failureOf(new RequestError("Unavailable", "etcdserver: request timed out", true)).isUnknown).toBe(true);
  expect(failureOf(new RequestError("Unavailable", "etcdserver: unhealthy cluster", true)).isUnknown).toBe(false);
});

test("the start command and the plan follow the setup, and admit an unknown one", () => {
  const setup = { isEtcd: false, join: "https://a:1", heals: true, size: 3 };
  const own = { ...added, program: "quorate", peerUrl: "https://b:1" } as const;
  const start = (changes: object, member: NewMember = own) =>
    startCommandOf(member, three.members, { ...setup, ...changes });
  expect(start({}).command).toMatch(/--join=https:\/\/a:1\W+--cluster-size=3\W+--initial-adv/);
  expect(start({}).notes.join()).toContain("quorate certs new=10.0.0.9:2379");
  expect(start({ size: 2 }).command).not.toContain("--cluster-size");
  expect(start({ join: false }).command).toMatch(/--initial-cluster=.*--heal/s);
  expect(start({ join: false }).notes.join()).not.toContain("--join");
  expect(start({ join: undefined }).notes.join()).toContain("cannot tell");
  expect(start({}, added).command).not.toMatch(/--join|--heal|--cluster-size/);
  expect(planOf(add(own), { ...three, setup }).warnings.join()).toContain("raise cluster-size to 4");
  expect(start({ size: 2 }).notes.join()).toContain("After this change, set cluster-size");
  expect(start({}).notes.join()).not.toContain("cluster-size");
  const warnings = (state: ClusterState, size: number) =>
    planOf({ kind: "replace", member: "3", added: own }, { ...state, setup: { ...setup, size } }).warnings.join();
  for (const size of [3, 4])
    expect(warnings(three, size)).toContain("set cluster-size to 3 on all members, including new");
  expect(warnings(oneDown, 3)).not.toContain("cluster-size");
});

test("a message asks for no flag that the page lacks", () => {
  expect(forPage("There is a gap. Choose with --to-revision.")).not.toContain("--");
  expect(forPage("Use --user")).toBe("Use --user. To set --user, start `quorate console` again.");
  const others = "Set --cert-file, and run `quorate get --user=a`.";
  expect(forPage(others)).toBe(others);
});

test("replicas do not hinder a new member, and are defragmented", () => {
  const setup = { isEtcd: false, join: "http://a:1", heals: true, size: 2 };
  const state = { ...clusterOf({}, REPLICA, { ...REPLICA, ...DOWN }), setup };
  const own = { ...added, program: "quorate" } as const;
  expect(planOf(add(own), state).warnings).toEqual([]);
  expect(startCommandOf(own, state.members, setup).command).toContain("--cluster-size=2");
  expect(planOf({ kind: "defragment" }, state).steps[0]).toContain("m2");
});

test("the plans for the leadership follow the priorities of the voters", () => {
  const state = clusterOf({ priority: 1 }, { priority: 1 }, { priority: 2 }, { ...REPLICA, priority: 9 });
  expect(planOf({ kind: "lead", member: "2" }, state).warnings.join()).toContain("than m3. This move holds for ten");
  expect(planOf({ kind: "lead", member: "3" }, state).warnings).toEqual([]);
  expect(successorOf(state)?.name).toBe("m3");
});

test.each([
  [900, []],
  [40_000, ["The age of this replica's data is up to 40 s."]],
  [undefined, ["The age of this replica's data is unknown."]],
])("the backup of a replica with a lag of %s ms warns with %j", (lagMs, warnings) => {
  const state = clusterOf({ ...DOWN, isLeader: false }, { ...REPLICA, lagMs });
  expect(planOf({ kind: "backup", member: "2", isOwnState: true }, state).warnings).toEqual([
    expect.stringContaining("may lack the latest writes"),
    ...warnings,
  ]);
});

test("a leader out of reach is no lost majority, and only voters count for a majority", () => {
  const silent = { ...DOWN, isLeader: false };
  expect(obstacleOf(oneDown)).toBeUndefined();
  expect(obstacleOf(clusterOf(silent, silent, {}))).toMatch(/cannot reach that leader\.$/);
  const lost = clusterOf(silent, LEARNER, { ...REPLICA, isWorking: false });
  expect(obstacleOf(lost)).toContain("0 of 1 voters answer, and 1 is needed.");
});
