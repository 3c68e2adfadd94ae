import type { AskOnce } from "../../../../platform/loss.ts";

export const DISCARD_FLAG = "--discard-own-data";

/** A running member, as a client reaches it. */
export interface ClientTarget {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly clientUrls: readonly string[];
}

/** What `quorate heal` needs beside the host: the operator's terminal, and the client API with the operator's credentials. */
export interface HealOperator {
  /** --discard-own-data */
  readonly discardsOwnData: boolean;
  readonly say: (line: string) => void;
  readonly ask: AskOnce;
  /** Resolves with the reason if a later attempt may succeed. Rejects if the operator must act. */
  readonly addLearner: (at: ClientTarget, peerUrls: readonly string[]) => Promise<string | undefined>;
}
