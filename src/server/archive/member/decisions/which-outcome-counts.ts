/**
 * An object can have the right checksum and still fail a replay. A verifier that only compares checksums must not overrule that
 * failure, or the leader would prune the last base that can be restored.
 */
import type { FailedReplay, Outcome, Task } from "../report.ts";
import { hasPassed } from "./when-to-verify-and-prune.ts";

/** The paths of the newest base at the start and at the end of a verification. */
type NewestBase = Readonly<Record<"atStart" | "atEnd", string>>;

/** Only a replay from the same base disproves a failed replay. */
export function failedReplayAfter(
  earlier: FailedReplay | undefined,
  outcome: Outcome,
  newestBase: NewestBase,
): FailedReplay | undefined {
  if (hasPassed(outcome)) {
    if (earlier === undefined) return undefined;
    const isReplaced = newestBase.atStart !== earlier.newestBase;
    return outcome.isReplayed && !isReplaced ? undefined : { ...earlier, isReplaced };
  }
  const { neededBase, hasReplayFailed } = outcome;
  const failure = outcome.failure ?? outcome.keptFailure;
  if (!hasReplayFailed || neededBase === undefined || failure === undefined) return earlier;
  return { newestBase: newestBase.atEnd, failure, neededBase, isReplaced: false };
}

/** Until the base of a failed replay is replaced, no verification passes, and only a replay proves that the kept base is intact. */
export function countedOutcome({ kept }: Task, outcome: Outcome, failedReplay: FailedReplay | undefined): Outcome {
  if (failedReplay === undefined) return outcome;
  // The leader may have chosen the kept base before it was replaced.
  if (failedReplay.isReplaced)
    return kept === failedReplay.newestBase ? { ...outcome, keptFailure: failedReplay.failure } : outcome;
  const { failure, neededBase } = hasPassed(outcome) ? failedReplay : outcome;
  return { ...outcome, failure, neededBase, isKeptIntact: outcome.isKeptIntact && outcome.isKeptReplayed };
}

/** Verifiers no longer replay a base that was replaced, so it must not become the oldest base. */
export function distrustedBases(failedReplay: FailedReplay | undefined): string[] {
  return failedReplay?.isReplaced ? [failedReplay.newestBase] : [];
}
