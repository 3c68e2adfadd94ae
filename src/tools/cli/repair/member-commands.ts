/** What the commands share that take the flags of a member. */

import { ConfigError } from "../../../server/config/flag-values.ts";
import { readCommandLine } from "../../../server/config/sources.ts";
import type { Invocation } from "../command.ts";
import { UsageError } from "../failure.ts";

/** The member would find the same mistakes, but it knows neither the flags of the command nor its help. */
export function checkSyntax({ args, command }: Invocation): void {
  const ownNames = (command.flags ?? []).map(({ name }) => name);
  try {
    readCommandLine(args, ownNames);
  } catch (error) {
    throw error instanceof ConfigError && error.exitCode === 2 ? new UsageError(error.message) : error;
  }
}
