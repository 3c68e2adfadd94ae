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
  "A member was rolled back to an older copy of its data, so this member may have the only copy of some writes. Save them with " +
  "`quorate snapshot save FILE --consistency=s` from this member. Then run `quorate doctor`, which compares the data and names the next step";

/** The answer of a member that has withdrawn because an operator has promoted the replicas of its cluster. */
export const SUPERSEDED = new Refusal(Code.Unavailable, "etcdserver: the cluster has continued without this member");

export const SUPERSEDED_ADVICE =
  "This member may have the only copy of some writes. Save them with `quorate snapshot save FILE --consistency=s` from this member. Then stop it, " +
  "run `quorate heal` with its settings, and start it again";

export function isWithdrawal(message: unknown): boolean {
  return [DATA_LOST, OTHER_BRANCH, SUPERSEDED].some((refusal) => refusal.message === message);
}
