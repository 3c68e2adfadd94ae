import { expect, test } from "vitest";
import type { Outcome } from "../history.ts";
import { peerUrl } from "../sim-network.ts";
import { FakeCluster } from "./fake-cluster.ts";
import { checkLeaderMoves } from "./leader-moves.ts";

const DONE: Outcome = { kind: "ok", response: { kind: "moveLeader", revision: 0 } };
const NOT_LEADER: Outcome = { kind: "refused", reason: "etcdserver: not leader" };
const BAD_TARGET: Outcome = { kind: "refused", reason: "etcdserver: bad leader transferee" };

/** Member 1 leads, and member 4 is a learner. `elected` wins during the call, unless it is 0. */
test.each([
  [1, 2, 2, DONE, /^$/],
  [1, 1, 0, DONE, /^$/],
  [1, 2, 0, DONE, /without an election of the target/],
  [1, 2, 3, DONE, /without an election of the target/],
  [3, 2, 2, DONE, /succeeded at a member that did not lead/],
  [1, 2, 3, NOT_LEADER, /^$/],
  [1, 2, 0, NOT_LEADER, /refused by the leader/],
  [1, 4, 0, BAD_TARGET, /^$/],
  [2, 4, 0, BAD_TARGET, /judged by a member that did not lead/],
  [1, 2, 0, BAD_TARGET, /refused for a voter/],
])("MoveLeader from %i to %i while %i is elected: %j", (asked, target, elected, outcome, message) => {
  const cluster = new FakeCluster();
  const list = [1, 2, 3, 4].map((n) => ({
    id: BigInt(n),
    name: "",
    peerURLs: [peerUrl(n)],
    clientURLs: [],
    role: n === 4 ? ("learner" as const) : ("voter" as const),
  }));
  cluster.probe({ member: 1, life: 1, kind: "members", index: 5, term: 2, voters: [1, 2, 3], learners: [4], list });
  cluster.probe({ member: 1, life: 1, kind: "leader", term: 2 });
  const operation = cluster.history.invoke(1, asked, { kind: "moveLeader", target: BigInt(target) });
  if (elected !== 0) {
    cluster.probe({ member: 1, life: 1, kind: "deposed", term: 2 });
    cluster.probe({ member: elected, life: 1, kind: "leader", term: 3 });
  }
  cluster.history.settle(operation, outcome);
  expect(cluster.said(checkLeaderMoves)).toMatch(message);
});
