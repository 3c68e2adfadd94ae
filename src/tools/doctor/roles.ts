/** The priorities of voters and the lag of replicas. The page of the console imports this file. */
import { shortSpanText } from "./wording.ts";

/** A healthy replica lags by up to one election timeout. The alert QuorateReplicaLag has the same limit. */
const MAX_REPLICA_LAG_MS = 15_000;
const DEFAULT_PRIORITY = 1;

/** A field is undefined if the member does not tell it. */
export interface RoleFigures {
  readonly priority?: number | undefined;
  /** The state of a replica is at most this old. */
  readonly lagMs?: number | undefined;
}

export const isUpToDate = ({ lagMs }: RoleFigures): boolean => lagMs !== undefined && lagMs <= MAX_REPLICA_LAG_MS;

export const hasPriorities = (members: readonly RoleFigures[]): boolean =>
  members.some(({ priority = DEFAULT_PRIORITY }) => priority !== DEFAULT_PRIORITY);

export const outranks = (one: RoleFigures, other: RoleFigures): boolean =>
  one.priority !== undefined && other.priority !== undefined && one.priority > other.priority;

/** Rounds up, because the lag is an upper bound. */
export const lagText = ({ lagMs }: RoleFigures): string =>
  lagMs === undefined ? "unknown" : `up to ${shortSpanText(Math.ceil(lagMs / 1_000) * 1_000)}`;
