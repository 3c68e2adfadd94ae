/**
 * What a member knows about its archive, as plain data. The functions in decisions/ read it, and the steps in steps/ change it.
 * Fields that end in `At`, `Since` or `until` are times of the monotonic clock (`env.now()`).
 */
import type { TimelinePoint } from "../../datadir/timeline/descent.ts";
import { ENCRYPTED } from "../archive.ts";
import type { LineageRecord } from "../lineage.ts";
import { type ArchiveObject, type Base, firstOfSpan } from "../objects.ts";
import type { Overview, Tip } from "../overview.ts";
import type { ArchiveStatus } from "../status.ts";
import type { Outcome, Report, Task } from "./report.ts";

export const NEVER = Number.NEGATIVE_INFINITY;

export interface State {
  /** Whether this member has proved that the store keeps, lists and returns an object. It uploads nothing before that. */
  hasProbed: boolean;
  /** Whether this member has looked for its timeline and for other writers since its start. */
  hasSurveyed: boolean;
  /** The timelines that were already restored when this member first read a complete register. */
  restoredAtStart: readonly string[] | undefined;
  /** As in `Decision`, from the last survey. */
  localRival: Tip | undefined;
  /** The id that the archive had when this member first saw one. */
  archiveId: string | undefined;
  /** The archive has the log up to this entry. Undefined until a survey or the leader has told it. */
  shipped: TimelinePoint | undefined;
  /** The age in the newest seal (`Seal.ageMs`), and when this member learned of that seal. */
  sealedAge: { readonly ms: number; readonly learnedAt: number };
  content: ArchiveStatus["content"];
  /** The last verification that has passed. Followers copy it from the leader, so that the next leader need not repeat it. */
  verified: { readonly passedAt: number; readonly isReplayed: boolean; readonly through: TimelinePoint } | undefined;
  hasVerificationFailed: boolean;
  /** The newest base, and how much log this member has uploaded since. */
  sinceBase: { readonly index: number; logBytes: number };
  /** A base that is being uploaded. After a gap, the archived log will continue from its index. */
  baseInFlight: { readonly index: number; readonly restartsLog: boolean } | undefined;
  /** The last entry that could not be read from this member's log, because the log was cut or is damaged. */
  unreadableIndex: number;
  /** Since when this member, as a leader, could not tell whether its own cluster has written the end of the archive. */
  unsureSince: number | undefined;
  /** The name for a new branch. It stays the same while the attempts to begin that branch fail. */
  branchName: string | undefined;
  /** The activities whose last attempt has failed, each with the pause before its next attempt. */
  readonly failures: Map<Activity, Pause>;
  /** On a follower: the leader's answer in this round. */
  leaderReport: Report | undefined;
  leadership: Leadership | undefined;
}

/** Each activity fails and recovers by itself. */
export type Activity =
  | "peers"
  | "probe"
  | "heartbeat"
  | "listing"
  | "following"
  | "confirming"
  | "claim"
  | "own log"
  | "log"
  | "base"
  | "verifying"
  | "expiry"
  | "pruning";

export interface Pause {
  readonly ms: number;
  readonly until: number;
}

/** Each term gets a new object, so a step that ends late cannot change the plans of a later term. */
export interface Leadership {
  readonly term: number;
  hasComparedClocks: boolean;
  /** When the current round of shipping began, and the last round that has uploaded the log. */
  roundAt: number;
  logRoundAt: number;
  /** Undefined before the first survey, and after the archive has changed in a way that this leader did not expect. */
  position: Position | undefined;
  /** Undefined before the first survey. It is replaced when the cluster continues in another timeline. */
  upkeep: Upkeep | undefined;
}

/** The result of a survey: the timeline that this cluster continues. */
export interface Place {
  readonly overview: Overview;
  readonly history: string;
  /** Undefined if the timeline has no objects yet. */
  readonly tip: Tip | undefined;
  /** The leader must add this record to the register before it uploads an object. */
  readonly record: LineageRecord | undefined;
  /** The archive may end with this cluster's log, but no member that answers can tell. */
  readonly isUnsure: boolean;
  /** Why the leader must not write. */
  readonly obstacle: "no recipient" | "waiting for peers" | undefined;
}

/** Where the leader continues the archive. A survey creates the position, and each upload advances it. */
export interface Position {
  readonly place: Place;
  readonly surveyedAt: number;
  /** Whether the register names this timeline, so that uploads may begin. Verifying and pruning do not need that. */
  isClaimed: boolean;
  /** The next round must survey again before it uploads. */
  isOutdated: boolean;
  /** The names in the register, and when the leader last compared them and the seals with the archive. */
  registerNames: readonly string[];
  lookedAt: number;
  bases: readonly Base[];
  /** The last object that can be reached from the newest base. Undefined if there is no base. */
  end: ArchiveObject | undefined;
  objectsSinceBase: number;
  /** The uploads that were begun since the last success. Each may have left an object behind `end`. */
  unconfirmedUploads: number;
}

