import { beforeEach, describe, expect, test, vi } from "vitest";
import type { SoftState } from "../../../../raft/types.ts";
import { type CallLimits, PATIENT } from "../../../../src/api/call-limits.ts";
import { errors } from "../../../../src/api/errors.ts";
import { promised } from "../../../../src/api/waiter.ts";
import { RETRY_MS } from "../../../../src/server/member/leases/leader-calls.ts";
import { encodeBatch } from "../../../../src/server/member/leases/lease-batch.ts";
import type { LeaseClock } from "../../../../src/server/member/leases/lease-clock.ts";
import { COMMIT_HEADER, RENEWALS, TIMES_TO_LIVE } from "../../../../src/server/member/leases/lease-questions.ts";
import { LeaseRequests } from "../../../../src/server/member/leases/lease-requests.ts";
import { createPeerRoutes, type PeerRouteDeps } from "../../../../src/server/member/peer-routes.ts";
import { PeerCallError, type PeerRequest, type PeerResponse } from "../../../../src/server/peer/transport.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { track } from "../fakes.ts";
import { FakeLeases, leaseClock } from "./fake-leases.ts";

/**
 * Member 1 leads and has the lease records. Member 2 follows, and sends its requests to the peer routes of member 1.
 */
const LEADER = 1n;
const REQUEST_MS = 7_000;

let env: FakeEnv;
let leases: FakeLeases;
let clock: LeaseClock;
let leader: LeaseRequests;
let follower: LeaseRequests;
/** The state of the leadership as the follower knows it. */
let seen: SoftState;
let commitIndex: number;
let appliedIndex: number;
let revoked: bigint[];
let asked: string[];
let answer: (request: PeerRequest) => Promise<PeerResponse>;
let confirm: () => Promise<void>;
let dropCheckpoint: () => Promise<void>;
let roundTripMs: number | undefined;
/** The term in which the follower and the leader are a majority. */
let confirmingTerm: number | undefined;

beforeEach(() => {
  env = new FakeEnv();
  leases = new FakeLeases();
  commitIndex = 10;
  appliedIndex = 10;
  revoked = [];
  asked = [];
  roundTripMs = undefined;
  confirmingTerm = undefined;
  confirm = async () => undefined;
  dropCheckpoint = () => Promise.reject(new Error("no lease has a checkpoint"));
  seen = { role: "follower", term: 2, leader: LEADER };
  const leads: SoftState = { role: "leader", term: 2, leader: LEADER };
  clock = leaseClock({
    env,
    leases,
    confirmLeadership: () => confirm(),
    revoke: async (id) => void revoked.push(id),
    dropCheckpoint: () => dropCheckpoint(),
  });
  clock.promote(2);
  leader = requestsOf(clock, () => leads);
  follower = requestsOf(leaseClock({ env, leases }), () => seen);
  const routes = createPeerRoutes({ memberId: 1n, leases: leader } as PeerRouteDeps);
  answer = async ({ method, path, body, headers = {} }) => {
    const served = await routes(method, path, Buffer.from(body ?? []), headers);
    return { status: served?.status ?? 404, headers: served?.headers ?? {}, body: Buffer.from(served?.body ?? "") };
  };
});

function requestsOf(ownClock: LeaseClock, softState: () => SoftState): LeaseRequests {
  return new LeaseRequests({
    scope: new Scope(env),
    env,
    clock: ownClock,
    leases,
    transport: {
      request: (to, request) => {
        asked.push(`${request.method} ${request.path} of ${to}`);
        return answer(request);
      },
      roundTripMs: () => roundTripMs,
    },
    softState,
    confirmLeadership: () => confirm(),
    memberId: 0xf2n,
    isConfirmedBy: (id, term) => id === 0xf2n && term === confirmingTerm,
    commitIndex: () => commitIndex,
    lastIndex: () => commitIndex,
    changeIndex: () => commitIndex,
    appliedIndex: () => appliedIndex,
    requestTimeoutMs: REQUEST_MS,
  });
}

function grant(id: bigint, ttlSeconds: number, keys: readonly string[] = []): void {
  leases.grant(id, ttlSeconds, 0, keys);
  clock.applied([{ kind: "granted", id, ttlSeconds }]);
}

function keepAlive(requests: LeaseRequests, id = 7n, limits: CallLimits = PATIENT): Promise<number> {
  return promised((waiter) => requests.keepAlive(id, limits, waiter));
}

