import { expect, test } from "vitest";
import type { StallCause } from "../../../src/api/condition.ts";
import { Metrics } from "../../../src/tools/cli/connection/metrics.ts";
import { shownLifecycle } from "../../../src/tools/doctor/diagnosis.ts";
import { type Changes, diagnose, IDS, NOW, sample, vitalsOf } from "./made-up-cluster.ts";
import { expectManual, kindsOf } from "./visit.ts";

function withVitals(changes: Record<string, Changes>, history = [sample(1_000)]) {
  const members = IDS.map((id) => [
    id,
    { peerUrls: [`http://${id}:2380`], vitals: vitalsOf(id, NOW, { state: "serving", ...changes[id] }) },
  ]);
  return diagnose({ changed: Object.fromEntries(members), history });
}

const stalledBy = (cause: StallCause, ...peers: string[]): Changes => ({
  hindrance: { cause, text: cause, peers },
});
const LINK = "the link between m1 (http://a:2380) and m2 (http://b:2380)";

test.for<Record<string, Changes>>([
  { b: stalledBy("link", "a") },
  { b: stalledBy("behind", "a") },
  { a: { stalledPeers: ["b"] } },
])("the doctor names the link of a follower for %j", (changes) => {
  const { problems, members } = withVitals(changes);
  expect(problems).toMatchObject([{ kind: "member-stalled", severity: "warning", members: ["m2"] }]);
  expect(problems[0]?.meaning).toContain(LINK);
  expect(problems[0]?.nextStep).toContain("MTU");
  expectManual(problems[0]?.manual ?? "");
  expect(members[1]?.state).toBe("makes no progress");
  expect(members.map(shownLifecycle)).toEqual(["serving", undefined, "serving"]);
});

test("a voter that cannot catch up does not count for the next failure", () => {
  const metrics = new Metrics('etcd_network_snapshot_receive_failures{From="a"} 4');
  const stuck = (at: number) => vitalsOf("b", at, { state: "starting", applied: 10, committed: 10 });
  const before = sample(1_000);
  const { problems } = diagnose({
    changed: { b: { vitals: stuck(NOW), metrics } },
    history: [{ ...before, vitals: new Map([...before.vitals, ["b", stuck(before.at)]]) }],
  });
  expect(problems).toMatchObject([
    {
      meaning: expect.stringContaining("room for a second copy of the store"),
      ifIgnored: expect.stringContaining("stops when one more member fails"),
    },
  ]);
});

test("a member that is behind keeps that finding, which then names the link", () => {
  const { problems } = withVitals({ b: { ...stalledBy("behind", "a"), applied: 10 } }, [
    sample(1_000, { applied: 10 }),
  ]);
  expect(problems).toMatchObject([{ kind: "member-behind", meaning: expect.stringContaining(LINK) }]);
});

test.for(["disk", "backlog"] as const)("a %s is not blamed on the link", (cause) => {
  const { problems } = withVitals({ a: { stalledPeers: ["b"] }, b: stalledBy(cause) });
  expect(problems).toMatchObject([{ nextStep: "Check the log, the disk and the processor of m2." }]);
});

test.for<Record<string, Changes>>([
  { a: stalledBy("no commit", "b", "c") },
  { a: { stalledPeers: ["b", "c"] } },
  { a: { failsReads: true }, b: { failsReads: true } },
])("no member is healthy for %j", (changes) => {
  const { problems, members } = withVitals(changes);
  expect(problems).toMatchObject([{ kind: "no-progress", severity: "critical" }]);
  expect(members.map(({ state }) => state)).toEqual(IDS.map(() => "makes no progress"));
});

test("waiting writes count only while nothing is committed", () => {
  const all = { measured: { pending: 3 } };
  expect(kindsOf(diagnose({ all }))).toEqual(["no-progress"]);
  expect(kindsOf(diagnose({ all, history: [sample(1_000, { ...all, committed: 19, applied: 19 })] }))).toEqual([]);
});

test("lost bytes reveal the link if the leader gives no verdict, also between its repetitions", () => {
  const sent = (agoMs: number, lost: number): Changes => {
    const peer = { isActive: true, receivedBytes: NOW - agoMs, sentBytes: NOW - agoMs, lostAt: undefined };
    const lossy = { ...peer, sentBytes: peer.sentBytes + lost };
    return { measured: { peers: new Map(IDS.map((id) => [id, id === "b" ? lossy : peer])) } };
  };
  const history = [sample(4_000, sent(4_000, 0)), sample(1_000, sent(1_000, 9_000))];
  const a = sent(0, 9_000);
  expect(withVitals({ a }, history).problems).toMatchObject([{ meaning: expect.stringContaining(LINK) }]);
  expect(withVitals({ a }, history.slice(1)).problems).toEqual([]);
  expect(withVitals({ a, b: { committed: 21 } }, history).problems).toEqual([]);
  expect(withVitals({ a: { ...a, stalledPeers: [] } }, history).problems).toEqual([]);
});
