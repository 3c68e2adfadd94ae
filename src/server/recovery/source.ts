/** What one place has of the data of a cluster. Each process tells this about itself as JSON, in every state. */

import * as v from "valibot";
import { count, listOf, objectOf } from "../../platform/schemas.ts";
import { type ReplacedVoter, replacedVoterSchema } from "../datadir/timeline/birth.ts";

/** On the client port, for the doctor. The answer there has no URLs. */
export const SOURCE_PAGE = "/metrics/source";

const STAGES = ["waiting", "gathering", "born"] as const;
const KINDS = ["running", "withdrawn", "offline", "empty", "busy", "archive", "unknown"] as const;

/**
 * - `running`: a member that takes part in Raft.
 * - `withdrawn`: a member that has left Raft, because it may have the only copy of some writes.
 * - `offline`: data with which no member runs. It is damaged or outdated, or its member is stopped.
 * - `empty`: a process without data.
 * - `busy`: a process that reads or receives data, and can say more later.
 * - `archive`: one timeline in the archive.
 * - `unknown`: a member of etcd, which tells only its member list.
 */
export type SourceKind = (typeof KINDS)[number];

export const CORRUPT_LACK = "a store that agrees with the others (alarm CORRUPT)";

/** How far the data of a source goes. */
export interface Extent {
  readonly revision: number;
  /** The last log entry whose effect the source has, or can apply. An archive does not tell the term. */
  readonly index: number;
  readonly term?: number | undefined;
  /** The log entries after `revision`. Each raises the revision by at most one. */
  readonly unapplied: number;
  /** Such as "the values of some keys". Empty if the state is whole. */
  readonly lacks: readonly string[];
}

export interface ListedMember {
  /** Empty until the member has started. */
  readonly name: string;
  readonly id: string;
  readonly isVoter: boolean;
  readonly urls: readonly string[];
}

export interface SourceTimeline {
  readonly id: string;
  readonly origin?: string | undefined;
  readonly since?: string | undefined;
  /** The id of the timeline whose data a recovery has used. */
  readonly parent?: string | undefined;
  /** The revision with which a recovery has begun it, if the source has no `birth`. */
  readonly firstRevision?: number | undefined;
  /** The timelines whose replicas were promoted on the way to this one. */
  readonly supersedes?: readonly string[] | undefined;
}

/** How far the birth of a recovered timeline has come (src/server/datadir/timeline/birth.ts). */
export interface BirthState {
  /** `waiting`: the data has not begun. `gathering`: it runs, but takes no writes until enough voters have joined. */
  readonly stage: (typeof STAGES)[number];
  readonly source?: string | undefined;
  readonly formerRevision?: number | undefined;
  readonly revision: number;
  /** `isLost` is set only while the word holds. */
  readonly replaces: readonly ReplacedVoter[];
  readonly isAlone?: boolean | undefined;
  /** The URLs at which the timeline has had a member, among those of its callers and of the machines that it names. */
  readonly joined?: readonly string[] | undefined;
  readonly missingVoters?: number | undefined;
}

/** A field is missing if its value is unknown. Ids are hexadecimal. */
export interface Source {
  readonly kind: SourceKind;
  /** Of the member. For an archive, its URL. */
  readonly name: string;
  /** The peer URLs of the process, and those of the other members in its settings. */
  readonly urls?: readonly string[] | undefined;
  readonly configuredUrls?: readonly string[] | undefined;
  /** Before a birth, it has the revision from before the raise. */
  readonly extent?: Extent | undefined;
  readonly birth?: BirthState | undefined;
  /** This many more machines must offer themselves for the birth, as the member has last counted. */
  readonly lacksMachines?: number | undefined;
  /** The id of the timeline in which the process wants a place. */
  readonly follows?: string | undefined;
  readonly clusterId?: string | undefined;
  readonly memberId?: string | undefined;
  readonly timeline?: SourceTimeline | undefined;
  readonly members?: readonly ListedMember[] | undefined;
  readonly hasLeader?: boolean | undefined;
  readonly hasAlarm?: boolean | undefined;
  /** Authentication is enabled. */
  readonly hasAuth?: boolean | undefined;
  /** The member has --join. */
  readonly joins?: boolean | undefined;
  /** The member has yielded to a rival. */
  readonly isSuperseded?: boolean | undefined;
  /** Its settings name more members than its cluster has ever had. */
  readonly missesMembers?: boolean | undefined;
  /** The files were deleted, so the data ends with the process. */
  readonly hasLostFiles?: boolean | undefined;
  /** Of an empty member: its archive has data, and only an operator restores that. */
  readonly awaitsRestore?: boolean | undefined;
  /** Of a process that waits: a call to a peer has just failed because of a certificate. */
  readonly hasTlsFailure?: boolean | undefined;
  /** The process is `quorate heal`. */
  readonly isHealCommand?: boolean | undefined;
  /** Of a running member: another timeline in its archive that was written at the same peer URLs, and that nothing has replaced. */
  readonly archivedRival?: { readonly timeline: string; readonly revision: number } | undefined;
  /** The member starts no election, because its log lacks entries of its own timeline in the archive. `archivedRival` is that timeline. */
  readonly isBehindArchive?: boolean | undefined;
  /** Of an archive: the timeline was written at the peer URLs of this cluster. */
  readonly hasOwnPeerUrls?: boolean | undefined;
  /** Of an archive: the timelines of this cluster that it has succeeded. */
  readonly replaced?: readonly string[] | undefined;
}

