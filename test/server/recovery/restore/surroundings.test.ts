import { expect, test } from "vitest";
import { refuseSplitBrain, surroundingsOf } from "../../../../src/server/recovery/restore/surroundings.ts";
import type { Source } from "../../../../src/server/recovery/source.ts";
import { configOf } from "../../../../src/tools/cli/data/member-config.ts";

const urlOf = (name: string): string => `http://${name}:2380`;
const voters = (...names: string[]) => names.map((name) => ({ name, id: name, isVoter: true, urls: [urlOf(name)] }));
const timeline = { id: "a".repeat(16), origin: "restored" };
const config = configOf({
  name: "m2",
  "data-dir": "/data",
  "initial-advertise-peer-urls": urlOf("m2"),
  "initial-cluster": `m1=${urlOf("m1")},m2=${urlOf("m2")}`,
});

const extent = (revision: number) => ({ revision, index: 9, unapplied: 0, lacks: [] });

function recovered(stage: "gathering" | "born", ...joined: string[]): Source {
  const birth = { stage, revision: 100, replaces: voters("m1", "m2"), joined: joined.map(urlOf) };
  const state = { timeline, members: voters("m1"), extent: extent(120), hasLeader: true, birth };
  return { kind: "running", name: "m1", urls: [urlOf("m1")], ...state };
}

test.for([
  ["joins a cluster that was recovered first", 5, recovered("born", "m1"), "m1", []],
  ["does not join a cluster that has removed it", 5, recovered("born", "m1", "m2"), undefined, ["m1"]],
  ["does not join a cluster that began below its revision", 101, recovered("born", "m1"), undefined, ["m1"]],
  ["takes no machine of the same recovery for a source", 5, recovered("gathering", "m1"), undefined, []],
] as const)("a restored member %s", ([, revision, answer, successor, peers]) => {
  const own: Source = { kind: "offline", name: "m2", extent: extent(revision), members: voters("m1", "m2") };
  const found = surroundingsOf(config, own, [answer]);
  expect([found.successor?.name, found.peers.map(({ name }) => name)]).toEqual([successor, peers]);
});

test("a copy at an address that the cluster does not know joins nothing", () => {
  const elsewhere = configOf({ name: "copy", "data-dir": "/data", "initial-advertise-peer-urls": urlOf("copy") });
  const own: Source = { kind: "offline", name: "copy", extent: extent(5), members: voters("m1", "m2") };
  expect(surroundingsOf(elsewhere, own, [recovered("born", "m1")]).successor).toBeUndefined();
});

test("only --confirm-lost gives a word, and none for a machine that answers", () => {
  const own: Source = { kind: "empty", name: "m2" };
  const answers: Source[] = [{ kind: "empty", name: "m1", urls: [urlOf("m1")] }];
  expect(surroundingsOf(config, own, answers).ancestry.answering).toBeUndefined();
  expect(surroundingsOf(config, own, answers, true).ancestry.answering).toEqual(["m2", "m1"].map(urlOf));
});

test("a learner without a leader is no cluster that serves, but a majority of the voters is", () => {
  const refuse = (members: Source["members"]) => () =>
    refuseSplitBrain({
      own: { kind: "offline", name: "m2", timeline, members },
      peers: ["m1", "m3"].map((name) => ({ kind: "running", name, memberId: name, timeline, members })),
      successor: undefined,
      ancestry: { voters: [] },
    });
  expect(refuse(voters("m2"))).not.toThrow();
  expect(refuse(voters("m1", "m2", "m3"))).toThrow("still serves");
});
