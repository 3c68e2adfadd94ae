/** Parses command lines like etcdctl: flags may stand anywhere, and `--` ends them. */
import { boolOf, parseDurationMs } from "../../server/config/flag-values.ts";
import { spellingHint } from "../../server/config/misspelling.ts";
import { messageOf, UsageError } from "./failure.ts";
import { inDecimal, parseInt64, quotedText } from "./terminal/go-text.ts";

export interface Flag {
  readonly name: string;
  readonly short?: string;
  /** Another name on the command line. */
  readonly alias?: string;
  /** The values of a list are separated by commas, and each may be in double quotes. */
  readonly kind: "bool" | "text" | "number" | "duration" | "list";
  readonly fallback?: string;
  readonly help: string;
  /** Like a global flag, this flag of a command can also be set in the environment. */
  readonly hasVariable?: true;
  /** An empty value is refused, because a script's empty variable must not choose the default. */
  readonly needsValue?: true;
}

export const flag = (name: string, help: string, kind: Flag["kind"] = "bool", fallback?: string): Flag =>
  fallback === undefined ? { name, help, kind } : { name, help, kind, fallback };

export const valueFlag = (name: string, help: string): Flag => ({ name, help, kind: "text", needsValue: true });

const DEFAULTS: Readonly<Record<Flag["kind"], string>> = {
  bool: "false",
  text: "",
  number: "0",
  duration: "0",
  list: "",
};

export const fallbackOf = ({ kind, fallback }: Flag): string => fallback ?? DEFAULTS[kind];

/** Also reads Go's rarer forms, such as ".5s", "1.s" and "+1s". A negative duration counts as 0. */
function durationMs(name: string, text: string): number {
  const usual = text
    .replace(/^[+-]/, "")
    .replace(/(?<!\d)\.(?=\d)/g, "0.")
    .replace(/(?<=\d)\.(?!\d)/g, ".0")
    .replaceAll("\u03bcs", "us");
  const ms = parseDurationMs({ name }, usual);
  return text.startsWith("-") ? 0 : ms;
}

/** The values of the flags of one command. The methods throw if the command has no such flag. */
export class Flags {
  readonly #flags: ReadonlyMap<string, Flag>;
  readonly #given = new Map<string, string>();
  readonly #fromVariables = new Set<string>();

  constructor(flags: readonly Flag[]) {
    this.#flags = new Map(flags.map((flag) => [flag.name, flag]));
  }

  /** The values that the command line or the environment has set. */
  get given(): ReadonlyMap<string, string> {
    return this.#given;
  }