export const sourceSchema = objectOf<Source>({
  kind: v.picklist(KINDS),
  name: v.string(),
  urls: v.optional(listOf(v.string())),
  configuredUrls: v.optional(listOf(v.string())),
  birth: v.optional(
    objectOf<BirthState>({
      stage: v.picklist(STAGES),
      source: v.optional(v.string()),
      formerRevision: v.optional(count),
      revision: count,
      replaces: listOf(replacedVoterSchema),
      isAlone: v.optional(v.boolean()),
      joined: v.optional(listOf(v.string())),
      missingVoters: v.optional(count),
    }),
  ),
  lacksMachines: v.optional(count),
  follows: v.optional(v.string()),
  extent: v.optional(
    objectOf<Extent>({
      revision: count,
      index: count,
      term: v.optional(count),
      unapplied: count,
      lacks: listOf(v.string()),
    }),
  ),
  clusterId: v.optional(v.string()),
  memberId: v.optional(v.string()),
  timeline: v.optional(
    objectOf<SourceTimeline>({
      id: v.string(),
      origin: v.optional(v.string()),
      since: v.optional(v.string()),
      parent: v.optional(v.string()),
      firstRevision: v.optional(count),
      supersedes: v.optional(listOf(v.string())),
    }),
  ),
  members: v.optional(
    listOf(
      objectOf<ListedMember>({ name: v.string(), id: v.string(), isVoter: v.boolean(), urls: listOf(v.string()) }),
    ),
  ),
  hasLeader: v.optional(v.boolean()),
  hasAlarm: v.optional(v.boolean()),
  hasAuth: v.optional(v.boolean()),
  joins: v.optional(v.boolean()),
  isSuperseded: v.optional(v.boolean()),
  missesMembers: v.optional(v.boolean()),
  hasLostFiles: v.optional(v.boolean()),
  awaitsRestore: v.optional(v.boolean()),
  hasTlsFailure: v.optional(v.boolean()),
  isHealCommand: v.optional(v.boolean()),
  archivedRival: v.optional(objectOf<NonNullable<Source["archivedRival"]>>({ timeline: v.string(), revision: count })),
  isBehindArchive: v.optional(v.boolean()),
  hasOwnPeerUrls: v.optional(v.boolean()),
  replaced: v.optional(listOf(v.string())),
});

/** Names stand for the addresses, so that the doctor can still tell for whom a word was given. */
export function withoutUrls({ configuredUrls: _, ...source }: Source): Source {
  const byName = <T extends { readonly name: string }>(each: T) => ({ ...each, urls: each.name ? [each.name] : [] });
  const { members, birth } = source;
  return {
    ...byName(source),
    members: members?.map(byName),
    birth: birth && { ...birth, replaces: birth.replaces.map(byName), joined: undefined },
  };
}

export const labelOfListed = ({ name, urls, id = "" }: ReplacedVoter & { readonly id?: string }): string =>
  name || urls.join() || id;

/** An unknown id fits any other. */
export function isSameTimeline(one: Source, other: Source): boolean {
  const agree = (a: string | undefined, b: string | undefined): boolean =>
    a === undefined || b === undefined || a === b;
  return agree(one.clusterId, other.clusterId) && agree(one.timeline?.id, other.timeline?.id);
}

/** Such as "m2 (out of service) has revision 31, but lacks the values of some keys". */
export function sourceText({ kind, name, extent, timeline, birth, isSuperseded }: Source): string {
  if (kind === "empty") return `${name} has no data`;
  if (kind === "busy") return `${name} is reading or receiving data`;
  if (extent === undefined) return `${name} does not tell what it has`;
  const usual = birth && birth.stage !== "born" ? "recovered" : kind === "offline" ? "out of service" : kind;
  const state = isSuperseded ? "superseded" : usual;
  const subject = kind === "archive" ? `timeline ${timeline?.id} in the archive ${name}` : `${name} (${state})`;
  const entries = extent.unapplied > 0 ? ` and ${extent.unapplied} more in its log` : "";
  const lacks = extent.lacks.length > 0 ? `, but lacks ${extent.lacks.join(" and ")}` : "";
  return `${subject} has revision ${extent.revision}${entries}${lacks}`;
}

/** No client has seen a higher revision from these sources. */
export function highestRevisionIn(sources: readonly Source[]): number {
  return Math.max(0, ...sources.map(({ extent }) => (extent ? extent.revision + extent.unapplied : 0)));
}