/** The leader's plans to verify and prune one timeline. */
export interface Upkeep {
  readonly history: string;
  /** The verification in progress, and when its verifier last said that it works on it. */
  assignment: Assignment | undefined;
  /** The last verifier that has failed or fallen silent. Its own view of the archive may be at fault, so another member is next. */
  suspect: bigint | undefined;
  /** Set after a verification that has found something wrong. */
  verificationPause: Pause | undefined;
  /** The last verification or search has asked for a new base. */
  neededBase: Outcome["neededBase"];
  /** When the leader last searched for expired objects, and what it has found. */
  searchedAt: number;
  expired: Expired | undefined;
  /** The paths of the bases that a verifier has found useless. The next search falls back to an earlier base. */
  uselessBases: readonly string[];
}

export interface Assignment {
  readonly task: Task;
  readonly verifier: bigint;
  /** The path of the newest base when the task was assigned. */
  readonly newestBase: string;
  heardAt: number;
}

/** All objects before the base at the path `kept` are older than `retentionMs`. */
export interface Expired {
  readonly kept: string;
  readonly retentionMs: number;
  /** Until a verifier has read that base, the expired objects may be the last usable copy of the data. */
  readonly isKeptIntact: boolean;
}

export function initialState(now: number): State {
  return {
    hasProbed: false,
    hasSurveyed: false,
    restoredAtStart: undefined,
    localRival: undefined,
    archiveId: undefined,
    shipped: undefined,
    sealedAge: { ms: 0, learnedAt: now },
    content: undefined,
    verified: undefined,
    hasVerificationFailed: false,
    sinceBase: { index: 0, logBytes: 0 },
    baseInFlight: undefined,
    unreadableIndex: 0,
    unsureSince: undefined,
    branchName: undefined,
    failures: new Map(),
    leaderReport: undefined,
    leadership: undefined,
  };
}

export function newLeadership(term: number): Leadership {
  return { term, hasComparedClocks: false, roundAt: NEVER, logRoundAt: NEVER, position: undefined, upkeep: undefined };
}

export function newPosition(place: Place, now: number): Position {
  return {
    place,
    surveyedAt: now,
    isClaimed: false,
    isOutdated: false,
    registerNames: place.overview.names,
    lookedAt: now,
    bases: place.tip?.bases ?? [],
    end: place.tip?.end,
    objectsSinceBase: place.tip?.objects ?? 0,
    unconfirmedUploads: 0,
  };
}

export function newUpkeep(timeline: string): Upkeep {
  return {
    history: timeline,
    assignment: undefined,
    suspect: undefined,
    verificationPause: undefined,
    neededBase: undefined,
    searchedAt: NEVER,
    expired: undefined,
    uselessBases: [],
  };
}

/** How long the cluster has run with this timeline (`Seal.ageMs`). */
export function timelineAgeMs({ sealedAge }: State, now: number): number {
  return Math.floor(sealedAge.ms + now - sealedAge.learnedAt);
}

/** Returns a pause that is twice as long as the last one. */
export function longerPause(last: Pause | undefined, now: number, firstMs: number, longestMs: number): Pause {
  const ms = Math.min(longestMs, last === undefined ? firstMs : 2 * last.ms);
  return { ms, until: now + ms };
}

export const isOver = (pause: Pause | undefined, now: number): boolean => pause === undefined || now >= pause.until;

export function isFailing({ failures }: State, ...activities: Activity[]): boolean {
  return activities.some((activity) => failures.has(activity));
}

/** Whether a failure keeps new entries from reaching the archive. A base matters only if the log has to wait for it. */
export function isShippingStuck(state: State): boolean {
  if (isFailing(state, "probe", "listing", "claim", "own log", "log")) return true;
  return isFailing(state, "base") && !canContinueLog(state, state.leadership?.position?.end);
}

/** Whether the archive has a base, and this member's log has all entries after the end of the archive. */
export function canContinueLog(state: State, end: ArchiveObject | undefined): boolean {
  return end !== undefined && end.index >= state.unreadableIndex;
}

export function contentOf(bases: readonly Base[]): ArchiveStatus["content"] {
  const first = firstOfSpan(bases);
  const newest = bases.at(-1);
  return first && newest && { isEncrypted: newest.path.endsWith(ENCRYPTED), restoresFrom: first.time };
}