async function renewed(...args: Parameters<typeof keepAlive>): Promise<unknown> {
  const renewal = track(keepAlive(...args));
  await env.settle();
  return renewal.state;
}

async function timed(id = 7n, withKeys = false): Promise<unknown> {
  const call = track(follower.timeToLive(id, withKeys, PATIENT));
  await env.settle();
  return call.state;
}

describe("G-13: a follower asks the leader", () => {
  test("L-2: a renewal is an HTTP request to the leader, which extends the lease; nothing goes through the log", async () => {
    grant(7n, 5);
    await env.advance(4_000);
    expect(await renewed(follower)).toBe(5);
    expect(asked).toEqual(["POST /quorate/renewals of 1"]);
    await env.advance(4_900);
    expect(revoked).toEqual([]);
    await env.advance(600);
    expect(revoked).toEqual([7n]);
  });

  test("L-6: remaining and granted time, and the keys on request; L-4: an unknown lease is no error", async () => {
    grant(-7n, 10, ["b", "a"]);
    // The remaining time is rounded down.
    await env.advance(2_001);
    const found = { remainingSeconds: 7, grantedSeconds: 10 };
    expect(await timed(-7n, true)).toMatchObject({ ...found, keys: ["a", "b"] });
    expect(await timed(-7n)).toMatchObject({ ...found, keys: [] });
    expect(await follower.timeToLive(8n, true, PATIENT)).toBeUndefined();
    expect(await renewed(follower, 8n, PATIENT)).toBe(0);
    expect(asked).toEqual(
      ["/quorate/times-to-live", "/quorate/times-to-live", "/leases/internal", "/quorate/renewals"].map(
        (path) => `POST ${path} of 1`,
      ),
    );
  });

  test("a follower that is a majority with the leader confirms it by its request, but only in the leader's term", async () => {
    grant(7n, 5);
    confirm = () => new Promise(() => undefined);
    confirmingTerm = 2;
    expect(await renewed(follower)).toBe(5);
    expect(await timed()).toMatchObject({ grantedSeconds: 5 });
    confirmingTerm = 3;
    const calls = [track(keepAlive(follower)), track(follower.timeToLive(7n, false, PATIENT))];
    await env.advance(100);
    expect(calls.map(({ state }) => state)).toEqual(["waiting", "waiting"]);
  });

  test("a distant leader gets the time for a new connection and a confirmation", async () => {
    const timeouts: number[] = [];
    answer = async ({ timeoutMs }) => {
      timeouts.push(timeoutMs);
      return { status: 200, headers: {}, body: Buffer.alloc(8) };
    };
    for (roundTripMs of [1, 800]) await renewed(follower);
    expect(timeouts).toEqual([3_000, 5_600]);
  });

  test("repeats the request while there is no leader or the member no longer leads, until a leader responds", async () => {
    grant(7n, 60);
    seen = { ...seen, leader: 0n };
    const renewal = track(keepAlive(follower));
    await env.advance(1_000);
    expect([renewal.state, asked]).toEqual(["waiting", []]);
    clock.demote();
    seen = { ...seen, leader: LEADER };
    await env.advance(1_000);
    expect([renewal.state, asked.length > 10]).toEqual(["waiting", true]);
    clock.promote(3);
    await env.advance(60);
    expect(renewal.state).toBe(60);
  });

  test("until the time is over: the error says whether there was a leader", async () => {
    answer = () => Promise.reject(new PeerCallError("connection refused", false));
    const unreachable = track(keepAlive(follower));
    await env.advance(REQUEST_MS);
    expect(unreachable.state).toBe(errors.timeout);
    seen = { ...seen, leader: 0n };
    const leaderless = [track(keepAlive(follower)), track(follower.timeToLive(7n, false, PATIENT))];
    await env.advance(REQUEST_MS);
    expect(leaderless.map(({ state }) => state)).toEqual([errors.noLeader, errors.noLeader]);
    const hasty = track(keepAlive(follower, 7n, { ...PATIENT, deadline: env.now() + 300 }));
    await env.advance(300);
    expect(hasty.state).toBe(errors.deadlineExceeded);
  });
});

