import { beforeEach, expect, test } from "vitest";
import { errors } from "../../../src/api/errors.ts";
import { Defragmenter } from "../../../src/member/upkeep/defragmenter.ts";
import { FakeEnv } from "../../platform/fake-env.ts";

const MIB = 1 << 20;
const silent = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined };
let env: FakeEnv;
let inUse: number;
let deleted: number;
let keys: number;
let isNospace: boolean;
let steps: string[];
let finish: (() => void)[];
let fail: Error | undefined;
let removed: () => Promise<void>;

function open(quotaBytes: number | undefined): Defragmenter {
  return new Defragmenter({
    env,
    log: silent,
    quotaBytes,
    size: () => ({ total: inUse + 1, inUse }),
    deletedRows: () => deleted,
    keyCount: () => keys,
    isNospace: () => isNospace,
    removed: () => removed(),
    flushed: async () => void steps.push("flushed"),
    compact: async () => {
      steps.push("compact");
      deleted = 0;
      if (fail !== undefined) throw fail;
      await new Promise<void>((resolve) => finish.push(resolve));
    },
  });
}

beforeEach(() => {
  env = new FakeEnv();
  inUse = 100 * MIB;
  deleted = 0;
  keys = 100_000;
  isNospace = false;
  steps = [];
  finish = [];
  fail = undefined;
  removed = async () => void steps.push("removed");
});

function set(rows: number, mebibytes = 100, nospace = false): void {
  deleted = rows;
  inUse = mebibytes * MIB;
  isNospace = nospace;
}

test.each<[string, number | undefined, () => void, boolean]>([
  ["nothing was deleted", 100 * MIB, () => undefined, false],
  ["less than a quarter was deleted", undefined, () => set(24_999), false],
  ["a quarter was deleted", undefined, () => set(25_000), true],
  ["the store is small", undefined, () => set(90_000, 7), false],
  ["half the quota is reached, and a twentieth was deleted", 200 * MIB, () => set(5_000), true],
  ["half the quota is not reached", 201 * MIB, () => set(5_000), false],
  ["the quota is near, and a single row was deleted", 110 * MIB, () => set(1), true],
  ["NOSPACE is raised, and a single row was deleted", 1_000 * MIB, () => set(1, 100, true), true],
])("reclaims space in the background only if it is worth it: %s", async (_what, quotaBytes, arrange, isWorthIt) => {
  arrange();
  open(quotaBytes).consider();
  await env.settle();
  expect(steps).toEqual(isWorthIt ? ["flushed", "compact"] : []);
});

test("runs once at a time, and checks afterwards for rows that were deleted meanwhile", async () => {
  const care = open(undefined);
  deleted = 50_000;
  care.consider();
  await env.settle();
  deleted = 50_000;
  care.consider();
  await env.settle();
  expect(steps).toEqual(["flushed", "compact"]);
  let isIdle = false;
  void care.idle().then(() => {
    isIdle = true;
  });
  finish.shift()?.();
  await env.settle();
  expect([steps, isIdle]).toEqual([["flushed", "compact", "flushed", "compact"], false]);
  finish.shift()?.();
  await env.settle();
  expect(isIdle).toBe(true);
  care.stop();
  deleted = 50_000;
  care.consider();
  await env.settle();
  expect(steps).toHaveLength(4);
});

test("N-3: on request it waits for running compactions, and always rewrites the whole store", async () => {
  const care = open(undefined);
  const done = care.defragment();
  await env.settle();
  expect(steps).toEqual(["removed", "flushed", "compact"]);
  finish.shift()?.();
  await done;
  fail = new Error("the store is closed");
  await expect(care.defragment()).rejects.toBe(fail);
  care.stop();
  await expect(care.defragment()).rejects.toBe(errors.stopped);
});

test("a client does not wait long for the end of a large compaction", async () => {
  removed = () => new Promise(() => undefined);
  const done = open(undefined).defragment();
  await env.advance(1_999);
  expect(steps).toEqual([]);
  await env.advance(1);
  expect(steps).toEqual(["flushed", "compact"]);
  finish[0]?.();
  await done;
});

test("`reclaim` rewrites the store for a single row, and once for rows that were deleted before the start", async () => {
  const defragmenter = open(100 * MIB);
  const compactions = async (): Promise<number> => {
    const reclaimed = Promise.all([defragmenter.reclaim(), defragmenter.reclaim()]);
    await env.settle();
    const running = finish.splice(0);
    for (const end of running) end();
    await reclaimed;
    return running.length;
  };
  expect([await compactions(), await compactions()]).toEqual([1, 0]);
  deleted = 1;
  expect([await compactions(), await compactions()]).toEqual([1, 0]);
});
