import { describe, expect, test } from "vitest";
import { readCommandLine } from "../../../src/server/config/sources.ts";
import { catalogOf } from "../../../src/tools/cli/catalog.ts";
import { loadCommand } from "../../../src/tools/cli/command.ts";
import type { ParsedWords } from "../../../src/tools/cli/flags.ts";
import { subcommandOf } from "../../../src/tools/cli/program.ts";
import { parseFor } from "../../../src/tools/cli/shared-flags.ts";
import { typed } from "./terminal.ts";

const catalog = catalogOf("quorate");
const names = catalog.map(({ name }) => name);
const rowsIn = (text: string) =>
  [...text.matchAll(/^ {2}(\S+(?: \S+)?) {2,}(.*)/gm)].map(([, name = "", beside = ""]) => ({ name, beside }));
const listedIn = (text: string) =>
  rowsIn(text)
    .map(({ name }) => name)
    .sort();

test("one list has each command once", async () => {
  const help = await typed(["help"]);
  const listed = rowsIn(help.out).flatMap(({ name, beside }) =>
    name.endsWith(" ...") ? beside.split(", ").map((second) => name.replace("...", second)) : name,
  );
  expect(listed.sort()).toEqual(names.toSorted());
  expect(new Set(names).size).toBe(names.length);
  expect(help.out.split("\n").filter(({ length }) => length > 80)).toEqual([]);
  for (const words of [
    ["help", "help"],
    ["--hex", "help"],
  ])
    expect(await typed(words)).toEqual(help);
});

test("--help has at most 70 lines, and says where the flags of a member are", async () => {
  const help = await typed(["--help"]);
  for (const word of ["help", "-h"]) expect(await typed([word])).toEqual(help);
  expect(help.out.trimEnd().split("\n").length).toBeLessThanOrEqual(70);
  expect(help.out).toContain("Run 'quorate help flags' for the flags that start a member.");
});

test.each(names.filter((name) => name.includes(" ")))("the help of its group describes %s", async (name) => {
  const [group = ""] = name.split(" ");
  expect(await typed([group, "--help"])).toMatchObject({ code: 0, out: expect.stringContaining(`\n  ${name} `) });
});

test("etcdctl lists only its own commands", async () => {
  expect(listedIn((await typed(["--help"], {}, "etcdctl")).out)).toEqual(
    catalogOf("etcdctl")
      .map(({ name }) => name)
      .sort(),
  );
});

test("the flags of a member have their own help", async () => {
  const { out } = await typed(["help", "flags"]);
  expect(out).toContain("\n  --initial-cluster-token ");
  expect(out.split("\n").filter(({ length }) => length > 80)).toEqual([]);
  expect(subcommandOf("etcd", ["--help"])).toBeUndefined();
  expect(subcommandOf("quorate", ["--help", "--name", "x"])).toBeUndefined();
});

test("help never runs the command", async () => {
  expect(await typed(["help", "version", "--"])).toEqual(await typed(["version", "--help"]));
});

describe.each(catalog)("$name", (entry) => {
  const { name } = entry;
  const path = name.split(" ");

  test("has one help text", async () => {
    const help = await typed(["help", ...path]);
    expect(help).toMatchObject({ code: 0, err: "", out: expect.stringMatching(/^Usage: quorate [a-z]/) });
    for (const words of [
      [...path, "--help"],
      [...path, "-h"],
      ["--help", ...path],
    ])
      expect(await typed(words)).toEqual(help);
  });

  test("has examples that its parser accepts", async () => {
    const { out } = await typed(["help", ...path]);
    const examples = out.split("\n").filter((line) => `${line} `.startsWith(`    quorate ${name} `));
    expect(examples).not.toEqual([]);
    const command = await loadCommand(entry);
    const usage = (command.args ?? "").replace(/--\S+ [A-Z]\S*/g, "");
    const count = (text: string): number => text.match(/\S+/g)?.length ?? 0;
    for (const example of examples) {
      const words = [...example.matchAll(/(["'])(.*?)\1|\S+/g)].map(([word, , quoted]) => quoted ?? word);
      const parsed = parseFor("quorate", command, words.slice(1 + path.length));
      const { args, beforeDashes: given = args.length } = parsed as ParsedWords;
      if (command.takesMemberFlags) {
        expect(readCommandLine(args).size).toBeGreaterThan(0);
        continue;
      }
      expect(given, example).toBeGreaterThanOrEqual(count(usage.replace(/(?<!\S)\[.*/, "")));
      if (!usage.includes("...")) expect(given, example).toBeLessThanOrEqual(count(usage));
    }
  });
});
