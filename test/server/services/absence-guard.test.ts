import { beforeEach, describe, expect, test } from "vitest";
import { RangeRequest, type WatchRequest, type WatchResponse } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { Intake } from "../../../src/api/caller.ts";
import { errors, SentAway, stoppedBeforeStart } from "../../../src/api/errors.ts";
import { type AnyHandler, type CallContext, IGNORE_REQUESTS, type Rpc, stream, unary } from "../../../src/api/rpc.ts";
import type { Server } from "../../../src/server/member/server.ts";
import type { Absence } from "../../../src/server/member/service/service-check.ts";
import { guardAbsence } from "../../../src/server/services/absence-guard.ts";
import { watchService } from "../../../src/server/services/watch.ts";
import { invoke } from "./fake-server.ts";
import { context, createFakeMember, createWatch, FakeCall, type FakeMember, openWatch } from "./stream-harness.ts";

const GO = { "client-api-version": "3.7", "user-agent": "grpc-go/1.83.2" };
const LIBRARY = { "quorate-reads-refusals": "true" };
const JETCD = { "user-agent": "grpc-java-netty/1.82.0" };
const PROXY = { "user-agent": "grpc-go/1.83.2" };
const PYTHON = { "user-agent": "grpc-python/1.86.1 grpc-c/59.0.0 (linux; chttp2)" };
const refusal = new SentAway(errors.noLeader.code, errors.noLeader.message);

let member: FakeMember;
let handlers: AnyHandler[];
const service: { absence: Absence | undefined } = { absence: undefined };
const access = { lacksLogin: (call: CallContext) => call.metadata("token") === "recent" };
const listeners = new Set<(refusal: SentAway) => void>();

function getStuck(changes: Partial<Absence> = {}): void {
  service.absence = { error: refusal, hasServingPeer: false, isStuck: true, forwardsRenewals: false, ...changes };
  for (const listener of [...listeners]) listener(refusal);
}

beforeEach(() => {
  member = createFakeMember();
  service.absence = undefined;
  listeners.clear();
  const onSendAway = (listener: (refusal: SentAway) => void) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  };
  const methods = [rpcs.KVPut, rpcs.KVRange, rpcs.LockLock] as Rpc<unknown, unknown>[];
  handlers = guardAbsence(
    { service: Object.assign(service, { onSendAway }), access } as unknown as Server,
    member.options,
    [
      ...methods.map((rpc) => unary(rpc, async () => rpc.response.create({}))),
      unary(rpcs.AuthAuthenticate, async () => rpcs.AuthAuthenticate.response.create({ token: "abc.7" })),
      ...watchService(member.server, member.options),
      stream(rpcs.LeaseLeaseKeepAlive, () => IGNORE_REQUESTS),
      stream(rpcs.KVRangeStream, (responses) => ({ ...IGNORE_REQUESTS, request: () => responses.end() })),
    ],
  );
});

/** Sends a put, and lets time pass until it has ended. */
async function put(metadata: Record<string, string>, { key = "k", deadline = undefined as number | undefined } = {}) {
  const { env } = member;
  const startedAt = env.now();
  let outcome: string | undefined;
  invoke(handlers, rpcs.KVPut, { key }, { ...context(metadata), deadline }).then(
    () => (outcome = "served"),
    (error) => (outcome = error === refusal ? "refused" : `${error}`),
  );
  for (await env.settle(); outcome === undefined; await env.advance(10));
  return [outcome, env.now() - startedAt] as const;
}

