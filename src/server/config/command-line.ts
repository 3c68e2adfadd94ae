import { readFileSync, statSync } from "node:fs";
import { withoutCredentials } from "../../platform/logging/url-credentials.ts";
import { memoryOfMachine } from "../../platform/process/machine-memory.ts";
import { decodeText } from "../../platform/text-encoding.ts";
import { ETCD_API_VERSION, QUORATE_COMMIT, QUORATE_VERSION } from "../../platform/version.ts";
import { type Config, parseConfig } from "./config.ts";
import { ConfigError } from "./flag-values.ts";
import { CommandLineError, configFileOf, readCommandLine } from "./sources.ts";

/**
 * Returns the configuration of this process's member. If the flags ask for help or the version, or are wrong, prints the
 * answer, sets the exit code and returns undefined.
 */
export function configOf(words: readonly string[], readFile: (path: string) => Buffer): Config | undefined {
  try {
    const parsed = parseConfig(words, process.env, (path) => decodeText(readFile(path)), undefined, memoryOfMachine());
    if (parsed.kind !== "help" && parsed.kind !== "version") return parsed.config;
    process.stdout.write(parsed.kind === "help" ? `${parsed.text}\n` : versionText());
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    process.stderr.write(`${withoutCredentials(error.message)}\n`);
    if (error.exitCode === 2) process.stderr.write("Run 'quorate --help flags' for usage.\n");
    else if (error instanceof CommandLineError) process.stderr.write("Run 'quorate --help' for usage.\n");
    process.exitCode = error.exitCode;
  }
  return undefined;
}

/** Reads --config-file again. Returns undefined if there is none, or if it is a pipe or the like. Throws if it is wrong. */
export function configAgain(words: readonly string[]): Config | undefined {
  const path = configFileOf(readCommandLine(words), process.env);
  if (path === "" || /^\/dev\/(fd\/|stdin)/.test(path) || statSync(path).isFIFO()) return undefined;
  const parsed = parseConfig(words, process.env, () => decodeText(readFileSync(path)));
  return parsed.kind === "run" ? parsed.config : undefined;
}

/** The four lines of etcd, and the version of Quorate. */
function versionText(): string {
  return [
    `etcd Version: ${ETCD_API_VERSION}`,
    `Git SHA: ${QUORATE_COMMIT}`,
    `Go Version: none (Node ${process.versions.node})`,
    `Go OS/Arch: ${process.platform}/${process.arch}`,
    `Quorate Version: ${QUORATE_VERSION}`,
    "",
  ].join("\n");
}
