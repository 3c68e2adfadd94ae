/** Decides which record an applicant gets, and which members leave. Pure. */
import { majority } from "../../../../raft/quorum.ts";
import { MAX_REPLICAS } from "../../config/join.ts";
import type { Application, MemberRecord, Phase, Presence } from "./messages.ts";
import { hasUrls, isAt, labelOf } from "./presences.ts";

export type RecordChange =
  | { readonly kind: "add" }
  /** `replace` removes the member and adds a new one. The former process may only be partitioned, and two must not vote with one id. */
  | { readonly kind: "keep" | "move" | "replace"; readonly record: MemberRecord }
  /** Another member is listed at the address at which the applicant has answered. The list cannot have an address twice. */
  | { readonly kind: "vacate"; readonly record: MemberRecord }
  | { readonly kind: "refuse"; readonly reason: string };

const refuse = (reason: string): RecordChange => ({ kind: "refuse", reason });

/** The members that count for --cluster-size. */
export const withoutReplicas = (records: readonly MemberRecord[]) => records.filter(({ role }) => role !== "replica");

/** --cluster-size allows one more voter during `quorate set-voters`, and while a replica stands in for voters that lost their data. */
const extraIn = (records: readonly MemberRecord[]): number => (records.some(({ isExtra }) => isExtra) ? 1 : 0);

/** `records` must be current, and the applicant must have answered at its URLs. */
export function decideRecord(
  records: readonly MemberRecord[],
  { name, urls }: Pick<Presence, "name" | "urls">,
  { memberId, limit, mayReplace, asReplica }: Application,
  maxLearners: number,
): RecordChange {
  const own = records.find(({ id }) => id === memberId);
  const here = records.find((record) => record !== own && isAt(record, urls));
  const namesake = records.find((record) => record.name === name);
  if (here !== undefined) {
    if (own === undefined && here.name === "" && asReplica) {
      return refuse(
        `member ${here.id} at its peer URL is meant to vote: remove that member, or start without --replica`,
      );
    }
    if (own === undefined && [name, ""].includes(here.name)) return { kind: "keep", record: here };
    if (own !== undefined || (namesake !== undefined && mayReplace)) return { kind: "vacate", record: here };
    const advice = `use that --name or another URL. Remove member ${here.id} only if it is gone for good`;
    if (namesake === undefined) return refuse(`its peer URL is that of ${labelOf(here)}: ${advice}`);
  }
  if (own !== undefined) return { kind: hasUrls(own, urls) ? "keep" : "move", record: own };
  if (namesake !== undefined && !mayReplace) {
    return refuse(`the member ${name} has another address, ${namesake.urls.join()}, and may only be restarting`);
  }
  // A replacement has the role of the member that it replaces, whatever its settings say.
  if (namesake?.role === "replica") return { kind: "replace", record: namesake };
  const counted = withoutReplicas(records);
  if (namesake === undefined && asReplica) {
    if (limit === 0) return refuse("it was removed from the cluster: stop it, or restart it to join again");
    const isFull = records.length - counted.length >= MAX_REPLICAS;
    return isFull ? refuse(`a cluster has at most ${MAX_REPLICAS} replicas: remove one`) : { kind: "add" };
  }
  if (namesake === undefined && limit !== undefined && counted.length >= limit + extraIn(counted)) {
    return refuse(
      memberId === undefined
        ? `the cluster has ${counted.length} members, and --cluster-size is ${limit}: raise it, or remove a member`
        : `it was removed from the cluster: stop it, or start it with --cluster-size ${counted.length + 1} to join again`,
    );
  }
  const learners = counted.filter((record) => record.role !== "voter" && record !== namesake);
  if (learners.length >= maxLearners) {
    const first = learners.map((record) => `${labelOf(record)} (${record.id})`).join(", ");
    return refuse(`--max-learners is ${maxLearners}${first && `, and ${first} must first be promoted or removed`}`);
  }
  return namesake === undefined ? { kind: "add" } : { kind: "replace", record: namesake };
}

/** Numbers compare by value, and the order is the same in all locales. Members without a name come last. */
function byName(a: MemberRecord, b: MemberRecord): number {
  const key = ({ name, id }: MemberRecord): string =>
    `${name.replace(/\d+/g, (digits) => digits.padStart(20, "0")) || "\uffff"}\0${id}`;
  return key(a) < key(b) ? -1 : 1;
}

/** The ids of the members beyond the declared size, the last one first. Initial members stay, because new members ask them. */
export function surplusOf(records: readonly MemberRecord[], initialMembers: readonly string[], size: number): string[] {
  const ranked = records.toSorted(
    (a, b) => Number(isAt(b, initialMembers)) - Number(isAt(a, initialMembers)) || byName(a, b),
  );
  return ranked
    .slice(size + extraIn(records))
    .map(({ id }) => id)
    .reverse();
}

/** A `slow` member is connected, but has not said whether it stops. One without a connection is `silent` at first, and then `down`. */
export type Condition = Phase | "slow" | "silent" | "down";
export type ConditionOf = (record: MemberRecord) => Condition;

const isUp = (condition: Condition): boolean => ["running", "stopping", "slow"].includes(condition);

function hasMajority(records: readonly MemberRecord[], counts: (record: MemberRecord) => boolean): boolean {
  const voters = records.filter(({ role }) => role === "voter");
  return voters.filter(counts).length >= majority(voters.length);
}

/** Another member that runs is never removed: it may have been started with a newer, larger size. */
export function nextToRemove(
  records: readonly MemberRecord[],
  own: { readonly memberId: string; readonly surplus: readonly string[]; readonly size: number },
  conditionOf: ConditionOf,
): MemberRecord | undefined {
  const kept = records.filter(({ id }) => !own.surplus.includes(id));
  if (records.length <= own.size || kept.some(({ role }) => role !== "voter")) return undefined;
  if (!hasMajority(kept, (record) => conditionOf(record) === "running")) return undefined;
  const surplus = own.surplus.flatMap((id) => records.filter((record) => record.id === id));
  const candidates = [
    ...surplus.filter((record) => conditionOf(record) === "down"),
    ...surplus.filter((record) => conditionOf(record) === "stopping" || record.id === own.memberId),
  ];
  const without = (leaving: MemberRecord) => records.filter((record) => record !== leaving);
  return candidates.find((leaving) => hasMajority(without(leaving), (record) => isUp(conditionOf(record))));
}

/** Whether a member that was told to stop helps by waiting. Of several, the one with the lowest name goes first. */
export function isNeeded(
  records: readonly MemberRecord[],
  own: MemberRecord,
  isSurplus: boolean,
  conditionOf: ConditionOf,
): boolean {
  const [first, ...others] = records.filter(({ role }) => role === "voter").sort(byName);
  // The first of two voters may return with the size 1, and then needs the second one for the removal.
  if (first && others.length === 1 && others[0] === own && conditionOf(first) !== "running") return true;
  if (!hasMajority(records, (record) => record === own || isUp(conditionOf(record)))) return false;
  if (isSurplus) return true;
  if (own.role !== "voter" || !hasMajority(records, (record) => record !== own)) return false;
  const stays = (record: MemberRecord): boolean =>
    conditionOf(record) === "running" || (conditionOf(record) === "stopping" && byName(own, record) < 0);
  return !hasMajority(records, (record) => record !== own && stays(record));
}
