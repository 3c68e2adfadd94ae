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

const BRANCH_ADVICE =
  "A member was rolled back to an older copy of its data, so this member may have the only copy of some writes. Save them with " +
  "`quorate snapshot save FILE --consistency=s` from this member. Then run `quorate doctor`, which compares the data and names the next step";

/** The answer of a member that has withdrawn because it has yielded to another timeline. */
export const SUPERSEDED = new Refusal(Code.Unavailable, "etcdserver: the cluster has continued without this member");

const SUPERSEDED_ADVICE =
  "This member may have the only copy of some writes. Save them with `quorate snapshot save FILE --consistency=s` from this member. " +
  "Then run `quorate doctor`, which compares the data and names the next step";

/** A member of 0.8.0 also withdraws with this answer, and a client of this release may meet one during an upgrade. */
const OTHER_CLUSTER = "etcdserver: another cluster runs at the addresses of this member's peers";

/** The withdrawals of a member that still has its files, and what the operator should do after each. */
export const WITHDRAWAL_ADVICE: ReadonlyMap<Refusal, string> = new Map([
  [OTHER_BRANCH, BRANCH_ADVICE],
  [SUPERSEDED, SUPERSEDED_ADVICE],
]);

export function isWithdrawal(message: unknown): boolean {
  return (
    message === OTHER_CLUSTER || [DATA_LOST, ...WITHDRAWAL_ADVICE.keys()].some((refusal) => refusal.message === message)
  );
}
