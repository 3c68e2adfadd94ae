import { afterAll, beforeAll, expect, test } from "vitest";
import { type Client, connect, get, put, remove } from "../../src/client/exports.ts";
import { type TestCluster, testCluster } from "../../src/embed/test-cluster.ts";

let cluster: TestCluster;
let db: Client;
/** What only plain JavaScript can pass. */
const untyped = (value: unknown) => value as never;
const BOTH_LIFETIMES = "a key expires either after ttlSeconds or with its lease. Leave out one of the two options.";

beforeAll(async () => {
  cluster = await testCluster();
  db = cluster.connect();
  await db.put("a", "old");
});
afterAll(() => cluster.stop());

async function expectRefusal(call: () => unknown, message: string): Promise<void> {
  const before = await db.getAll({ prefix: "" });
  await expect(async () => await call()).rejects.toEqual(new TypeError(message));
  expect(await db.getAll({ prefix: "" })).toEqual(before);
}

test.each([{}, { prefix: undefined }, { to: "b" }])("the range %j is refused", async (range) => {
  await expect(db.count(untyped(range))).rejects.toThrow("a range of keys needs { prefix } or { from }");
});

test.each<[string, () => unknown]>([
  ['put() has no option "ttl". Write { ttlSeconds }.', () => db.put("a", "1", untyped({ ttl: 5 }))],
  ["lease() has a number in place of its options. Write { ttlSeconds }.", () => db.lease(untyped(5))],
  [
    'lock() has no option "timeoutMs". Write { signal: AbortSignal.timeout(milliseconds) }.',
    () => db.lock("l", untyped({ timeoutMs: 300 })),
  ],
  [
    "tryLock() has a signal in place of its options. Write { signal }.",
    () => db.tryLock("l", untyped(new AbortController().signal)),
  ],
  ['campaign() has no option "ttl". Write { ttlSeconds }.', () => db.election("e").campaign("me", untyped({ ttl: 5 }))],
  ['get() has no option "timeoutMS". Write { timeoutMs }.', () => db.get("a", untyped({ timeoutMS: 5 }))],
  [
    'watch() has no option "from". It takes { after, withPrevious, only, signal }.',
    () => db.watch("a", untyped({ from: 1 })),
  ],
  ['a range of keys has no option "end". Write { from, to }.', () => db.delete(untyped({ from: "0", end: "1" }))],
  ["a range of keys is either { prefix } or { from, to }", () => db.delete(untyped({ prefix: "", to: "1" }))],
  [
    'a range of keys has no option "prefx". It takes { prefix, from, to }.',
    () =>
      db
        .transaction()
        .do(put("b", "1"), remove(untyped({ prefx: "a" })))
        .commit(),
  ],
  [
    'the operation put() has no option "prevKv". Write { withPrevious: true }.',
    () => put("a", "1", untyped({ prevKv: true })),
  ],
  [
    'the operation get() has no option "revision". It has no options.',
    () => Reflect.apply(get, undefined, ["a", { revision: 1 }]),
  ],
  ...(["put", "get", "delete"] as const).map((method): [string, () => unknown] => [
    `draft.${method}() has no option "lease". It has no options.`,
    () =>
      db.transact(async (draft) => {
        draft.put("b", "1");
        await Reflect.apply(draft[method], draft, ["a", ...(method === "put" ? ["1"] : []), { lease: 1n }]);
      }),
  ]),
  [
    'connect() has no option "password". Write { user: { name, password } }.',
    () => cluster.connect(untyped({ password: "secret" })),
  ],
  ['connect() has no option "hosts". Write { endpoints }.', () => connect(untyped({ hosts: cluster.endpoints }))],
  ['connect() has no option "keyPrefix". Write { namespace }.', () => cluster.connect(untyped({ keyPrefix: "a/" }))],
  [
    'connect() has no option "endpoints". It takes { namespace, user, tls, timeoutMs, keepaliveMs }.',
    () => cluster.connect(untyped({ endpoints: "127.0.0.1:1" })),
  ],
  [
    "connect() has no second argument. Write connect({ endpoints, ...options }).",
    () => Reflect.apply(connect, undefined, [cluster.endpoints, { namespace: "a/" }]),
  ],
  [
    'connect({ tls }) has no option "CA". Write { ca }.',
    () => connect({ endpoints: "127.0.0.1:1", tls: untyped({ CA: "" }) }),
  ],
  ['users() has no option "timeout". Write { timeoutMs }.', () => db.access.users(untyped({ timeout: 5 }))],
  [
    "election() takes a codec, and no options. Pass options to campaign().",
    () => db.election("e", untyped({ ttl: 3 })),
  ],
  [
    'testCluster() has no option "members". It takes { size, dataDir, flags, logger }.',
    () => testCluster(untyped({ members: 3 })),
  ],
  [
    "dataDir is no flag of a test cluster. Write testCluster({ dataDir }).",
    () => testCluster({ flags: untyped({ dataDir: "data" }) }),
  ],
  [
    "a test cluster sets name itself. Leave it out, or use startMember().",
    () => testCluster({ flags: untyped({ name: "a" }) }),
  ],
  ['advance() has no option "keepalive". Write { keepAlive }.', () => cluster.advance(1, untyped({ keepalive: true }))],
  [BOTH_LIFETIMES, () => db.put("a", "1", { keepLease: true, ttlSeconds: 5 })],
  [BOTH_LIFETIMES, async () => db.lock("l", untyped({ lease: await db.lease(), ttlSeconds: 5 }))],
])("%s", (message, call) => expectRefusal(call, message));

test("a method that returns a promise rejects, and does not throw", async () => {
  const wrong = untyped({ wrong: 1 });
  const calls = [
    db.put("a", "1", wrong),
    db.transact(async () => undefined, wrong),
    db.watch("a", wrong),
    db.liveCopy("a", wrong),
    db.register("a", "1", wrong),
    db.lease(wrong),
    db.claimRun("a", 0, wrong),
    db.election("e").lead("me", () => undefined, wrong),
  ];
  await Promise.all(calls.map((call) => expect(call).rejects.toThrow('has no option "wrong"')));
});

test("an option without a value and the index of `map` are no mistakes", async () => {
  await db.put("b", "1", untyped({ ttl: undefined }));
  const { results } = await db
    .transaction()
    .do(...["b"].map(get))
    .commit();
  expect(results).toMatchObject([{ value: "1" }]);
  for (const client of cluster.endpoints.map(connect)) client.close();
});
