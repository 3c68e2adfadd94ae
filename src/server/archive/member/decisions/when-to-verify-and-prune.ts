/** The schedule of the leader's upkeep. ../../what-to-prune.ts chooses the objects. */
import { firstOfSpan } from "../../objects.ts";
import { VERIFY_EVERY_MS } from "../../status.ts";
import type { Outcome, Task } from "../report.ts";
import { isFailing, isOver, longerPause, NEVER, type Position, type State, type Upkeep } from "../state.ts";
import type { Facts } from "./facts.ts";

/** While writes fail, the store may be full. The leader then searches for expired objects this often. */
const URGENT_SEARCH_MS = 60_000;
/** Each verification that finds something wrong doubles the pause, because it costs downloads and perhaps a base. */
const FIRST_PAUSE_MS = 2_000;

export const upkeepPeriodMs = (retentionMs: number): number => Math.min(VERIFY_EVERY_MS, retentionMs / 2);

/** Stores have no common error for a lack of space, so every failed write counts. */
const mayBeFull = (state: State): boolean => isFailing(state, "probe", "claim", "log", "base");

export function isSearchDue(state: State, upkeep: Upkeep, { now, retentionMs }: Facts): boolean {
  if (isFailing(state, "expiry")) return isOver(state.failures.get("expiry"), now);
  const sinceMs = now - upkeep.searchedAt;
  if (sinceMs >= upkeepPeriodMs(retentionMs)) return true;
  return mayBeFull(state) && upkeep.expired === undefined && sinceMs >= URGENT_SEARCH_MS;
}

export function isPruningDue(state: State, { expired }: Upkeep, { now }: Facts): boolean {
  return expired?.isKeptIntact === true && isOver(state.failures.get("pruning"), now);
}

export function isVerificationDue(state: State, position: Position, upkeep: Upkeep, facts: Facts): boolean {
  const first = firstOfSpan(position.bases);
  if (first === undefined || !isOver(upkeep.verificationPause, facts.now)) return false;
  const isPruningWaiting = upkeep.expired?.isKeptIntact === false;
  // Another verification would find the same until the needed base is there. But that base may need the space of expired objects.
  if (upkeep.neededBase !== undefined) return isPruningWaiting && mayBeFull(state);
  if (isPruningWaiting) return true;
  // A base on its way is worth waiting for, unless its upload has failed before.
  if (state.baseInFlight !== undefined && !isFailing(state, "base")) return false;

  const { verified } = state;
  if (verified === undefined || state.hasVerificationFailed) return true;
  const hasGapSince = verified.through.index < first.index;
  return hasGapSince || facts.now - verified.passedAt >= upkeepPeriodMs(facts.retentionMs);
}

export const hasPassed = ({ failure, neededBase }: Outcome): boolean =>
  failure === undefined && neededBase === undefined;

/** Returns the leader's plans after a verification. The verdicts on the newest state and on the kept base count separately. */
export function plansAfter(
  upkeep: Upkeep,
  { kept }: Task,
  outcome: Outcome,
  { now, retentionMs }: Pick<Facts, "now" | "retentionMs">,
): Upkeep {
  const isFlawless = hasPassed(outcome) && outcome.keptFailure === undefined;
  const pause = longerPause(upkeep.verificationPause, now, FIRST_PAUSE_MS, upkeepPeriodMs(retentionMs));
  const plans = { ...upkeep, neededBase: outcome.neededBase, verificationPause: isFlawless ? undefined : pause };
  const { expired } = upkeep;
  if (expired === undefined || expired.kept !== kept) return plans;
  if (outcome.keptFailure !== undefined) {
    return { ...plans, expired: undefined, searchedAt: NEVER, uselessBases: [...upkeep.uselessBases, kept] };
  }
  return { ...plans, expired: { ...expired, isKeptIntact: isFlawless || outcome.isKeptIntact === true } };
}
