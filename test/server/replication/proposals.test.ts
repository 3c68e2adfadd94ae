import { beforeEach, expect, test } from "vitest";
import { decode } from "../../../proto/codec.ts";
import { InternalRaftRequest, PutRequest } from "../../../proto/generated/etcdserverpb.ts";
import { ConfChange, ConfChangeType } from "../../../proto/generated/raftpb.ts";
import type { SoftState } from "../../../raft/types.ts";
import { type CallLimits, limitsOf, PATIENT } from "../../../src/api/call-limits.ts";
import { errors } from "../../../src/api/errors.ts";
import { promised } from "../../../src/api/waiter.ts";
import { Observer } from "../../../src/platform/metrics/observer.ts";
import { DEFAULT_LIMITS } from "../../../src/server/config/limits.ts";
import { leaseGuard } from "../../../src/server/member/leases/lease-guard.ts";
import { type Guard, Proposals } from "../../../src/server/replication/proposals.ts";
import type { Replicator } from "../../../src/server/replication/replicator.ts";
import type { Command } from "../../../src/server/state/command.ts";
import type { Applied } from "../../../src/server/state/machine.ts";
import { FakeEnv } from "../../support/fake-env.ts";

let env: FakeEnv;
let proposals: Proposals;
const put = { put: PutRequest.create({ key: "k", value: Buffer.from("v") }) };

beforeEach(() => {
  env = new FakeEnv();
  proposals = new Proposals(
    env,
    {
      memberId: 0xabcdn,
      maxRequestBytes: 1_000,
      requestTimeoutMs: 7_000,
      limits: DEFAULT_LIMITS,
      observer: new Observer(),
    },
    () => undefined,
  );
});

function leading(term: number): SoftState {
  return { role: "leader", term, leader: 0xabcdn };
}

function propose(command: Command, limits: CallLimits, guard?: Guard): Promise<Applied> {
  return promised((waiter) => proposals.propose(command, limits, waiter, guard));
}

function track(promise: Promise<Applied>): { state: string } {
  const seen = { state: "waiting" };
  promise.then(
    (applied) => (seen.state = `applied ${applied.index}`),
    (error: Error) => (seen.state = error.message),
  );
  return seen;
}

function applied(data: Uint8Array, index: number): Applied {
  const requestId = decode(InternalRaftRequest, data).header?.ID ?? 0n;
  const result = { kind: "none" } as const;
  return {
    index,
    requestId,
    result,
    revision: 1,
    events: [],
    earlierEvents: 0,
    confChange: undefined,
    command: undefined,
    leaderEntry: false,
    leases: [],
    auth: undefined,
  };
}

/** Reports an applied entry with this result. */
function answer(result: Applied, to = proposals): void {
  to.takeCaller(result.requestId)?.succeed(result);
}

test("a command for the leader of one term fails on other members, and in other terms of the same member", async () => {
  const replicator = {
    machine: { leases: new Map() },
    raft: { log: { applied: 0, before: { index: 0 }, entries: [] } },
  } as unknown as Replicator;
  const calls = [3, 3, 4].map((term) => track(propose(put, PATIENT, leaseGuard(replicator, term, []))));
  const anybody = track(propose(put, PATIENT));
  expect(proposals.takeHeld(30, leading(3))).toHaveLength(1);
  expect(proposals.takeHeld(1_000, { role: "follower", term: 3, leader: 1n })).toHaveLength(1);
  await env.settle();
  const { message } = errors.notLeader;
  expect([...calls, anybody].map(({ state }) => state)).toEqual(["waiting", message, message, "waiting"]);
});

test("G-7: a command is passed to Raft exactly once, and its caller gets the result of its apply", async () => {
  const call = track(propose(put, PATIENT));
  const [first] = proposals.takeHeld(1_000, leading(3));
  expect(proposals.takeHeld(1_000, leading(3))).toEqual([]);
  answer(applied(first?.data ?? Buffer.alloc(0), 42));
  await env.settle();
  expect(call.state).toBe("applied 42");
  expect(proposals.waitingCount).toBe(0);
});

test("G-9: a command that is larger than max-request-bytes is refused before Raft", async () => {
  const big = { put: PutRequest.create({ key: "k", value: Buffer.alloc(1_000) }) };
  await expect(propose(big, PATIENT)).rejects.toBe(errors.requestTooLarge);
  expect(proposals.heldCount).toBe(0);
});

test("G-14: a command that never found a leader fails with 'context deadline exceeded' and is not passed to Raft", async () => {
  const call = track(propose(put, PATIENT));
  await env.advance(7_200);
  expect(call.state).toBe(errors.deadlineExceeded.message);
  expect(proposals.heldCount).toBe(0);
});

