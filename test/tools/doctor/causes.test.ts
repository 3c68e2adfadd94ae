/** The step fits the cause, and names the member that has it. */
import { expect, test } from "vitest";
import { Metrics } from "../../../src/tools/cli/connection/metrics.ts";
import { actionsOf, firstStepOf } from "../../../src/tools/doctor/actions.ts";
import type { SurveyedMember } from "../../../src/tools/doctor/survey.ts";
import { type Changes, diagnose, IDS, NOW, QUORATE, SILENT, vitalsOf } from "./made-up-cluster.ts";

/** No member has a connection to m3. */
function withoutThird(third: Partial<SurveyedMember>, ofThird: Changes = {}, obstacles: Record<string, string> = {}) {
  const memberOf = (id: string, changes: Changes = {}) => {
    const vitals = vitalsOf(id, NOW, changes);
    const peers = new Map([...(vitals.measured?.peers ?? [])].filter(([peer]) => peer !== "c" && id !== "c"));
    const reason = obstacles[id];
    return {
      vitals: { ...vitals, measured: vitals.measured && { ...vitals.measured, peers } },
      metrics: new Metrics(reason ? `quorate_restart_obstacle_info{peer="c",reason="${reason}"} 1` : ""),
    };
  };
  const c = { ...memberOf("c", { hasLeader: false, ...ofThird }), peerUrls: ["http://old:2380"], ...third };
  return diagnose({ changed: { a: memberOf("a"), b: memberOf("b"), c } }).problems;
}

test.each([
  ["unknown-authority", undefined],
  ["client-certificate", undefined],
  ["ended-certificate", "quorate certs --renew"],
] as const)("a member with the failure %s needs a certificate, and no new disk", (kind, command) => {
  const problems = withoutThird({ ...SILENT, failure: { kind, text: "" } });
  expect(problems).toMatchObject([{ kind: "member-certificate", members: ["m3"] }]);
  expect(problems[0]?.command).toBe(command);
  expect(JSON.stringify(problems)).not.toMatch(/empty disk|heal|firewall/);
});

test("an expired peer certificate is the only finding about its member", () => {
  const certificates = [{ what: "the file peer.crt", endsAt: NOW - 1, isForPeers: true }];
  const problems = withoutThird({}, { measured: { quorate: { ...QUORATE, certificates } } });
  expect(problems).toMatchObject([{ kind: "member-certificate", members: ["m3"], command: "quorate certs --renew" }]);
});

test("it takes two peers to tell which end of a link has the wrong certificate", () => {
  const reason = "a new connection fails: unable to get local issuer certificate";
  expect(withoutThird({}, {}, { a: reason, b: reason })).toMatchObject([
    { kind: "member-certificate", members: ["m3"] },
  ]);
  expect(withoutThird({}, {}, { a: reason })).toMatchObject([
    { kind: "member-cut-off", nextStep: expect.stringMatching(/local issuer.*on either machine/) },
  ]);
});

test("members with bad certificates are not given up for lost", () => {
  const expired = { ...SILENT, failure: { kind: "ended-certificate", text: "" } } as const;
  const a = { vitals: vitalsOf("a", NOW, { hasLeader: false, measured: { peers: new Map() } }) };
  const { problems } = diagnose({ changed: { a, b: expired, c: expired } });
  expect(problems.map(({ kind }) => kind)).toEqual(["member-certificate", "member-certificate", "no-majority"]);
  expect(JSON.stringify(problems)).not.toContain("for good");
});

test("a member at a new address gets the command that lists it there, but only if it misses its peers", () => {
  expect(withoutThird({}, { movedTo: ["http://new:2380"] })).toMatchObject([
    { kind: "member-moved", command: expect.stringContaining("member update c --peer-urls=http://new:2380 ") },
  ]);
  expect(withoutThird({}, { movedTo: ["http://localhost:2380"] })).toMatchObject([{ kind: "member-cut-off" }]);
  expect(diagnose({ all: { movedTo: ["http://new:2380"] } }).problems).toEqual([]);
});

test("the address of a removed member leaves the endpoints", () => {
  const { problems } = diagnose({ otherLooks: [{ url: "http://gone:2379", isGiven: true, failure: SILENT.failure }] });
  expect(problems).toMatchObject([{ kind: "unreachable-refused", nextStep: expect.stringContaining("was removed") }]);
  expect(JSON.stringify(problems)).not.toMatch(/heal|start/i);
});

test("only one damaged member is stopped at a time, and its command has a line of its own", () => {
  const damaged = { metrics: new Metrics("quorate_damaged_blocks 1") };
  const { problems } = diagnose({ changed: Object.fromEntries(IDS.slice(1).map((id) => [id, damaged])) });
  expect(problems.map((problem) => actionsOf(firstStepOf(problem)))).toEqual([
    [
      { text: "1. Stop m2." },
      { text: expect.stringMatching(/^2\. On the machine of m2,/), command: "quorate heal" },
      { text: "3. Start m2." },
    ],
    [],
  ]);
});
