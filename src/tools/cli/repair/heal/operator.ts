import type { AskOnce } from "../../../../platform/loss.ts";
import type { Config } from "../../../../server/config/config.ts";
import type { MemberList } from "../../../../server/lifecycle/survey.ts";
import type { StateSource } from "../../../../server/recovery/heal/rebuild.ts";

export const DISCARD_FLAG = "--discard-own-data";

/** A running member, as a client reaches it. */
export interface ClientTarget {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly clientUrls: readonly string[];
}

export function votersIn({ clusterId, members }: MemberList): ClientTarget[] {
  const voters = members.filter(({ role, clientURLs }) => role === "voter" && clientURLs.length > 0);
  return voters.map(({ id, clientURLs }) => ({ clusterId, memberId: id, clientUrls: clientURLs }));
}

/** A member of --endpoints. The settings of the member to heal need not name it. */
export interface ChosenSource extends StateSource {
  peerUrls(): Promise<readonly string[]>;
}

/** What `quorate heal` needs beside the host: the operator's terminal, and the client API with the operator's credentials. */
export interface HealOperator {
  /** --discard-own-data */
  readonly discardsOwnData: boolean;
  /** --endpoints: only these members give their data. */
  readonly sources?: readonly ChosenSource[] | undefined;
  readonly say: (line: string) => void;
  readonly ask: AskOnce;
  /** Resolves with the reason if a later attempt may succeed. Rejects if the operator must act. */
  readonly addLearner: (at: ClientTarget, peerUrls: readonly string[]) => Promise<string | undefined>;
  /** Clears the alarm CORRUPT of a member. Without this function, the command only says how. */
  readonly disarm?: (at: ClientTarget, memberId: bigint) => Promise<void>;
}

export type HealOnce = (memberFlags: readonly string[], operator: HealOperator) => Promise<void>;

/** `objection` compares the two stores. */
export async function askAboutStore({ name, dataDir }: Config, operator: HealOperator, objection: string) {
  operator.say(`${name} takes the store of another member, but ${objection}.`);
  operator.say(`  The former data moves to a directory ${dataDir}/damaged-N, and is not deleted.`);
  const text = `${name} gives up its own store, which may have the only copy of some writes`;
  await operator.ask([{ text, flag: DISCARD_FLAG }]);
}
