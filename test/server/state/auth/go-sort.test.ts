import { expect, test } from "vitest";
import { goSort } from "../../../../src/server/state/auth/go-sort.ts";

interface Element {
  readonly key: number;
  readonly at: number;
}

const byKey = (one: Element, other: Element): boolean => one.key < other.key;

// What sort.Sort of Go 1.26 makes of the same elements; the numbers are their places before it.
test("equal elements of a list that grows one by one end up where Go has them", () => {
  const keys = [2, 1, 3, 3, 3, 2, 2, 1, 2, 1, 3, 1, 1, 3, 1, 2, 3, 1];
  let list: Element[] = [];
  for (const [at, key] of keys.entries()) list = goSort([...list, { key, at }], byKey);
  expect(list.map(({ at }) => at)).toEqual([1, 7, 9, 11, 12, 14, 17, 5, 8, 6, 15, 0, 2, 3, 4, 10, 13, 16]);
});

test("and those of a long list that is not in order", () => {
  const keys = [
    0, 7, 14, 21, 28, 35, 42, 5, 12, 19, 26, 33, 40, 3, 10, 17, 24, 31, 38, 1, 8, 15, 22, 29, 36, 43, 6, 13, 20, 27, 34,
    41, 4, 11, 18, 25, 32, 39, 2, 9, 16, 23, 30, 37, 0, 7, 14, 21, 28, 35, 42, 5, 12, 19, 26,
  ];
  const list = goSort(
    keys.map((key, at) => ({ key, at })),
    byKey,
  );
  expect(list.map(({ at }) => at)).toEqual([
    0, 44, 19, 38, 13, 32, 51, 7, 26, 45, 1, 20, 39, 14, 33, 8, 52, 27, 2, 46, 21, 40, 15, 34, 53, 9, 28, 47, 3, 22, 41,
    16, 35, 10, 54, 29, 4, 48, 23, 42, 17, 36, 11, 30, 49, 5, 24, 43, 18, 37, 12, 31, 50, 6, 25,
  ]);
});
