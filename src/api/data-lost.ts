import { Code, Refusal } from "./errors.ts";

/** The answer of a member that has withdrawn from its cluster. Its status has the same text. etcd has no such error. */
export const DATA_LOST = new Refusal(
  Code.Unavailable,
  "etcdserver: the data directory of this member was deleted, moved or replaced",
);

/** The answer of a member that has withdrawn because the others have continued without its entries, or it without theirs. */
export const OTHER_BRANCH = new Refusal(
  Code.Unavailable,
  "etcdserver: the log of this member differs from the log of its cluster",
);

export const BRANCH_ADVICE =
  "A member was set back to an older copy of its data, so this member may have the only copy of some writes. Save them with " +
  "`quorate snapshot save FILE` from this member. Then stop it, run `quorate heal` with its flags, and start it again. " +
  "To keep its data instead of the cluster's, stop all members and start this one with --force-new-cluster";

export function isWithdrawal(message: unknown): boolean {
  return message === DATA_LOST.message || message === OTHER_BRANCH.message;
}
