import { describe, expect, test } from "vitest";
import { isLive, type KeyIndex } from "../../storage/mvcc/key-index.ts";
import { KeyTree } from "../../storage/mvcc/key-tree.ts";
import { lowerBound } from "../../storage/mvcc/lower-bound.ts";
import { TreeFiller } from "../../storage/mvcc/tree-filler.ts";
import { effort } from "../support/effort.ts";
import { createRandom, type Random } from "../support/random.ts";

/** Bytes that a signed, truncated or padded comparison would sort incorrectly. */
const BYTES = ["\0", "\x01", "a", "b", "\x7f", "\x80", "\xfe", "\xff"];

/** A tree, and the same pairs in a sorted array. */
class Compared {
  readonly #filler = new TreeFiller();
  readonly keys: string[] = [];
  readonly #values = new Map<string, number>();
  #last = 0;

  get tree(): KeyTree {
    return this.#filler.tree;
  }

  put(key: string): void {
    const value = ++this.#last;
    const before = this.#values.get(key);
    const index = this.tree.update(key, (found) => {
      agree(key, numberOf(found), before);
      return indexOf(value);
    });
    agree(key, numberOf(index), value);
    if (before === undefined) this.keys.splice(lowerBound(this.keys, key), 0, key);
    this.#values.set(key, value);
  }

