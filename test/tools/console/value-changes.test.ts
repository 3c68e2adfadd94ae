import { expect, test } from "vitest";
import { changesOf } from "../../../src/tools/console/keys/value-changes.ts";

const x = (count: number): string => "x".repeat(count);
const lines = (count: number, word: string): string =>
  Array.from({ length: count }, (_, at) => `${word}${at}${x(100)}`).join("");

test.each([
  ["short values", "1", "22", [["1", "22"]]],
  ["an empty value", "", "a", [["", "a"]]],
  ["differences that are close", `a${x(70)}b`, `c${x(70)}d`, [[`a${x(70)}b`, `c${x(70)}d`]]],
  [
    "differences that are far apart, with other lengths",
    `a${x(5_000)}b`,
    `cc${x(5_000)}d`,
    [
      [`a${x(40)}`, `cc${x(40)}`],
      [`${x(40)}b`, `${x(40)}d`],
    ],
  ],
])("the preview has all of %s", (_, old, wanted, expected) => {
  const { places, isComplete } = changesOf(old, wanted);
  expect(places.map((parts) => parts.map(({ bytes }) => bytes))).toEqual(expected);
  expect(isComplete).toBe(true);
});

test.each([
  ["many differences", lines(5, "a"), lines(5, "b")],
  ["a long difference", x(500), "y".repeat(500)],
  ["a long addition", "a", `a${x(500)}`],
])("the preview says that it lacks a part of %s", (_, old, wanted) => {
  expect(changesOf(old, wanted).isComplete).toBe(false);
});
