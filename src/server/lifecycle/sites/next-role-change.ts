/** Chooses the steps of `quorate set-voters`. Each follows from the member list alone, so an interrupted move can continue. Pure. */
import { must } from "../../../../raft/assert.ts";
import { majority } from "../../../../raft/quorum.ts";
import { MAX_REPLICAS } from "../../config/join.ts";
import { withoutReplicas } from "../joining/member-records.ts";
import type { MemberRecord, View } from "../joining/messages.ts";
import { labelOf } from "../joining/presences.ts";

export type RoleChange =
  | { readonly kind: "promote" | "demote" | "handOver"; readonly record: MemberRecord }
  | { readonly kind: "wait"; readonly reason: string }
  | { readonly kind: "none" };

/** Returns why these names can never be the voters. `size` is --cluster-size. */
export function mistakeIn(
  names: readonly string[],
  records: readonly MemberRecord[],
  size?: number,
): string | undefined {
  if (names.length === 0 || names.includes("")) return "each voter needs a name";
  for (const [place, name] of names.entries()) {
    const count = records.filter((record) => record.name === name).length;
    if (names.indexOf(name) < place) return `${name} is named twice`;
    if (count > 1) return `${count} members have the name ${name}: give each its own --name`;
    if (count === 0) return `there is no member ${name}; the members are ${records.map(labelOf).sort().join(", ")}`;
  }
  if (size !== undefined && names.length > size)
    return `--cluster-size allows only ${size} voters: raise it on all members`;
  const addsReplicas = names.length < withoutReplicas(records).length;
  const isTooMany = addsReplicas && records.length - names.length > MAX_REPLICAS;
  return isTooMany ? `a cluster has at most ${MAX_REPLICAS} replicas: remove some members` : undefined;
}

/**
 * The view is that of the leader. Promotions and demotions alternate, so there is at most one voter more than before or after the move.
 * The leader goes last, so the leadership moves only once.
 */
export function nextRoleChange(
  { records, memberId }: Pick<View, "records" | "memberId">,
  names: readonly string[],
  isCurrent: (record: MemberRecord) => boolean,
): RoleChange {
  const wanted = names.flatMap((name) => records.filter((record) => record.name === name));
  const voters = records.filter(({ role }) => role === "voter");
  const leaving = voters.filter((record) => !wanted.includes(record));
  const arriving = wanted.find(({ role }) => role !== "voter");
  const learner = withoutReplicas(records).find(({ role }) => role !== "voter");
  if (learner !== undefined) return wait(`${labelOf(learner)} is still a learner: let it join, or remove it`);
  if (arriving === undefined && leaving.length === 0) return { kind: "none" };
  const behind = wanted.filter((record) => !isCurrent(record));
  if (behind.length > 0) return wait(`down or behind: ${behind.map(labelOf).join(", ")}`);
  if (arriving !== undefined && voters.length <= wanted.length) return { kind: "promote", record: arriving };

  const followers = leaving.filter(({ id }) => id !== memberId);
  const next = followers.find((record) => !isCurrent(record)) ?? followers[0];
  if (next === undefined) return { kind: "handOver", record: must(wanted[0], "a wanted voter") };
  const staying = voters.filter((record) => record !== next);
  if (staying.filter(isCurrent).length >= majority(staying.length)) return { kind: "demote", record: next };
  return wait(`the voters have no majority without ${labelOf(next)}`);
}

const wait = (reason: string): RoleChange => ({ kind: "wait", reason });
