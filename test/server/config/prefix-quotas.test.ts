import { expect, test } from "vitest";
import { parseConfig } from "../../../src/server/config/config.ts";
import { sharedSettings } from "../../../src/server/config/shared-settings.ts";
import { configOf } from "../member/lone-member.ts";

const quotasOf = (...values: string[]) => configOf(...values.map((value) => `--prefix-quota=${value}`)).prefixQuotas;

function quotasInFile(text: string) {
  const parsed = parseConfig(["--config-file=f.yml"], {}, () => text);
  return parsed.kind === "run" ? parsed.config.prefixQuotas : undefined;
}

const BOTH = [
  { prefix: "/a/", keys: 5_000, bytes: 100e6 },
  { prefix: "/b/", keys: Infinity, bytes: 2 ** 30 },
];

test("there is no quota by default", () => {
  expect(configOf().prefixQuotas).toEqual([]);
  expect(quotasOf("")).toEqual([]);
});

test("a list, repeated flags and a file give the same quotas", () => {
  expect(quotasOf("/b/=1GiB, /a/=100MB,/a/=5000keys,")).toEqual(BOTH);
  expect(quotasOf("/a/*=100 mb", "/b/ = 1Gi", "/a/=5000 keys", "/a/=100MB")).toEqual(BOTH);
  expect(quotasInFile("prefix-quota:\r\n  - /a/=100MB\r\n  - /a/=5000keys # pods\r\n  - /b/=1GiB\r\n")).toEqual(BOTH);
  expect(quotasInFile("prefix-quota: [/a/=100MB, /a/=5000keys]\nprefix-quota: /b/=1GiB\n")).toEqual(BOTH);
});

test("any bytes can be a prefix", () => {
  const prefixes = quotasOf("*=1GB,/a*=1key,/ü/=1key,/x\\x2c\\xff*=1key,/k=v/=1key").map(({ prefix }) => prefix);
  expect(prefixes).toEqual(["", "/a", "/k=v/", "/x,\xff", "/\xc3\xbc/"]);
});

test.each([
  ["/a/", "Write PREFIX=LIMIT, such as"],
  ["/a/:10MB", "Write PREFIX=LIMIT, such as"],
  ["/a/=", "needs a number and a unit"],
  ["/a/=5000", "needs a number and a unit"],
  ["/a/=5,000keys", "needs a number and a unit"],
  ["/a/=-1MB", "needs a number and a unit"],
  ["/a/=1.2.3MB", "not a size such as"],
  ["=1MB", "is empty"],
  ["/a=1MB", 'For a folder, write "/a/". If that is intended, write /a*.'],
  ["/*/events/=1MB", "no wildcards"],
  ["$TEAM/=1MB", "no variables"],
  ["//=1MB", "does not begin with //"],
  ['"/a/"=1MB', "no quotes"],
  ["/a/=1MB /b/=1MB", "Put a comma between"],
  ["/a/=1MB,/a/=2MB", "already has a limit of bytes"],
])("%s is refused", (value, why) => {
  expect(() => quotasOf(value)).toThrow(why);
});

test("a map or a misspelt key in the file is refused with the form to write", () => {
  expect(() => quotasInFile("prefix-quotas: /a/=1MB\n")).toThrow("write prefix-quota");
  expect(() => quotasInFile("prefix-quota:\n  /a/: 1MB\n")).toThrow("/a/=100MB,/a/=5000keys");
});

test("members compare the limits, however they are written", () => {
  const textOf = (value: string) => sharedSettings(configOf(`--prefix-quota=${value}`)).get("prefix-quota");
  expect(textOf("/b/=1KiB,/a/*=2keys")).toBe("/a/=2keys,/b/=1024B");
  expect(textOf("/a/=2 keys,/b/=1024B")).toBe("/a/=2keys,/b/=1024B");
});