describe("a leader whose renewal is not confirmed", () => {
  beforeEach(() => grant(7n, 60));

  test("repeats it, because the next round may succeed", async () => {
    confirm = vi.fn(confirm).mockRejectedValueOnce(errors.timeout);
    const renewal = track(keepAlive(leader));
    await env.advance(100);
    expect(renewal.state).toBe(60);
  });

  test("fails at once when the member stops", async () => {
    confirm = () => Promise.reject(errors.stopped);
    const renewal = track(keepAlive(leader));
    await env.settle();
    expect(renewal.state).toBe(errors.stopped);
  });

  test("never responds synchronously", async () => {
    let told = 0;
    leader.keepAlive(7n, PATIENT, { succeed: () => told++, fail: () => told++ });
    expect(told).toBe(0);
    await env.settle();
    expect(told).toBe(1);
  });
});

describe("L-13: a leader that is behind with applying", () => {
  beforeEach(() => {
    grant(7n, 60);
    grant(8n, 30);
  });

  test("waits for the entries that were committed at the time of the request, and no more", async () => {
    appliedIndex = 9;
    const calls = [track(keepAlive(leader)), track(leader.timeToLive(8n, false, PATIENT))];
    await env.advance(500);
    expect(calls.map(({ state }) => state)).toEqual(["waiting", "waiting"]);
    commitIndex = 1_000;
    appliedIndex = 10;
    await env.advance(20);
    expect(calls.map(({ state }) => state)).toEqual([60, { remainingSeconds: 29, grantedSeconds: 30, keys: [] }]);
  });

  test("fails after a second", async () => {
    appliedIndex = 9;
    const calls = [track(keepAlive(leader)), track(leader.timeToLive(7n, true, PATIENT))];
    await env.advance(990);
    expect(calls.map(({ state }) => state)).toEqual(["waiting", "waiting"]);
    await env.advance(20);
    expect(calls.map(({ state }) => state)).toEqual([errors.timeoutWaitApplied, errors.timeoutWaitApplied]);
    expect(errors.timeoutWaitApplied).toMatchObject({
      code: 14,
      message: "etcdserver: request timed out, waiting for the applied index took too long",
    });
  });

  test("a follower repeats the request, for as long as a request may take", async () => {
    appliedIndex = 9;
    const lost = track(keepAlive(follower));
    await env.advance(REQUEST_MS + 1_000);
    expect(lost.state).toBe(errors.timeout);
    const found = track(keepAlive(follower));
    await env.advance(2_500);
    appliedIndex = 10;
    await env.advance(RETRY_MS);
    expect(found.state).toBe(60);
  });
});

test("a renewal that waits for a silent leader goes to the next one at once", async () => {
  grant(7n, 60);
  const serve = answer;
  answer = () => new Promise(() => undefined);
  const renewal = track(keepAlive(follower));
  await env.advance(1_000);
  seen = { role: "follower", term: 2, leader: 0n };
  follower.leaderChanged();
  await env.advance(110);
  answer = serve;
  seen = { role: "follower", term: 3, leader: LEADER };
  follower.leaderChanged();
  await env.advance(1);
  expect(renewal.state).toBe(60);
});

const response = (status: number, body: Buffer): PeerResponse => ({ status, headers: {}, body });
const UNKNOWN_PATH = response(404, Buffer.from("404 page not found\n"));

function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}

