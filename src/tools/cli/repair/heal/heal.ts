/** Gives `quorate heal` its terminal and the client API. heal-command.ts has its steps. */

import type { Run } from "../../command.ts";
import { clientFlagsOf } from "../../connection/cluster-access.ts";
import { checkedUsage } from "../../failure.ts";
import { askOnce } from "../../terminal/ask-once.ts";
import { checkSyntax } from "../member-commands.ts";
import { HealClient } from "./heal-client.ts";
import type { HealOperator } from "./operator.ts";

export const heal: Run = async (invocation) => {
  const { args, flags, deps } = invocation;
  checkSyntax(invocation);
  const clientFlags = checkedUsage(() => clientFlagsOf(flags));
  const healOnce = await deps.loadHeal(args);
  const client = await HealClient.open(clientFlags, deps);
  const endpoints = flags.given.get("endpoints")?.split(",");
  const operator: HealOperator = {
    discardsOwnData: flags.bool("discard-own-data"),
    sources: endpoints && (await client.openSources(endpoints, (text) => deps.err(`warning: ${text}\n`))),
    say: (line) => deps.out(`${line}\n`),
    ask: askOnce(deps),
    addLearner: (at, peerUrls) => client.addLearner(at, peerUrls),
    disarm: (at, memberId) => client.disarm(at, memberId),
  };
  await healOnce(args, operator).finally(() => client.close());
  // The command has logged its errors.
  return Number(process.exitCode ?? 0);
};
