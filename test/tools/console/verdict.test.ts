import { expect, test } from "vitest";
import { keyExcerpt, valueExcerpt } from "../../../src/tools/console/live/excerpt.ts";
import { lineOf } from "../../../src/tools/console/live/leased-keys.ts";
import { type Grant, verdictOf } from "../../../src/tools/console/permissions/verdict.ts";

const grant = (role: string, permType: number, key: string, rangeEnd: string): Grant => ({
  role,
  permType,
  key,
  rangeEnd,
});
const [low, high, one, writer, tail] = [
  grant("low", 0, "a", "c"),
  grant("high", 2, "c", "e"),
  grant("one", 0, "d", ""),
  grant("writer", 1, "e", "g"),
  grant("tail", 0, "x", "\0"),
];
const grants = [tail, writer, one, high, low];
const read = (key: string, rangeEnd: string) => verdictOf(["some"], grants, "read", { key, rangeEnd });

test("names the permissions that together contain a range, or only those that contain all of it", () => {
  expect(read("b", "d")).toMatchObject({ isAllowed: true, granting: [low, high], gaps: [] });
  expect(read("c", "e")).toMatchObject({ isAllowed: true, granting: [high] });
  expect(read("d", "")).toMatchObject({ isAllowed: true, granting: [high, one] });
});

test("names the parts that no permission contains, and permissions there for the other action", () => {
  const gaps = [
    { key: "\0", rangeEnd: "a" },
    { key: "e", rangeEnd: "x" },
  ];
  expect(read("\0", "\0")).toMatchObject({ isAllowed: false, gaps, others: [writer] });
  expect(read("e", "")).toMatchObject({ isAllowed: false, granting: [], gaps: [{ key: "e", rangeEnd: "" }] });
});

test.each([
  ["jobs/1f", 0x1fn, "jobs"],
  ["/a/b/1f-0a1b2c3d", 0x1fn, "/a/b"],
  ["jobs/-9", -9n, "jobs"],
  ["/1f", 0x1fn, ""],
  ["jobs/1f", 0x20n, undefined],
  ["1f", 0x1fn, undefined],
  ["/service/db/leader", 0x1fn, undefined],
])("the key %s with the lease %s is in the line %s", (key, lease, name) => {
  expect(lineOf(key, lease)).toBe(name);
});

test("an excerpt ends before a character that does not fit", () => {
  const { start, size } = valueExcerpt(Buffer.from(`a${"€".repeat(100)}`));
  expect([Buffer.from(start, "latin1").toString(), size]).toEqual([`a${"€".repeat(39)}`, 301]);
  expect(valueExcerpt(Buffer.from("é"))).toEqual({ start: "\xc3\xa9", size: 2 });
  expect(keyExcerpt("k".repeat(5_000))).toEqual({ start: "k".repeat(1_024), size: 5_000 });
});
