import { type Config, parseConfig } from "../../../src/server/config/config.ts";
import { ConfigError } from "../../../src/server/config/flag-values.ts";

/** `file` is the content of --config-file. Without it, the file is missing. */
export function config(
  argv: readonly string[],
  env: Record<string, string> = {},
  file?: string,
  findHost?: () => string | undefined,
): Config {
  const readFile = (path: string): string => {
    if (file === undefined) throw new Error(`no file ${path}`);
    return file;
  };
  const parsed = parseConfig(argv, env, readFile, findHost);
  if (parsed.kind !== "run") throw new Error(`not a run: ${parsed.kind}`);
  return parsed.config;
}

export function refused(argv: readonly string[], env: Record<string, string> = {}): ConfigError {
  try {
    config(argv, env);
  } catch (error) {
    if (error instanceof ConfigError) return error;
    throw error;
  }
  throw new Error(`accepted: ${argv.join(" ")}`);
}
