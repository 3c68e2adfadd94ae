/** Finds the name of a command among the words of a command line. Flags may stand before it, and between its two words. */
import { type Entry, loadCommand, type Program } from "./command.ts";
import type { Flag } from "./flags.ts";
import { clusterFlag, flagsOf, globalFlags } from "./shared-flags.ts";

export interface Found {
  /** Undefined if the words are only a group of commands, nothing, or an unknown name. */
  readonly entry?: Entry | undefined;
  readonly unknownName?: string;
  readonly group: string;
  /** The words without the name of the command. */
  readonly rest: readonly string[];
}

export const FLAGS_OF_GROUPS: readonly Flag[] = [clusterFlag, ...globalFlags];

export const firstWordsOf = (entries: readonly Entry[]): string[] => [
  ...new Set(entries.map(({ name }) => name.split(" ")[0] as string)),
  "help",
];

/**
 * Whether a flag has a value depends on the command: compare `--prefix get KEY` with `--prefix KEY make-mirror`. So a flag
 * first counts as a boolean if it is one for any command. If the command that this finds disagrees, etcdctl's rule applies,
 * by which only global flags can be booleans before the name.
 */
export async function findCommand(program: Program, catalog: readonly Entry[], words: readonly string[]) {
  const skipped: string[] = [];
  const find = (flags: readonly Flag[]): Found =>
    findWith(program, catalog, words, (word) => {
      skipped.push(word);
      return flags.some((flag) => flag.kind === "bool" && isSpelling(word, flag));
    });
  const found = find(FLAGS_OF_GROUPS);
  // The usual command line has only global flags before the name, so it needs no declarations of other commands.
  if (skipped.every((word) => FLAGS_OF_GROUPS.some((flag) => isSpelling(word, flag)))) return found;
  const commands = await Promise.all(catalog.map(loadCommand));
  const guess = find([...FLAGS_OF_GROUPS, ...commands.flatMap(({ flags = [] }) => flags)]);
  if (guess.entry !== undefined) {
    const checked = find(flagsOf(program, await loadCommand(guess.entry)));
    if (checked.entry === guess.entry) return checked;
  }
  return found.entry ? found : guess;
}

const isSpelling = (word: string, { name, short }: Flag): boolean => word === `--${name}` || word === `-${short}`;

type IsBoolean = (flagWord: string) => boolean;

function findWith(program: Program, catalog: readonly Entry[], words: readonly string[], isBoolean: IsBoolean): Found {
  const first = nameAt(words, isBoolean);
  if (first === undefined) return { group: "", rest: words };
  const typed = words[first] as string;
  const rest = words.toSpliced(first, 1);
  const group = firstWordsOf(catalog).includes(typed) ? typed : named(abbreviableIn(program, catalog), typed);
  if (group === undefined) return { unknownName: typed, group: "", rest };
  // Among other words, --help could become an argument or a value, and the command would run.
  if (group === "help") return { ...findWith(program, catalog, rest, isBoolean), rest: ["--help"] };
  const single = catalog.find(({ name }) => name === group);
  if (single !== undefined) return { entry: single, group, rest };
  const second = nameAt(rest, isBoolean);
  if (second === undefined) return { group, rest };
  const both = `${group} ${rest[second]}`;
  const names = catalog.map(({ name }) => name);
  const name = named(names, both);
  const entry = catalog.find((each) => each.name === name);
  return entry ? { entry, group, rest: rest.toSpliced(second, 1) } : { unknownName: both, group, rest };
}

/** Returns the position of the first word that is neither a flag nor the value of one. An unknown flag has a value. */
function nameAt(words: readonly string[], isBoolean: IsBoolean): number | undefined {
  for (let at = 0; at < words.length; at++) {
    const word = words[at] as string;
    if (word === "--") return undefined;
    if (!word.startsWith("-")) return at;
    if (word !== "--help" && word !== "-h" && /^(--[^=]+|-[^=])$/.test(word) && !isBoolean(word)) at++;
  }
  return undefined;
}

/** An abbreviation means the same to quorate as to etcdctl, so the further commands of quorate need their whole names. */
const abbreviableIn = (program: Program, catalog: readonly Entry[]): string[] =>
  firstWordsOf(catalog.filter(({ programs }) => program !== "quorate" || programs.includes("etcdctl")));

/** Several commands begin with these letters, but only one did in a release of etcdctl or Quorate. */
const ABBREVIATIONS: ReadonlyMap<string, string> = new Map([
  ["auth d", "auth disable"],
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
