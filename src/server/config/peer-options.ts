import type { AskOnce } from "../../platform/loss.ts";

/** What `quorate force-new-cluster` and `quorate set-voters` take beside the flags of a member. */
export interface PeerOptions {
  readonly isLossConfirmed: boolean;
  readonly keepsRevision: boolean;
  readonly overridesLife?: boolean;
  readonly skipsArchived?: boolean;
  readonly askOnce?: AskOnce;
  readonly voters: string[] | undefined;
}
