import { describe, expect, test } from "vitest";
import { decodeText } from "../../src/platform/text-encoding.ts";

const text = "name: größe\nlog-level: debug\n";

function utf16(content: string, isBigEndian: boolean): Buffer {
  const bytes = Buffer.from(content, "utf16le");
  return isBigEndian ? bytes.swap16() : bytes;
}

describe("a text file", () => {
  test.each([
    ["UTF-8", Buffer.from(text)],
    ["UTF-8 with a byte-order mark", Buffer.from(`\ufeff${text}`)],
    ["UTF-16LE with a byte-order mark", utf16(`\ufeff${text}`, false)],
    ["UTF-16BE with a byte-order mark", utf16(`\ufeff${text}`, true)],
  ])("can be %s", (_, bytes) => {
    expect(decodeText(bytes)).toBe(text);
  });

  test("keeps a replacement character that it really has", () => {
    expect(decodeText(Buffer.from("a: \ufffd"))).toBe("a: \ufffd");
  });

  test.each([
    ["Latin-1", Buffer.from(`a: 1\r\n${text}`, "latin1"), "Line 2 is not valid UTF-8."],
    [
      "UTF-16 that lacks its last byte",
      utf16(`\ufeff${text}a`, false).subarray(0, -1),
      "Line 3 is not valid UTF-16LE.",
    ],
    ["UTF-16 with half of a pair", utf16("\ufeffa\n\ud800b", true), "Line 2 is not valid UTF-16BE."],
    ["UTF-16 without a mark", utf16("a: 1", false), "Line 1 has a zero byte, as in UTF-16 without a byte order mark."],
    ["UTF-32", Buffer.of(0xff, 0xfe, 0, 0, 0x61, 0, 0, 0), "Line 1 has a zero byte"],
  ])("in %s is refused with the line", (_, bytes, message) => {
    expect(() => decodeText(bytes)).toThrow(message);
  });
});
