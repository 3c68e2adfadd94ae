import { expect, test } from "vitest";
import { agree } from "../support/agree.ts";
import { effort } from "../support/effort.ts";
import { createRandom, type Random } from "../support/random.ts";
import { change, del, mvcc, put, restart } from "./mvcc-fixtures.ts";

/** Enough for a tree of three levels. */
const KEYS = 9_000;
const LEAF_KEYS = 64;
const VALUE = Buffer.from("v");

const keyOf = (number: number): string => `k${String(number).padStart(6, "0")}`;

/** For each key, the revisions that created and deleted it, in turns. */
class NaiveCounter {
  readonly #changes = Array.from({ length: KEYS }, (): number[] => []);

  set(number: number, exists: boolean): void {
    const changes = this.#changes[number] as number[];
    if (changes.length % 2 !== Number(exists)) changes.push(mvcc.currentRevision + 1);
  }

  count(from: number, to: number, revision: number): number {
    const exists = (changes: number[]) => changes.findLastIndex((each) => each <= revision) % 2 === 0;
    return this.#changes.slice(from, to).filter(exists).length;
  }
}

function writeRun(random: Random, naive: NaiveCounter, isGrowing: boolean): void {
  const from = random.below(KEYS);
  const to = Math.min(KEYS, from + random.pick([1, 1, 5, 100, 3_000]));
  if (random.chance(isGrowing ? 0.85 : 0.15)) {
    for (let number = from, step = 1 + random.below(2); number < to; number += step) {
      mvcc.put(keyOf(number), VALUE, 0n);
      naive.set(number, true);
    }
  } else {
    mvcc.deleteRange(keyOf(from), keyOf(to));
    for (let number = from; number < to; number++) naive.set(number, false);
  }
}

function drawRange(random: Random, newest: number) {
  const oldest = Math.max(1, mvcc.compactRevision);
  const revision = Math.max(oldest, newest - random.below(random.pick([1, 3, newest - oldest + 1])));
  const from = random.chance(0.2) ? 0 : random.below(KEYS);
  const to = random.chance(0.4) ? KEYS : random.below(KEYS);
  return { from, to, end: to === KEYS ? "\0" : keyOf(to), revision };
}

function checkCounts(random: Random, naive: NaiveCounter, newest: number): void {
  const { from, to, end, revision } = drawRange(random, newest);
  agree(mvcc.count(keyOf(from), end, revision), naive.count(from, to, revision));
  const { visitedKeys } = mvcc;
  mvcc.visit(keyOf(from), end, revision, () => true);
  agree(mvcc.indexedKeys(keyOf(from), end), mvcc.visitedKeys - visitedKeys);
}

/** Starts a count, and returns a function that does one slice and says whether the count is complete. */
function startSlicedCount(random: Random, naive: NaiveCounter): () => boolean {
  const { from, to, end, revision } = drawRange(random, mvcc.currentRevision);
  const pin = mvcc.pin(revision);
  let key = keyOf(from);
  let total = 0;
  return () => {
    const maxKeys = random.pick([1, 50, 2_000]);
    const { count, seen, next } = mvcc.countSlice(key, end, revision, maxKeys);
    // A slice finishes a parent of leaves that it has begun.
    expect(seen).toBeLessThan(maxKeys + LEAF_KEYS ** 2);
    total += count;
    key = next ?? key;
    if (next !== undefined) return false;
    pin.release();
    agree(total, naive.count(from, to, revision));
    return true;
  };
}

test.each(effort([1, 2], [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]))(
  "R-5: counts are exact inside changes, during compactions and after restarts (seed %i)",
  async (seed) => {
    const random = createRandom(seed);
    const naive = new NaiveCounter();
    let advanceCount = startSlicedCount(random, naive);
    for (let step = 0; step < effort(240, 800); step++) {
      change(() => {
        for (let runs = 1 + random.below(3); runs > 0; runs--) writeRun(random, naive, step % 80 < 40);
        checkCounts(random, naive, mvcc.currentRevision + 1);
      });
      if (mvcc.pendingCompaction === undefined && random.chance(0.2)) {
        const target = mvcc.currentRevision - random.below(5);
        if (target > Math.max(0, mvcc.compactRevision)) mvcc.compact(target);
      }
      if ((mvcc.oldestPin ?? 0) >= (mvcc.pendingCompaction ?? 0)) mvcc.compactSlice(random.pick([100, 20_000]));
      if (advanceCount()) {
        if (random.chance(0.04)) await restart();
        advanceCount = startSlicedCount(random, naive);
      }
      checkCounts(random, naive, mvcc.currentRevision);
    }
  },
  120_000,
);

test("R-5: counts at an old revision stay exact while the tree grows and shrinks", () => {
  const numbers = Array.from({ length: 3 * KEYS }, (_, number) => number);
  const putAll = (suffix: string) =>
    change(() => {
      for (const number of numbers) mvcc.put(keyOf(number) + suffix, VALUE, 0n);
    });
  putAll("gone");
  del(keyOf(0), "\0");
  putAll("");
  const revision = mvcc.currentRevision;
  const check = () => {
    for (let from = 0; from < numbers.length; from += 1_000)
      agree(mvcc.count(keyOf(from), "\0", revision), numbers.length - from);
  };
  del(keyOf(0), "\0");
  check();
  mvcc.compact(revision);
  while (!mvcc.compactSlice(5_000)) check();
  putAll("new");
  check();
});

test("a count looks only at leaves in which a key was created or deleted since its revision", async () => {
  const putAll = () => {
    for (let number = 0; number < KEYS; number++) mvcc.put(keyOf(number), VALUE, 0n);
  };
  const seenAt = (revision: number) => mvcc.countSlice(keyOf(1), keyOf(KEYS - 1), revision, KEYS).seen;
  change(putAll);
  const filled = mvcc.currentRevision;
  await restart();
  change(putAll);
  expect(seenAt(filled)).toBe(0);
  del(keyOf(2_000), keyOf(4_000));
  const deleted = mvcc.currentRevision;
  put(`${keyOf(6_000)}x`, "v");
  del(keyOf(7_000));
  expect(seenAt(mvcc.currentRevision)).toBe(0);
  expect(seenAt(deleted)).toBeGreaterThan(0);
  expect(seenAt(deleted)).toBeLessThanOrEqual(2 * LEAF_KEYS);
});
