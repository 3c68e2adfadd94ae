/** Counts the steps of the index for keys with long histories. */
import { describe, expect, test } from "vitest";
import { Compaction } from "../../storage/mvcc/compaction.ts";
import { gapAt } from "../../storage/mvcc/history.ts";
import * as keyIndex from "../../storage/mvcc/key-index.ts";
import { KeyTree } from "../../storage/mvcc/key-tree.ts";
import { scratchStore } from "../../storage/store/memory-store.ts";
import { agree } from "../support/agree.ts";
import { createRandom } from "../support/random.ts";
import { change, del, mvcc, put, restart } from "./mvcc-fixtures.ts";

/** One key that changes in each revision from 1 on. It is deleted in each multiple of `period`. */
class CountedKey {
  readonly tree = new KeyTree();
  readonly #period: number;
  #steps = 0;
  revision = 0;

  constructor(period: number) {
    this.#period = period;
  }

  get index(): keyIndex.KeyIndex {
    return this.tree.get("k") as keyIndex.KeyIndex;
  }

  write(revisions: number): void {
    let index = this.tree.get("k");
    for (let i = 0; i < revisions; i++) {
      const write = ++this.revision % this.#period === 0 ? keyIndex.tombstone : keyIndex.put;
      const after = write(index, this.revision, 0);
      if (after !== index && after.revisions !== undefined) this.#countSteps(after);
      index = after;
    }
    this.tree.update("k", () => index as keyIndex.KeyIndex);
  }

  /** A step is a use of the link to the next older part. */
  #countSteps(part: { older: unknown }): void {
    let { older } = part;
    Object.defineProperty(part, "older", {
      get: () => {
        this.#steps++;
        return older;
      },
      set: (value) => {
        older = value;
      },
    });
  }

  stepsOf(work: () => void): number {
    this.#steps = 0;
    work();
    return this.#steps;
  }

  checkRead(main: number): void {
    const version = main % this.#period;
    const expected = { key: "k", mod: { main, sub: 0 }, createRevision: main - version + 1, version };
    agree(keyIndex.versionAt(this.index, "k", main), version === 0 ? undefined : expected);
  }
}

describe.each([
  { name: "a million puts", period: Number.POSITIVE_INFINITY, revisions: 1_000_000, parts: 1_000 },
  { name: "8,000 generations", period: 2, revisions: 16_000, parts: 8_000 },
])("a key with $name", ({ period, revisions, parts }) => {
  const searchSteps = 8 * Math.log2(parts);

  test("is read in logarithmic time, also while compactions follow its writes", () => {
    const key = new CountedKey(period);
    const random = createRandom(1);
    key.write(revisions);
    for (let round = 0, oldest = 1; round < 20; round++) {
      for (let i = 0; i < 20; i++) {
        const main = i === 0 ? oldest : oldest + random.below(key.revision - oldest);
        expect(key.stepsOf(() => key.checkRead(main))).toBeLessThan(searchSteps);
        const seen: number[] = [];
        const visit = () => keyIndex.visitRevisions(key.index, main, (found) => seen.push(found) < 2);
        expect(key.stepsOf(visit)).toBeLessThan(2 * searchSteps);
        expect(seen).toEqual([main, main + 1]);
      }
      const added = random.below(revisions / 5);
      key.write(added);
      oldest += added;
      // Some of these compactions stay unfinished.
      keyIndex.compactKey(key.index, oldest, random.below(revisions / 4), () => undefined);
    }
  });

  test("is compacted in slices that do not walk through its history", () => {
    const key = new CountedKey(period);
    key.write(revisions);
    const compaction = new Compaction(revisions / 2, key.tree, scratchStore(), []);
    for (let i = 0; i < 100; i++) expect(key.stepsOf(() => compaction.slice(2))).toBeLessThan(8 * searchSteps);
    expect(compaction.droppedRows).toBe(200);
  });
});

test("heapBytes is that of a restart after each slice of a compaction", async () => {
  for (let i = 0; i < 60; i++) {
    put(`k${i % 3}`, "");
    if (i % 4 !== 0) del(`k${i % 3}`);
  }
  put("last", "");
  mvcc.compact(mvcc.currentRevision - 20);
  while (!mvcc.compactSlice(7)) {
    const { heapBytes } = mvcc;
    await restart();
    expect(mvcc.heapBytes).toBe(heapBytes);
  }
});

test("a compaction keeps a tombstone at its revision, although several parts of that revision follow", () => {
  put("k", "");
  const { heapBytes } = mvcc;
  change(() => {
    mvcc.deleteRange("k", "");
    for (let i = 0; i < 2_100; i++) mvcc.put("k", Buffer.alloc(0), 0n);
  });
  put("k", "");
  for (const revision of [3, 4]) {
    mvcc.compact(revision);
    while (!mvcc.compactSlice(500));
    expect(mvcc.get("k", revision)?.version).toBe(2_097 + revision);
    expect(mvcc.history(revision, revision, 1, 1).events[0]?.type).toBe(revision === 3 ? "delete" : "put");
  }
  expect(mvcc.operations.compactedRows).toBe(2_102);
  expect(mvcc.heapBytes).toBe(heapBytes);
});

test("a slice of a compaction has fewer keys if they are long", () => {
  for (let i = 0; i < 20; i++) put(`${i % 10}`.repeat(50 << 10), "");
  mvcc.compact(mvcc.currentRevision);
  expect(mvcc.compactSlice(100)).toBe(false);
  expect(mvcc.operations.compactedRows).toBe(2);
  while (!mvcc.compactSlice(1));
  expect(mvcc.operations.compactedRows).toBe(10);
});

test("the oldest pin is known, in whichever order pins come and go", () => {
  const random = createRandom(1);
  const pins: { revision: number; release(): void }[] = [];
  for (let step = 0; step < 4_000; step++) {
    const revision = random.below(300);
    if (pins.length === 0 || random.chance(step % 400 < 200 ? 0.7 : 0.3))
      pins.push({ revision, ...mvcc.pin(revision) });
    else pins.splice(random.below(pins.length), 1)[0]?.release();
    agree(mvcc.oldestPin ?? Number.POSITIVE_INFINITY, Math.min(...pins.map((pin) => pin.revision)));
  }
});

test("the gap of a revision is found among many", () => {
  const gaps = Array.from({ length: 20 }, (_, i) => ({ after: 3 * i, before: 3 * i + 3 }));
  for (let main = 0; main < 65; main++)
    agree(gapAt(gaps, main), main % 3 === 0 ? undefined : gaps[Math.floor(main / 3)]);
});
