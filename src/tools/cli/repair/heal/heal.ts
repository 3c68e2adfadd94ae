/** Gives `quorate heal` its terminal and the client API. The command itself is in the code of a member (heal-command.ts). */
import type { HealOperator } from "../../../../server/member/lifecycle/heal/operator.ts";
import { clientFlagsOf } from "../../connection/cluster-access.ts";
import { checkedUsage } from "../../failure.ts";
import { askOnce } from "../../terminal/ask-once.ts";
import { withMemberCode } from "../member-commands.ts";
import { HealClient } from "./heal-client.ts";

export const heal = withMemberCode(async ({ healOnce }, { args, flags, deps }) => {
  const client = await HealClient.open(
    checkedUsage(() => clientFlagsOf(flags)),
    deps,
  );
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
});
