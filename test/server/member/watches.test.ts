import { expect, test, vi } from "vitest";
import { decode } from "../../../proto/codec.ts";
import { WatchCreateRequest } from "../../../proto/generated/etcdserverpb.ts";
import { Event, KeyValue } from "../../../proto/generated/mvccpb.ts";
import { DEFAULT_LIMITS } from "../../../src/server/config/limits.ts";
import { watchLimits } from "../../../src/server/member/watch-limits.ts";
import { Watches } from "../../../src/server/member/watches.ts";
import { Scope } from "../../../src/server/replication/scope.ts";
import type { Applied, AuthFact } from "../../../src/server/state/machine.ts";
import type { DiskFile } from "../../../storage/disk/disk.ts";
import { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import { createMvccRestore } from "../../../storage/mvcc/restore.ts";
import { openMemoryStore } from "../../../storage/store/memory-store.ts";
import { FakeEnv } from "../../support/fake-env.ts";

const [KEYS, ROUNDS] = [20, 30];
const READ_MS = 10;
const keyOf = (number: number): string => `key/${number}`;

/** Nothing is in its page cache at first. A synchronous read of another page makes the clock jump. */
function coldDisk(env: FakeEnv): MemoryDisk {
  const disk = new MemoryDisk();
  const create = disk.create.bind(disk);
  disk.create = async (path): Promise<DiskFile> => {
    const file = await create(path);
    const [readNow, cached] = [file.readNow.bind(file), new Set<number>()];
    file.readNow = (into, position) => {
      if (!cached.has(position)) env.jump(READ_MS);
      cached.add(position);
      return readNow(into, position);
    };
    return file;
  };
  return disk;
}

async function setUp(cacheBytes: number) {
  const env = new FakeEnv();
  const store = { disk: coldDisk(env), directory: "/state", largeBytes: 0, cacheBytes, now: () => env.now() };
  const backend = await openMemoryStore(store);
  const { mvcc } = createMvccRestore(backend).finish();
  for (let put = 0; put < KEYS * ROUNDS; put++) {
    mvcc.beginChange();
    mvcc.put(keyOf(put % KEYS), Buffer.alloc(5_000, put), 0n);
    mvcc.endChange();
  }
  await backend.flush();
  const onFatal = (error: unknown): never => {
    throw error;
  };
  const watches = new Watches({
    scope: new Scope(env),
    env,
    mvcc,
    limits: watchLimits(DEFAULT_LIMITS, 1_572_864),
    onFatal,
  });
  const turns: (() => void)[] = [];
  env.nextTurn = (turn) => void turns.push(turn);
  return { env, turns, watches, stream: watches.hub.openStream(() => undefined) };
}

test("a login checks no watches, and every other change of authentication does", async () => {
  const { watches } = await setUp(0);
  const refusal = vi.fn(() => undefined);
  watches.hub.openStream(() => undefined, refusal).create(WatchCreateRequest.create({ key: "a" }));
  const checksAfter = (auth: AuthFact): number => {
    refusal.mockClear();
    watches.applied({ events: [], auth } as Partial<Applied> as Applied);
    return refusal.mock.calls.length;
  };
  expect(checksAfter({ kind: "loggedIn", user: "app", token: "" })).toBe(0);
  expect(checksAfter({ kind: "signedOut", user: "app" })).toBe(1);
  expect(checksAfter({ kind: "changed" })).toBe(1);
});

test("after a turn that has stalled the member, the history rests for three times as long", async () => {
  const { env, turns, stream } = await setUp(0);
  stream.create(WatchCreateRequest.create({ key: "key/", rangeEnd: "key0", startRevision: 2 }));
  const responses = (): number => stream.take(Number.POSITIVE_INFINITY).length;
  const startedAt = env.now();
  for (const turn of turns.splice(0)) turn();
  expect(responses()).toBeGreaterThan(1);
  env.jump(startedAt + 200 - env.now());
  for (const turn of turns) turn();
  env.nextTurn = FakeEnv.prototype.nextTurn;
  await env.advance(590);
  expect(responses()).toBe(0);
  await env.advance(20);
  expect(responses()).toBeGreaterThan(0);
});

const FROM = 2 + (KEYS * ROUNDS) / 2;
const WATCHES = {
  "one key": [{ key: keyOf(0) }],
  "many keys": Array.from({ length: KEYS }, (_, number) => ({ key: keyOf(number) })),
  "a prefix": [{ key: "key/", rangeEnd: "key0" }],
};

test.each([
  ["one key", true, 16 << 20],
  ["many keys", false, 16 << 20],
  ["a prefix", false, 0],
  ["a prefix", true, 0],
  ["a prefix", true, 16 << 20],
] as const)(
  "on a slow disk, the history of %s takes short turns (prevKv %s, cache %i)",
  async (name, prevKv, cache) => {
    const { env, turns, stream } = await setUp(cache);
    for (const keys of WATCHES[name])
      stream.create(WatchCreateRequest.create({ ...keys, startRevision: FROM, prevKv }));
    const received: number[][] = [];
    for (const turn of turns) {
      const startedAt = env.now();
      turn();
      expect(env.now() - startedAt).toBeLessThanOrEqual(6 * READ_MS);
      for (const bytes of stream.take(Number.POSITIVE_INFINITY).flatMap(({ events }) => events)) {
        const event = decode(Event, bytes);
        received.push([event.kv, event.prevKv].map((pair) => decode(KeyValue, pair).modRevision));
      }
    }
    if (name === "many keys") received.sort(([a = 0], [b = 0]) => a - b);
    const step = name === "one key" ? KEYS : 1;
    const revisions = Array.from({ length: (KEYS * ROUNDS) / 2 / step }, (_, i) => FROM + i * step);
    expect(received).toEqual(revisions.map((revision) => [revision, prevKv ? revision - KEYS : 0]));
  },
);
