/** Decides how much history fits into the quotas of a member. A share is a part of a quota. */
import type { CompactionGain } from "../../../../storage/mvcc/mvcc.ts";

export const QUOTAS = ["disk", "memory"] as const;
export type QuotaName = (typeof QUOTAS)[number];
export type ByQuota = Readonly<Record<QuotaName, number>>;

/** The leader compacts from this share on. The rest is for the writes until the space is free. Alerts begin at 80 %. */
export const COMPACT_SHARE = 0.75;
/** A compaction frees this share. Each one reads the whole index, so smaller steps would cost more. */
const STEP_SHARE = 0.1;
/** A follower waits until this part of the remaining room is used too, so that the leader usually comes first. */
const FOLLOWER_DELAY = 1 / 6;
/**
 * The member warns if the current data takes this share. A compaction then frees 5 % of the quota, and may rewrite the whole store
 * for that. At 93 %, it writes 40 to 50 bytes for each byte of a client. The doctor uses the same share.
 */
export const CROWDED_SHARE = 0.8;
/** If the current data takes more, compactions would follow each other for a few writes each. */
const FULL_SHARE = 0.98;
/** A compaction that frees less is not worth its work. */
const LEAST_SHARE = 0.002;
/** The sizes are estimates, so a compaction for an alarm must end this far below the share that clears it. */
const DISARM_MARGIN = 0.02;
/**
 * A revision that deletes many keys turns them into history at once, and no compaction can keep a part of them. Their values
 * may still be wanted, so such a compaction waits for this share.
 */
const LEAP_SHARE = 0.9;

/** The state of one quota, in bytes. */
export interface Usage {
  readonly quota: number;
  readonly used: number;
  /** The part of `used` that a compaction to the current revision would free. */
  readonly history: number;
  /** The size of a write that waits for room. */
  readonly wanted: number;
}

export interface Situation {
  readonly isLeader: boolean;
  /** Writes wait for room, or are refused. */
  readonly isUrgent: boolean;
  /** The member has the alarm NOSPACE, and clears it below this share. */
  readonly disarmShare: number | undefined;
}

export interface HistoryPlan {
  /** Undefined if no compaction is due. */
  readonly revision: number | undefined;
  /** The compaction keeps much less history than fits. */
  readonly isLeap: boolean;
  /** The share at which a compaction will be due. */
  readonly dueShare: number;
}

/** Whether compactions can keep the member within this quota. */
export function canHelp({ quota, used, history, wanted }: Usage): boolean {
  return used - history + wanted < FULL_SHARE * quota;
}

export function planFor(
  name: QuotaName,
  usage: Usage,
  gains: readonly CompactionGain[],
  situation: Situation,
): HistoryPlan {
  const { quota, used, history, wanted } = usage;
  const { isLeader, isUrgent, disarmShare = 0 } = situation;
  const wait = (dueShare: number): HistoryPlan => ({ revision: undefined, isLeap: false, dueShare });
  if (!canHelp(usage)) return wait(Number.POSITIVE_INFINITY);
  const current = (used - history + wanted) / quota;
  // However large the current data is, the history gets half of the rest. Watchers need it.
  const allowed = Math.max(COMPACT_SHARE - current, (1 - current) / 2);
  const dueShare = current + allowed + (isLeader ? 0 : FOLLOWER_DELAY * (1 - current - allowed));
  if (!isUrgent && used / quota < dueShare) return wait(dueShare);

  let kept = allowed - Math.min(STEP_SHARE, allowed / 2);
  if (current < disarmShare && current + kept > disarmShare - DISARM_MARGIN) kept = (disarmShare - current) / 2;
  const excess = history - kept * quota;
  const gain = excess < LEAST_SHARE * quota ? undefined : gains.find((each) => each[name] >= excess);
  if (gain === undefined) return wait(dueShare);
  const isLeap = history - gain[name] < (kept * quota) / 2;
  if (isLeap && !isUrgent && used / quota < LEAP_SHARE) return wait(LEAP_SHARE);
  return { revision: gain.revision, isLeap, dueShare };
}
