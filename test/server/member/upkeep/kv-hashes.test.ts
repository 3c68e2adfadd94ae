import { beforeEach, describe, expect, test, vi } from "vitest";
import { errors } from "../../../../src/api/errors.ts";
import { DEFAULT_LIMITS } from "../../../../src/server/config/limits.ts";
import { Compactor } from "../../../../src/server/member/upkeep/compactor.ts";
import { KvHashes } from "../../../../src/server/member/upkeep/kv-hashes.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import type { Mvcc } from "../../../../storage/mvcc/mvcc.ts";
import { createMvccRestore } from "../../../../storage/mvcc/restore.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { createMemoryBackend } from "../../../support/memory-backend.ts";
import { track } from "../fakes.ts";

let env: FakeEnv;
let scope: Scope;
let mvcc: Mvcc;
let asked: string[];
let finishers: ((hash: number) => void)[];
let hashes: KvHashes;

/** Computes a hash until the test ends it or the signal is aborted. */
function walk(name: string, signal: AbortSignal): Promise<number> {
  asked.push(name);
  return new Promise((resolve, reject) => {
    finishers.push(resolve);
    // Only one hash runs at a time.
    signal.onabort = () => reject(signal.reason);
  });
}

function put(count: number): void {
  for (let n = 0; n < count; n++) {
    mvcc.beginChange();
    mvcc.put("key", Buffer.from(String(n)), 0n);
    mvcc.endChange();
  }
}

beforeEach(() => {
  env = new FakeEnv();
  scope = new Scope(env);
  mvcc = createMvccRestore(createMemoryBackend()).finish().mvcc;
  asked = [];
  finishers = [];
  hashes = new KvHashes({
    scope,
    mvcc,
    hash: (revision, compactRevision, signal) => walk(`${revision}/${compactRevision}`, signal),
    hashCompaction: (target, previous, signal) => walk(`compaction ${target}/${previous}`, signal),
    hashStore: (signal) => walk("store", signal),
    maxPending: DEFAULT_LIMITS.pendingHashes,
  });
  put(10);
});

async function finish(hash: number): Promise<void> {
  await env.settle();
  finishers.shift()?.(hash);
  await env.settle();
}

describe("N-4: HashKV on request", () => {
  test("refuses compacted and future revisions at once; a negative one has the hash of an empty store", async () => {
    mvcc.compact(5);
    expect(await hashes.ask(-1)).toEqual({ hash: 1084519789, compactRevision: 5, hashRevision: -1 });
    await expect(hashes.ask(4)).rejects.toBe(errors.compacted);
    await expect(hashes.ask(12)).rejects.toBe(errors.futureRevision);
    expect(asked).toEqual([]);
  });

  test("computes one hash at a time; requests for the same revision share it", async () => {
    const all = Promise.all([hashes.ask(5), hashes.ask(5), hashes.ask(7)]);
    await env.settle();
    expect(asked).toEqual(["5/-1"]);
    await finish(55);
    expect(asked).toEqual(["5/-1", "7/-1"]);
    await finish(77);
    expect((await all).map(({ hash, hashRevision }) => `${hash} at ${hashRevision}`)).toEqual([
      "55 at 5",
      "55 at 5",
      "77 at 7",
    ]);
  });

  test("a request for a fresh hash reads the store, even if a compaction has stored that hash", async () => {
    const stored = hashes.store(5, -1);
    await finish(55);
    await stored;
    const fresh = hashes.ask(5, true);
    await finish(56);
    expect([(await hashes.ask(5)).hash, (await fresh).hash]).toEqual([55, 56]);
  });

  test("a compaction during the wait: an old revision is refused, the current one is requested again", async () => {
    const first = hashes.ask(5);
    const refused = expect(hashes.ask(6)).rejects.toBe(errors.compacted);
    const current = hashes.ask(0);
    await env.settle();
    put(5);
    mvcc.compact(14);
    await finish(55);
    await first;
    await refused;
    await finish(99);
    expect(await current).toEqual({ hash: 99, compactRevision: 14, hashRevision: 16 });
  });

  test("the queue is limited", async () => {
    put(100);
    const calls = Array.from({ length: 70 }, (_, n) => hashes.ask(n + 2).catch((error: Error) => error));
    await env.settle();
    scope.end();
    const outcomes = await Promise.all(calls);
    expect(outcomes.filter((outcome) => outcome === errors.tooManyRequests)).toHaveLength(6);
    expect(outcomes.filter((outcome) => outcome === errors.stopped)).toHaveLength(64);
  });
});

