import { afterEach, beforeEach, expect, test, vi } from "vitest";
import * as pb from "../../../proto/generated/etcdserverpb.ts";
import { PATIENT } from "../../../src/api/call-limits.ts";
import { errors } from "../../../src/api/errors.ts";
import { promised } from "../../../src/api/waiter.ts";
import type { Limits } from "../../../src/server/config/limits.ts";
import type { Member } from "../../../src/server/member/member.ts";
import { sleep } from "../../../src/server/replication/timers.ts";
import type { Command } from "../../../src/server/state/command.ts";
import { workOf } from "../../../src/server/state/work.ts";
import type { DefragmentOptions } from "../../../storage/backend.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import { FakeEnv } from "../../support/fake-env.ts";
import { createMemoryBackend, type MemoryBackend } from "../../support/memory-backend.ts";
import { unsliced } from "../../support/slices.ts";
import { bucketRows } from "../state/harness.ts";
import { gate, track } from "./fakes.ts";
import { configOf, overriding, startAlone } from "./lone-member.ts";

/** A complete member, the only one of its cluster, on a disk in memory. */
let env: FakeEnv;
let member: Member;
let backend: MemoryBackend;
let disk: MemoryDisk;
/** The state machine reports an applied index that is lower by this number. */
let hidden: number;
let faults: unknown[];

const withHidden = overriding((machine) => ({
  get appliedIndex() {
    return machine.appliedIndex - hidden;
  },
}));

async function start(limits: Partial<Limits>, store = createMemoryBackend(), ...flags: string[]): Promise<Member> {
  const config = configOf("--name=alone", "--data-dir=/alone", "--feature-gates=LeaseCheckpoint=true", ...flags);
  disk = new MemoryDisk();
  const host = { env, disk, openBackend: async () => store };
  const started = await startAlone({ ...config, limits: { ...config.limits, ...limits } }, host, faults, withHidden);
  await env.advance(10_000);
  await started.ready;
  return started;
}

async function stop(running: Member): Promise<void> {
  await Promise.all([running.stop(), env.advance(1_000)]);
  expect(faults).toEqual([]);
}

beforeEach(async () => {
  env = new FakeEnv();
  backend = createMemoryBackend();
  hidden = 0;
  faults = [];
  member = await start({}, backend);
});
afterEach(() => stop(member));

async function propose(command: Command): Promise<unknown> {
  const outcome = member.server.propose(command, PATIENT).catch((error: unknown) => error);
  await env.advance(100);
  return await outcome;
}

/** Proposes the command while the disk stands still for this time. */
async function withoutDisk(ms: number, command: Command): Promise<void> {
  const written = gate();
  disk.before = () => written;
  track(member.propose(command));
  await env.advance(ms);
  written.open();
  await env.advance(100);
}

test("V-7: a new cluster of one has term 2, revision 1 and four entries: the member, the leader's, the name, the version", async () => {
  const { server } = member;
  expect(server.status()).toMatchObject({ leader: server.memberId, raftTerm: 2, raftIndex: 4, raftAppliedIndex: 4 });
  expect(server.header(server.state.mvcc.currentRevision)).toMatchObject({ revision: 1, raftTerm: 2 });
  expect(server.state.cluster.members()).toMatchObject([{ name: "alone", clientURLs: ["http://localhost:2379"] }]);
  expect(server.state.cluster.version).toBe("3.6.0");
});

test("G-8: a member that is far behind with applying refuses no command", async () => {
  const commands: Command[] = [
    { put: pb.PutRequest.create({ key: "a" }) },
    { deleteRange: pb.DeleteRangeRequest.create({ key: "b" }) },
    { txn: pb.TxnRequest.create({}) },
    { leaseGrant: pb.LeaseGrantRequest.create({ ID: 7n, TTL: 60 }) },
    { leaseRevoke: pb.LeaseRevokeRequest.create({ ID: 7n }) },
    { alarm: pb.AlarmRequest.create({}) },
    { compaction: pb.CompactionRequest.create({ revision: 1 }) },
  ];
  hidden = 5_001;
  const { raftIndex } = member.server.status();
  const { memberId, clusterId } = member.server;
  for (const command of commands) {
    // The header is complete (H-1).
    expect(await propose(command)).toMatchObject({ header: { memberId, clusterId, raftTerm: 2 } });
  }
  expect(member.server.status().raftIndex).toBe(raftIndex + commands.length);
});

