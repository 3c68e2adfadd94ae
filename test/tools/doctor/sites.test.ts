import { expect, test } from "vitest";
import { Metrics } from "../../../src/tools/cli/connection/metrics.ts";
import { mentioned } from "../../../src/tools/doctor/survey.ts";
import { type Case, diagnose, IDS, NOW, SILENT, sample, stepsOf, vitalsOf } from "./made-up-cluster.ts";
import { expectManual } from "./visit.ts";

const REPLICA = { role: "replica" as const, lagMs: 900 };

/** m1 is the only voter. The changes are those of the replica m3. */
const withReplica = (changes: object): Case => ({ changed: { b: REPLICA, c: { ...REPLICA, ...changes } } });

function findings(given: Case): string[] {
  const { problems } = diagnose(given);
  for (const { manual } of problems) expectManual(manual);
  return problems.map(({ kind, severity }) => `${kind} ${severity}`);
}

test("replicas are healthy as they are", () => {
  const { summary, members } = diagnose(withReplica({}));
  expect(summary).toBe("The cluster is healthy: 3 members including 2 replicas, led by m1.");
  expect(members[2]).toMatchObject({ role: "replica", lagMs: 900, stateSeverity: "ok" });
});

test("a distant replica may be many entries behind, and may lose its leader often", () => {
  const vitals = vitalsOf("c", NOW, { applied: 5_000, measured: { leaderChanges: 9 } });
  expect(findings({ ...withReplica({ vitals }), all: { committed: 9_000, applied: 9_000 } })).toEqual([]);
});

test.each([
  ["replica-lag", { lagMs: 60_000 }],
  ["replica-lag", { lagMs: undefined }],
  ["replica-cut-off", { vitals: vitalsOf("c", NOW, { hasLeader: false }) }],
])("%s is a warning (%#)", (kind, changes) => {
  expect(findings(withReplica(changes))).toEqual([`${kind} warning`]);
  expect(diagnose(withReplica(changes)).members[2]?.stateSeverity).toBe("warning");
});

test("a replica without metrics is not called healthy", () => {
  expect(diagnose(withReplica({ metrics: undefined, lagMs: undefined })).isComplete).toBe(false);
});

test.each(["NOSPACE", "CORRUPT"])("the alarm %s of a replica does not stop the cluster", (type) => {
  const all = { alarms: [{ type, memberId: "c" }] };
  expect(findings({ ...withReplica({}), all })).toEqual(["replica-alarm warning"]);
});

test("dead replicas cost no majority", () => {
  const dead = { ...REPLICA, ...SILENT };
  expect(findings({ changed: { b: dead, c: dead }, history: [sample(0)] })).toEqual(["replica-down warning"]);
});

test("after the loss of the voters, the advice names the failover and its danger", () => {
  const lost = { all: { hasLeader: false }, changed: { a: SILENT, b: REPLICA, c: REPLICA }, history: [sample(0)] };
  expect(findings(lost)).toEqual(["no-majority critical"]);
  expect(stepsOf(diagnose(lost).problems[0])).toMatch(/m2 and m3.*stop it first.*quorate force-new-cluster/);
});

test.each([60_000, undefined])("a worse problem does not make a replica with the lag %s healthy", (lagMs) => {
  const lost = { changed: { a: SILENT, b: REPLICA, c: { ...REPLICA, lagMs } }, history: [sample(0)] };
  expect(findings(lost)).toEqual(["no-majority critical"]);
  expect(diagnose(lost).members[2]).toMatchObject({ state: "behind", stateSeverity: "warning" });
});

test("without the list of members, silent learners and replicas do not count as voters", () => {
  const lines = Object.entries({ a: "voter", b: "learner", c: "replica" }).flatMap(([id, role]) => [
    `etcd_network_known_peers{Local="a",Remote="${id}"} 1`,
    `quorate_member_info{server_id="${id}",role="${role}"} 1`,
  ]);
  expect(mentioned([], [new Metrics(lines.join("\n"))])).toMatchObject([
    { isLearner: false, isReplica: false },
    { isLearner: true, isReplica: false },
    { isLearner: true, isReplica: true },
  ]);
});

