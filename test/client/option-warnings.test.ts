import { afterAll, beforeAll, beforeEach, expect, test, vi } from "vitest";
import { type Client, connect, put } from "../../src/client/exports.ts";
import { type TestCluster, testCluster } from "../../src/embed/test-cluster.ts";

let cluster: TestCluster;
let db: Client;
const emitted = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
const warnings = () => emitted.mock.calls.map(([text]) => text);
/** What only plain JavaScript can pass. */
const untyped = (value: unknown) => value as never;

beforeAll(async () => {
  cluster = await testCluster();
  db = cluster.connect();
});
beforeEach(() => void emitted.mockClear());
afterAll(() => cluster.stop());

test("a put with a ttl is written without one, and warns once", async () => {
  await db.put("a", "1", untyped({ ttl: 5 }));
  await db.put("a", "2", untyped({ ttl: 6 }));
  expect((await db.get("a"))?.value).toBe("2");
  expect(emitted.mock.calls).toEqual([
    ['put() ignores the option "ttl". Write { ttlSeconds }.', { code: "QUORATE_UNKNOWN_OPTION" }],
  ]);
});

test.each([{}, { prefx: "a" }, { prefix: undefined }, { to: "b" }])("the range %j is refused", async (range) => {
  await expect(db.count(untyped(range))).rejects.toThrow("a range of keys needs { prefix } or { from }");
});

test("lease(5) keeps the default time, and warns", async () => {
  expect((await db.lease(untyped(5))).ttlSeconds).toBe(30);
  expect(warnings()).toEqual(["lease() ignores a number in place of its options. Write { ttlSeconds }."]);
});

test.each<[string, () => unknown]>([
  [
    'lock() ignores the option "timeoutMs". Write { signal: AbortSignal.timeout(milliseconds) }.',
    () => db.lock("l", untyped({ timeoutMs: 300 })),
  ],
  [
    "tryLock() ignores a signal in place of its options. Write { signal }.",
    () => db.tryLock("l", untyped(new AbortController().signal)),
  ],
  [
    'campaign() ignores the option "ttl". Write { ttlSeconds }.',
    () => db.election("e").campaign("me", untyped({ ttl: 5 })),
  ],
  ['get() ignores the option "timeoutMS". Write { timeoutMs }.', () => db.get("a", untyped({ timeoutMS: 5 }))],
  [
    'watch() ignores the option "from". It takes { after, withPrevious, only, signal }.',
    () => db.watch("a", untyped({ from: 1 })),
  ],
  ['A range of keys ignores the option "end". Write { from, to }.', () => db.count(untyped({ from: "a", end: "b" }))],
  [
    'The operation put() ignores the option "prevKv". Write { withPrevious: true }.',
    () => put("a", "1", untyped({ prevKv: true })),
  ],
  [
    'draft.put() ignores the option "lease". It has no options.',
    () => db.transact(async (draft) => Reflect.apply(draft.put, draft, ["a", "1", { lease: 1n }])),
  ],
  [
    'connect() ignores the option "password". Write { user: { name, password } }.',
    () => cluster.connect(untyped({ password: "secret" })),
  ],
  [
    "connect() ignores its second argument. Write connect({ endpoints, ...options }).",
    () => Reflect.apply(connect, undefined, [cluster.endpoints, { namespace: "a/" }]).close(),
  ],
  ['users() ignores the option "timeout". Write { timeoutMs }.', () => db.access.users(untyped({ timeout: 5 }))],
  [
    "election() takes a codec, and no options. Pass options to campaign().",
    () => db.election("e", untyped({ ttl: 3 })),
  ],
])("%s", async (text, call) => {
  await call();
  expect(warnings()).toEqual([text]);
});

test("correct calls cause no warning", async () => {
  const { signal } = new AbortController();
  const lease = await db.lease({ ttlSeconds: 60, timeoutMs: 60_000 });
  await db.put("b", "1", { lease: lease.id, repeat: true, signal });
  await db.getAll({ from: "a", to: "c" }, { limit: 1, reverse: true, mayBeStale: true });
  await db.transact(async (draft) => draft.put("b", `${await draft.get("b")}`), { repeat: true });
  await (await db.election("f").campaign("me", { lease, signal })).proclaim("still me");
  await (await db.lock("m", { ttlSeconds: 60 })).release();
  expect(warnings()).toEqual([]);
});
