/** Finds the name of a command among the words of a command line. Flags may stand before it, and between its two words. */
import type { Command } from "./command.ts";
import type { Flag } from "./flags.ts";
import { clusterFlag, flagsOf, globalFlags } from "./global-flags.ts";

export interface Found {
  /** Undefined if the words are only a group of commands, nothing, or an unknown name. */
  readonly command?: Command;
  readonly unknownName?: string;
  readonly group: string;
  /** The words without the name of the command. */
  readonly rest: readonly string[];
}

export const FLAGS_OF_GROUPS: readonly Flag[] = [clusterFlag, ...globalFlags];

/**
 * Whether a flag has a value depends on the command: compare `--prefix get KEY` with `--prefix KEY make-mirror`. So a flag
 * first counts as a boolean if it is one for any command. If the command that this finds disagrees, etcdctl's rule applies,
 * by which only global flags can be booleans before the name.
 */
export function findCommand(commands: readonly Command[], words: readonly string[]): Found {
  const guess = findWith([...FLAGS_OF_GROUPS, ...commands.flatMap(({ flags = [] }) => flags)], commands, words);
  if (guess.command !== undefined) {
    const checked = findWith(flagsOf(guess.command), commands, words);
    if (checked.command === guess.command) return checked;
  }
  const found = findWith(FLAGS_OF_GROUPS, commands, words);
  return found.command ? found : guess;
}

function findWith(flags: readonly Flag[], commands: readonly Command[], words: readonly string[]): Found {
  const first = nameAt(flags, words);
  if (first === undefined) return { group: "", rest: words };
  const typed = words[first] as string;
  const rest = words.toSpliced(first, 1);
  const group = named([...new Set(commands.map(({ name }) => name.split(" ")[0] as string)), "help"], typed);
  if (group === undefined) return { unknownName: typed, group: "", rest };
  // Among other words, --help could become an argument or a value, and the command would run.
  if (group === "help") return { ...findWith(flags, commands, rest), rest: ["--help"] };
  const single = commands.find(({ name }) => name === group);
  if (single !== undefined) return { command: single, group, rest };
  const second = nameAt(flags, rest);
  if (second === undefined) return { group, rest };
  const both = `${group} ${rest[second]}`;
  const names = commands.map(({ name }) => name);
  const name = named(names, both);
  const command = commands.find((each) => each.name === name);
  return command ? { command, group, rest: rest.toSpliced(second, 1) } : { unknownName: both, group, rest };
}

/** Returns the position of the first word that is neither a flag nor the value of one. An unknown flag has a value. */
function nameAt(flags: readonly Flag[], words: readonly string[]): number | undefined {
  const isBoolean = (word: string): boolean =>
    word === "--help" ||
    word === "-h" ||
    flags.some(({ name, short, kind }) => kind === "bool" && (word === `--${name}` || word === `-${short}`));
  for (let at = 0; at < words.length; at++) {
    const word = words[at] as string;
    if (word === "--") return undefined;
    if (!word.startsWith("-")) return at;
    if (/^(--[^=]+|-[^=])$/.test(word) && !isBoolean(word)) at++;
  }
  return undefined;
}

/** Several commands begin with these letters, but only one did in a release of etcdctl or Quorate. */
const ABBREVIATIONS: ReadonlyMap<string, string> = new Map([
  ["co", "compaction"],
  ["com", "compaction"],
  ["comp", "compaction"],
  ["do", "doctor"],
  ["h", "hashkv"],
  ["r", "role"],
  ["s", "snapshot"],
  ["t", "txn"],
]);

function named(names: readonly string[], typed: string): string | undefined {
  if (names.includes(typed)) return typed;
  const meant = ABBREVIATIONS.get(typed);
  if (meant !== undefined && names.includes(meant)) return meant;
  const matches = names.filter((name) => name.startsWith(typed));
  return matches.length === 1 ? matches[0] : undefined;
}
