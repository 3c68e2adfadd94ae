import { type Config, parseConfig } from "../../../server/config/config.ts";
import { ConfigError } from "../../../server/config/flag-values.ts";
import type { Environment } from "../../../server/config/sources.ts";

/** Returns the configuration of a member with these flags, without the environment of this process. Throws ConfigError. */
export function configOf(flags: Readonly<Record<string, string>>, env: Environment = {}): Config {
  const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const parsed = parseConfig(words, env, () => "");
  if (parsed.kind !== "run") throw new ConfigError(`no configuration in ${words.join(" ")}`);
  return parsed.config;
}
