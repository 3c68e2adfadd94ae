import { beforeEach, describe, expect, test } from "vitest";
import { RangeRequest } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { errors, SentAway, stoppedBeforeStart } from "../../../../src/api/errors.ts";
import {
  type AnyHandler,
  type CallContext,
  IGNORE_REQUESTS,
  type Rpc,
  stream,
  unary,
} from "../../../../src/api/rpc.ts";
import type { SendingAway } from "../../../../src/server/member/readiness/readiness-check.ts";
import type { Server } from "../../../../src/server/member/server.ts";
import { guardAdmission } from "../../../../src/server/services/guards/admission.ts";
import { watchService } from "../../../../src/server/services/watch.ts";
import { FakeServer, invoke, MEMBER_ID } from "../fake-server.ts";
import { context, createFakeMember, createWatch, FakeCall, type FakeMember, openWatch } from "../stream-harness.ts";

const GO = { "client-api-version": "3.7", "user-agent": "grpc-go/1.83.2" };
const LIBRARY = { "quorate-reads-refusals": "true" };
const JETCD = { "user-agent": "grpc-java-netty/1.82.0" };
const PROXY = { "user-agent": "grpc-go/1.83.2" };
const PYTHON = { "user-agent": "grpc-python/1.86.1 grpc-c/59.0.0 (linux; chttp2)" };
const REQUIRED = { hasleader: "true" };
const refusal = new SentAway(errors.noLeader.code, errors.noLeader.message);

let member: FakeMember;
let fake: FakeServer;
let handled: number;
let handlers: AnyHandler[];
const readiness: { sendingAway: SendingAway | undefined } = { sendingAway: undefined };
const access = { lacksLogin: (call: CallContext) => call.metadata("token") === "recent" };
const listeners = new Set<(refusal: SentAway) => void>();

function getStuck(changes: Partial<SendingAway> = {}): void {
  readiness.sendingAway = { error: refusal, hasServingPeer: false, isStuck: true, forwardsRenewals: false, ...changes };
  for (const listener of [...listeners]) listener(refusal);
}

beforeEach(async () => {
  member = createFakeMember();
  fake = await FakeServer.open();
  handled = 0;
  readiness.sendingAway = undefined;
  listeners.clear();
  const onSendAway = (listener: (refusal: SentAway) => void) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  };
  const methods = [rpcs.KVPut, rpcs.KVRange, rpcs.LockLock] as Rpc<unknown, unknown>[];
  handlers = guardAdmission(
    {
      ...fake.server,
      readiness: Object.assign(readiness, { onSendAway, onRefusal: () => undefined }),
      access,
    } as unknown as Server,
    member.options,
    [
      ...methods.map((rpc) =>
        unary(rpc, async () => {
          handled++;
          return rpc.response.create({});
        }),
      ),
      ...watchService(member.server, member.options),
      stream(rpcs.LeaseLeaseKeepAlive, () => IGNORE_REQUESTS),
      stream(rpcs.KVRangeStream, (responses) => ({ ...IGNORE_REQUESTS, request: () => responses.end() })),
    ],
  );
});

