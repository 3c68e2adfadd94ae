import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import type { ApiClient } from "../../support/client.ts";
import { type Cluster, startCluster } from "../../support/cluster.ts";
import { etcdBinary } from "../../support/etcdctl.ts";
import { outcomeOf, PATIENCE } from "../../support/requests.ts";
import { until } from "../../support/until.ts";

const servers: [string, string | undefined, number][] = [
  ["Quorate", undefined, 3],
  ["etcd", etcdBinary, 1],
];

/** The same expectations of both, so that they stay true. */
describe.each(servers)("locks and elections of %s", (server, binary, members) => {
  let cluster: Cluster;
  let one: ApiClient;
  let other: ApiClient;

  beforeAll(async () => {
    cluster = await startCluster(members, [], binary);
    one = cluster.client();
    other = cluster.client(cluster.member(members - 1));
  });
  afterAll(() => cluster?.destroy());

  const leaseOf = async (client: ApiClient, TTL = 600): Promise<bigint> =>
    (await client.unary(rpcs.LeaseLeaseGrant, { TTL })).ID;
  const isThere = async (key: string): Promise<boolean> => (await one.range({ key })).count === 1;

  test("H-6: a lock is held by one client at a time, and its lease can acquire it twice", async () => {
    const [a, b] = [await leaseOf(one), await leaseOf(other)];
    const held = await one.unary(rpcs.LockLock, { name: "m", lease: a });
    expect(held.key).toBe(`m/${a.toString(16)}`);
    expect(held.header?.revision).toBe((await one.status()).header?.revision);
    expect((await one.unary(rpcs.LockLock, { name: "m", lease: a })).key).toBe(held.key);
    let isHeld = false;
    const waiting = other.unary(rpcs.LockLock, { name: "m", lease: b }, PATIENCE).then((response) => {
      isHeld = true;
      return response;
    });
    await until("the second waits", () => isThere(`m/${b.toString(16)}`));
    expect(isHeld).toBe(false);
    await one.unary(rpcs.LockUnlock, { key: held.key });
    expect((await waiting).key).toBe(`m/${b.toString(16)}`);
    expect(await outcomeOf(one.unary(rpcs.LockUnlock, { key: "m/nobody" }))).toBe("OK");
    expect(await outcomeOf(one.unary(rpcs.LockUnlock, { key: "" }))).toBe("2 etcdserver: key is not provided");
  });

  test("a client that gives up leaves the queue; an expired lease loses its place", async () => {
    const first = await one.unary(rpcs.LockLock, { name: "q", lease: await leaseOf(one) });
    const impatient = await leaseOf(other);
    // etcd ends the call at the deadline as well, with another code. Its response can arrive before the client gives up.
    const gaveUp = server === "etcd" ? /^(4|1) / : /^4 /;
    expect(await outcomeOf(other.unary(rpcs.LockLock, { name: "q", lease: impatient }, { timeoutMs: 500 }))).toMatch(
      gaveUp,
    );
    await until("its key is gone", async () => !(await isThere(`q/${impatient.toString(16)}`)));
    const short = await leaseOf(other, 3);
    const expired = outcomeOf(other.unary(rpcs.LockLock, { name: "q", lease: short }, PATIENCE));
    await until("it waits", () => isThere(`q/${short.toString(16)}`));
    await until("its lease expires", async () => !(await isThere(`q/${short.toString(16)}`)));
    await one.unary(rpcs.LockUnlock, { key: first.key });
    expect(await expired).toBe("2 mutex: session is expired");
  });

  test("an election has one leader, who can proclaim values and resign; observers see each leader", async () => {
    const [a, b] = [await leaseOf(one), await leaseOf(other)];
    expect(await outcomeOf(one.unary(rpcs.ElectionLeader, { name: "e" }))).toBe("2 election: no leader");
    const seen: string[] = [];
    const observer = other.stream(rpcs.ElectionObserve, { name: "e" });
    observer.on("data", ({ kv }: { kv: { value: Uint8Array } }) => seen.push(Buffer.from(kv.value).toString()));
    observer.on("error", () => undefined);
    const first = await one.unary(rpcs.ElectionCampaign, { name: "e", lease: a, value: Buffer.from("ann") });
    expect(first.leader).toMatchObject({ name: "e", key: `e/${a.toString(16)}`, lease: a });
    await until("the leader is seen", () => seen.includes("ann"));
    const second = other.unary(rpcs.ElectionCampaign, { name: "e", lease: b, value: Buffer.from("ben") }, PATIENCE);
    await until("the second waits", () => isThere(`e/${b.toString(16)}`));
    await one.unary(rpcs.ElectionProclaim, { leader: first.leader, value: Buffer.from("ann 2") });
    await until("the new value is seen", () => seen.includes("ann 2"));
    const { kv } = await other.unary(rpcs.ElectionLeader, { name: "e" });
    expect(Buffer.from(kv?.value ?? []).toString()).toBe("ann 2");
    await one.unary(rpcs.ElectionResign, { leader: first.leader });
    expect((await second).leader?.lease).toBe(b);
    await until("the next leader is seen", () => seen.includes("ben"));
    expect(seen).toEqual(["ann", "ann 2", "ben"]);
    observer.cancel();
    const late = { leader: first.leader, value: Buffer.from("x") };
    expect(await outcomeOf(one.unary(rpcs.ElectionProclaim, late))).toBe("2 election: not leader");
    expect(await outcomeOf(one.unary(rpcs.ElectionResign, { leader: first.leader }))).toBe("OK");
    expect(await outcomeOf(one.unary(rpcs.ElectionProclaim, {}))).toBe('2 "leader" field must be provided');
  });

  test("a leader without a key is refused, and one without a lease gets a new one", async () => {
    const noKey = { leader: { name: "", key: "", rev: 0, lease: 0n } };
    expect(await outcomeOf(one.unary(rpcs.ElectionProclaim, noKey))).toBe("2 etcdserver: key is not provided");
    expect(await outcomeOf(one.unary(rpcs.ElectionResign, noKey))).toBe("2 etcdserver: key is not provided");
    const { leader } = await one.unary(rpcs.ElectionCampaign, { name: "l", lease: await leaseOf(one) });
    const { key, rev } = leader ?? noKey.leader;
    await one.unary(rpcs.ElectionProclaim, { leader: { name: "l", key, rev, lease: 0n } });
    const { lease = 0n } = (await one.get(key)) ?? {};
    expect((await one.unary(rpcs.LeaseLeaseTimeToLive, { ID: lease })).grantedTTL).toBe(60);
  });

  test("unknown leases are refused, and without a lease the server grants one of 60 seconds", async () => {
    expect(await outcomeOf(one.unary(rpcs.LockLock, { name: "u", lease: 77n }))).toBe(
      "2 etcdserver: requested lease not found",
    );
    const { key } = await one.unary(rpcs.LockLock, { name: "u" });
    const lease = BigInt(`0x${key.slice(2)}`);
    expect((await one.unary(rpcs.LeaseLeaseTimeToLive, { ID: lease })).grantedTTL).toBe(60);
  });
});
