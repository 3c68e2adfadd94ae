import { describe, expect, test, vi } from "vitest";
import { splitOptions } from "../../../src/server/config/peer-options.ts";
import { readCommandLine } from "../../../src/server/config/sources.ts";
import { ownCommandsOf, TASKS } from "../../../src/tools/cli/etcdctl/catalog.ts";
import { commands } from "../../../src/tools/cli/etcdctl/commands.ts";
import { parseFlags } from "../../../src/tools/cli/etcdctl/flags.ts";
import { globalFlags, groupFlagsOf } from "../../../src/tools/cli/etcdctl/global-flags.ts";
import { subcommandOf, subcommands } from "../../../src/tools/cli/subcommands.ts";
import { failed, typed } from "./terminal.ts";

// The examples must not run. Each command ends after its parser: either here, or at its call of `interruption`.
vi.mock(import("../../../src/tools/cli/command-line.ts"), async (load) => {
  const real = await load();
  const ownCommand: typeof real.ownCommand = (usage, parse) =>
    real.ownCommand(usage, parse, async (_, { err }) => {
      err("Error: parsed\n");
      return 1;
    });
  return { ...real, ownCommand };
});
const interruption = (): never => {
  throw new Error("parsed");
};

const OF_MEMBERS = ["heal", "force-new-cluster", "set-voters"];
const names = [...commands, ...ownCommandsOf("quorate")].map(({ name }) => name);
const listedIn = (text: string) => [...text.matchAll(/^ {2}(\S+(?: \S+)?) {2}/gm)].map(([, name = ""]) => name).sort();

test("one list has each command once", async () => {
  const help = await typed(["help"]);
  expect(listedIn(help.out)).toEqual(names.toSorted());
  expect(Object.values(TASKS).flatMap(Object.keys).sort()).toEqual(names.toSorted());
  expect(names.map((name) => name.split(" ")[0])).toEqual(
    expect.arrayContaining([...subcommands.keys(), ...OF_MEMBERS]),
  );
  expect(help.out.split("\n").filter(({ length }) => length > 80)).toEqual([]);
  for (const words of [
    ["help", "help"],
    ["--hex", "help"],
  ])
    expect(await typed(words)).toEqual(help);
});

test("in a pipe, --help also has the flags of a member, which scripts search for", async () => {
  const out = `${(await typed(["help"])).out}\n${(await typed(["help", "flags"])).out}`;
  for (const flag of ["--help", "-h"]) expect(await typed([flag])).toEqual({ code: 0, err: "", out });
});

test("etcdctl lists only its own commands", async () => {
  expect(listedIn((await typed(["--help"], {}, "etcdctl")).out)).toEqual(commands.map(({ name }) => name).sort());
});

test("the flags of a member have their own help", async () => {
  const { out } = await typed(["help", "flags"]);
  expect(out).toContain("\n  --initial-cluster-token ");
  expect(out.split("\n").filter(({ length }) => length > 80)).toEqual([]);
  expect(await subcommandOf("etcd", ["--help"])).toBeUndefined();
  expect(await subcommandOf("quorate", ["--help", "--name", "x"])).toBeUndefined();
});

test("help never runs the command", async () => {
  expect(await typed(["help", "version", "--"])).toEqual(await typed(["version", "--help"]));
});

describe.each(names)("%s", (name) => {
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
    const command = commands.find((each) => each.name === name);
    for (const example of examples) {
      const words = [...example.matchAll(/(["'])(.*?)\1|\S+/g)].map(([word, , quoted]) => quoted ?? word).slice(1);
      const rest = words.slice(path.length);
      if (OF_MEMBERS.includes(name)) expect(readCommandLine(splitOptions(name, rest).flags).size).toBeGreaterThan(0);
      else if (command === undefined || "loadLocal" in command) {
        expect(await typed(words, { interruption }), example).toEqual(failed("parsed"));
      } else {
        const parsed = parseFlags([...(command.flags ?? []), ...groupFlagsOf(name), ...globalFlags], rest);
        const given = parsed?.beforeDashes ?? parsed?.args.length;
        const count = (text: string): number => text.match(/\S+/g)?.length ?? 0;
        expect(given, example).toBeGreaterThanOrEqual(count(command.args.replace(/\[.*?\]/g, "")));
        expect(given, example).toBeLessThanOrEqual(count(command.args));
      }
    }
  });
});
