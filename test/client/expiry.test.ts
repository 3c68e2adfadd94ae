import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { Endpoint } from "../../src/client/endpoint.ts";
import { type Client, isMissing, json, put, RequestError } from "../../src/client/exports.ts";
import { type TestCluster, testCluster } from "../../src/embed/test-cluster.ts";

let cluster: TestCluster;
let db: Client;

async function leaseCount(): Promise<number> {
  const response = await fetch(`${cluster.endpoints[0]}/v3/lease/leases`, { method: "POST", body: "{}" });
  expect(response.status).toBe(200);
  return ((await response.json()) as { leases?: unknown[] }).leases?.length ?? 0;
}
const leases = () => expect.poll(leaseCount, { timeout: 30_000, interval: 10 });
const keys = async () => (await db.getAll({ prefix: "" })).pairs.map(({ key }) => key);

/** The member carries out the next request of this kind, and its answer is lost. */
function loseAnswer({ path }: { readonly path: string }, error: RequestError): void {
  const { call } = Endpoint.prototype;
  const spy = vi.spyOn(Endpoint.prototype, "call").mockImplementation(async function (this: Endpoint, ...given) {
    const response = await call.apply(this, given);
    if (given[0].path !== path) return response;
    spy.mockRestore();
    throw error;
  });
}

beforeAll(async () => {
  cluster = await testCluster();
  db = cluster.connect();
});
afterEach(async () => {
  vi.restoreAllMocks();
  await cluster.reset();
});
afterAll(() => cluster.stop());

test("a key expires although its client runs, and each put decides anew", async () => {
  for (const key of ["expires", "extended", "stays"]) await db.put(key, "1", { ttlSeconds: 600 });
  await db.put("extended", "2", { ttlSeconds: 1_200.5, timeoutMs: 60_000 });
  await db.put("stays", "2");
  await cluster.advance("11m", { keepAlive: true });
  expect(await keys()).toEqual(["extended", "stays"]);
  await cluster.advance("10m", { keepAlive: true });
  expect(await keys()).toEqual(["stays"]);
  await leases().toBe(0);
});

test("a put spares the former lease of its key, which another program may be about to use", async () => {
  await db.put("a", "first", { ttlSeconds: 600 });
  const lease = (await db.get("a"))?.lease as bigint;
  for (let at = 0; at < 20; at++) await db.put("a", String(at), { ttlSeconds: 600 });
  await db.put("b", "", { lease });
  expect(await keys()).toEqual(["a", "b"]);
});

test("a transaction keeps only the leases of the branch that ran", async () => {
  const claim = db
    .transaction()
    .if(isMissing("a"))
    .do(put("a", "1", { ttlSeconds: 600 }), put("b", "1", { ttlSeconds: 1_200 }), put("c", "1"));
  expect([(await claim.commit()).succeeded, (await claim.commit()).succeeded]).toEqual([true, false]);
  await leases().toBe(2);
  await cluster.advance("11m");
  expect(await keys()).toEqual(["b", "c"]);
});

test.each([0, -1, Number.NaN, Number.POSITIVE_INFINITY, 1e10, "5", null])("ttlSeconds: %s is refused", async (ttl) => {
  const options = { ttlSeconds: ttl as number };
  await expect(db.put("a", "1", options)).rejects.toThrow("ttlSeconds must be a number above 0");
  await expect(
    db
      .transaction()
      .do(put("a", "1", options))
      .commit(),
  ).rejects.toThrow(RangeError);
  expect([await keys(), await leaseCount()]).toEqual([[], 0]);
});

test("a put that is refused leaves no lease", async () => {
  await expect(db.as(json()).put("a", undefined, { ttlSeconds: 600 })).rejects.toThrow("no JSON form");
  await expect(db.put("", "1", { ttlSeconds: 600 })).rejects.toThrow("key is not provided");
  await leases().toBe(0);
});

test("a put whose answer is lost keeps its lease", async () => {
  loseAnswer(rpcs.KVPut, new RequestError("Unavailable", "lost", true));
  await expect(db.put("a", "1", { ttlSeconds: 600 })).rejects.toMatchObject({ mayBeApplied: true });
  expect(await keys()).toEqual(["a"]);
});

test("a lost grant is repeated, and its timeout means that the key is not written", async () => {
  loseAnswer(rpcs.LeaseLeaseGrant, new RequestError("Unavailable", "lost", true));
  await db.put("a", "1", { ttlSeconds: 600 });
  loseAnswer(rpcs.LeaseLeaseGrant, new RequestError("DeadlineExceeded", "late", true));
  await expect(db.put("b", "1", { ttlSeconds: 600 })).rejects.toMatchObject({ mayBeApplied: false });
  expect(await keys()).toEqual(["a"]);
});

test("a put with both a lease and ttlSeconds is refused", async () => {
  const { id } = await db.lease();
  await expect(db.put("a", "1", { lease: id, ttlSeconds: 600 })).rejects.toThrow("either after ttlSeconds or with");
  expect(await keys()).toEqual([]);
});