describe("a stuck member", () => {
  beforeEach(() => getStuck());

  test("leaves the calls of other clients to their handlers", async () => {
    expect(await put(PYTHON)).toEqual(["served", 0]);
    expect(await put({})).toEqual(["served", 0]);
  });

  test("serves a serializable read", async () => {
    await expect(invoke(handlers, rpcs.KVRange, { serializable: true }, context(GO))).resolves.toBeDefined();
  });

  test.each([[GO], [LIBRARY]])("refuses new calls at once, so that they lose no time (%o)", async (metadata) => {
    for (const key of "abc") expect(await put(metadata, { key })).toEqual(["refused", 0]);
  });

  test.each([1, 3, 7])(
    "makes the 100 attempts of the Go client outlast a long fault at %i such members",
    async (members) => {
      for (let attempt = 0; attempt < 100; attempt += members) {
        const [outcome, ms] = await put(GO);
        expect(outcome).toBe("refused");
        expect(ms).toBeLessThanOrEqual(2_000);
        await member.env.advance((members - 1) * ms + 50);
      }
      expect(member.env.now()).toBeGreaterThan(100_000);
    },
  );

  test("hardly delays equal calls that have their own timeouts", async () => {
    const { env } = member;
    for (const end = env.now() + 30_000; env.now() < end; await env.advance(20))
      expect((await put(GO, { deadline: env.now() + 5_000 }))[1]).toBeLessThanOrEqual(100);
  });

  test("W-15: passes on a call that requires a leader and keeps coming back", async () => {
    while ((await put({ ...GO, hasleader: "true" }))[0] === "refused") expect(member.env.now()).toBeLessThan(60_000);
    expect(await put({ ...GO, hasleader: "true" }, { key: "another" })).toEqual(["refused", 0]);
  });

  test.each([[JETCD], [PROXY]])("gives each of two attempts half of the time (%o)", async (metadata) => {
    expect(await put(metadata)).toEqual(["refused", 3_500]);
    expect(await put(metadata, { deadline: member.env.now() + 2_000 })).toEqual(["refused", 1_000]);
  });

  test("leaves a request to its handler if it is too large for a second attempt", async () => {
    expect(await put(PROXY, { key: "k".repeat(300_000) })).toEqual(["served", 0]);
  });

  test("refuses a waiting call when the member stops", async () => {
    member.env.setTimer(() => member.stopping.abort(), 100);
    expect(await put(JETCD)).toEqual([`${stoppedBeforeStart}`, 140]);
  });

  test("refuses renewals and serializable reads with a login that it has not applied", async () => {
    getStuck({ forwardsRenewals: true });
    const recent = { ...GO, token: "recent" };
    expect(new FakeCall(handlers, rpcs.LeaseLeaseKeepAlive.path, context(recent)).ended).toBe(refusal);
    await expect(invoke(handlers, rpcs.KVRange, { serializable: true }, context(recent))).rejects.toBe(refusal);
  });

  test("serves a waiting call as soon as it makes progress", async () => {
    member.env.setTimer(() => getStuck({ isStuck: false }), 1_000);
    expect(await put(JETCD)).toEqual(["served", 1_050]);
  });

  test("does not serve a waiting call whose client has gone", async () => {
    const gone = new AbortController();
    const failed = expect(invoke(handlers, rpcs.KVPut, {}, context(JETCD, gone.signal))).rejects.toBe(errors.canceled);
    gone.abort(errors.canceled);
    service.absence = undefined;
    await member.env.advance(100);
    await failed;
  });

  test("refuses a range stream of the Go client like a call with two attempts", async () => {
    const [stale, fresh] = [true, false].map((serializable) => {
      const call = new FakeCall(handlers, rpcs.KVRangeStream.path, context(GO));
      call.send(RangeRequest.create({ serializable }));
      return call;
    });
    await member.env.advance(3_400);
    expect([stale?.ended, fresh?.ended]).toEqual(["ok", undefined]);
    await member.env.advance(100);
    expect(fresh?.ended).toBe(refusal);
  });

  test.each([
    ["serves a single renewal of the Go client that keeps coming back", 80, true],
    ["never serves the stream that renews all leases of a Go client", 500, false],
  ])("%s", async (_name, gapMs, isServed) => {
    const calls: FakeCall<unknown, unknown>[] = [];
    for (; member.env.now() < 5_000; await member.env.advance(gapMs))
      calls.push(new FakeCall(handlers, rpcs.LeaseLeaseKeepAlive.path, context(GO)));
    expect(calls.some(({ ended }) => ended === undefined)).toBe(isServed);
  });

  test("serves a watch that keeps coming back, for a while", async () => {
    const { env } = member;
    const startedAt = env.now();
    let call: FakeCall<WatchRequest, WatchResponse>;
    do {
      call = openWatch(handlers, GO);
      await env.advance(170);
    } while (call.ended === refusal && env.now() < startedAt + 10_000);
    expect(env.now() - startedAt).toBe(1_700);
    await env.advance(8_000);
    expect(call.ended).toBeUndefined();
    await env.advance(1_000);
    expect(call.ended).toBe(refusal);
  });
});