/** Sends a put, and lets time pass until it has ended. */
async function put(metadata: Record<string, string>, deadline?: number) {
  const { env } = member;
  const startedAt = env.now();
  let outcome: string | undefined;
  invoke(handlers, rpcs.KVPut, { key: "k" }, { ...context(metadata), deadline }).then(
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
    expect(await put(JETCD)).toEqual(["served", 0]);
    expect(await put({})).toEqual(["served", 0]);
  });

  test("serves a serializable read", async () => {
    await expect(invoke(handlers, rpcs.KVRange, { serializable: true }, context(GO))).resolves.toBeDefined();
  });

  test.each([
    [GO, 1_000],
    [LIBRARY, 1_000],
    [PROXY, 7_000],
  ])("holds each call of %o for %i ms, and then refuses it before a handler has seen it", async (metadata, ms) => {
    for (let attempt = 0; attempt < 3; attempt++) expect(await put(metadata)).toEqual(["refused", ms]);
    expect(handled).toBe(0);
  });

  test.each([[GO], [PROXY]])("leaves half of the time until the deadline to another member (%o)", async (metadata) => {
    expect(await put(metadata, member.env.now() + 500)).toEqual(["refused", 250]);
  });

  test("W-15: sends a call that requires a leader away if it has one", async () => {
    expect(await put({ ...GO, ...REQUIRED })).toEqual(["refused", 1_000]);
  });

  test("W-15: sends a watch that has just come back away again, so that it reaches another member", async () => {
    fake.leaderIs(0n);
    await member.env.advance(2_500);
    const watch = openWatch(handlers, { ...GO, ...REQUIRED });
    await member.env.advance(1_000);
    expect(watch.ended).toBe(refusal);
  });

  test.each([[GO], [LIBRARY], [PROXY]])("W-15: tells such calls after 3 s that it has none (%o)", async (client) => {
    fake.leaderIs(0n);
    await member.env.advance(2_500);
    const metadata = { ...client, ...REQUIRED };
    expect(await put(metadata)).toEqual([`${errors.noLeader}`, 500]);
    expect(await put(metadata)).toEqual([`${errors.noLeader}`, 0]);
    expect(new FakeCall(handlers, rpcs.LeaseLeaseKeepAlive.path, context(metadata)).ended).toBe(errors.noLeader);
    const watch = openWatch(handlers, metadata);
    await member.env.advance(3_000);
    expect(watch.ended).toBe(errors.noLeader);
  });

  test("goes on holding a call if a new leader does not help", async () => {
    fake.leaderIs(0n);
    member.env.setTimer(() => fake.leaderIs(MEMBER_ID), 500);
    expect((await put({ ...GO, ...REQUIRED }))[0]).toBe("refused");
    expect(handled).toBe(0);
  });

  test("refuses a waiting call when the member stops", async () => {
    member.env.setTimer(() => member.stopping.abort(), 150);
    expect(await put(GO)).toEqual([`${stoppedBeforeStart}`, 200]);
  });

  test("refuses renewals and serializable reads with a login that it has not applied", async () => {
    getStuck({ forwardsRenewals: true });
    const recent = { ...GO, ...REQUIRED, token: "recent" };
    const renewals = new FakeCall(handlers, rpcs.LeaseLeaseKeepAlive.path, context(recent));
    const read = expect(invoke(handlers, rpcs.KVRange, { serializable: true }, context(recent))).rejects.toBe(refusal);
    await member.env.advance(1_000);
    await read;
    expect(renewals.ended).toBe(refusal);
  });

  test("serves a waiting call as soon as it makes progress", async () => {
    member.env.setTimer(() => (readiness.sendingAway = undefined), 450);
    expect(await put(GO)).toEqual(["served", 500]);
  });

  test("does not serve a waiting call whose client has gone", async () => {
    const gone = new AbortController();
    const failed = expect(invoke(handlers, rpcs.KVPut, {}, context(GO, gone.signal))).rejects.toBe(errors.canceled);
    gone.abort(errors.canceled);
    readiness.sendingAway = undefined;
    await member.env.advance(100);
    await failed;
    expect(handled).toBe(0);
  });

  test("refuses a range stream of the Go client like a call with two attempts", async () => {
    const [stale, fresh] = [true, false].map((serializable) => {
      const call = new FakeCall(handlers, rpcs.KVRangeStream.path, context(GO));
      call.send(RangeRequest.create({ serializable }));
      return call;
    });
    await member.env.advance(6_900);
    expect([stale?.ended, fresh?.ended]).toEqual(["ok", undefined]);
    await member.env.advance(100);
    expect(fresh?.ended).toBe(refusal);
  });

  test("ends a single renewal of the Go client only if it has a deadline, because the client would repeat it for ever", async () => {
    const calls = [member.env.now() + 5_000, undefined].map(
      (deadline) => new FakeCall(handlers, rpcs.LeaseLeaseKeepAlive.path, { ...context(GO), deadline }),
    );
    await member.env.advance(1_000);
    expect(calls.map(({ ended }) => ended)).toEqual([refusal, undefined]);
  });

  test("ends a new watch after the same time as a call, unless it has made progress by then", async () => {
    const first = openWatch(handlers, GO);
    await member.env.advance(900);
    const second = openWatch(handlers, GO);
    expect(first.ended).toBeUndefined();
    await member.env.advance(100);
    readiness.sendingAway = undefined;
    await member.env.advance(5_000);
    expect([first.ended, second.ended]).toEqual([refusal, undefined]);
  });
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

test("a watch stays if its client has no other member, or would have to log in again", () => {
  const only = context({ "quorate-reads-refusals": "only-endpoint" });
  const calls = [context({ ...GO, token: "abc.7" }), only, { ...only, isBalanced: true }].map(
    (call) => new FakeCall(handlers, rpcs.WatchWatch.path, call),
  );
  getStuck();
  expect(calls.map(({ ended }) => ended)).toEqual([undefined, undefined, refusal]);
});

test("keep-alive streams stay as long as the member forwards renewals", async () => {
  const open = () => new FakeCall(handlers, rpcs.LeaseLeaseKeepAlive.path, context({ ...GO, ...REQUIRED }));
  const before = open();
  getStuck({ forwardsRenewals: true });
  const during = open();
  await member.env.advance(5_000);
  expect([before.ended, during.ended]).toEqual([undefined, undefined]);
  getStuck();
  expect([before.ended, during.ended]).toEqual([refusal, refusal]);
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