test("L-4, L-10: a renewal removes a checkpoint of the lease", async () => {
  const { server } = member;
  await propose({ leaseGrant: pb.LeaseGrantRequest.create({ ID: 7n, TTL: 600 }) });
  await propose({ leaseCheckpoint: { checkpoints: [{ ID: 7n, remainingTTL: 321 }] } });
  expect(server.state.leases.get(7n)?.remainingSeconds).toBe(321);
  const renewal = promised<number>((waiter) => server.leaseKeepAlive(7n, PATIENT, waiter));
  await env.advance(100);
  expect(await renewal).toBe(600);
  expect(server.state.leases.get(7n)).toMatchObject({ ttlSeconds: 600, remainingSeconds: 0 });
});

test.each([
  ["the revoke of a lease that expires", 5, 4_000, true],
  ["a repeated revoke of an expired lease", 5, 4_000, false],
  ["the checkpoint of a lease", 600, 295_000, true],
])("%s does not reach the next lease with its id", async (_, TTL, usedMs, isRevoked) => {
  const { server } = member;
  await propose({ leaseGrant: { ID: 7n, TTL } });
  await env.advance(usedMs);
  const written = gate();
  disk.before = () => written;
  if (isRevoked) track(server.propose({ leaseRevoke: { ID: 7n } }, PATIENT));
  else await env.advance(2_000);
  track(server.propose({ leaseGrant: { ID: 7n, TTL: 1_000 } }, PATIENT));
  await env.advance(20_000);
  written.open();
  await env.advance(1_000);
  expect(server.state.leases.get(7n)).toMatchObject({ ttlSeconds: 1_000, remainingSeconds: 0 });
});

test("a revoke and a grant that are proposed in the turn of an expiry come before it", async () => {
  const { server } = member;
  await propose({ leaseGrant: { ID: 7n, TTL: 5 } });
  const { leases } = server.state;
  const get = leases.get.bind(leases);
  // The guard of the expiry is the first to ask for the lease, just before the revoke is proposed.
  vi.spyOn(leases, "get").mockImplementationOnce((id) => {
    track(server.propose({ leaseRevoke: { ID: id } }, PATIENT));
    track(server.propose({ leaseGrant: { ID: id, TTL: 1_000 } }, PATIENT));
    return get(id);
  });
  await env.advance(6_000);
  expect(get(7n)).toMatchObject({ ttlSeconds: 1_000 });
});

test("a lease expires although refused revokes and grants of its id are in the log all the time", async () => {
  const { server } = member;
  await propose({ leaseGrant: { ID: 7n, TTL: 5 } });
  const alarm = (action: number): Command => ({
    alarm: { action, memberID: server.memberId, alarm: pb.AlarmType.CORRUPT },
  });
  const { ACTIVATE, DEACTIVATE } = pb.AlarmRequestAlarmAction;
  const refused = [alarm(ACTIVATE), { leaseRevoke: { ID: 7n } }, { leaseGrant: { ID: 7n, TTL: 5 } }, alarm(DEACTIVATE)];
  disk.before = () => sleep(env, 150);
  for (let ms = 0; ms < 12_000; ms += 100) {
    for (const command of refused) track(member.propose(command));
    await env.advance(100);
  }
  expect(server.state.leases.get(7n)).toBeUndefined();
  disk.before = () => undefined;
});

test("L-10: a revoke that waits for the disk keeps no other lease from its checkpoint", async () => {
  const { server } = member;
  await Promise.all([7n, 8n].map((ID) => propose({ leaseGrant: { ID, TTL: 600 } })));
  await env.advance(295_000);
  await withoutDisk(20_000, { leaseRevoke: { ID: 7n } });
  expect(server.state.leases.get(8n)?.remainingSeconds).toBeGreaterThan(0);
});

test("L-10: a lease gets no checkpoint in a cluster whose members would not store it", async () => {
  await stop(member);
  member = await start({}, createMemoryBackend(), "--etcd-version=3.5");
  await propose({ leaseGrant: { ID: 7n, TTL: 600 } });
  await env.advance(320_000);
  expect(member.server.state.leases.get(7n)?.remainingSeconds).toBe(0);
});

test("L-4: the renewal of an expired lease is not answered for the next lease with its id", async () => {
  const { server } = member;
  await propose({ leaseGrant: { ID: 7n, TTL: 5 } });
  const written = gate();
  disk.before = () => written;
  await env.advance(6_000);
  const renewal = track(promised<number>((waiter) => server.leaseKeepAlive(7n, PATIENT, waiter)));
  track(server.propose({ leaseGrant: { ID: 7n, TTL: 1_000 } }, PATIENT));
  await env.advance(100);
  written.open();
  await env.advance(100);
  expect([renewal.state, server.state.leases.get(7n)?.ttlSeconds]).toEqual([0, 1_000]);
});