test("a member that recovers refuses a call only once", async () => {
  getStuck({ isStuck: false });
  expect([await put(GO), await put(GO), await put(JETCD), await put(LIBRARY)]).toEqual([
    ["refused", 0],
    ["served", 0],
    ["served", 0],
    ["served", 0],
  ]);
});

test("only calls of one step may be refused while they wait", async () => {
  const [write, lock, other] = [context(GO), context(GO), context(JETCD)];
  await invoke(handlers, rpcs.KVPut, {}, write);
  await invoke(handlers, rpcs.LockLock, {}, lock);
  await invoke(handlers, rpcs.KVPut, {}, other);
  expect([write.isMovable, lock.isMovable, other.isMovable]).toEqual([true, false, false]);
});

test("a member that gets stuck ends only the streams that their clients resume", () => {
  const calls = [GO, LIBRARY, JETCD, PYTHON].map((metadata) => openWatch(handlers, metadata));
  getStuck();
  expect(calls.map(({ ended }) => ended)).toEqual([refusal, refusal, undefined, undefined]);
});

test("a watch stays if its client is known to have no other member", async () => {
  const [here, elsewhere] = [{}, {}] as Intake[];
  const callOf = (metadata: Record<string, string>, more: object) => ({ ...context(metadata), ...more });
  await invoke(handlers, rpcs.AuthAuthenticate, {}, callOf(GO, { intake: here }));
  const only = { "quorate-reads-refusals": "only-endpoint" };
  const calls = [
    callOf({ ...GO, token: "abc.7" }, { intake: here }),
    callOf(only, {}),
    callOf({ ...GO, token: "abc.7" }, { intake: elsewhere }),
    callOf({ ...GO, token: "abc.7" }, { intake: here, isBalanced: true }),
    callOf(only, { isBalanced: true }),
  ].map((call) => new FakeCall(handlers, rpcs.WatchWatch.path, call));
  getStuck();
  expect(calls.map(({ ended }) => ended)).toEqual([undefined, undefined, refusal, refusal, refusal]);
});

test("keep-alive streams stay as long as the member forwards renewals", () => {
  const open = () => new FakeCall(handlers, rpcs.LeaseLeaseKeepAlive.path, context(GO));
  const before = open();
  getStuck({ forwardsRenewals: true });
  const during = open();
  expect([before.ended, during.ended]).toEqual([undefined, undefined]);
  getStuck();
  expect([before.ended, during.ended, open().ended]).toEqual([refusal, refusal, refusal]);
});

describe.each([
  ["gets stuck", () => getStuck()],
  ["stops", () => member.stopping.abort()],
])("when the member %s", (_name, end) => {
  test("W-19: a progress response precedes the end, but only for watches that need or want one", async () => {
    const { bench, env } = member;
    const call = openWatch(handlers, GO);
    call.send(createWatch("quiet", { watchId: 1n }));
    call.send(createWatch("busy", { watchId: 2n }));
    call.send(createWatch("busy", { watchId: 3n, progressNotify: true }));
    call.send(createWatch("future", { watchId: 4n, startRevision: 100 }));
    for (const key of ["other", "other", "busy", "other"]) bench.put(key);
    bench.store.compact(5);
    await env.advance(10);
    call.take();
    end();
    expect(call.take().map(({ watchId, header, events }) => [watchId, header?.revision, events])).toEqual([
      [1n, 5, []],
      [3n, 5, []],
    ]);
    expect(call.ended).toBeInstanceOf(Error);
  });

  test("W-19: a watch that has missed events gets no progress response", async () => {
    const { bench } = member;
    for (const key of ["a", "other", "other"]) bench.put(key);
    const call = openWatch(handlers, GO);
    call.send(createWatch("a", { startRevision: 2, progressNotify: true }));
    end();
    expect(call.take().map(({ created }) => created)).toEqual([true]);
  });
});
