import { expect, test } from "vitest";
import type { CompactionGain } from "../../storage/mvcc/mvcc.ts";
import { createRandom } from "../support/random.ts";
import { del, mvcc, put } from "./mvcc-fixtures.ts";

function survey(sliceItems: number, betweenSlices = (): unknown => undefined): readonly CompactionGain[] {
  const walk = mvcc.surveyHistory();
  while (!walk.slice(sliceItems)) betweenSlices();
  return walk.gains();
}

function write(seed: number): void {
  const random = createRandom(seed);
  for (let i = 0; i < 3_000; i++) {
    const key = random.chance(0.5) ? "hot" : `key ${random.below(200)}`;
    if (key !== "hot" && random.chance(0.3)) del(key);
    else put(key, "v".repeat(random.below(100)));
  }
}

test("keys with a single version are no history, and a value becomes history with the next revision of its key", () => {
  put("a", "1");
  const [old] = put("b", "x".repeat(1_000));
  expect(survey(1)).toEqual([]);
  put("c", "1");
  put("b", "2");
  expect(survey(1)).toMatchObject([{ revision: 5, disk: old?.kv.length }]);
});

test.each([1, 2, 3])("a compaction frees the memory that the survey has predicted: seed %d", (seed) => {
  write(seed);
  const gains = survey(100);
  const before = mvcc.heapBytes;
  for (const gain of [gains[gains.length >>> 1], gains.at(-1)] as CompactionGain[]) {
    mvcc.compact(gain.revision);
    while (!mvcc.compactSlice(1_000));
    expect((before - mvcc.heapBytes) / gain.memory).toBeCloseTo(1, 1);
  }
  expect(survey(100).at(-1)?.disk ?? 0).toBe(0);
});

test("neither the size of the slices nor later writes change the result", () => {
  write(4);
  const whole = survey(1e6);
  expect(survey(1)).toEqual(whole);
  const disk = (gains: readonly CompactionGain[]) => gains.map((gain) => gain.disk);
  expect(disk(survey(7, () => put("hot", "later")))).toEqual(disk(whole));
});
