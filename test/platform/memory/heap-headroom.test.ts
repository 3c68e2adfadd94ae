import { expect, test } from "vitest";
import { growthPercent } from "../../../src/platform/memory/heap-headroom.ts";

test.each([
  ["an idle member", 16, 4, 8_192, 0],
  ["large values", 16, 90, 8_192, 400],
  ["large values and many keys", 200, 90, 8_192, 100],
  ["a heap that has room anyway", 1_000, 90, 8_192, 0],
  ["a small container", 16, 90, 256, 0],
  ["a medium container", 16, 90, 512, 200],
])("the growth of the heap for %s", (_, heap, buffers, limit, percent) => {
  expect(growthPercent(heap * 2 ** 20, buffers * 2 ** 20, limit * 2 ** 20)).toBe(percent);
});
