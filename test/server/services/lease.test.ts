import { beforeEach, describe, expect, test } from "vitest";
import type { LeaseKeepAliveRequest, LeaseKeepAliveResponse } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { errors } from "../../../src/api/errors.ts";
import type { AnyHandler, Rpc } from "../../../src/api/rpc.ts";
import { LARGEST_SHARES } from "../../../src/platform/memory/shares.ts";
import { leaseService } from "../../../src/server/services/lease.ts";
import type { Command } from "../../../src/server/state/command.ts";
import { invoke } from "./fake-server.ts";
import { createFakeMember, FakeCall, type FakeMember } from "./stream-harness.ts";

let member: FakeMember;
/** Renewals that the test completes one by one, in any order. */
let renewals: { renew(ttl: number): void; fail(error: Error): void }[];

beforeEach(() => {
  member = createFakeMember();
  renewals = [];
  member.leaseKeepAlive = () => new Promise((renew, fail) => renewals.push({ renew, fail }));
});

function call(
  method: "LeaseGrant" | "LeaseRevoke" | "LeaseTimeToLive" | "LeaseLeases",
  request: object,
): Promise<unknown> {
  return invoke(leaseService(member.server, member.options), rpcs[`Lease${method}`] as Rpc<object, unknown>, request);
}

function keepAlive(): FakeCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> {
  return new FakeCall(leaseService(member.server, member.options), rpcs.LeaseLeaseKeepAlive.path);
}

const header = (revision: number) => ({ clusterId: 10n, memberId: 11n, revision, raftTerm: 2 });

test("L-1 L-2 a grant is proposed with the requested id or a new one; a TTL above the limit is refused before", async () => {
  const proposed: Command[] = [];
  member.propose = async (command) => {
    proposed.push(command);
    return { header: header(5), ID: command.leaseGrant?.ID, TTL: 60, error: "" };
  };
  expect(await call("LeaseGrant", { TTL: 5, ID: 0n })).toEqual({
    header: header(5),
    ID: 4_711n,
    TTL: 60,
    error: "",
  });
  expect(await call("LeaseGrant", { TTL: 9_000_000_000, ID: -3n })).toMatchObject({ ID: -3n });
  for (const TTL of [1, 0, -5]) {
    await call("LeaseGrant", { TTL, ID: 1n });
    expect(proposed.pop()).toEqual({ leaseGrant: { TTL: 2, ID: 1n } });
  }
  await expect(call("LeaseGrant", { TTL: 9_000_000_001, ID: 0n })).rejects.toBe(errors.leaseTtlTooLarge);
  expect(proposed).toEqual([{ leaseGrant: { TTL: 5, ID: 4_711n } }, { leaseGrant: { TTL: 9_000_000_000, ID: -3n } }]);
});

test("L-3 a revoke is proposed; H-2 its header has the revision after the deletion; its errors reach the client", async () => {
  member.propose = async (command) => {
    expect(command).toEqual({ leaseRevoke: { ID: 7n } });
    return { header: header(9) };
  };
  expect(await call("LeaseRevoke", { ID: 7n })).toEqual({ header: header(9) });
  member.propose = () => Promise.reject(errors.leaseNotFound);
  await expect(call("LeaseRevoke", { ID: 7n })).rejects.toBe(errors.leaseNotFound);
});

test("L-6 H-2 the remaining time, or TTL -1 and only the id, at the current revision", async () => {
  member.leaseTimeToLive = async (id, withKeys) =>
    id === 7n ? { remainingSeconds: 3, grantedSeconds: 10, keys: withKeys ? ["a", "b"] : [] } : undefined;
  expect(await call("LeaseTimeToLive", { ID: 7n, keys: true })).toEqual({
    header: header(1),
    ID: 7n,
    TTL: 3,
    grantedTTL: 10,
    keys: ["a", "b"],
  });
  expect(await call("LeaseTimeToLive", { ID: 7n, keys: false })).toMatchObject({ keys: [] });
  expect(await call("LeaseTimeToLive", { ID: 8n, keys: true })).toEqual({
    header: header(1),
    ID: 8n,
    TTL: -1,
    grantedTTL: 0,
    keys: [],
  });
});

test("L-7 H-2 the leases that this member knows, at the current revision", async () => {
  member.leaseIds = [3n, -4n];
  member.bench.put("a");
  expect(await call("LeaseLeases", {})).toEqual({ header: header(2), leases: [{ ID: 3n }, { ID: -4n }] });
});

test("L-4 each request gets a response, in order, whatever the order of the renewals; unknown leases have TTL 0", async () => {
  const stream = keepAlive();
  for (const ID of [1n, 2n, 3n, 1n]) stream.send({ ID });
  for (const i of [3, 1, 2]) renewals[i]?.renew(i === 2 ? 0 : 60);
  await member.env.settle();
  expect(stream.take()).toEqual([]);
  renewals[0]?.renew(60);
  await member.env.settle();
  expect(stream.take().map((r) => [r.ID, r.TTL])).toEqual([
    [1n, 60],
    [2n, 60],
    [3n, 0],
    [1n, 60],
  ]);
  expect(stream.ended).toBeUndefined();
});

