import { beforeEach, expect, test } from "vitest";
import { errors } from "../../../../src/api/errors.ts";
import { Defragmenter } from "../../../../src/server/member/upkeep/defragmenter.ts";
import { Scope } from "../../../../src/server/replication/scope.ts";
import { FakeEnv } from "../../../support/fake-env.ts";
import { silent } from "../../../support/silent-logger.ts";
import { track } from "../fakes.ts";

const MIB = 1 << 20;
let env: FakeEnv;
let scope: Scope;
let inUse: number;
let dropped: number;
let isNospace: boolean;
let hasSnapshots: boolean;
/** A number is a defragmentation with this `minShare`. */
let steps: (string | number)[];
let warnings: string[];
let finish: (() => void)[];
let fail: Error | undefined;
let removed: () => Promise<void>;

function open(quotaBytes: number | undefined): Defragmenter {
  return new Defragmenter({
    scope,
    env,
    log: { ...silent, warn: (_fields, message) => void warnings.push(message) },
    quotaBytes: () => quotaBytes ?? Number.POSITIVE_INFINITY,
    size: () => ({ total: inUse + 1, inUse }),
    droppedBytes: () => dropped,
    hasSnapshots: () => hasSnapshots,
    isNospace: () => isNospace,
    removed: () => removed(),
    defragment: async (minShare) => {
      steps.push(minShare);
      if (fail !== undefined) throw fail;
      dropped = 0;
      await new Promise<void>((resolve) => finish.push(resolve));
    },
  });
}

beforeEach(() => {
  env = new FakeEnv();
  scope = new Scope(env);
  set(0);
  hasSnapshots = false;
  warnings = [];
  steps = [];
  finish = [];
  fail = undefined;
  removed = async () => void steps.push("removed");
});

/** The sizes are in MiB. */
function set(droppedSize: number, storeSize = 100, nospace = false): void {
  dropped = droppedSize * MIB;
  inUse = storeSize * MIB;
  isNospace = nospace;
}

test.each<[string, number | undefined, () => void, number[]]>([
  ["nothing was deleted", 100 * MIB, () => undefined, []],
  ["less than a quarter was deleted", undefined, () => set(24.9), []],
  ["a quarter was deleted", undefined, () => set(25), [1 / 4]],
  ["most of a small store was deleted", undefined, () => set(1.9, 2), []],
  ["2 MiB of a small store were deleted", undefined, () => set(2, 3), [1 / 4]],
  ["half the quota is reached, and a twentieth was deleted", 200 * MIB, () => set(5), [1 / 20]],
  ["half the quota is reached, and less was deleted", 200 * MIB, () => set(4.9), []],
  ["half of a small quota is reached", 4 * MIB, () => set(0.5, 2), [1 / 20]],
  ["half the quota is not reached", 201 * MIB, () => set(5), []],
  ["the quota is near, and a single byte was deleted", 110 * MIB, () => set(1 / MIB), [0]],
  ["NOSPACE is raised, and a single byte was deleted", 1_000 * MIB, () => set(1 / MIB, 100, true), [0]],
])("reclaims space in the background only if it is worth it: %s", async (_what, quotaBytes, arrange, shares) => {
  arrange();
  open(quotaBytes).consider();
  await env.settle();
  expect(steps).toEqual(shares);
});

test("near the quota, less than a hundredth of the store is reclaimed only every 30 s", async () => {
  const defragmenter = open(100 * MIB);
  const sharesAfter = async (ms: number, droppedSize: number): Promise<unknown> => {
    await env.advance(ms);
    await consider(defragmenter, droppedSize);
    finish.shift()?.();
    await defragmenter.idle();
    return steps.splice(0);
  };
  expect(await sharesAfter(0, 0.9)).toEqual([0]);
  expect(await sharesAfter(1_000, 0.9)).toEqual([]);
  expect(await sharesAfter(1_000, 1)).toEqual([1 / 100]);
  expect(await sharesAfter(29_999, 0.9)).toEqual([]);
  expect(await sharesAfter(1, 0.9)).toEqual([0]);
});

