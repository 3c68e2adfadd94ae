import { expect, test, vi } from "vitest";
import { RowCache } from "../../storage/store/row-cache.ts";

function filled(cache: RowCache): () => number {
  const mains = Array.from({ length: 1_000 }, (_, main) => main);
  for (const main of mains) cache.add(main, 0, Buffer.alloc(1_000, main));
  return () => mains.filter((main) => cache.get(main, 0)?.equals(Buffer.alloc(1_000, main))).length;
}

test("the cache keeps the newest rows up to its size, and more for a minute after a large range", ({
  onTestFinished,
}) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const cache = new RowCache(100_000, 2_000_000);
  expect(filled(cache)()).toBeLessThanOrEqual(100);
  cache.enlarge();
  const count = filled(cache);
  expect(count()).toBe(1_000);
  vi.advanceTimersByTime(60_000);
  expect(count()).toBeGreaterThan(30);
  expect(count()).toBeLessThanOrEqual(100);
});

test("a row is a copy, is not taken for another row of its slot, and can be deleted", () => {
  const cache = new RowCache(1 << 20, 0);
  const value = Buffer.from("value");
  cache.add(7, 0, value);
  value.fill(0);
  expect(String(cache.get(7, 0))).toBe("value");
  expect([cache.get(7 + 2 ** 32, 0), cache.get(7, 1_024), cache.get(0, 0)]).toEqual([undefined, undefined, undefined]);
  cache.delete(7, 0);
  expect(cache.get(7, 0)).toBeUndefined();
});