test("N-15: the version is not lowered behind the cancellation of a downgrade", async () => {
  track(member.propose({ downgradeInfoSet: { enabled: true, ver: "3.5.0" } }));
  await env.advance(1);
  const { cluster } = member.server.state;
  expect([cluster.downgrade.enabled, cluster.version]).toEqual([true, "3.6.0"]);
  await withoutDisk(5_000, { downgradeInfoSet: { enabled: false, ver: "" } });
  expect([cluster.downgrade.enabled, cluster.version]).toEqual([false, "3.6.0"]);
});

test("C-3: when a physical compaction gets its response, its rows are removed from the disk", async () => {
  const { server } = member;
  for (let n = 0; n < 5; n++) await propose({ put: pb.PutRequest.create({ key: "a", value: Buffer.from(`${n}`) }) });
  // No timer fires from here on.
  const answered = server.propose(
    { compaction: pb.CompactionRequest.create({ revision: 6, physical: true }) },
    PATIENT,
  );
  await env.settle();
  await answered;
  const finished = track(server.compactionFinished(PATIENT));
  await env.settle();
  expect([finished.state, server.state.mvcc.pendingCompaction]).toEqual([undefined, undefined]);
  const rows = await bucketRows(backend.crash(), "key");
  expect(rows.length).toBe(1);
});

test("L-7: the list of leases begins with the one that expires first", async () => {
  for (const [i, TTL] of [500, 100, 1_000].entries()) await propose({ leaseGrant: { ID: BigInt(i + 1), TTL } });
  expect(unsliced(member.server.leaseIds)).toEqual([2n, 1n, 3n]);
});

test("L-13: during a large entry, a renewal waits only for a revoke of its own lease, and the entry does not time out", async () => {
  await stop(member);
  const store = createMemoryBackend();
  member = await start({ applySliceWork: 1, stagedBytes: 1, flushAtBytes: 1 }, store);
  const { server } = member;
  for (const ID of [1n, 2n]) await propose({ leaseGrant: { ID, TTL: 5 } });
  for (let i = 0; i < 12; i++) await propose({ put: pb.PutRequest.create({ key: `k${i}`, lease: 2n }) });
  const flush = store.flush.bind(store);
  const slowFlush = vi.spyOn(store, "flush").mockImplementation(() => sleep(env, 800).then(flush));
  const revoke = track(server.propose({ leaseRevoke: { ID: 2n } }, PATIENT));
  await env.advance(100);
  const renewals = [1n, 2n].map((id) => track(promised((waiter) => server.leaseKeepAlive(id, PATIENT, waiter))));
  await env.advance(100);
  expect([server.state.isInEntry, ...renewals.map(({ state }) => state)]).toEqual([true, 5, "waiting"]);
  // A rewrite must wait for the entry, because it skips segments with rows that are not committed.
  vi.spyOn(store, "defragment").mockImplementation(async (options?: DefragmentOptions) => await options?.flushed?.());
  const rewrite = track(server.defragment(PATIENT));
  await env.advance(7_500);
  expect([revoke.state, rewrite.state]).toEqual(["waiting", "waiting"]);
  slowFlush.mockRestore();
  await env.advance(1_000);
  expect(revoke.state).toHaveProperty("header");
  expect([rewrite.state, server.state.leases.ids()]).toEqual([undefined, [1n]]);
});

test("an entry waits until the many watchers of the entry before it have their event, and no timer is needed for that", async () => {
  await stop(member);
  member = await start({ watchEventWatchers: 1, watchSliceWork: 1 });
  const stream = member.server.watch.openStream(() => undefined);
  for (let i = 0; i < 50; i++) stream.create(pb.WatchCreateRequest.create({ key: "k" }));
  stream.take(1 << 20);
  const puts = [2, 3].map(() => member.server.propose({ put: pb.PutRequest.create({ key: "k" }) }, PATIENT));
  const revisions: unknown[] = [];
  for (let turn = 0; turn < 100; turn++) {
    await env.turn();
    const responses = stream.take(1 << 20);
    expect(responses.length).toBeLessThanOrEqual(11);
    revisions.push(...responses.map(({ header }) => header?.revision));
  }
  expect(revisions).toEqual([...Array(50).fill(2), ...Array(50).fill(3)]);
  await Promise.all(puts);
});