  fill(key: string): void {
    const before = this.#values.get(key);
    this.#filler.update(key, (found) => {
      agree(key, numberOf(found), before);
      return indexOf(++this.#last);
    });
    if (before === undefined) this.keys.splice(lowerBound(this.keys, key), 0, key);
    this.#values.set(key, this.#last);
  }

  delete(key: string): void {
    const isThere = this.#values.delete(key);
    agree(key, this.tree.delete(key), isThere);
    if (isThere) this.keys.splice(lowerBound(this.keys, key), 1);
  }

  /** Compares the whole tree, and lookups and visits with keys that may not exist. */
  check(sought: readonly string[]): void {
    for (const key of this.keys) agree(key, numberOf(this.tree.get(key)), this.#values.get(key));
    this.#checkVisit("", undefined);
    for (const [i, from] of sought.entries()) {
      agree(from, numberOf(this.tree.get(from)), this.#values.get(from));
      this.#checkVisit(from, undefined);
      this.#checkVisit(from, sought[(i + 1) % sought.length] as string);
    }
  }

  #checkVisit(from: string, to: string | undefined): void {
    let at = lowerBound(this.keys, from);
    const end = to === undefined ? this.keys.length : Math.max(at, lowerBound(this.keys, to));
    const first = at;
    let live = 0;
    this.tree.visit(from, to, (entry) => {
      const { key } = entry;
      if (isLive(entry.index)) live++;
      agree("visited", key, this.keys[at++]);
      // The visit of the whole tree checks every index.
      if ((from === "" && to === undefined) || at === first + 1)
        agree(key, numberOf(entry.index), this.#values.get(key));
      return true;
    });
    agree("visited", at, end);
    agree("all", this.tree.countAll(from, to), end - first);
    agree("live", this.tree.countVisible(from, to, Infinity, Infinity).count, live);
  }
}

/** Returns an index that contains the number. The number also decides how the tree stores it. */
function indexOf(n: number): KeyIndex {
  // The sizes of the numbers differ, too.
  const main = n * 10 ** (n % 9) + 1;
  const version = { main, sub: n % 3, createRevision: main - (n % 200), version: n };
  if (n % 200 >= main) return { ...version, createRevision: main };
  if (n % 5 === 1) return { ...version, endMain: main + n, endSub: 1 };
  const history = { createRevision: main, firstVersion: n, revisions: [main, 0, main + 1, 0], closed: false };
  return n % 5 === 2 ? { ...history, position: 0, older: undefined, skip: undefined } : version;
}

const PROPERTIES = ["main", "sub", "createRevision", "version", "endMain", "endSub", "firstVersion", "closed"] as const;

function numberOf(index: KeyIndex | undefined): number | undefined {
  if (index === undefined) return undefined;
  const n = index.revisions === undefined ? index.version : index.firstVersion;
  const expected = indexOf(n) as unknown as Partial<Record<string, unknown>>;
  const stored = index as unknown as Partial<Record<string, unknown>>;
  for (const name of PROPERTIES) {
    if (stored[name] !== expected[name]) throw new Error(`${name} of ${n}: ${expected[name]} became ${stored[name]}`);
  }
  return n;
}

/** Faster than `expect`, because it is called millions of times. */
function agree(what: string, found: unknown, expected: unknown): void {
  if (found !== expected) expect(found, JSON.stringify(what)).toBe(expected);
}

function bytes(random: Random, length: number): string {
  return Array.from({ length }, () => random.pick(BYTES)).join("");
}

/** Returns a key that shares up to all of `stem`. The rest is short, or long with a difference at its end. */
function keyNear(stem: string, shared: number, random: Random): string {
  const filler = random.chance(0.3) ? random.pick(BYTES).repeat(random.below(9)) : "";
  return stem.slice(0, shared) + filler + bytes(random, random.below(5));
}

function someKeys(stem: string, random: Random): string[] {
  const near = Array.from({ length: effort(4, 12) }, () => keyNear(stem, random.below(stem.length + 1), random));
  return ["", "\0", "\xff".repeat(80), stem, `${stem}\0`, `${stem}\xff\xff\xff\xff\xff`, stem.slice(0, -1), ...near];
}

describe("key tree", () => {
  const keyOf = (n: number): string => `key${String(n).padStart(6, "0")}`;

  test("long keys, and short ones between them", () => {
    const compared = new Compared();
    const keys = Array.from({ length: effort(100, 300) }, (_, i) => `${"k".repeat((i * 7_919) % 100_000)}${i % 7}`);
    for (const key of keys) compared.put(key);
    compared.check([]);
    for (const key of keys.slice(5)) compared.delete(key);
    compared.check([]);
  });

  test("leaves that are too large to merge until one is empty", () => {
    const compared = new Compared();
    const keys = Array.from({ length: 80 }, (_, i) => String.fromCharCode(i).repeat(70_000));
    for (const key of keys) compared.put(key);
    // Each key has its own leaf. One of these is the first child of its parent, so it takes over the keys of its right neighbour.
    for (const key of keys.slice(28, 36).reverse()) compared.delete(key);
    compared.check([keys[1] as string, keys[45] as string]);
  });

  test.each([0, 0.02, 1])("a filled tree is like any other, with a share of %d of keys out of order", (share) => {
    const random = createRandom(1);
    const compared = new Compared();
    const stem = bytes(random, 20);
    const keys = new Set(Array.from({ length: effort(5_000, 20_000) }, () => keyNear(stem, random.below(21), random)));
    for (const key of [...keys].sort()) {
      compared.fill(key);
      if (random.chance(0.2)) compared.fill(key);
      if (random.chance(0.002)) compared.fill(key + "\0".repeat(70_000));
      const other = keyNear(stem, random.below(21), random);
      if (other < key && random.chance(share)) compared.fill(other);
    }
    compared.check(someKeys(stem, random));
    for (const key of [...compared.keys]) {
      if (random.chance(0.9)) compared.delete(key);
      else compared.put(`${key}x`);
    }
    compared.check(someKeys(stem, random));
  });

  test("an index with numbers that no etcd writes stays the same", () => {
    const tree = new KeyTree();
    const strange = [
      { main: 5, sub: 1, createRevision: 9, version: 1 },
      { main: 5, sub: 1, createRevision: 5, version: 2 ** 62 },
      { main: 2 ** 52, sub: 4, createRevision: -1, version: 2 ** 52 },
      { main: 2 ** 52, sub: 2 ** 31, createRevision: 0, version: 0 },
    ];
    for (const [i, index] of strange.entries()) tree.update(keyOf(i), () => index);
    expect(strange.map((_, i) => tree.get(keyOf(i)))).toEqual(strange);
  });

  test.each([
    ["ascending", (i: number) => i],
    ["descending", (i: number) => 4_999 - i],
    ["scattered", (i: number) => (i * 1_999) % 5_000],
  ])("5,000 keys inserted and deleted %s", (_, numberAt) => {
    const compared = new Compared();
    compared.delete("a");
    compared.check(["a"]);
    for (let i = 0; i < 5_000; i++) compared.put(keyOf(numberAt(i)));
    const seen: string[] = [];
    compared.tree.visit(keyOf(500), undefined, ({ key }) => seen.push(key) < 3);
    expect(seen).toEqual([500, 501, 502].map(keyOf));
    for (let i = 0; i < 5_000; i++) {
      if (i % 500 === 0) compared.check([]);
      compared.delete(keyOf(numberAt(i)));
    }
    compared.check([]);
    compared.put("again");
    compared.check([]);
  });

  test.each(effort([1], [1, 2, 3, 4]))("random changes of short keys with any bytes (seed %i)", (seed) => {
    const random = createRandom(seed);
    const compared = new Compared();
    const randomKey = () => String.fromCharCode(...Array.from({ length: random.below(3) }, () => random.below(256)));
    for (let phase = 0; phase < 6; phase++) {
      for (let step = 0; step < 4_000; step++) {
        if (random.chance(phase % 2 === 0 ? 0.9 : 0.1)) compared.put(randomKey());
        else compared.delete(random.pick(compared.keys) ?? "");
      }
      compared.check(Array.from({ length: effort(5, 50) }, randomKey));
    }
  });
});

/**
 * A node compares its keys by a few bytes after their common prefix. These trees contain difficult cases: keys that end
 * within or directly after the prefix, keys whose difference comes much later, keys that are padded with \0 or \xff,
 * and new keys that share less than all others.
 */
describe("key tree: keys with common prefixes", () => {
  test.each(effort([0, 3, 31], [0, 1, 2, 3, 4, 5, 8, 31, 64]))(
    "a common prefix of %i bytes that becomes shorter and shorter",
    (length) => {
      const random = createRandom(length + 1);
      const stem = bytes(random, length);
      const compared = new Compared();
      for (let round = 0; round < 2; round++) {
        for (let i = 0; i < effort(600, 2_500); i++) compared.put(keyNear(stem, length, random));
        compared.check(someKeys(stem, random));
        for (let shared = length; shared >= 0; shared--) {
          compared.put(stem.slice(0, shared) + bytes(random, 3));
          compared.put(stem.slice(0, shared));
          if (shared % 8 === 0) compared.check(someKeys(stem, random));
        }
        for (let i = 0; i < effort(600, 2_500); i++) compared.put(keyNear(stem, random.below(length + 1), random));
        compared.check(someKeys(stem, random));
        while (compared.keys.length > (round === 0 ? 3 : 0)) {
          for (let i = 0; i < 600 && compared.keys.length > 0; i++) compared.delete(random.pick(compared.keys));
          compared.check(someKeys(stem, random));
        }
      }
      for (let i = 0; i < 300; i++) compared.put(keyNear("elsewhere", 9, random));
      compared.check(someKeys("elsewhere", random));
    },
  );

  test.each(effort([1], [1, 2, 3]))(
    "several prefixes whose numbers of keys grow and shrink in turns (seed %i)",
    (seed) => {
      const random = createRandom(seed);
      const stems = Array.from({ length: 4 }, () => bytes(random, random.below(40)));
      const compared = new Compared();
      for (let phase = 0; phase < effort(4, 10); phase++) {
        const stem = random.pick(stems);
        const grows = phase % 3 !== 2;
        for (let i = 0; i < 1_200; i++) {
          if (random.chance(grows ? 0.85 : 0.1)) compared.put(keyNear(stem, stem.length, random));
          else if (compared.keys.length > 0 && random.chance(0.9)) compared.delete(random.pick(compared.keys));
          else compared.delete(keyNear(stem, random.below(stem.length + 1), random));
        }
        compared.check(someKeys(stem, random));
      }
    },
  );

  test.each(["ascending", "descending"])("numbers with different numbers of digits, inserted in %s order", (order) => {
    const random = createRandom(11);
    const compared = new Compared();
    const keys = Array.from({ length: 3_000 }, (_, i) => `/a/long/directory/${i}`);
    if (order === "descending") keys.reverse();
    for (const key of keys) compared.put(key);
    compared.check(someKeys("/a/long/directory/1", random));
    for (const key of keys.slice(0, 2_900)) compared.delete(key);
    compared.check(someKeys("/a/long/directory/2", random));
  });

  test("repetitions of one byte, each of which is a prefix of the next", () => {
    const random = createRandom(5);
    const compared = new Compared();
    for (let n = 0; n < 150; n++) {
      for (const byte of BYTES) {
        compared.put(byte.repeat(n));
        compared.put(`${byte.repeat(n)}${random.pick(BYTES)}`);
      }
    }
    compared.check(BYTES.flatMap((byte) => [byte, byte.repeat(70), byte.repeat(149), byte.repeat(200)]));
    for (let n = 149; n >= 0; n -= 2) for (const byte of BYTES) compared.delete(byte.repeat(n));
    compared.check(BYTES.flatMap((byte) => [byte.repeat(3), byte.repeat(71), byte.repeat(149)]));
  });
});