describe("a follower forwards its waiting renewals together", () => {
  beforeEach(() => grant(7n, 5));

  test("5,000 renewals take two requests, and each gets the time of its own lease", async () => {
    const ttls = Array.from({ length: 5_000 }, (_, i) => 10 + i);
    for (const ttl of ttls) grant(BigInt(-ttl), ttl);
    const all = track(Promise.all(ttls.map((ttl) => keepAlive(follower, BigInt(-ttl)))));
    await env.advance(10);
    expect([all.state, asked.length]).toEqual([ttls, 2]);
  });

  test("a lease does not expire while its batch waits for the confirmation", async () => {
    const round = gate();
    confirm = () => round.opened;
    await env.advance(4_900);
    const renewal = track(keepAlive(follower));
    await env.advance(2_000);
    round.open();
    await env.advance(4_900);
    expect([renewal.state, revoked]).toEqual([5, []]);
    await env.advance(600);
    expect(revoked).toEqual([7n]);
  });

  test("an expired lease and a lease with a checkpoint delay no other renewal", async () => {
    grant(8n, 60);
    grant(9n, 90);
    const checkpointed = Object.assign(leases.get(9n) ?? {}, { remainingSeconds: 80 });
    const removal = gate();
    dropCheckpoint = vi.fn(() => removal.opened);
    await env.advance(5_000);
    const calls = [7n, 9n, 9n, 8n].map((id) => track(keepAlive(follower, id)));
    await env.advance(200);
    expect(calls.map(({ state }) => state)).toEqual(["waiting", "waiting", "waiting", 60]);
    leases.records.delete(7n);
    clock.applied([{ kind: "revoked", id: 7n }]);
    checkpointed.remainingSeconds = 0;
    removal.open();
    await env.advance(100);
    expect(calls.map(({ state }) => state)).toEqual([0, 90, 90, 60]);
    expect(dropCheckpoint).toHaveBeenCalledOnce();
  });

  test("a replaced leader's late response does not answer a later renewal of the same lease", async () => {
    const [serve, network] = [answer, gate()];
    answer = (request) => serve(request).finally(() => network.opened);
    const early = track(keepAlive(follower));
    await env.advance(10);
    // Three other members have elected a leader. Neither of these two knows.
    confirm = () => Promise.reject(errors.timeout);
    const late = track(keepAlive(follower));
    network.open();
    await env.advance(REQUEST_MS);
    expect([early.state, late.state]).toEqual([5, errors.timeout]);
  });

  test("a follower that votes in a new term before its batch leaves does not confirm the old leader", async () => {
    confirmingTerm = 2;
    const before = track(keepAlive(follower));
    seen = { role: "follower", term: 3, leader: 0n };
    const after = track(keepAlive(follower));
    await env.advance(REQUEST_MS);
    expect([before.state, after.state, asked]).toEqual([errors.noLeader, errors.noLeader, []]);
  });

  test("a leader that steps down after its confirmation neither renews a lease nor calls it unknown", async () => {
    confirm = async () => clock.demote();
    await expect(leader.renewAllHere([7n], {})).rejects.toBe(errors.notLeader);
  });

  test("a lost request does not hold up the next", async () => {
    answer = vi.fn(answer).mockReturnValueOnce(gate().opened.then(() => UNKNOWN_PATH));
    expect(await renewed(follower)).toBe("waiting");
    const next = track(keepAlive(follower));
    await env.advance(50);
    expect(next.state).toBe(5);
  });

  test("the renewal of a client that has gone is not repeated", async () => {
    const limits = { ...PATIENT, aborted: false };
    answer = vi.fn(answer).mockRejectedValueOnce(new PeerCallError("connection refused", false));
    const renewal = track(keepAlive(follower, 7n, limits));
    await env.settle();
    limits.aborted = true;
    await env.advance(100);
    expect([renewal.state, asked.length]).toEqual([errors.canceled, 1]);
  });

  test.each([
    ["nothing", response(200, Buffer.alloc(0))],
    ["too many numbers", response(200, encodeBatch([9, 9]))],
    ["a negative time", response(200, encodeBatch([-2]))],
    ["text", response(200, Buffer.from("welcome\n"))],
    ["404 for every path", UNKNOWN_PATH],
  ])("a leader that answers with %s is asked again", async (_, nonsense) => {
    answer = vi.fn(answer).mockResolvedValueOnce(nonsense).mockResolvedValueOnce(nonsense);
    const renewal = track(keepAlive(follower));
    await env.advance(100);
    expect(renewal.state).toBe(5);
  });

  test("the leader refuses a malformed batch, and too many unconfirmed renewals", async () => {
    const statusOf = async (body: Buffer) =>
      (await answer({ method: "POST", path: RENEWALS.path, body, timeoutMs: 1_000 })).status;
    expect(await statusOf(Buffer.alloc(9))).toBe(400);
    const round = gate();
    confirm = () => round.opened;
    const flood = leader.renewAllHere(Array(200_000).fill(8n), {});
    expect(await statusOf(encodeBatch([7n]))).toBe(408);
    round.open();
    await flood;
    expect(await statusOf(encodeBatch([7n]))).toBe(200);
  });
});