  /** Returns those of these flags that are given, with their values. */
  givenOf(names: readonly string[]): Record<string, string> {
    return Object.fromEntries([...this.#given].filter(([name]) => names.includes(name)));
  }

  set(name: string, value: string): void {
    const before = this.#flagOf(name).kind === "list" ? this.#given.get(name) : undefined;
    this.#given.set(name, before === undefined ? value : `${before},${value}`);
  }

  setFromVariable(name: string, value: string): void {
    this.set(name, value);
    this.#fromVariables.add(name);
  }

  /** Whether the command line has the flag. */
  isTyped(name: string): boolean {
    return this.isGiven(name) && !this.#fromVariables.has(name);
  }

  /** Whether the command has such a flag. */
  has(name: string): boolean {
    return this.#flags.has(name);
  }

  isGiven(name: string): boolean {
    return this.#given.has(name);
  }

  text(name: string): string {
    return this.#given.get(name) ?? fallbackOf(this.#flagOf(name));
  }

  bool(name: string): boolean {
    return boolOf(this.text(name)) === true;
  }

  number(name: string): bigint {
    return parseInt64(inDecimal(this.text(name)));
  }

  milliseconds(name: string): number {
    return durationMs(name, this.text(name));
  }

  list(name: string): string[] {
    const text = this.text(name);
    return text === "" ? [] : text.split(",").map((part) => part.trim().replace(/^"(.*)"$/, "$1"));
  }

  #flagOf(name: string): Flag {
    const flag = this.#flags.get(name);
    if (flag === undefined) throw new Error(`this command has no flag --${name}`);
    return flag;
  }
}

export function wholeNumber(name: string, text: string): number {
  const digits = inDecimal(text);
  if (/^\+?\d+$/.test(digits) && Number.isSafeInteger(Number(digits))) return Number(digits);
  throw new Error(`invalid argument "${text}" for "--${name}" flag: not a whole number from 0 to 2^53 - 1`);
}

export interface ParsedWords {
  readonly flags: Flags;
  /** The words that are no flags. */
  readonly args: readonly string[];
  /** How many of them are before `--`. Undefined if there is no `--`. */
  readonly beforeDashes: number | undefined;
}

/** A member also takes `-help`. */
export const isHelpFlag = (word: string): boolean => /^--?h(elp)?$/.test(word);

interface Syntax {
  /** All words except the known flags become arguments, for another parser. */
  readonly keepsOthers?: boolean;
  /** A value that looks like a flag needs "=". So `--dir $EMPTY --systemd` is an error, whereas etcdctl would run it. */
  readonly isStrict?: boolean;
  /**
   * The position of the argument that names a program to run. With `isStrict`, all later words belong to that program. Without it,
   * flags may still follow, as in scripts for etcdctl.
   */
  readonly programAt?: number | undefined;
}

/** Returns undefined if the words ask for help. Throws UsageError. */
export function parseFlags(
  known: readonly Flag[],
  words: readonly string[],
  { keepsOthers = false, isStrict = false, programAt = Number.POSITIVE_INFINITY }: Syntax = {},
): ParsedWords | undefined {
  const flags = new Flags(known);
  const args: string[] = [];
  for (let at = 0; at < words.length; at++) {
    const word = words[at] as string;
    const hasProgram = args.length > programAt;
    if (hasProgram && isStrict) return { flags, args: [...args, ...words.slice(at)], beforeDashes: undefined };
    if (keepsOthers && !known.some(({ name }) => word.split("=")[0] === `--${name}`)) {
      if (isHelpFlag(word)) return undefined;
      args.push(word);
      continue;
    }
    if (word === "--") {
      return { flags, args: [...args, ...words.slice(at + 1)], beforeDashes: args.length };
    }
    if (!word.startsWith("-") || word === "-") {
      args.push(word);
      continue;
    }
    if (word === "-h" || word === "--help") {
      if (hasProgram) throw new UsageError(`${word} follows the program. Put -- before a program that has flags`);
      return undefined;
    }
    for (const { flag, value } of flagsIn(known, word)) {
      const text = value ?? words[++at];
      const missing = `flag needs an argument: ${word.startsWith("--") ? word : `'${flag.short}' in ${word}`}`;
      if (text === undefined) throw new UsageError(missing);
      if (isStrict && value === undefined && /^-\D/.test(text))
        throw new UsageError(`${missing}. If its value begins with "-", write --${flag.name}=VALUE`);
      checkValue(flag, text);
      flags.set(flag.name, text);
    }
  }
  return { flags, args, beforeDashes: undefined };
}

interface FlagInWord {
  readonly flag: Flag;
  /** Without a value, the next word is the value. */
  readonly value: string | undefined;
}

/** A word has several flags if they are short, as in `-it`. */
function* flagsIn(known: readonly Flag[], word: string): Generator<FlagInWord> {
  const long = /^--([^=]+)(?:=([\s\S]*))?$/.exec(word);
  if (long !== null) {
    const [, name = "", value] = long;
    if (name === "help" && boolOf(value ?? "") === false) return;
    if (name === "help") throw new UsageError(`--help takes no value. ${DASHES_HINT}`);
    const flag = known.find((flag) => flag.name === name || flag.alias === name);
    if (flag === undefined) throw unknownFlag(`unknown flag: --${name}`, name, known);
    return yield { flag, value: value ?? (flag.kind === "bool" ? "true" : undefined) };
  }
  for (let at = 1; at < word.length; at++) {
    const char = word[at] as string;
    const flag = known.find(({ short }) => short === char);
    if (flag === undefined) throw unknownFlag(`unknown shorthand flag: '${char}' in ${word}`, word, known);
    const rest = word.slice(at + 1);
    if (rest.startsWith("=")) return yield { flag, value: rest.slice(1) };
    if (flag.kind !== "bool") return yield { flag, value: rest === "" ? undefined : rest };
    yield { flag, value: "true" };
  }
}

const DASHES_HINT = 'Put -- before an argument that begins with "-".';

function unknownFlag(message: string, written: string, known: readonly Flag[]): UsageError {
  const names = known.flatMap(({ name, alias }) => (alias === undefined ? [name] : [name, alias]));
  const spellings = [...names, "help"].map((name) => `--${name}`);
  const hint = /\s/.test(written) ? `\n${DASHES_HINT}` : spellingHint(written.split("=")[0] as string, spellings);
  return new UsageError(message + hint);
}

export const variableOf = ({ name }: Pick<Flag, "name">): string =>
  `ETCDCTL_${name.toUpperCase().replaceAll("-", "_")}`;

/** The command line has precedence. */
export function readEnvironment(flags: Flags, inherited: readonly Flag[]): void {
  for (const flag of inherited) {
    const value = process.env[variableOf(flag)];
    if (value === undefined || value === "" || flags.isGiven(flag.name)) continue;
    checkValue(flag, value);
    flags.setFromVariable(flag.name, value);
  }
}

/** Throws UsageError if the flag cannot have this value. */
function checkValue(flag: Flag, value: string): void {
  const why = flag.needsValue && value.trim() === "" ? "give a value, or leave the flag out" : wrongValue(flag, value);
  if (why === undefined) return;
  const shown = flag.short === undefined ? `--${flag.name}` : `-${flag.short}, --${flag.name}`;
  throw new UsageError(`invalid argument ${quotedText(value)} for "${shown}" flag: ${why}`);
}

function wrongValue({ name, kind }: Flag, value: string): string | undefined {
  if (kind === "bool" && boolOf(value) === undefined) {
    return `strconv.ParseBool: parsing ${quotedText(value)}: invalid syntax`;
  }
  try {
    if (kind === "number") parseInt64(inDecimal(value));
    if (kind === "duration") durationMs(name, value);
    return undefined;
  } catch (error) {
    return kind === "duration" ? `time: invalid duration ${quotedText(value)}` : messageOf(error);
  }
}