test("G-6: a request ends at its client's deadline or at the request timeout, whichever is first", async () => {
  const hasty = track(propose(put, { ...PATIENT, deadline: env.now() + 1_000 }));
  const slow = track(propose(put, { ...PATIENT, deadline: env.now() + 60_000 }));
  const taken = proposals.takeHeld(1_000, leading(3));
  expect(taken).toHaveLength(2);
  await env.advance(1_200);
  expect([hasty.state, slow.state]).toEqual([errors.deadlineExceeded.message, "waiting"]);
  await env.advance(5_700);
  expect(slow.state).toBe("waiting");
  await env.advance(300);
  expect(slow.state).toBe(errors.timeout.message);
});

test("G-7: a command that timed out may still be applied, once, and is never proposed again", async () => {
  const call = track(propose(put, PATIENT));
  const [proposal] = proposals.takeHeld(1_000, leading(3));
  await env.advance(7_200);
  expect(call.state).toBe(errors.timeout.message);
  expect([proposals.heldCount, proposals.takeHeld(1_000, leading(4))]).toEqual([0, []]);
  answer(applied(proposal?.data ?? Buffer.alloc(0), 42));
  await env.settle();
  expect([call.state, proposals.waitingCount]).toEqual([errors.timeout.message, 0]);
});

test("a command that was passed to Raft but not applied fails with 'request timed out'", async () => {
  const call = track(propose(put, PATIENT));
  proposals.takeHeld(1_000, leading(3));
  await env.advance(7_200);
  expect(call.state).toBe(errors.timeout.message);
});

test("G-6: a membership change is an entry of its own type, and only its caller's limits end it", async () => {
  const change = { type: ConfChangeType.ConfChangeRemoveNode, nodeId: 5n, context: Buffer.alloc(0) };
  const call = track(promised((waiter) => proposals.proposeConfChange(change, PATIENT, waiter)));
  const [proposal] = proposals.takeHeld(1_000, leading(3));
  const decoded = decode(ConfChange, proposal?.data ?? Buffer.alloc(0));
  expect([proposal?.type, decoded.type, decoded.nodeId, decoded.id >> 48n]).toEqual([1, 1, 5n, 0xabcdn]);
  await env.advance(60_000);
  expect([call.state, proposals.isWaiting(decoded.id)]).toEqual(["waiting", true]);
  answer({ ...applied(Buffer.alloc(0), 7), requestId: decoded.id });
  await env.settle();
  expect(call.state).toBe("applied 7");

  const limited = track(
    promised((waiter) => proposals.proposeConfChange(change, { ...PATIENT, deadline: env.now() + 500 }, waiter)),
  );
  await env.advance(1_000);
  expect(limited.state).toBe(errors.deadlineExceeded.message);

  // A leader that failed may or may not have replicated it.
  const lost = track(promised((waiter) => proposals.proposeConfChange(change, PATIENT, waiter)));
  proposals.takeHeld(1_000, leading(3), true);
  proposals.leaderEntryApplied(4);
  await env.settle();
  expect(lost.state).toBe(errors.timeoutLeaderFailure.message);
});

test("a canceled command that is still held is never passed to Raft", async () => {
  const controller = new AbortController();
  const call = track(propose(put, limitsOf(controller.signal)));
  controller.abort();
  expect(proposals.takeHeld(1_000, leading(3))).toEqual([]);
  await env.settle();
  expect(call.state).toBe(errors.canceled.message);
});

test("an unbound command that was lost with an earlier leader fails when the first entry of the new leader is applied", async () => {
  const old = track(propose(put, PATIENT));
  proposals.takeHeld(1_000, leading(3));
  const held = track(propose(put, PATIENT));
  proposals.leaderEntryApplied(4);
  await env.settle();
  expect(old.state).toBe(errors.timeoutLeaderFailure.message);
  expect(held.state).toBe("waiting");
  expect(proposals.takeHeld(1_000, leading(4))).toHaveLength(1);
  proposals.leaderEntryApplied(4);
  await env.settle();
  expect(held.state).toBe("waiting");
});

test("batches keep the order and respect their size limit", () => {
  const sent = ["a", "b", "c", "d"];
  for (const key of sent) {
    void propose({ put: PutRequest.create({ key, value: Buffer.alloc(300) }) }, PATIENT);
  }
  const batches: string[][] = [];
  while (proposals.heldCount > 0) {
    batches.push(
      proposals.takeHeld(700, leading(1)).map(({ data }) => decode(InternalRaftRequest, data).put?.key ?? ""),
    );
  }
  expect(batches).toEqual([
    ["a", "b"],
    ["c", "d"],
  ]);
});

