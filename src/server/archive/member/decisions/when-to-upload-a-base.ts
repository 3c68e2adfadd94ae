import { canContinueLog, isFailing, isOver, type Position, type State, timelineAgeMs } from "../state.ts";
import type { Facts } from "./facts.ts";

/** A base is due after this much log, or twice the size of the store if that is more. That bounds the time of a replay. */
const BASE_AFTER_BYTES = 512 << 20;
/** A verification keeps the names of the objects after the newest base in memory. */
const BASE_AFTER_OBJECTS = 20_000;
const BASE_EVERY_MS = 24 * 3_600_000;

export type BaseReason = "no log to continue" | "upkeep" | "other keys" | "retry" | "age" | "long log";

/** Returns why the leader must upload a base now, or undefined if it must not. */
export function reasonForBase(state: State, position: Position, facts: Facts): BaseReason | undefined {
  if (state.baseInFlight !== undefined || !isOver(state.failures.get("base"), facts.now)) return undefined;
  const newest = position.bases.at(-1);
  if (newest === undefined || !canContinueLog(state, position.end)) return "no log to continue";

  // Every other base follows the log up to its index, so it has to wait while the log cannot be uploaded.
  if (facts.isCorrupt || isFailing(state, "log")) return undefined;
  if (state.leadership?.upkeep?.neededBase !== undefined) return "upkeep";
  // The key of a former recipient may be lost. This rule also replaces a base without a seal, before which nothing is pruned.
  if (newest.seal?.keys !== facts.keys) return "other keys";
  if (isFailing(state, "base")) return "retry";

  const hasNewEntries = facts.appliedIndex > newest.index;
  if (!hasNewEntries) return undefined;
  // The wall clock also counts while the cluster is down. The age of the timeline also counts if the base has a time in the future.
  const ageMs = Math.max(facts.time - newest.time, timelineAgeMs(state, facts.now) - newest.seal.ageMs);
  if (ageMs >= Math.min(BASE_EVERY_MS, facts.retentionMs / 2)) return "age";
  if (position.objectsSinceBase >= BASE_AFTER_OBJECTS) return "long log";
  return state.sinceBase.logBytes >= Math.max(BASE_AFTER_BYTES, 2 * facts.storeBytes) ? "long log" : undefined;
}
