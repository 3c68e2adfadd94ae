import { beforeEach, describe, expect, test } from "vitest";
import type {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  WatchRequest,
  WatchResponse,
} from "../../../../proto/generated/etcdserverpb.ts";
import { errors, stoppedBeforeStart } from "../../../../src/api/errors.ts";
import type { AnyHandler } from "../../../../src/api/rpc.ts";
import type { Timer } from "../../../../src/platform/env.ts";
import { LeaderGuard } from "../../../../src/server/services/guards/leader-guard.ts";
import { leaseService } from "../../../../src/server/services/lease.ts";
import { watchService } from "../../../../src/server/services/watch.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { FakeServer } from "../fake-server.ts";
import { context, createFakeMember, createWatch, FakeCall, type FakeMember } from "../stream-harness.ts";

const ELECTION_MS = 1_000;
const TIMEOUT_MS = 3 * ELECTION_MS;
const REQUIRED = { hasleader: "true" };

/** Counts the timers that are set. */
class CountingEnv extends FakeEnv {
  readonly timers = new Set<Timer>();

  override setTimer(callback: () => void, delayMs: number): Timer {
    const inner = super.setTimer(() => {
      this.timers.delete(timer);
      callback();
    }, delayMs);
    const timer = {
      cancel: () => {
        this.timers.delete(timer);
        inner.cancel();
      },
    };
    this.timers.add(timer);
    return timer;
  }
}

let member: FakeMember;
let fake: FakeServer;
let env: CountingEnv;
let guard: LeaderGuard;
let handlers: readonly AnyHandler[];

beforeEach(async () => {
  member = createFakeMember();
  fake = await FakeServer.open();
  restart();
  const { server, options } = member;
  handlers = [...watchService(server, options), ...leaseService(server, options)].map((handler) =>
    handler.kind === "unary"
      ? handler
      : { ...handler, open: (to, call) => guard.stream(to, call, (held) => handler.open(held, call)) },
  );
});

function restart(): void {
  env = new CountingEnv();
  guard = new LeaderGuard(fake.server, { ...member.options, env, electionMs: ELECTION_MS });
}

function openWatch(metadata: Record<string, string> = REQUIRED): FakeCall<WatchRequest, WatchResponse> {
  return new FakeCall(handlers, "/etcdserverpb.Watch/Watch", context(metadata));
}

function openKeepAlive(): FakeCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> {
  return new FakeCall(handlers, "/etcdserverpb.Lease/LeaseKeepAlive", context(REQUIRED));
}

describe("W-15 hasleader: running streams", () => {
  test("end after three election timeouts without a leader, and not earlier", async () => {
    const [watch, keepAlive, other] = [openWatch(), openKeepAlive(), openWatch({})];
    watch.send(createWatch("a"));
    await env.advance(20 * ELECTION_MS);
    fake.leaderIs(0n);
    await env.advance(TIMEOUT_MS - 1);
    expect([watch.ended, keepAlive.ended]).toEqual([undefined, undefined]);
    await env.advance(1);
    expect([watch.ended, keepAlive.ended, other.ended]).toEqual([errors.noLeader, errors.noLeader, undefined]);
    expect(member.bench.hub.watcherCount).toBe(0);
  });

  test("continue if a leader appears in time, however briefly and often", async () => {
    const watch = openWatch();
    for (let i = 0; i < 10; i++) {
      fake.leaderIs(0n);
      await env.advance(TIMEOUT_MS - 1);
      // A new term without a leader does not restart the count.
      fake.leaderIs(0n);
      fake.leaderIs(2n);
    }
    expect(watch.ended).toBeUndefined();
    fake.leaderIs(0n);
    await env.advance(TIMEOUT_MS);
    expect(watch.ended).toBe(errors.noLeader);
  });
});