test("H-5 the header is created before the renewal", async () => {
  const stream = keepAlive();
  stream.send({ ID: 1n });
  member.bench.put("a");
  renewals[0]?.renew(0);
  await member.env.settle();
  expect(stream.take()).toEqual([{ header: header(1), ID: 1n, TTL: 0 }]);
});

test("L-5 a half-closed stream ends normally after the last response", async () => {
  const stream = keepAlive();
  stream.send({ ID: 1n });
  stream.halfClose();
  await member.env.settle();
  expect(stream.ended).toBeUndefined();
  renewals[0]?.renew(60);
  await member.env.settle();
  expect([stream.take().length, stream.ended]).toEqual([1, "ok"]);
  const idle = keepAlive();
  idle.halfClose();
  expect(idle.ended).toBe("ok");
});

test("a failed renewal ends the stream after the responses before it; later ones are dropped", async () => {
  const stream = keepAlive();
  for (const ID of [1n, 2n, 3n]) stream.send({ ID });
  renewals[1]?.fail(errors.timeout);
  renewals[2]?.renew(60);
  await member.env.settle();
  expect(stream.ended).toBeUndefined();
  renewals[0]?.renew(60);
  await member.env.settle();
  expect([stream.take().map((r) => r.ID), stream.ended]).toEqual([[1n], errors.timeout]);
  stream.send({ ID: 4n });
  expect(renewals.length).toBe(3);
});

test("L-4 renewals wait while the client does not read", async () => {
  const stream = keepAlive();
  stream.writable = false;
  for (let i = 0; i < 50; i++) stream.send({ ID: BigInt(i) });
  expect([renewals.length, stream.ended]).toEqual([0, undefined]);
  stream.writable = true;
  expect(renewals.length).toBe(50);
  for (let i = 0; i < 50; i++) {
    renewals[i]?.renew(60);
    await member.env.settle();
  }
  expect(stream.take().map((r) => r.ID)).toEqual(Array.from({ length: 50 }, (_, i) => BigInt(i)));
});

test("all renewals of a stream start when they are read", () => {
  const stream = keepAlive();
  for (let ID = 0n; ID < 20_000n; ID++) stream.send({ ID });
  expect([renewals.length, stream.ended]).toEqual([20_000, undefined]);
});

describe("streams that share room for 20 renewals in flight and 40 unanswered requests", () => {
  let handlers: AnyHandler[];

  beforeEach(() => {
    handlers = leaseService(member.server, { ...member.options, shares: { ...LARGEST_SHARES, pendingReads: 10 } });
  });

  function sending(requests: number, room = Number.POSITIVE_INFINITY) {
    const stream = new FakeCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(handlers, rpcs.LeaseLeaseKeepAlive.path);
    stream.room = room;
    for (let ID = 0n; ID < requests; ID++) stream.send({ ID });
    return stream;
  }

  async function answerRound(): Promise<void> {
    for (const { renew } of renewals.splice(0)) renew(60);
    await member.env.settle();
  }

  test("a flood leaves room for other streams, and is answered in several rounds", async () => {
    const [flood, modest] = [sending(30), sending(5)];
    await answerRound();
    expect([flood.take().length, modest.take().length]).toEqual([10, 5]);
    for (let round = 0; round < 3; round++) await answerRound();
    expect(flood.take().map(({ ID }) => Number(ID))).toEqual(Array.from({ length: 20 }, (_, i) => 10 + i));
  });

  test("a client that stops reading gets no more responses, and renews nothing more", async () => {
    const stream = sending(10, 3);
    await answerRound();
    stream.send({ ID: 1n });
    expect([stream.take().length, renewals.length]).toEqual([3, 0]);
    stream.writable = false;
    stream.room = 100;
    stream.writable = true;
    expect([stream.take().length, renewals.length]).toEqual([7, 1]);
  });

  test("the stream with the most requests ends, whichever stream exceeds the limit", () => {
    const streams = [sending(10, 0), sending(28, 0), sending(5)];
    expect(streams.map(({ ended }) => ended)).toEqual([undefined, errors.tooManyRequests, undefined]);
    expect([sending(25, 0).ended, streams[0]?.ended]).toEqual([undefined, undefined]);
  });

  test("the renewals of canceled streams count until they have ended", async () => {
    for (let i = 0; i < 100; i++) sending(10).cancel();
    expect([renewals.length, sending(1).ended]).toEqual([40, errors.tooManyRequests]);
    await answerRound();
    expect([sending(40).ended, renewals.length]).toEqual([undefined, 10]);
  });
});

test('a stop ends keep-alive streams with "server stopped"; late renewals are ignored', async () => {
  const stream = keepAlive();
  stream.send({ ID: 1n });
  member.stopping.abort();
  expect(stream.ended).toBe(errors.stopped);
  renewals[0]?.renew(60);
  await member.env.settle();
  expect(stream.take()).toEqual([]);
});