/** Resolves when a run in the background has begun, if one does. */
function consider(defragmenter: Defragmenter, droppedSize: number): Promise<void> {
  set(droppedSize);
  defragmenter.consider();
  return env.settle();
}

test("a failure in the background is logged, and is not repeated for a minute", async () => {
  const defragmenter = open(undefined);
  set(50);
  fail = new Error("no space left on device");
  defragmenter.consider();
  await defragmenter.idle();
  expect([steps, warnings]).toEqual([[1 / 4], ["the space of deleted rows was not given back"]]);
  defragmenter.consider();
  expect(steps).toHaveLength(1);
  await env.advance(60_000);
  expect(steps).toHaveLength(2);
});

test("a rewrite that had no room during a backup follows when the backup has ended", async () => {
  const defragmenter = open(undefined);
  hasSnapshots = true;
  fail = Object.assign(new Error("no room"), { code: "ENOSPC" });
  await expect(defragmenter.defragment()).rejects.toThrow("try again when no backup");
  steps = [];
  await consider(defragmenter, 50);
  await env.advance(10_000);
  expect(steps).toHaveLength(1);
  hasSnapshots = false;
  await env.advance(1_000);
  expect(steps).toHaveLength(2);
});

test("a rewrite that had no room follows when a compaction has deleted more rows", async () => {
  const defragmenter = open(undefined);
  fail = Object.assign(new Error("no room"), { code: "ENOSPC" });
  await consider(defragmenter, 50);
  await env.advance(10_000);
  expect(steps).toHaveLength(1);
  await consider(defragmenter, 90);
  await env.advance(1_000);
  expect(steps).toHaveLength(2);
});

test("runs once at a time, and checks afterwards for rows that were deleted meanwhile", async () => {
  const care = open(undefined);
  await consider(care, 50);
  await consider(care, 50);
  expect(steps).toEqual([1 / 4]);
  const idle = track(care.idle());
  finish.shift()?.();
  await env.settle();
  expect([steps, idle.state]).toEqual([[1 / 4, 1 / 4], "waiting"]);
  finish.shift()?.();
  await env.settle();
  expect(idle.state).toBeUndefined();
  scope.end();
  await consider(care, 50);
  expect(steps).toHaveLength(2);
});

test("N-3: on request it waits for running compactions, and rewrites every segment that has deleted rows", async () => {
  const care = open(undefined);
  const done = care.defragment();
  await env.settle();
  expect(steps).toEqual(["removed", 0]);
  finish.shift()?.();
  await done;
  fail = new Error("the store is closed");
  await expect(care.defragment()).rejects.toBe(fail);
  scope.end();
  await expect(care.defragment()).rejects.toBe(errors.stopped);
  fail = undefined;
  const cutShort = care.defragment();
  await env.settle();
  finish.shift()?.();
  await expect(cutShort).rejects.toBe(errors.stopped);
});

test("a client does not wait long for the end of a large compaction", async () => {
  removed = () => new Promise(() => undefined);
  const done = open(undefined).defragment();
  await env.advance(1_999);
  expect(steps).toEqual([]);
  await env.advance(1);
  expect(steps).toEqual([0]);
  finish[0]?.();
  await done;
});

test("`reclaim` rewrites the store for a single row, and not without one", async () => {
  const defragmenter = open(100 * MIB);
  const defragmentations = async (): Promise<number> => {
    const reclaimed = Promise.all([defragmenter.reclaim(), defragmenter.reclaim()]);
    await env.settle();
    const running = finish.splice(0);
    for (const end of running) end();
    await reclaimed;
    return running.length;
  };
  expect(await defragmentations()).toBe(0);
  dropped = 1;
  expect([await defragmentations(), await defragmentations()]).toEqual([1, 0]);
});

test("a client learns that the disk is too full for a defragmentation, and how much space it needs", async () => {
  fail = new Error("the state store failed", { cause: Object.assign(new Error("no space"), { code: "ENOSPC" }) });
  await expect(open(undefined).defragment()).rejects.toMatchObject({
    name: "ApiError",
    message: expect.stringContaining("too full to defragment: free 32 MiB and a sixteenth"),
  });
});
