/**
 * What a restored or forced timeline records about its beginning, and what follows from that record and the member list. The rules
 * that use it are in src/server/recovery/rules.ts.
 */
import * as v from "valibot";
import { hasRun, type MemberRecord } from "../../../../storage/stored-json.ts";
import { memberIdOf } from "../../../api/ids.ts";
import { count, listOf, objectOf } from "../../../platform/schemas.ts";

export interface ReplacedVoter {
  /** Empty if only its URL is known. */
  readonly name: string;
  readonly urls: readonly string[];
  /** The operator has declared it lost. The rules call that a word. */
  readonly isLost?: boolean | undefined;
  /** The timeline has begun with the data on this machine. */
  readonly isFirst?: boolean | undefined;
}

export interface Birth {
  /** The id of the timeline that the data comes from, if it is known. */
  readonly source?: string | undefined;
  /** Empty if the settings of the first start decide. */
  readonly replaces: readonly ReplacedVoter[];
  /** The operator has declared the voters of those settings lost. */
  readonly hasWordForAll?: boolean | undefined;
  /** One of etcd's procedures lets the data begin without the other voters. */
  readonly isAlone?: boolean | undefined;
  /** How many of the other replaced voters must be voters again before the first write. Undefined until the data has begun. */
  readonly needs?: number | undefined;
  /** The revision of the recovered data, and the raised one at which the timeline begins. */
  readonly formerRevision: number;
  readonly revision: number;
  /** An earlier release has recovered the timeline, so it is unknown which machines have been members since. */
  readonly isConverted?: boolean | undefined;
}

export const replacedVoterSchema = objectOf<ReplacedVoter>({
  name: v.string(),
  urls: listOf(v.string()),
  isLost: v.optional(v.boolean()),
  isFirst: v.optional(v.boolean()),
});

export const birthSchema = objectOf<Birth>({
  source: v.optional(v.string()),
  replaces: listOf(replacedVoterSchema),
  hasWordForAll: v.optional(v.boolean()),
  isAlone: v.optional(v.boolean()),
  needs: v.optional(count),
  formerRevision: count,
  revision: count,
  isConverted: v.optional(v.boolean()),
});

export interface Recovered {
  readonly id: string;
  readonly birth: Birth;
}

export interface MemberList {
  members(): readonly MemberRecord[];
  isRemoved(id: bigint): boolean;
}

export const overlap = (one: readonly string[] = [], other: readonly string[] = []): boolean =>
  one.some((item) => other.includes(item));

/** The voters of the data, if they are several and its member list has the own peer URL. Otherwise the result is empty. */
export function votersReplacedBy(members: readonly MemberRecord[], ownUrls: readonly string[]): ReplacedVoter[] {
  const voters = members.filter(({ role }) => role === "voter");
  const isInPlace = members.some(({ peerURLs }) => overlap(peerURLs, ownUrls));
  return isInPlace && voters.length > 1 ? voters.map(({ name, peerURLs }) => ({ name, urls: peerURLs })) : [];
}

/** Gives a word for each voter that is not at one of the URLs that have answered. */
export function withWords(voters: readonly ReplacedVoter[], answering: readonly string[]): ReplacedVoter[] {
  return voters.map(({ name, urls }) => ({ name, urls, isLost: !overlap(urls, answering) }));
}

/**
 * The id of the first member that a recovered timeline adds at this URL. A cluster keeps only the ids of its removed members. With
 * such an id, it still knows that the machine has been a member.
 */
export const firstIdAt = (timelineId: string, url: string): bigint => memberIdOf([url], timelineId);

/** Whether a member at one of these URLs has been removed, or fits `test`. It may have another address by now. */
function hasHad(id: string, list: MemberList, urls: readonly string[], test: (member: MemberRecord) => boolean) {
  const ids = urls.map((url) => firstIdAt(id, url));
  const isThere = (member: MemberRecord): boolean => ids.includes(member.id) || overlap(member.peerURLs, urls);
  return ids.some((each) => list.isRemoved(each)) || list.members().some((member) => isThere(member) && test(member));
}

/** Whether the machine at these URLs is or has been a member of the timeline. */
export function hasJoined({ id, birth }: Recovered, list: MemberList, urls: readonly string[]): boolean {
  const isFirst = birth.replaces.some((voter) => voter.isFirst && overlap(voter.urls, urls));
  return isFirst || birth.isConverted === true || hasHad(id, list, urls, hasRun);
}

/** How many more of the replaced voters must become voters before the first write. Once it is 0, it stays 0. */
export function missingVoters({ id, birth: { replaces, needs = 0 } }: Recovered, list: MemberList): number {
  const hasVoted = ({ role, roleChanges }: MemberRecord): boolean => role === "voter" || !!roleChanges;
  const voters = replaces.filter(({ urls, isFirst }) => !isFirst && hasHad(id, list, urls, hasVoted));
  return Math.max(0, needs - voters.length);
}
