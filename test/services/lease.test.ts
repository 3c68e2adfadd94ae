import { beforeEach, expect, test } from "vitest";
import type { LeaseKeepAliveRequest, LeaseKeepAliveResponse } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { errors } from "../../src/api/errors.ts";
import type { Rpc } from "../../src/api/rpc.ts";
import { leaseService } from "../../src/services/lease.ts";
import type { Command } from "../../src/state/command.ts";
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

test("L-4 renewals wait while the client does not read, up to a limit", async () => {
  const stream = keepAlive();
  stream.writable = false;
  for (let i = 0; i < 50; i++) stream.send({ ID: BigInt(i) });
  expect([renewals.length, stream.ended]).toEqual([0, undefined]);
  stream.writable = true;
  expect(renewals.length).toBe(16);
  for (let i = 0; i < 50; i++) {
    renewals[i]?.renew(60);
    await member.env.settle();
  }
  expect(stream.take().map((r) => r.ID)).toEqual(Array.from({ length: 50 }, (_, i) => BigInt(i)));
  for (let i = 0; i < 16_384; i++) stream.send({ ID: 1n });
  expect(stream.ended).toBeUndefined();
  stream.send({ ID: 1n });
  expect(stream.ended).toBe(errors.tooManyRequests);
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