describe("a follower asks for remaining times together", () => {
  const timeOf = (id = 7n) => follower.timeToLive(id, false, PATIENT);
  const time = (remainingSeconds: number, grantedSeconds: number) =>
    expect.objectContaining({ remainingSeconds, grantedSeconds, keys: [] });

  beforeEach(() => grant(7n, 5, ["a"]));

  test("the calls of a turn take one request, and each gets the time of its own lease", async () => {
    grant(-8n, 60);
    await env.advance(4_500);
    const all = track(Promise.all([7n, 9n, -8n, 7n].map(timeOf)));
    await env.settle();
    expect([all.state, asked.length]).toEqual([[time(0, 5), undefined, time(55, 60), time(0, 5)], 1]);
  });

  test.each([
    [
      "the follower has not applied the leader's commit",
      (response: PeerResponse) => ({ ...response, headers: { [COMMIT_HEADER]: "11" } }),
    ],
    ["the leader tells no commit", (response: PeerResponse) => ({ ...response, headers: {} })],
    [
      "the lease is replaced meanwhile",
      (response: PeerResponse) => {
        leases.grant(7n, 5, 0, ["a"]);
        return response;
      },
    ],
  ])("the keys come from the leader if %s", async (_, change) => {
    const serve = answer;
    answer = async (request) => change(await serve(request));
    expect(await timed(7n, true)).toMatchObject({ keys: ["a"] });
    expect(asked).toEqual(["POST /quorate/times-to-live of 1", "POST /leases/internal of 1"]);
  });

  test("a call does not share a request that left before it", async () => {
    const [serve, network] = [answer, gate()];
    answer = (request) => serve(request).finally(() => network.opened);
    const early = track(timeOf());
    await env.settle();
    // Other members have elected a leader. Neither of these two knows.
    confirm = () => Promise.reject(errors.timeout);
    const late = track(timeOf());
    network.open();
    await env.advance(REQUEST_MS);
    expect([early.state, late.state]).toEqual([time(5, 5), errors.timeout]);
  });

  test("a lease whose grant is not applied yet is not called unknown", async () => {
    appliedIndex = 9;
    const call = track(timeOf(8n));
    await env.advance(500);
    expect(call.state).toBe("waiting");
    grant(8n, 60);
    appliedIndex = 10;
    await env.advance(RETRY_MS);
    expect(call.state).toMatchObject({ grantedSeconds: 60 });
  });

  test("a leader that steps down after its confirmation calls no lease unknown", async () => {
    confirm = async () => clock.demote();
    await expect(leader.timesToLiveHere([8n], {})).rejects.toBe(errors.notLeader);
  });

  test("a batch that waits for the confirmation does not extend a lease", async () => {
    const round = gate();
    confirm = () => round.opened;
    track(timeOf());
    await env.advance(2_000);
    round.open();
    await env.advance(3_600);
    expect(revoked).toEqual([7n]);
  });

  test("a leader without this route gets a request for each call, but still batches of renewals", async () => {
    const serve = answer;
    answer = async (request) => (request.path === TIMES_TO_LIVE.path ? UNKNOWN_PATH : serve(request));
    const all = track(Promise.all([7n, 8n].map(timeOf)));
    await env.settle();
    expect([all.state, await renewed(follower)]).toEqual([[time(5, 5), undefined], 5]);
    const paths = asked.map((line) => line.split(" ")[1]);
    expect(paths).toEqual([TIMES_TO_LIVE.path, "/leases/internal", "/leases/internal", RENEWALS.path]);
  });
});

describe("a leader that does not know batches", () => {
  let serve: typeof answer;

  beforeEach(() => {
    grant(7n, 60);
    serve = answer;
    answer = async (request) => (request.path === RENEWALS.path ? UNKNOWN_PATH : serve(request));
  });

  test("gets a request for each renewal, and a batch again in its next term", async () => {
    expect([await renewed(follower), await renewed(follower, 8n)]).toEqual([60, 0]);
    answer = serve;
    seen = { ...seen, term: 3 };
    expect(await renewed(follower)).toBe(60);
    expect(asked.map((line) => line.split(" ")[1])).toEqual([RENEWALS.path, "/leases", "/leases", RENEWALS.path]);
  });

  test("the streams take turns, and a long queue causes no timeout", async () => {
    confirm = () => new Promise((resolve) => env.setTimer(resolve, 2_000));
    const flood = track(Promise.all(Array.from({ length: 600 }, () => keepAlive(follower))));
    await env.advance(10);
    const modest = track(keepAlive(follower, 7n, { ...PATIENT }));
    await env.advance(4_100);
    expect([flood.state, modest.state]).toEqual(["waiting", 60]);
    await env.advance(8_000);
    expect(flood.state).toEqual(Array(600).fill(60));
  });
});
