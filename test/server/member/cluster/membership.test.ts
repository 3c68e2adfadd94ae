import { beforeEach, describe, expect, test } from "vitest";
import { Member, type MemberAddResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { type ConfChange, ConfChangeType } from "../../../../proto/generated/raftpb.ts";
import { type Raft, step, takeReady } from "../../../../raft/raft.ts";
import type { SoftState } from "../../../../raft/types.ts";
import { type CallLimits, limitsOf } from "../../../../src/api/call-limits.ts";
import { type ApiError, errors } from "../../../../src/api/errors.ts";
import { Observer } from "../../../../src/platform/metrics/observer.ts";
import { Membership, type MembershipDeps } from "../../../../src/server/member/cluster/membership.ts";
import { PeerCallError, type PeerRequest, type PeerResponse } from "../../../../src/server/peer/transport.ts";
import { Leadership } from "../../../../src/server/replication/leadership.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import type { Applied, ClusterMember } from "../../../../src/server/state/machine.ts";
import { newRaft } from "../../../raft/setup.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";
import { appliedWith, clusterOf, memberOf, track } from "../fakes.ts";

/**
 * Member 1 of the voters 1, 2, 3 and the learner 4. Its Raft leads when the test wants it. A table stands for the other
 * members.
 */
const SELF = 1n;

let env: FakeEnv;
let scope: Scope;
let raft: Raft;
let soft: SoftState;
let applied: number;
let members: ClusterMember[];
let activeSince: Map<bigint, number>;
let proposed: { readonly change: Omit<ConfChange, "id">; readonly answer: (error?: ApiError) => void }[];
let requests: (PeerRequest & { readonly to: bigint })[];
let peerAnswer: (request: PeerRequest) => Promise<PeerResponse>;
let transfers: string[];
let observer: Observer;

beforeEach(() => {
  env = new FakeEnv();
  scope = new Scope(env);
  observer = new Observer();
  raft = newRaft({ confState: { voters: [1n, 2n, 3n], learners: [4n] } }, { preVote: false, checkQuorum: false });
  soft = { role: "follower", term: 1, leader: 2n };
  applied = 0;
  members = [1n, 2n, 3n, 4n].map((id) => memberOf(id, { role: id === 4n ? "learner" : "voter" }));
  activeSince = new Map([2n, 3n, 4n].map((id) => [id, -10_000]));
  proposed = [];
  requests = [];
  peerAnswer = () => Promise.reject(new PeerCallError("no answer", false));
  transfers = [];
});

function open(deps: Partial<MembershipDeps> = {}): Membership {
  return new Membership({
    env,
    scope,
    observer,
    memberId: SELF,
    cluster: clusterOf(() => members),
    raft,
    transport: {
      activeSince: (id) => activeSince.get(id),
      request: (to, request) => {
        requests.push({ ...request, to });
        return peerAnswer(request);
      },
    },
    softState: () => soft,
    appliedIndex: () => applied,
    leadership: {
      handOver: async () => void transfers.push("hand over"),
      askForLeadership: async (from) => void transfers.push(`take over from ${from}`),
    },
    maxLearners: 4,
    hasAlarm: () => false,
    propose: (change) =>
      new Promise<Applied>((resolve) => {
        const response: MemberAddResponse = { header: undefined, member: undefined, members: AFTER };
        const answer = (error?: ApiError): void =>
          resolve(appliedWith({ result: error ? { kind: "error", error } : { kind: "response", response } }));
        proposed.push({ change, answer });
      }),
    strict: true,
    requestTimeoutMs: 7_000,
    ...deps,
  });
}

/** The members in the response to every change. */
const AFTER = [1n, 9n].map((ID) => Member.create({ ID }));

function lead(): void {
  soft = { role: "leader", term: 2, leader: SELF };
  step(raft, { kind: "campaign" });
  settle();
  const vote = { type: "MsgVoteResp", from: 2n, to: SELF, term: 2, reject: false, commit: 0, logTerm: 0 } as const;
  step(raft, { kind: "message", message: vote });
  settle();
}

/** Completes all writes at once. */
function settle(): void {
  for (let ready = takeReady(raft); ready !== undefined; ready = takeReady(raft)) {
    if (ready.persist !== undefined) step(raft, { kind: "persisted", seq: ready.persist.seq });
    const last = ready.committed.at(-1);
    if (last === undefined) continue;
    applied = last.index;
    step(raft, { kind: "applied", index: applied });
  }
}

function acknowledge(from: bigint, index: number): void {
  const message = { from, to: SELF, term: 2, index, reject: false, rejectHint: 0, logTerm: 0 } as const;
  step(raft, { kind: "message", message: { ...message, type: "MsgAppResp" } });
  settle();
}

function limits(timeoutMs?: number, signal = new AbortController().signal): CallLimits {
  return limitsOf(signal, timeoutMs === undefined ? undefined : env.now() + timeoutMs);
}

async function answered(index: number, error?: ApiError): Promise<Omit<ConfChange, "id">> {
  await env.settle();
  const entry = proposed[index];
  if (entry === undefined) throw new Error(`change ${index} was never proposed`);
  entry.answer(error);
  await env.settle();
  return entry.change;
}

const contextOf = (change: Omit<ConfChange, "id">): string => Buffer.from(change.context).toString();

describe("proposals", () => {
  test("an addition: the id depends on the URLs and the time in seconds", async () => {
    const membership = open();
    const call = track(membership.add(["http://a:1", "http://b:1"], false, limits()));
    const change = await answered(0);
    // sha1("http://a:1http://b:11700000000")
    expect(change).toMatchObject({ type: ConfChangeType.ConfChangeAddNode, nodeId: 0x7b97771442acae57n });
    expect(contextOf(change)).toBe(`{"id":${change.nodeId},"peerURLs":["http://a:1","http://b:1"]}`);
    expect(call.state).toMatchObject({ members: [{ ID: 1n }, { ID: 9n }] });

    track(membership.add(["http://a:1"], true, limits()));
    const learner = await answered(1);
    expect(learner.type).toBe(ConfChangeType.ConfChangeAddLearnerNode);
    expect(contextOf(learner)).toBe(
      `{"id":${learner.nodeId},"peerURLs":["http://a:1"],"isLearner":true,"maxLearners":4}`,
    );
  });

  test("a removal and an update: the caller gets the refusal of apply", async () => {
    const membership = open();
    const removal = track(membership.remove(3n, limits()));
    expect(await answered(0)).toEqual({ type: 1, nodeId: 3n, context: new Uint8Array(0) });
    expect(removal.state).toEqual(AFTER);
    const update = track(membership.update(77n, ["http://x:1"], limits()));
    const change = await answered(1, errors.memberNotFound);
    expect([change.type, contextOf(change)]).toEqual([2, '{"id":77,"peerURLs":["http://x:1"]}']);
    expect(update.state).toBe(errors.memberNotFound);
  });

  test("strict checks come first, and can be disabled", async () => {
    activeSince.set(3n, -4_000);
    await expect(open().add(["http://a:1"], false, limits())).rejects.toBe(errors.unhealthy);
    await expect(open().remove(2n, limits())).rejects.toBe(errors.unhealthy);
    track(open({ strict: false }).add(["http://a:1"], false, limits()));
    await env.settle();
    expect(proposed).toHaveLength(1);
    // The other member becomes active meanwhile.
    await env.advance(1_100);
    track(open().add(["http://a:1"], false, limits()));
    await env.settle();
    expect(proposed).toHaveLength(2);
  });

  test("one change at a time: the next is checked against the result of the previous one", async () => {
    const membership = open();
    const first = track(membership.add(["http://a:1"], false, limits()));
    const second = track(membership.add(["http://b:1"], false, limits()));
    await env.settle();
    expect(proposed).toHaveLength(1);
    members = [...members, memberOf(8n, { name: "" }), memberOf(9n, { name: "" })];
    await answered(0);
    expect(first.state).toMatchObject({ members: [{ ID: 1n }, { ID: 9n }] });
    expect(second.state).toBe(errors.notEnoughStartedMembers);
    expect(proposed).toHaveLength(1);
  });

  test("a lost change delays the next one by a request timeout at most; a canceled one is skipped", async () => {
    const membership = open();
    const lost = track(membership.remove(3n, limits()));
    const controller = new AbortController();
    const cancelled = track(membership.remove(3n, limits(undefined, controller.signal)));
    const next = track(membership.update(3n, [], limits()));
    controller.abort();
    await env.advance(7_100);
    expect(cancelled.state).toBe(errors.canceled);
    expect(lost.state).toBe("waiting");
    await answered(1);
    expect(next.state).toEqual(AFTER);
  });

  test("the number of waiting changes is limited", async () => {
    const membership = open();
    const calls = Array.from({ length: 65 }, () => track(membership.remove(3n, limits())));
    await env.settle();
    expect(calls.filter(({ state }) => state === errors.tooManyRequests)).toHaveLength(1);
  });
});

describe("a leader transfers the leadership before its removal", () => {
  test("this member, another member, and one that does not lead", async () => {
    soft = { role: "leader", term: 2, leader: SELF };
    track(open().remove(SELF, limits()));
    await env.settle();
    soft = { role: "follower", term: 2, leader: 2n };
    track(open().remove(2n, limits()));
    track(open().remove(3n, limits()));
    await env.settle();
    expect(transfers).toEqual(["hand over", "take over from 2"]);
    expect(new Set(proposed.map(({ change }) => change.nodeId))).toEqual(new Set([SELF, 2n, 3n]));
  });

  test("not if the removal is refused", async () => {
    soft = { role: "leader", term: 2, leader: SELF };
    activeSince.clear();
    await expect(open().remove(SELF, limits())).rejects.toBe(errors.unhealthy);
    expect(transfers).toEqual([]);
  });

  test("the removal is refused if it would cost the quorum after the transfer", async () => {
    const failDuringTransfer = async () => void activeSince.delete(3n);
    const leadership = { handOver: failDuringTransfer, askForLeadership: failDuringTransfer };
    const removal = track(open({ leadership }).remove(2n, limits()));
    await env.settle();
    expect([removal.state, proposed]).toEqual([errors.unhealthy, []]);
  });

  const transfer = (softState: () => SoftState, enqueued: unknown[], isActive = () => true, roundTripMs = 0) =>
    new Leadership({
      scope,
      env,
      log: silent,
      memberId: SELF,
      raft,
      transport: {
        activeSince: (id) => (isActive() ? activeSince.get(id) : undefined),
        roundTripMs: () => roundTripMs,
      },
      softState,
      rankOf: () => 1,
      enqueue: (input) => void enqueued.push(input),
      electionMs: 1_000,
    });

  test("to the voter that has been connected the longest, and only if this member leads", async () => {
    const enqueued: unknown[] = [];
    const leadership = transfer(() => soft, enqueued);
    await leadership.handOver("in a test");
    expect(enqueued).toEqual([]);
    lead();
    activeSince = new Map([
      [2n, -5],
      [3n, -10],
      [4n, -20],
    ]);
    const call = track(leadership.handOver("in a test"));
    await env.advance(100);
    expect(enqueued).toEqual([{ kind: "transferLeader", to: 3n }]);
    expect(call.state).toBe("waiting");
    soft = { role: "follower", term: 3, leader: 3n };
    await env.advance(10);
    expect(call.state).toBeUndefined();
  });

  test("N-14, G-13: on request only the leader transfers it, to a voter, and responds when that voter leads", async () => {
    const enqueued: unknown[] = [];
    const leadership = transfer(() => soft, enqueued);
    await expect(leadership.moveTo(2n)).rejects.toBe(errors.notLeader);
    lead();
    await expect(leadership.moveTo(4n), "a learner").rejects.toBe(errors.badLeaderTransferee);
    await expect(leadership.moveTo(99n), "a stranger").rejects.toBe(errors.badLeaderTransferee);
    await leadership.moveTo(SELF);
    expect(enqueued).toEqual([]);
    const call = track(leadership.moveTo(2n));
    await env.advance(100);
    expect([enqueued, call.state]).toEqual([[{ kind: "transferLeader", to: 2n }], "waiting"]);
    soft = { role: "follower", term: 3, leader: 2n };
    await env.advance(10);
    expect(call.state).toBeUndefined();
  });

  test("N-14: fails if the voter does not take over in time, or if another member becomes leader", async () => {
    lead();
    const slow = track(transfer(() => soft, []).moveTo(2n));
    await env.advance(1_100);
    expect(slow.state).toBe(errors.timeoutLeaderTransfer);
    const overtaken = track(transfer(() => soft, []).moveTo(2n));
    soft = { role: "follower", term: 3, leader: 3n };
    await env.advance(10);
    expect(overtaken.state).toBe(errors.timeoutLeaderTransfer);
  });

  test("N-14: waits for the election of a distant voter, which takes longer than an election timeout", async () => {
    lead();
    const call = track(transfer(() => soft, [], undefined, 600).moveTo(2n));
    await env.advance(1_800);
    soft = { role: "follower", term: 3, leader: 2n };
    await env.advance(10);
    expect(call.state).toBeUndefined();
  });

  test("a follower requests it, and gives up after an election timeout", async () => {
    const enqueued: unknown[] = [];
    const call = track(transfer(() => soft, enqueued).askForLeadership(2n));
    await env.advance(900);
    expect([enqueued, call.state]).toEqual([[{ kind: "transferLeader", to: SELF }], "waiting"]);
    await env.advance(200);
    expect(call.state).toBeUndefined();
  });
});

describe("promotion", () => {
  const promote = () => open().promote(4n, limits());

  test("the leader decides by the progress of the learner", async () => {
    lead();
    acknowledge(2n, 1);
    for (let n = 0; n < 9; n++) step(raft, { kind: "propose", proposals: [{ type: 0, data: Buffer.from("x") }] });
    settle();
    acknowledge(2n, 10);
    acknowledge(4n, 8);
    await expect(promote()).rejects.toBe(errors.learnerNotReady);
    await expect(open().promote(99n, limits())).rejects.toBe(errors.memberNotFound);
    acknowledge(4n, 9);
    const call = track(promote());
    const change = await answered(0);
    expect([change.type, contextOf(change)]).toEqual([0, '{"id":4,"peerURLs":null,"isPromote":true}']);
    expect(call.state).toEqual(AFTER);
    members = members.map((member) => ({ ...member, name: member.id === SELF ? "m1" : "" }));
    await expect(promote()).rejects.toBe(errors.notEnoughStartedMembers);
    expect([observer.promotions, Array.from(observer.failedPromotions, ([error]) => error)]).toEqual([
      1,
      [errors.learnerNotReady.message, "membership: ID not found", errors.notEnoughStartedMembers.message],
    ]);
  });

  test("a leader that is behind with applying has a second to catch up", async () => {
    lead();
    acknowledge(2n, 1);
    acknowledge(4n, 1);
    applied = 0;
    const late = track(promote());
    await env.advance(1_100);
    expect(late.state).toBe(errors.timeoutWaitApplied);
    const soon = track(promote());
    await env.advance(500);
    applied = 1;
    await env.advance(20);
    await answered(0);
    expect(soon.state).toEqual(AFTER);
  });

  const say = (status: number, body: string) => async () => ({ status, headers: {}, body: Buffer.from(body) });

  test("a follower asks the leader, and returns its response", async () => {
    peerAnswer = say(200, '[{"id":9,"peerURLs":["http://a:1"],"name":"n","clientURLs":["http://c:1"]}]\n');
    expect(await promote()).toEqual([
      { ID: 9n, name: "n", peerURLs: ["http://a:1"], clientURLs: ["http://c:1"], isLearner: false, isReplica: false },
    ]);
    expect(requests[0]).toMatchObject({ to: 2n, method: "POST", path: "/members/promote/4" });
    for (const [status, text, error] of [
      [404, "membership: ID not found\n", errors.memberNotFound],
      [412, "membership: can only promote a learner member\n", errors.memberNotLearner],
      [412, `${errors.learnerNotReady.message}\n`, errors.learnerNotReady],
      [408, "", errors.timeout],
      [500, `${errors.notEnoughStartedMembers.message}\n`, errors.notEnoughStartedMembers],
      [500, `${errors.permissionDenied.message}\n`, errors.permissionDenied],
      [500, `${errors.invalidAuthToken.message}\n`, errors.invalidAuthToken],
    ] as const) {
      peerAnswer = say(status, text);
      await expect(promote()).rejects.toBe(error);
    }
    // The answer of an etcd that leads, to a token that it does not know.
    peerAnswer = say(500, '{"message":"Internal Server Error"}');
    await expect(promote()).rejects.toThrow('member promote: unknown error({"message":"Internal Server Error"})');
  });

  test("a follower sends the token of the caller, as the leader compares it", async () => {
    peerAnswer = say(200, "[]");
    for (const sent of [{ token: "abc.7" }, { authorization: "Bearer abc.7" }, { authorization: "abc.7" }]) {
      await open().promote(4n, { ...limits(), metadata: (name) => Reflect.get(sent, name) });
      expect(requests.at(-1)?.headers).toEqual({ Authorization: "abc.7" });
    }
    await promote();
    expect(requests.at(-1)?.headers).toEqual({});
  });

  test("repeats the request if a member no longer leads, is starting or cannot be reached", async () => {
    const answers = [say(500, "etcdserver: not leader\n"), say(503, "the member is starting\n"), say(200, "[]")];
    peerAnswer = () => {
      const next = answers.shift();
      return next === undefined ? Promise.reject(new PeerCallError("refused", false)) : next();
    };
    const call = track(promote());
    await env.advance(120);
    expect(call.state).toEqual([]);
    const none = track(promote());
    soft = { role: "follower", term: 2, leader: 0n };
    await env.advance(7_100);
    expect(none.state).toBe(errors.noLeader);
    soft = { role: "follower", term: 2, leader: 3n };
    const unreachable = track(promote());
    await env.advance(7_100);
    expect([unreachable.state, requests.at(-1)?.to]).toEqual([errors.timeout, 3n]);
    const limited = track(open().promote(4n, limits(300)));
    await env.advance(400);
    expect(limited.state).toBe(errors.deadlineExceeded);
  });

  test("does not repeat a request that the leader may have processed", async () => {
    peerAnswer = () => Promise.reject(new PeerCallError("broken off", true));
    await expect(promote()).rejects.toBe(errors.timeoutConnectionLost);
    expect(requests).toHaveLength(1);
    // The entry before the promotion removed this leader, and it stopped. The next leader would report that there is no
    // such learner.
    peerAnswer = say(500, `${errors.stopped.message}\n`);
    await expect(promote()).rejects.toBe(errors.timeoutLeaderFailure);
    peerAnswer = say(200, "{");
    await expect(promote()).rejects.toBe(errors.timeout);
    expect(requests).toHaveLength(3);
  });

  test("fails if a follower is asked to promote by itself", async () => {
    await expect(open().promoteHere(4n, limits())).rejects.toBe(errors.notLeader);
  });
});
