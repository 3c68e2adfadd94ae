/** Many leases of a real cluster expire together, while others must stay. */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { decode } from "../../proto/codec.ts";
import {
  type LeaseKeepAliveResponse,
  WatchCreateRequest,
  type WatchResponse,
} from "../../proto/generated/etcdserverpb.ts";
import { Event, EventEventType, KeyValue } from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { type Cluster, type MemberProcess, startCluster } from "../support/cluster.ts";
import { inParallel } from "../support/harness.ts";
import { PATIENCE } from "../support/requests.ts";
import { until } from "../support/until.ts";

const SHORT_TTL = 5;
const SHORT_MS = SHORT_TTL * 1_000;
const PARALLEL_GRANTS = 50;

const idsFrom = (first: number, length: number): number[] => Array.from({ length }, (_, index) => first + index);
const byNumber = (one: number, other: number): number => one - other;
const LASTING = idsFrom(1, 800);

let cluster: Cluster;
beforeAll(async () => {
  cluster = await startCluster(3);
  await grant(LASTING, 3_600);
});
afterAll(() => cluster?.destroy());

/** Grants the leases through all members, each with a key. Returns the time before which each must not expire. */
async function grant(ids: readonly number[], TTL: number): Promise<Map<number, number>> {
  const deadlines = new Map<number, number>();
  const waiting = [...ids];
  await inParallel(PARALLEL_GRANTS, async (copy) => {
    const client = cluster.client(cluster.member(copy % cluster.members.length));
    for (let id = waiting.pop(); id !== undefined; id = waiting.pop()) {
      deadlines.set(id, performance.now() + TTL * 1_000);
      await client.unary(rpcs.LeaseLeaseGrant, { ID: BigInt(id), TTL }, PATIENCE);
      await client.put(`lease/${id}`, "", { lease: BigInt(id) }, PATIENCE.timeoutMs);
    }
  });
  return deadlines;
}

/** Notes when the keys of leases are deleted. */
async function watchExpiries(member: MemberProcess) {
  const expiries: { readonly id: number; readonly at: number }[] = [];
  const errors: Error[] = [];
  let isCreated = false;
  const stream = cluster.client(member).watch();
  onTestFinished(() => stream.cancel());
  stream.on("error", (error) => errors.push(error));
  stream.on("data", ({ created, events }: WatchResponse) => {
    isCreated ||= created;
    for (const { type, kv } of events.map((bytes) => decode(Event, bytes))) {
      const id = Number(decode(KeyValue, kv).key.slice("lease/".length));
      if (type === EventEventType.DELETE) expiries.push({ id, at: performance.now() });
    }
  });
  const value = WatchCreateRequest.create({ key: "lease/", rangeEnd: "lease0" });
  stream.write({ requestUnion: { kind: "createRequest", value } });
  await until("the watch is created", () => isCreated);

  const awaitAll = (ids: readonly number[]): Promise<void> =>
    until(`${ids.length} leases expire`, () => {
      expect(errors).toEqual([]);
      const expired = new Set(expiries.map(({ id }) => id));
      return ids.every((id) => expired.has(id));
    });
  const expectExactly = async (deadlines: ReadonlyMap<number, number>): Promise<void> => {
    const ids = [...deadlines.keys()].sort(byNumber);
    await awaitAll(ids);
    expect(expiries.map(({ id }) => id).sort(byNumber)).toEqual(ids);
    expect(expiries.filter(({ id, at }) => at < (deadlines.get(id) as number))).toEqual([]);
  };
  return { awaitAll, expectExactly };
}

async function expectOnlyLasting(members: readonly MemberProcess[]): Promise<void> {
  for (const client of members.map((member) => cluster.client(member))) {
    // A member lists what it has applied. After a linearizable read, that is every acknowledged change.
    await client.range({ key: "nothing" }, PATIENCE.timeoutMs);
    const { leases } = await client.unary(rpcs.LeaseLeaseLeases, {}, PATIENCE);
    expect(leases.map(({ ID }) => Number(ID)).sort(byNumber)).toEqual(LASTING);
  }
}

test("L-4, L-8: leases that are due together expire once and not early, and renewed ones stay meanwhile", async () => {
  const [renewed, unrenewed] = [idsFrom(1_000, 10), idsFrom(2_000, 200)];
  const { awaitAll, expectExactly } = await watchExpiries(cluster.member(1));
  const deadlines = await grant(renewed, SHORT_TTL);

  const sent: { readonly id: number; readonly at: number }[] = [];
  const answers: { readonly id: number; readonly TTL: number; readonly at: number }[] = [];
  const renewals = cluster.client(cluster.member(2)).bidi(rpcs.LeaseLeaseKeepAlive);
  renewals.on("data", ({ ID, TTL }: LeaseKeepAliveResponse) =>
    answers.push({ id: Number(ID), TTL, at: performance.now() }),
  );
  const timer = setInterval(() => {
    for (const id of renewed) {
      sent.push({ id, at: performance.now() });
      renewals.write({ ID: BigInt(id) });
    }
  }, SHORT_MS / 10);
  try {
    for (const [id, deadline] of await grant(unrenewed, SHORT_TTL)) deadlines.set(id, deadline);
    await awaitAll(unrenewed);
  } finally {
    clearInterval(timer);
    renewals.end();
  }

  await until("all renewals are answered", () => answers.length >= sent.length);
  expect(answers.map(({ id }) => id)).toEqual(sent.map(({ id }) => id));
  for (const [index, { id, TTL, at }] of answers.entries()) {
    // A busy machine can delay a renewal until its lease has expired.
    if (TTL === 0 && at >= (deadlines.get(id) as number)) continue;
    expect(TTL).toBe(SHORT_TTL);
    deadlines.set(id, (sent[index]?.at as number) + SHORT_MS);
  }
  await expectExactly(deadlines);
  await expectOnlyLasting(cluster.members);
});

test("L-9: a new leader has every lease, and gives the short ones their full time again", async () => {
  const leader = await cluster.leader();
  const survivors = cluster.others(leader);
  const { expectExactly } = await watchExpiries(survivors[0] as MemberProcess);
  const deadlines = await grant(idsFrom(3_000, 10), SHORT_TTL);
  const killedAt = performance.now();
  await leader.kill();
  for (const [id, deadline] of deadlines) if (deadline > killedAt) deadlines.set(id, killedAt + SHORT_MS);
  await expectExactly(deadlines);
  await expectOnlyLasting(survivors);
});