describe("N-6: Hash of the whole store", () => {
  test("waits in the queue; earlier requests share it, requests after its start do not", async () => {
    const kv = hashes.ask(5);
    const early = Promise.all([hashes.askStore(), hashes.askStore()]);
    await env.settle();
    expect(asked).toEqual(["5/-1"]);
    await finish(55);
    const late = hashes.askStore();
    await finish(1);
    expect(await early).toEqual([1, 1]);
    await finish(2);
    expect([await late, (await kv).hash]).toEqual([2, 55]);
    expect(asked).toEqual(["5/-1", "store", "store"]);
  });

  test("a stop fails running and waiting requests", async () => {
    const calls = [hashes.askStore().catch((error: Error) => error)];
    await env.settle();
    calls.push(hashes.askStore().catch((error: Error) => error));
    scope.end();
    expect(await Promise.all(calls)).toEqual([errors.stopped, errors.stopped]);
  });
});

describe("C-3, N-5: removal", () => {
  let work: Compactor;
  let faults: unknown[];
  let batchesAt: number[];
  beforeEach(() => open(10, 10));

  function open(pauseMs: number, batchKeys: number): void {
    faults = [];
    batchesAt = [];
    work = new Compactor({
      scope,
      env,
      mvcc,
      batchKeys,
      pauseMs,
      storeHash: (target, previous) => hashes.store(target, previous),
      onStaged: () => batchesAt.push(env.now()),
      onFinished: () => undefined,
      onFatal: (error) => faults.push(error),
    });
  }

  function compact(target: number): void {
    const previous = mvcc.compactRevision;
    mvcc.compact(target);
    work.accepted(target, previous);
  }

  test("N-5: the hash is computed before anything is removed, and HashKV returns it, also after later compactions", async () => {
    compact(8);
    await env.advance(1_000);
    expect(mvcc.pendingCompaction).toBe(8);
    await finish(808);
    await env.advance(1_000);
    expect(mvcc.pendingCompaction).toBeUndefined();
    compact(10);
    await finish(1_010);
    await env.advance(100);
    expect(await hashes.ask(8)).toEqual({ hash: 808, compactRevision: -1, hashRevision: 8 });
    expect(await hashes.ask(10)).toEqual({ hash: 1_010, compactRevision: 8, hashRevision: 10 });
    await expect(hashes.ask(9)).rejects.toBe(errors.compacted);
  });

  test("N-5: a compaction during the removal of another one gets its hash after that removal", async () => {
    put(30);
    compact(37);
    const first = track(work.finished());
    await finish(3_737);
    await env.advance(5);
    expect(batchesAt).toHaveLength(1);
    compact(40);
    const second = track(work.finished());
    await env.advance(1_000);
    expect([first.state, second.state]).toEqual([undefined, "waiting"]);
    expect([mvcc.operations.compactedRows, mvcc.pendingCompaction]).toEqual([35, 40]);
    await finish(4_040);
    await env.advance(1_000);
    expect([second.state, mvcc.operations.compactedRows, mvcc.pendingCompaction]).toEqual([undefined, 38, undefined]);
    expect(await hashes.ask(37)).toEqual({ hash: 3_737, compactRevision: -1, hashRevision: 37 });
    expect(await hashes.ask(40)).toEqual({ hash: 4_040, compactRevision: 37, hashRevision: 40 });
  });

  test("C-3: revisions are removed although two compactions arrive during each hash", async () => {
    for (let round = 0; round < 50; round++) {
      for (const _ of [1, 2]) {
        put(5);
        compact(mvcc.currentRevision);
      }
      await finish(round);
      await env.advance(100);
    }
    // Ten compactions wait, and the one that has begun is two behind them.
    expect(mvcc.operations.puts - mvcc.operations.compactedRows).toBeLessThanOrEqual(12 * 5 + 1);
    expect(faults).toEqual([]);
  });

  test("C-3: the removal overtakes clients that write more than a batch in each pause", async () => {
    open(10, 1_000);
    put(20_000);
    compact(mvcc.currentRevision);
    await finish(1);
    for (let pause = 0; pause < 4; pause++) {
      put(1_500);
      await env.advance(10);
    }
    expect(mvcc.pendingCompaction).toBeUndefined();
  });

  test("N-5: after a long wait, all compactions that wait take one walk without a hash, and the next gets one", async () => {
    const slice = vi.spyOn(mvcc, "compactSlice");
    compact(5);
    compact(7);
    await env.advance(11_000);
    compact(8);
    await finish(505);
    await env.advance(100);
    compact(10);
    await finish(1_010);
    await env.advance(100);
    expect(asked).toEqual(["compaction 5/-1", "compaction 10/8"]);
    expect(slice.mock.calls.map(([, target]) => target)).toEqual([5, 8, 10]);
    expect([mvcc.pendingCompaction, mvcc.operations.compactedRows]).toEqual([undefined, 8]);
  });

  test("C-1: the hash of a first compaction to 0 is not returned for the current revision", async () => {
    compact(0);
    await finish(1);
    await env.advance(100);
    const current = hashes.ask(0);
    await finish(11);
    expect(await current).toEqual({ hash: 11, compactRevision: 0, hashRevision: 11 });
    put(1);
    const next = hashes.ask(0);
    await finish(12);
    expect(await next).toEqual({ hash: 12, compactRevision: 0, hashRevision: 12 });
  });

  test("C-3: a large batch takes several turns, each with a limited number of keys", async () => {
    open(10, 1_000);
    put(3_000);
    const slice = vi.spyOn(mvcc, "compactSlice");
    compact(mvcc.currentRevision);
    await finish(1);
    await env.advance(5);
    expect(slice.mock.calls.map(([keys]) => keys)).toEqual([256, 256, 256, 232]);
    expect(new Set(batchesAt).size).toBe(1);
    await env.advance(10);
    expect([slice.mock.calls.length, new Set(batchesAt).size]).toEqual([8, 2]);
    await work.stop();
  });

  test("C-3: removes in batches, with a pause after each for reads and writes", async () => {
    put(30);
    compact(37);
    const finished = track(work.finished());
    await finish(1);
    await env.advance(25);
    expect(batchesAt).toEqual([0, 10, 20]);
    expect([finished.state, mvcc.pendingCompaction]).toEqual(["waiting", 37]);
    put(1);
    await env.advance(1_000);
    expect(batchesAt).toEqual([0, 10, 20, 30]);
    expect([finished.state, mvcc.pendingCompaction, mvcc.currentRevision]).toEqual([undefined, undefined, 42]);
  });

  test("a pin of an older revision delays the removal, one of a newer revision does not", async () => {
    const pin = mvcc.pin(7);
    compact(8);
    await finish(1);
    await env.advance(1_000);
    expect(mvcc.pendingCompaction).toBe(8);
    mvcc.pin(8);
    pin.release();
    await env.advance(100);
    expect(mvcc.pendingCompaction).toBeUndefined();
  });

  test("a stop ends the pause between two batches, and finished() rejects", async () => {
    open(3_600_000, 10);
    put(30);
    compact(37);
    const finished = work.finished().catch((error: Error) => error);
    await finish(1);
    await env.advance(5);
    expect(batchesAt).toHaveLength(1);
    await work.stop();
    expect(await finished).toBe(errors.stopped);
    expect([batchesAt.length, mvcc.pendingCompaction]).toEqual([1, 37]);
  });

  test("a stop cancels a running hash without a failure, and finished() rejects", async () => {
    compact(8);
    await env.settle();
    const waiting = expect(work.finished()).rejects.toBe(errors.stopped);
    scope.end();
    await Promise.all([hashes.settled(), work.stop()]);
    await waiting;
    expect(faults).toEqual([]);
    expect(mvcc.pendingCompaction).toBe(8);
  });
});
