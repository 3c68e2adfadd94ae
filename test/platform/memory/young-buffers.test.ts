import { expect, test } from "vitest";
import { youngBuffersCollector } from "../../../src/platform/memory/young-buffers.ts";

test("only the growth of buffers causes a collection, also after V8 has freed some", () => {
  let [liveMib, deadMib, collections] = [100, 0, 0];
  const collect = () => {
    deadMib = 0;
    collections++;
  };
  const check = youngBuffersCollector(collect, () => (liveMib + deadMib) << 20);
  const collectionsAt = (live: number, dead: number): number => {
    [liveMib, deadMib, collections] = [live, dead, 0];
    check();
    check();
    return collections;
  };
  expect(collectionsAt(100, 5)).toBe(0);
  expect(collectionsAt(100, 20)).toBe(1);
  expect(collectionsAt(200, 0)).toBe(1);
  expect(collectionsAt(10, 0)).toBe(0);
  expect(collectionsAt(10, 20)).toBe(1);
});
