/** Collects the settings of the command line and the environment. */

import { boolOf, ConfigError, splitOnce } from "./flag-values.ts";
import { kindOf, knownNames } from "./known-flags.ts";
import { spellingHint } from "./misspelling.ts";
import { PREFIX_QUOTA } from "./prefix-quotas.ts";
import type { Notes, Setting, Settings } from "./settings.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

/** Variables that do not set a flag, or not one that `readEnvironment` handles. */
const SPECIAL_VARIABLES: ReadonlySet<string> = new Set([
  "ETCD_UNSUPPORTED_ARCH",
  "ETCD_CONFIG_FILE",
  "ETCD_BIN",
  "ETCD_ROOT_PASSWORD",
]);

export function variableOf(flag: string): string {
  return `ETCD_${flag.toUpperCase().replaceAll("-", "_")}`;
}

/**
 * Parses by the rules of Go's flag package, which etcd uses. A boolean flag takes a value only after "=". The last value
 * of a flag counts, but those of --prefix-quota add up. `-h` and `--help` end the parsing, and set "help". The error for an unknown flag suggests
 * the nearest flag of a member, or the nearest of `otherNames`. Throws ConfigError.
 */
export function readCommandLine(argv: readonly string[], otherNames: readonly string[] = []): Settings {
  const given = new Map<string, Setting>();
  const words = [...argv];
  /** The previous word, if it is a boolean flag without a value. */
  let bareFlag: string | undefined;
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    if (word === "--") {
      if (words[0] !== undefined) throw strayWord(words[0], undefined);
      break;
    }
    if (word.length < 2 || !word.startsWith("-")) throw strayWord(word, bareFlag);
    const text = word.replace(/^--?/, "");
    if (/^[-=]/.test(text)) throw syntaxError(`bad flag syntax: ${word}`);
    const [name, attached] = splitOnce(text, "=");
    if (name === "h" || name === "help") return given.set("help", { name: "help", value: "true" });
    const kind = kindOf(name);
    if (kind === undefined) {
      const spellings = [...otherNames, ...knownNames, "help", "version"].map((known) => `--${known}`);
      throw syntaxError(`flag provided but not defined: -${name}${spellingHint(name, spellings)}`);
    }
    const isBool = kind === "bool" || kind === "anything";
    bareFlag = isBool && attached === undefined ? name : undefined;
    const value = attached ?? (isBool ? "true" : words.shift());
    if (value === undefined) throw syntaxError(`flag needs an argument: -${name}`);
    const earlier = name === PREFIX_QUOTA ? given.get(name) : undefined;
    given.set(name, { value: earlier ? `${earlier.value},${value}` : value, name });
  }
  return given;
}

/** A line about --help follows this error. */
export class CommandLineError extends ConfigError {}

function syntaxError(message: string): ConfigError {
  return new CommandLineError(message, 2);
}

function strayWord(word: string, bareFlag: string | undefined): ConfigError {
  if (word === "gateway" || word === "grpc-proxy") {
    return new ConfigError(
      `Quorate has no \`${word}\`: give clients the addresses of all members, or use a TCP proxy such as HAProxy`,
    );
  }
  const isValue = bareFlag !== undefined && (kindOf(bareFlag) !== "bool" || boolOf(word) !== undefined);
  const advice = isValue ? `: to set --${bareFlag}, write --${bareFlag}=${word}` : "";
  return new CommandLineError(`'${word}' is not a valid flag${advice}`);
}

/** As in etcd, it is an error to also set a flag on the command line. */
export function readEnvironment(env: Environment, commandLine: Settings, { warnings, ignored }: Notes): Settings {
  const given = new Map<string, Setting>();
  const variables = new Set<string>();
  for (const name of knownNames) {
    const source = variableOf(name);
    variables.add(source);
    const value = env[source];
    if (value === undefined || value === "" || SPECIAL_VARIABLES.has(source)) continue;
    if (commandLine.has(name)) {
      throw new ConfigError(
        `conflicting environment variable "${source}" is shadowed by corresponding command-line flag ` +
          `"--${name}" (either unset environment variable or disable flag)`,
      );
    }
    given.set(name, { value, name, source });
  }
  for (const [name, value = ""] of Object.entries(env)) {
    if (!name.startsWith("ETCD_") || value === "" || SPECIAL_VARIABLES.has(name) || variables.has(name)) continue;
    warnings.push(`unrecognized environment variable ${name}`);
    ignored.push({ path: [name.slice("ETCD_".length)], value, label: name, why: "no flag has this name" });
  }
  return given;
}

export function configFileOf(commandLine: Settings, env: Environment): string {
  return commandLine.get("config-file")?.value || (env["ETCD_CONFIG_FILE"] ?? "");
}