test("L-1, G-15: generated lease ids are positive, unused, and exact in JSON", async () => {
  const ids = Array.from({ length: 1_000 }, () => member.server.nextLeaseId());
  expect(new Set(ids).size).toBe(1_000);
  expect(ids.every((id) => id > 0n && id <= BigInt(Number.MAX_SAFE_INTEGER))).toBe(true);
});

test("two members in one process have different limits", async () => {
  const small = await start({ pendingProposals: 1, pendingReads: 2 });
  const put = ({ server }: Member) => server.propose({ put: pb.PutRequest.create({ key: "k" }) }, PATIENT);
  const read = ({ server }: Member) => server.readBarrier(PATIENT);
  const errorsOfThree = async (call: (at: Member) => Promise<unknown>, at: Member): Promise<unknown[]> => {
    const calls = [1, 2, 3].map(() => track(call(at).then(() => undefined)));
    await env.advance(1_000);
    return calls.map(({ state }) => state);
  };
  expect(await errorsOfThree(put, small)).toEqual([undefined, errors.tooManyRequests, errors.tooManyRequests]);
  expect(await errorsOfThree(put, member)).toEqual([undefined, undefined, undefined]);
  expect(await errorsOfThree(read, small)).toEqual([undefined, undefined, errors.tooManyRequests]);
  expect(await errorsOfThree(read, member)).toEqual([undefined, undefined, undefined]);
  await stop(small);
});

test("a compaction and another client do not wait for the queue of a greedy client", async () => {
  const small = await start({ writeWindowCost: 10_000 });
  const order: string[] = [];
  const send = (name: string, peer: string, command: Command) => {
    const call = { ...PATIENT, peer };
    void small.server.propose(command, call).then(() => order.push(name));
  };
  const put = { put: pb.PutRequest.create({ key: "k" }) };
  for (let i = 0; i < 200; i++) send("greedy", `127.0.0.1:${i % 50}`, put);
  send("modest", "127.0.0.2:1", put);
  send("compaction", "127.0.0.1:1", { compaction: pb.CompactionRequest.create({ revision: 1 }) });
  await env.advance(1_000);
  expect(order).toHaveLength(202);
  expect(order.slice(0, 20)).toEqual(expect.arrayContaining(["modest", "compaction"]));
  await stop(small);
});

test("the work of a command counts its operations, and the keys in its ranges and its lease", async () => {
  await propose({ leaseGrant: pb.LeaseGrantRequest.create({ ID: 7n, TTL: 600 }) });
  const success = Array.from({ length: 80 }, (_, i) => ({
    request: { kind: "requestPut" as const, value: pb.PutRequest.create({ key: `k${i}`, lease: 7n }) },
  }));
  const txn = pb.TxnRequest.create({ success });
  await propose({ txn });
  const range = { key: "k", rangeEnd: "l" };
  const commands: Command[] = [
    { txn },
    { txn: pb.TxnRequest.create({ failure: [{ request: { kind: "requestTxn", value: txn } }] }) },
    { txn: pb.TxnRequest.create({ compare: [pb.Compare.create(range)] }) },
    { deleteRange: pb.DeleteRangeRequest.create(range) },
    { deleteRange: pb.DeleteRangeRequest.create({ key: "k1" }) },
    { leaseRevoke: { ID: 7n } },
  ];
  expect(commands.map((command) => workOf(member.server.state, command) >> 4)).toEqual([42, 43, 12, 12, 2, 12]);
});

test("the estimate of work visits a bounded number of keys, and counts deleted ones", async () => {
  for (let i = 0; i < 8; i++) await propose({ put: pb.PutRequest.create({ key: `k${i}` }) });
  const deleteRange = pb.DeleteRangeRequest.create({ key: "k", rangeEnd: "l" });
  const { state } = member.server;
  const before = workOf(state, { deleteRange });
  await propose({ deleteRange });
  expect(workOf(state, { deleteRange })).toBe(before);
  let txn = pb.TxnRequest.create({ success: [{ request: { kind: "requestDeleteRange", value: deleteRange } }] });
  for (let depth = 0; depth < 14; depth++) {
    const ops = [{ request: { kind: "requestTxn" as const, value: txn } }];
    txn = pb.TxnRequest.create({ success: ops, failure: ops });
  }
  const counts = vi.spyOn(state.mvcc, "indexedKeys");
  workOf(state, { txn });
  expect(counts.mock.calls.length).toBeLessThan(1_000);
});
