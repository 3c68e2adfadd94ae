import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { recoverAdvice } from "../../../src/tools/cli/access/audit/recover-advice.ts";
import type { AuditQuery, StoredLine } from "../../../src/tools/cli/access/audit/search.ts";

const LINE = { time: "", member: "m", operation: "Txn", revision: 8 };
const commandOf = (key: string, ...lines: Partial<StoredLine>[]) =>
  recoverAdvice(
    lines.map((line) => ({ ...LINE, ...line })),
    { key, isPrefix: true } as AuditQuery,
  )[1];

test.each([
  [["/a/1", "/a/2"], "/a/"],
  [["a", "b"], ""],
  [["/ä", "/ö"], "/"],
  [["/a\\x00b"], "/a"],
  [["/a\nb"], "/a"],
  [["-ä '$(echo a)' `echo b` \"*\" !;"], "-ä '$(echo a)' `echo b` \"*\" !;"],
])("a shell gets the prefix of %j as one word", (deleted, prefix) => {
  const words = execFileSync("sh", ["-c", `printf '%s\\n' ${commandOf("", { deleted })}`], { encoding: "utf8" });
  expect(words.split("\n").slice(3, -1)).toEqual([
    prefix === "" ? "--all" : `--prefix=${prefix}`,
    ...(prefix === "/a" ? ["--any-prefix"] : []),
    "--to-revision=7",
    "--only-deleted",
  ]);
});

test("the command is for the latest deletion of the keys in question", () => {
  const lines = [{ deleted: ["a1"] }, { deleted: ["a2"], revision: 9 }, { deleted: ["b"], put: ["a3"], revision: 10 }];
  expect(commandOf("a", ...lines)).toContain("--prefix=a2 --any-prefix --to-revision=8 ");
  expect(commandOf("a3", ...lines)).toBeUndefined();
  const many = { deleted: ["k1"], moreDeleted: { count: 8, first: "k2", last: "k9" } };
  expect(commandOf("", many)).toContain("--prefix=k ");
  expect(commandOf("k5", many)).toContain("--prefix=k ");
  expect(commandOf("", { deleted: ["a"], operation: "LeaseExpire" })).toMatch(/ --without-lease$/);
});

test("a search for one key gives the command for its whole deletion, and says how far that reaches", () => {
  const adviceFor = (...deleted: string[]) =>
    recoverAdvice([{ ...LINE, deleted }], { key: "/config/db", isPrefix: false } as AuditQuery).join("\n");
  expect(adviceFor("/config/db", "/config/theme", "/config/zone")).toMatch(/--prefix=\/config\/ .*deleted 3 keys/s);
  expect(adviceFor("/config/db", "other")).toMatch(/--all .*every later deletion/s);
});
