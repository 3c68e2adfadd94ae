import { decodeText } from "../platform/text-encoding.ts";
import { ETCD_API_VERSION, QUORATE_COMMIT, QUORATE_VERSION } from "../platform/version.ts";
import { type Config, parseConfig } from "./config.ts";
import { ConfigError } from "./flag-values.ts";

/**
 * Returns the configuration of this process's member. If the flags ask for help or the version, or are wrong, prints the
 * answer, sets the exit code and returns undefined.
 */
export function configOf(words: readonly string[], readFile: (path: string) => Buffer): Config | undefined {
  try {
    const parsed = parseConfig(words, process.env, (path) => decodeText(readFile(path)));
    if (parsed.kind !== "help" && parsed.kind !== "version") return parsed.config;
    process.stdout.write(parsed.kind === "help" ? `${parsed.text}\n` : versionText());
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    process.stderr.write(`${error.message}\n`);
    process.exitCode = error.exitCode;
  }
  return undefined;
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