describe("W-15 hasleader: streams opened without a leader", () => {
  beforeEach(() => fake.leaderIs(0n));

  test("a watch responds when there is a leader, and misses no event", async () => {
    const [watch, other] = [openWatch(), openWatch({})];
    for (const call of [watch, other]) call.send(createWatch("a"));
    member.bench.put("a");
    await env.settle();
    expect([watch.take().length, other.take().length]).toEqual([0, 2]);
    await env.advance(TIMEOUT_MS - 1);
    fake.leaderIs(2n);
    await env.settle();
    member.bench.settle();
    await env.settle();
    const responses = watch.take();
    expect(responses.map(({ created, events }) => [created, events.length])).toEqual([
      [true, 0],
      [false, 1],
    ]);
    await env.advance(20 * ELECTION_MS);
    expect(watch.ended).toBeUndefined();
  });

  test("a keep-alive renews when there is a leader", async () => {
    const renewed: bigint[] = [];
    member.leaseKeepAlive = async (id) => {
      renewed.push(id);
      return 60;
    };
    const keepAlive = openKeepAlive();
    keepAlive.send({ ID: 7n });
    await env.advance(ELECTION_MS);
    expect(renewed).toEqual([]);
    fake.leaderIs(2n);
    await env.settle();
    expect([renewed, keepAlive.take().map(({ TTL }) => TTL)]).toEqual([[7n], [60]]);
  });

  test("each fails three election timeouts after it was opened", async () => {
    await env.advance(10 * ELECTION_MS);
    const first = openWatch();
    await env.advance(ELECTION_MS);
    const second = openWatch();
    await env.advance(TIMEOUT_MS - ELECTION_MS - 1);
    expect([first.ended, second.ended]).toEqual([undefined, undefined]);
    await env.advance(1);
    expect([first.ended, second.ended]).toEqual([errors.noLeader, undefined]);
    await env.advance(ELECTION_MS);
    expect([second.ended, second.take()]).toEqual([errors.noLeader, []]);
  });

  test("a leader that disappears at once starts none of them, but restarts the count", async () => {
    const watch = openWatch();
    watch.send(createWatch("a"));
    await env.advance(TIMEOUT_MS - 1);
    fake.leaderIs(2n);
    fake.leaderIs(0n);
    await env.advance(TIMEOUT_MS - 1);
    expect([watch.ended, watch.take()]).toEqual([undefined, []]);
    await env.advance(1);
    expect(watch.ended).toBe(errors.noLeader);
  });

  test("waiting requests are limited like those of a client that does not read", () => {
    const [watch, keepAlive] = [openWatch(), openKeepAlive()];
    for (let i = 0; i < 16_384; i++) watch.send(createWatch("a"));
    for (let i = 0; i < 200_000; i++) keepAlive.send({ ID: 1n });
    expect([watch.ended, keepAlive.ended]).toEqual([undefined, undefined]);
    watch.send(createWatch("a"));
    keepAlive.send({ ID: 1n });
    expect([watch.ended, keepAlive.ended]).toEqual([errors.tooManyRequests, errors.tooManyRequests]);
  });

  test("hundreds share one timer; a canceled call and a stop of the member leave nothing behind", async () => {
    const calls = Array.from({ length: 300 }, () => openWatch());
    for (const call of calls) call.send(createWatch("a"));
    expect(env.timers.size).toBe(1);
    for (const call of calls.slice(100)) call.cancel();
    expect(member.bench.hub.watcherCount).toBe(100);
    member.stopping.abort();
    expect(new Set(calls.slice(0, 100).map(({ ended }) => ended))).toEqual(new Set([errors.stopped]));
    expect([env.timers.size, fake.leaderCallbacks.size, member.bench.hub.watcherCount]).toEqual([0, 0, 0]);
    expect(openWatch().ended).toBe(errors.stopped);
  });

  test("a member that has had no leader since its start counts from there", async () => {
    restart();
    const watch = openWatch();
    await env.advance(TIMEOUT_MS);
    expect(watch.ended).toBe(errors.noLeader);
  });
});

describe("W-15 hasleader: unary calls", () => {
  const outcomes: unknown[] = [];
  const reply = { succeed: () => undefined, fail: (error: unknown) => void outcomes.push(error) };
  beforeEach(() => void outcomes.splice(0));

  function call(metadata = REQUIRED, signal?: AbortSignal, handle = (): unknown => outcomes.push("handled")): void {
    const callContext = context(metadata, signal);
    if (guard.isMissedBy(callContext)) guard.wait(callContext, reply, handle);
    else handle();
  }

  test("do not wait with a leader, or if they do not require one", () => {
    call();
    fake.leaderIs(0n);
    call({ hasleader: "false" });
    expect(outcomes).toEqual(["handled", "handled"]);
  });

  test("wait for a leader, unless their client gives up; errors of their handler reach the client", async () => {
    fake.leaderIs(0n);
    const client = new AbortController();
    call();
    call(REQUIRED, client.signal);
    call(REQUIRED, undefined, () => {
      throw errors.tooManyRequests;
    });
    client.abort();
    expect(outcomes).toEqual([]);
    fake.leaderIs(2n);
    await env.settle();
    expect(outcomes).toEqual(["handled", errors.tooManyRequests]);
    expect(env.timers.size).toBe(0);
  });

  test("fail after three election timeouts, and the leader is then overdue", async () => {
    fake.leaderIs(0n);
    call();
    await env.advance(TIMEOUT_MS - 1);
    expect([outcomes, guard.isOverdue]).toEqual([[], false]);
    await env.advance(1);
    expect([outcomes, guard.isOverdue]).toEqual([[errors.noLeader], true]);
  });

  test("fail when the member stops", () => {
    fake.leaderIs(0n);
    call();
    member.stopping.abort();
    expect(outcomes).toEqual([stoppedBeforeStart]);
    expect(() => call()).toThrow(stoppedBeforeStart);
  });
});
