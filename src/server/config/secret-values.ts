/** Hides the secrets in the values of flags. */
import { withoutCredentials } from "../../platform/logging/url-credentials.ts";
import type { Settings } from "./settings.ts";

const HIDDEN = "(hidden)";
/** The log has these values. A token is enough to register in a new cluster, and a recipient to encrypt a forged archive. */
const ONLY_FOR_OPERATORS = /(-token|^discovery|^archive-recipient)$/;

export function valueForLog(name: string, value: string): string {
  if (name === "discovery-password") return value && HIDDEN;
  return name === "discovery-user" ? value.replace(/:.*/s, "") : withoutCredentials(value);
}

/** Returns the flags of a command line for the pages that need no login. */
export function publicFlags(commandLine: Settings): string[] {
  return [...commandLine.values()].map(
    ({ name, value }) => `--${name}=${ONLY_FOR_OPERATORS.test(name) ? HIDDEN : valueForLog(name, value)}`,
  );
}