test("a superseded site is not told to start its peers or to heal", () => {
  const former = { isSuperseded: true, vitals: vitalsOf("a", NOW, { state: "withdrawn" }) };
  const alone = { changed: { a: former, b: SILENT, c: SILENT } };
  expect(findings(alone)).toEqual(["member-superseded critical"]);
  expect(stepsOf(diagnose(alone).problems[0])).toMatch(/snapshot save.*quorate heal 3. Start m1/);
  const look = { url: "http://127.0.0.1:9", metrics: new Metrics("quorate_superseded 1") };
  expect(findings({ look })).toEqual(["member-superseded warning"]);
});

test.each([
  ["a", "a", []],
  ["a", "b", []],
  ["a,b", "a", ["unfinished-move notice"]],
  ["a", "x,y,z", ["unfinished-move notice", "join-lists-removed-member notice"]],
  ["a,b,c", "a,b,c", []],
  ["a,b,c", "a,b,x", ["join-lists-removed-member notice"]],
])("the voters %s with the initial members %s give %j", (voters, join, expected) => {
  const member = (id: string) => ({
    peerUrls: [id],
    metrics: new Metrics(`quorate_setting_info{member="${id}",setting="join",value="${join}"} 1`),
    ...(!voters.includes(id) && REPLICA),
  });
  expect(findings({ changed: Object.fromEntries(IDS.map((id) => [id, member(id)])) })).toEqual(expected);
});

test.each([
  ["a", "b,c", "b,c", "none", []],
  ["b", "b,c", "b,c", "none", []],
  ["b", "", "b,c", "s3://backups", []],
  ["b", "c", "b,c", "none", ["voters-outside-join warning"]],
  ["a", "", "a,b,c", "none", ["founder-with-replica-flag notice"]],
])(
  "the voter %s with --standby %s, --replica on %s and the archive %s gives %j",
  (voter, standby, flagged, archive, expected) => {
    const member = (id: string) => {
      const lines = [
        `quorate_setting_info{member="${id}",setting="join",value="a"} 1`,
        `quorate_setting_info{member="${id}",setting="standby",value="${standby}"} 1`,
        `quorate_setting_info{member="${id}",setting="archive",value="${archive}"} 1`,
        `quorate_replica_flag ${Number(flagged.includes(id))}`,
      ];
      return { peerUrls: [id], metrics: new Metrics(lines.join("\n")), ...(id !== voter && REPLICA) };
    };
    expect(findings({ changed: Object.fromEntries(IDS.map((id) => [id, member(id)])) })).toEqual(expected);
  },
);

test("a move that has stopped at three voters shows in the initial members", () => {
  const members = [..."abcd"].map((id) => ({
    ...SILENT,
    ...{
      id,
      name: id,
      peerUrls: [id],
      clientUrls: [],
      role: "voter" as const,
      isStarted: true,
      vitals: vitalsOf(id, NOW),
    },
    metrics: new Metrics(`quorate_setting_info{member="${id}",setting="join",value="a,b,d"} 1`),
    ...(id === "d" && REPLICA),
  }));
  const survey = { at: NOW, clusterId: 1n, members, isListed: true, looks: [] };
  expect(findings({ survey })).toContain("unfinished-move notice");
});

test("only the known priority of a voter outranks the leader", () => {
  const a = { priority: 0 };
  expect(findings({ changed: { a, b: { priority: 1 } } })).toEqual(["leader-not-preferred notice"]);
  expect(findings({ changed: { a } })).toEqual([]);
  expect(findings({ changed: { a, b: REPLICA, c: { ...REPLICA, priority: 1 } } })).toEqual([]);
});
