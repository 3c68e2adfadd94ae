import { MIN_MEMORY_BYTES } from "../platform/memory/shares.ts";
import { memoryOfMachine } from "../platform/process/machine-memory.ts";
import { type Config, parseConfig } from "../server/config/config.ts";
import { ConfigError } from "../server/config/flag-values.ts";
import { flagsByName } from "../server/config/flags.ts";
import type { MemberFlags } from "./member-flags.ts";
import { flagOfOption } from "./option-names.ts";
import { LOG_FLAGS } from "./program-log.ts";

/** Reads options like the same flags on a command line. Throws ConfigError with the same messages. */
export function configOf(options: MemberFlags): Config {
  const words = Object.entries(options).flatMap(([option, value]: [string, unknown]) =>
    value === undefined ? [] : [`--${flagOfOption(option)}=${textOf(flagOfOption(option), value)}`],
  );
  const parsed = parseConfig(words, {}, refuseFile, undefined, availableBytes(options));
  if (parsed.kind !== "run") throw new ConfigError(`a member within a program has no --${parsed.kind}`);
  return parsed.config;
}

/** Without a limit of its own, a member plans with a quarter of the memory: three of them leave a quarter to the program. */
function availableBytes({ memoryLimit }: MemberFlags): number {
  const bytes = memoryOfMachine() ?? Number.POSITIVE_INFINITY;
  return memoryLimit ? bytes : Math.min(bytes, Math.max(bytes / 4, MIN_MEMORY_BYTES));
}

function textOf(flag: string, value: unknown): string {
  if (LOG_FLAGS.has(flag)) {
    throw new ConfigError(`a member within a program has no --${flag}: pass its options and a logger to startMember`);
  }
  if (typeof value === "number" && flagsByName.get(flag)?.kind === "durationMs") return `${value}ms`;
  return Array.isArray(value) ? value.join() : String(value);
}

function refuseFile(path: string): never {
  throw new ConfigError(`a member within a program reads no configuration file, such as ${path}`);
}