test("a burst is held here: only a limited number of bytes is in flight, and the next ones follow when there is room", async () => {
  let wakes = 0;
  const big = new Proposals(
    env,
    {
      memberId: 1n,
      maxRequestBytes: 4 << 20,
      requestTimeoutMs: 7_000,
      limits: DEFAULT_LIMITS,
      observer: new Observer(),
    },
    () => wakes++,
  );
  const calls = Array.from({ length: 12 }, () =>
    track(
      promised((waiter) =>
        big.propose({ put: PutRequest.create({ key: "k", value: Buffer.alloc(1 << 20) }) }, PATIENT, waiter),
      ),
    ),
  );
  const taken = big.takeHeld(64 << 20, leading(1));
  expect(taken).toHaveLength(7);
  expect(big.takeHeld(64 << 20, leading(1))).toEqual([]);
  wakes = 0;
  answer(applied(taken[0]?.data ?? Buffer.alloc(0), 1), big);
  expect(wakes).toBe(1);
  expect(big.takeHeld(64 << 20, leading(1))).toHaveLength(1);
  await env.settle();
  expect(calls.filter(({ state }) => state === "applied 1")).toHaveLength(1);
});

test("G-15: request ids begin with the member id and the start time in milliseconds, and count up", () => {
  const milliseconds = BigInt(env.wallClock()) & 0xff_ffff_ffffn;
  const first = (0xabcdn << 48n) | (milliseconds << 8n);
  expect([proposals.nextId(), proposals.nextId()]).toEqual([first + 1n, first + 2n]);
});

test("G-15: request ids carry the member and never repeat", () => {
  const ids = Array.from({ length: 1_000 }, () => proposals.nextId());
  expect(new Set(ids).size).toBe(1_000);
  expect(ids.every((id) => id >> 48n === 0xabcdn)).toBe(true);
});

test("G-15: an entry of another member or of a previous process matches no request, however similar its id is", async () => {
  const call = track(propose(put, PATIENT));
  const [proposal] = proposals.takeHeld(1_000, leading(3));
  const own = applied(proposal?.data ?? Buffer.alloc(0), 42);
  for (const requestId of [own.requestId ^ (1n << 63n), own.requestId - (1n << 32n), own.requestId + 1n, 0n]) {
    expect(proposals.isWaiting(requestId)).toBe(false);
    answer({ ...own, requestId });
  }
  await env.settle();
  expect([call.state, proposals.isWaiting(own.requestId)]).toEqual(["waiting", true]);
  answer(own);
  await env.settle();
  expect([call.state, proposals.isWaiting(own.requestId)]).toEqual(["applied 42", false]);
});

test("a stop fails all requests, and later ones are refused", async () => {
  const call = track(propose(put, PATIENT));
  proposals.stop();
  await env.settle();
  expect(call.state).toBe(errors.stopped.message);
  await expect(propose(put, PATIENT)).rejects.toBe(errors.stopped);
});

test("entries among refused proposals keep no slabs in memory, and later entries share slabs again", () => {
  const large = { put: PutRequest.create({ key: "k", value: Buffer.alloc(900) }) };
  const accepted = (): ArrayBufferLike[] => {
    track(propose(put, PATIENT));
    return proposals.takeHeld(1 << 20, leading(1)).map(({ data }) => data.buffer);
  };
  const kept = Array.from({ length: 20 }, () => {
    for (let i = 0; i < 70; i++) track(propose(large, PATIENT, () => errors.notLeader));
    return accepted();
  });
  expect(kept.flat().reduce((sum, { byteLength }) => sum + byteLength, 0)).toBeLessThan(100_000);
  for (let i = 0; i < 4_000; i++) accepted();
  expect(accepted()[0]?.byteLength).toBe(64 << 10);
});

test("refuses only the chosen commands of clients that Raft does not have", async () => {
  const writer = { name: "", origin: {}, work: 0, copiedBytes: 0 };
  const ofClient = () =>
    track(promised((waiter) => proposals.propose(put, PATIENT, waiter, undefined, undefined, writer)));
  const submitted = ofClient();
  expect(proposals.takeHeld(1_000, leading(1))).toHaveLength(1);
  const [held, own] = [ofClient(), track(propose(put, PATIENT))];
  proposals.refuseHeld(errors.noProgress, () => false);
  proposals.refuseHeld(errors.noLeader, () => true);
  await expect
    .poll(() => [submitted.state, held.state, own.state])
    .toEqual(["waiting", errors.noLeader.message, "waiting"]);
  expect(proposals.takeHeld(1_000, leading(1))).toHaveLength(1);
});
