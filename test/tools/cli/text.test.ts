import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import {
  arrayOf,
  bytesOf,
  csvCell,
  piecesOf,
  shellWord,
  textOf,
  visible,
} from "../../../src/tools/cli/terminal/text.ts";

test.each([
  ["<b>é 漢 שלום</b>", "<b>é 漢 שלום</b>"],
  ["a\nb\tc\x1b[2J\x7f\x85", "a\\nb\\tc\\x1b[2J\\x7f\\u{0085}"],
  ["\ufeffa\u202eb\u200b\u2028", "\\u{feff}a\\u{202e}b\\u{200b}\\u{2028}"],
  ["👩‍💻 a\u200db", "👩‍💻 a\\u{200d}b"],
])("%j is shown as %s", (text, shown) => {
  expect(visible(bytesOf(text))).toBe(shown);
  expect(textOf(bytesOf(text))).toBe(text);
});

test("bytes that are no UTF-8 are marked one by one, unlike text that looks like their escapes", () => {
  expect(visible("a\xff\xc3(\xed\xa0\x80\xc0\xaf")).toBe("a\\xff\\xc3(\\xed\\xa0\\x80\\xc0\\xaf");
  expect(piecesOf("\\xff\xff").map(({ isEscape }) => isEscape)).toEqual([false, true]);
  expect(textOf("a\xff")).toBeUndefined();
  expect(textOf(bytesOf("\ufffd"))).toBe("\ufffd");
});

test("a line of a megabyte stays complete", () => {
  const line = "é".repeat(500_000);
  expect(visible(bytesOf(line), 1_000_000)).toBe(line);
});

const printed = (word: string) => spawnSync("bash", ["--norc", "-c", `printf %s ${word}`]);

test("a shell gets exactly the bytes of a word", () => {
  const all = String.fromCharCode(...Array.from({ length: 255 }, (_, code) => code + 1));
  for (const bytes of [
    "",
    "/a-b",
    "=ls",
    "~",
    "a b",
    "it's",
    "$(echo x) `echo y` $HOME *",
    "a\\",
    "\n'\\",
    bytesOf("é\u202e"),
    all,
  ]) {
    expect(shellWord(bytes)).not.toMatch(/[\p{Cc}\p{Cf}]/u);
    expect(printed(shellWord(bytes)).stdout).toEqual(Buffer.from(arrayOf(bytes)));
  }
});

test("a shell refuses a word with a zero byte, instead of cutting it", () => {
  const { status, stdout } = printed(shellWord("a\0b"));
  expect([status === 0, String(stdout)]).toEqual([false, ""]);
});

test("a spreadsheet gets no formula", () => {
  expect(["=1+1", " +1", "-1", "@a", "\tx", 'a,"b"\n=c'].map(csvCell)).toEqual([
    `"'=1+1"`,
    `"' +1"`,
    `"'-1"`,
    `"'@a"`,
    `"'\tx"`,
    `"a,""b""\n=c"`,
  ]);
});
