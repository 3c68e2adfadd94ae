/** Runs the commands that have the flags and the code of a member. */

import { ConfigError } from "../../../server/config/flag-values.ts";
import { readCommandLine } from "../../../server/config/sources.ts";
import type { Invocation, Run } from "../command.ts";
import type { MemberCode } from "../deps.ts";
import { UsageError } from "../failure.ts";
import type { Flags } from "../flags.ts";
import { askOnce } from "../terminal/ask-once.ts";

export const forceNewCluster = withMemberCode(({ commandPeers }, { args, flags, deps }) =>
  commandPeers("force-new-cluster", args, {
    askOnce: askOnce(deps),
    isLossConfirmed: flags.bool("confirm-lost"),
    keepsRevision: flags.bool("keep-revision"),
    overridesLife: flags.bool("even-if-alive"),
    skipsArchived: flags.bool("skip-archived-writes"),
    voters: votersOf(flags),
  }),
);

export const setVoters = withMemberCode(({ commandPeers }, { args, flags }) =>
  commandPeers("set-voters", args, { isLossConfirmed: false, keepsRevision: false, voters: votersOf(flags) }),
);

/** An empty value is one empty name, which is refused. It must not stand for the default. */
function votersOf({ given }: Flags): string[] | undefined {
  const names = given.get("voters")?.split(",");
  return names?.map((name) => name.trim());
}

export function withMemberCode(run: (code: MemberCode, invocation: Invocation) => Promise<void>): Run {
  return async (invocation) => {
    checkSyntax(invocation);
    await run(await invocation.deps.loadMember(invocation.args), invocation);
    // The code of a member reports its errors itself.
    return Number(process.exitCode ?? 0);
  };
}

/** The member would find the same mistakes, but it knows neither the flags of the command nor its help. */
export function checkSyntax({ args, command }: Invocation): void {
  const ownNames = (command.flags ?? []).map(({ name }) => name);
  try {
    readCommandLine(args, ownNames);
  } catch (error) {
    throw error instanceof ConfigError && error.exitCode === 2 ? new UsageError(error.message) : error;
  }
}
