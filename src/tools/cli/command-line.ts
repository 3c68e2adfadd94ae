/** What the subcommands for the data of members share: the parsing of flags, and the reporting of errors. */
import { type Config, parseConfig } from "../../server/config/config.ts";
import { ConfigError } from "../../server/config/flag-values.ts";
import type { Environment } from "../../server/config/sources.ts";
import { messageOf } from "./etcdctl/failure.ts";
import { inDecimal } from "./etcdctl/go-text.ts";
import type { Run, SubcommandDeps, Terminal } from "./subcommand.ts";

/** Options of `parseArgs`. */
export const TEXT = { type: "string" } as const;
export const HELP = { type: "boolean", short: "h" } as const;

/** An invalid command line. The exit code is that of etcdutl. */
export class UsageError extends Error {
  override readonly name = "UsageError";
  readonly exitCode: 1 | 4 | 128;
  constructor(message: string, exitCode: 1 | 4 | 128 = 1) {
    super(message);
    this.exitCode = exitCode;
  }
}

/** Returns a subcommand that prints errors, and exits with their codes, as etcdutl does. */
export function etcdutlCommand(run: (words: readonly string[], deps: SubcommandDeps) => Promise<void>): Run {
  return async (words, deps) => {
    try {
      await run(words, deps);
      return 0;
    } catch (error) {
      deps.err(`Error: ${messageOf(error)}\n`);
      return error instanceof UsageError || error instanceof ConfigError ? error.exitCode : 1;
    }
  };
}

/** Returns a subcommand that etcdutl does not have. If `parse` throws, it prints the usage and exits with 2. */
export function ownCommand<Parsed, Deps extends Terminal = SubcommandDeps>(
  usage: string,
  parse: (args: string[]) => Parsed | "help",
  run: (parsed: Parsed, deps: Deps) => Promise<number>,
): Run<Deps> {
  return async (words, deps) => {
    let parsed: Parsed | "help";
    try {
      parsed = parse([...words]);
    } catch (error) {
      deps.err(`${messageOf(error)}\n\n${usage}`);
      return 2;
    }
    if (parsed !== "help") return await run(parsed, deps);
    deps.out(usage);
    return 0;
  };
}

/** Returns the configuration of a member with these flags, without the environment of this process. Throws ConfigError. */
export function configOf(flags: Readonly<Record<string, string>>, env: Environment = {}): Config {
  const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const parsed = parseConfig(words, env, () => "");
  if (parsed.kind !== "run") throw new ConfigError(`no configuration in ${words.join(" ")}`);
  return parsed.config;
}

/** Throws UsageError. */
export function wholeNumber(flag: string, text: string): number {
  const digits = inDecimal(text);
  if (/^\+?\d+$/.test(digits) && Number.isSafeInteger(Number(digits))) return Number(digits);
  throw new UsageError(`invalid argument "${text}" for "--${flag}" flag: not a whole number from 0 to 2^53 - 1`);
}
