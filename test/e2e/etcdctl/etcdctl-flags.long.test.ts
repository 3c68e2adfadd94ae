/** Compares the command lines of Quorate with those of each etcdctl and etcdutl. No command reaches a cluster. */
import { dirname, join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { catalogOf } from "../../../src/tools/cli/catalog.ts";
import { loadCommand } from "../../../src/tools/cli/command.ts";
import { findCommand } from "../../../src/tools/cli/find-command.ts";
import { type Flag, fallbackOf, parseFlags } from "../../../src/tools/cli/flags.ts";
import { flagsOf } from "../../../src/tools/cli/shared-flags.ts";
import { newerEtcdBinary, newestEtcdBinary, pathOf } from "../../support/etcdctl.ts";
import { failed, typed } from "../../tools/cli/terminal.ts";
import { commandsOf, type TheirCommand, type TheirFlag } from "./help-pages.ts";

// docs/compatibility.md has the reasons for these differences.
const MISSING = ["etcdutl backup", "etcdutl check v2store", "etcdutl migrate"];
const OTHER_DEFAULTS = ["initial-memory-map-size", "timeout"];
const FOR_FILES = ["snapshot status", "snapshot restore", "hashkv", "defrag"];
const OTHER_ABBREVIATIONS = /^(etcdctl do |etcdctl snapshot s$)/;

const VALUES: Readonly<Record<Flag["kind"], readonly string[]>> = {
  bool: ["true", "false", "1", "F"],
  // Values can look like commands and flags.
  text: ["version", "x", "", "help", "--hex", "--", "a=b"],
  list: ["a:1,b:2"],
  number: ["7", "0x1f", "1_000"],
  duration: ["1m30s", ".5s", "0"],
};

function* spellingsOf(
  { name, short, kind }: TheirFlag,
  values: readonly string[],
): Generator<readonly [words: string[], value: string]> {
  for (const word of short === undefined ? [`--${name}`] : [`--${name}`, `-${short}`]) {
    if (kind === "bool") yield [[word], "true"];
    for (const value of values) {
      yield [[`${word}=${value}`], value];
      if (kind !== "bool") yield [[word, value], value];
      if (kind !== "bool" && word.length === 2 && value !== "") yield [[word + value], value];
    }
  }
}

const programs = Object.entries({ "3.5": pathOf("etcdctl"), "3.6": newerEtcdBinary, "3.7": newestEtcdBinary }).flatMap(
  ([version, neighbor]) =>
    (["etcdctl", "etcdutl"] as const).map((program) => [program, version, join(dirname(neighbor), program)] as const),
);

describe.each(programs)("%s %s", (program, _, binary) => {
  const find = (words: readonly string[]) => findCommand(program, catalogOf(program), words);
  let all: readonly TheirCommand[];
  let offered: readonly TheirCommand[];
  beforeAll(() => {
    all = commandsOf(binary);
    offered = all.filter(({ path }) => !MISSING.includes([program, ...path].join(" ")));
    expect(offered.length).toBeGreaterThan(program === "etcdctl" ? 45 : 3);
    for (const { flags } of all) expect(flags.map(({ name }) => name)).toContain("write-out");
  });

  /** Returns the command, its arguments, and the value of one flag. */
  async function meaningOf(words: readonly string[], flag: string): Promise<string> {
    const { entry, rest } = await find(words);
    if (entry === undefined) return "no command";
    const command = await loadCommand(entry);
    try {
      const parsed = parseFlags(flagsOf(program, command), rest);
      return `${command.name}(${parsed?.args}) ${parsed?.flags.text(flag)}`;
    } catch (error) {
      return String(error);
    }
  }

  test("each flag has its value in each position and spelling", async () => {
    const wrong: string[] = [];
    const seen = new Set<string>();
    for (const { path, flags } of offered) {
      const plain = [...path, "ARG"];
      for (const flag of flags) {
        // The first command that has a flag gets all its values, and the others get one.
        const id = `${flag.name} ${flag.kind}`;
        const values = VALUES[flag.kind].slice(0, seen.has(id) ? 1 : undefined);
        seen.add(id);
        for (const [spelled, value] of spellingsOf(flag, values)) {
          for (let at = 0; at <= plain.length; at++) {
            const words = plain.toSpliced(at, 0, ...spelled);
            const meaning = await meaningOf(words, flag.name);
            if (meaning !== `${path.join(" ")}(ARG) ${value}`) wrong.push(`${words.join(" ")}: ${meaning}`);
          }
        }
      }
    }
    expect(wrong).toEqual([]);
  });

  test("each flag that is left out has the same default", async () => {
    for (const { path, flags } of offered) {
      for (const { name, kind, fallback } of flags.filter(({ name }) => !OTHER_DEFAULTS.includes(name))) {
        const value = fallback ?? fallbackOf({ name, kind, help: "" });
        expect.soft(await meaningOf(path, name), name).toBe(`${path.join(" ")}() ${value}`);
      }
    }
  });

  test("each abbreviation names the same command", async () => {
    for (const { path } of offered) {
      for (const [at, word] of path.entries()) {
        const siblings = all.filter((other) => at === 0 || other.path[0] === path[0]).map((other) => other.path[at]);
        const rivals = [...siblings, ...(at === 0 ? ["help"] : [])].filter((other) => other !== word);
        for (let length = 1; length < word.length; length++) {
          const short = word.slice(0, length);
          const line = [program, ...path.with(at, short)].join(" ");
          if (rivals.some((other) => other?.startsWith(short)) || OTHER_ABBREVIATIONS.test(line)) continue;
          expect.soft((await find(path.with(at, short))).entry?.name, line).toBe(path.join(" "));
        }
      }
    }
  });

  test("the commands for files begin their work without flags, and with each flag", async () => {
    const interruption = (): never => {
      throw new Error("begun");
    };
    for (const { path, flags } of offered) {
      // The defrag of etcdctl is for running members.
      if (!FOR_FILES.includes(path.join(" ")) || `${program} ${path}` === "etcdctl defrag") continue;
      const source = path[0] === "defrag" ? "--data-dir=none" : "none";
      const words = flags.map(
        ({ name, kind, fallback }) => `--${name}=${fallback ?? fallbackOf({ name, kind, help: "" })}`,
      );
      for (const given of [[], ...words.map((word) => [word])]) {
        const line = [...given, ...path, source];
        expect.soft(await typed(line, { interruption }, program), line.join(" ")).toEqual(failed("begun"));
      }
    }
  });
});

test.each(MISSING)("%s names its replacement", async (command) => {
  const [program, ...path] = command.split(" ");
  const err = expect.stringMatching(/`(etcdctl|quorate) .*`/);
  expect(await typed([...path, "--data-dir=none"], {}, program)).toEqual({ code: 1, out: "", err });
});
