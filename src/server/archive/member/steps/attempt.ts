import { AssertionError } from "../../../../../raft/assert.ts";
import { messageOf } from "../../../../../storage/is-error.ts";
import { errors } from "../../../../api/errors.ts";
import { abortable } from "../../../../platform/abortable.ts";
import { upkeepPeriodMs } from "../decisions/when-to-verify-and-prune.ts";
import { UnknownRetentionError } from "../longest-retention.ts";
import { type Activity, longerPause, type Pause } from "../state.ts";
import type { Tools } from "./tools.ts";

const LONGEST_BASE_PAUSE_MS = 60_000;
const FIRST_PRUNING_PAUSE_MS = 2_000;
const LONGEST_PRUNING_PAUSE_MS = 600_000;

export const BROKEN_INVARIANT = "an invariant of the archive is broken; please report this bug";

/** Runs the work, and records whether its activity has failed: in the state for decisions, and as a text for operators. Never rejects. */
export async function attempt(tools: Tools, activity: Activity, work: () => Promise<void>): Promise<void> {
  const { problems, replicator, signal, state } = tools;
  try {
    signal.throwIfAborted();
    await abortable(work(), signal);
    endFailure(tools, activity);
  } catch (error) {
    if (signal.aborted || error === errors.stopped) return;
    // Unlike in Raft, this ends only the step. A bug in the backup must not stop one leader after the other.
    if (error instanceof AssertionError) replicator.log.error({ error: error.stack }, BROKEN_INVARIANT);
    state.failures.set(activity, pauseAfterFailure(tools, activity));
    if (error instanceof UnknownRetentionError) {
      problems.endFailure(activity);
      problems.set("retention", error.message);
    } else {
      replicator.observer.archiveFailures++;
      problems.setFailure(activity, messageOf(error));
    }
  }
}

export function endFailure({ problems, state }: Tools, activity: Activity): void {
  state.failures.delete(activity);
  problems.endFailure(activity);
  if (activity === "expiry") problems.set("retention", undefined);
}

/** Expensive activities wait longer after each failure. The others are tried again in the next round. */
function pauseAfterFailure({ replicator, settings, state }: Tools, activity: Activity): Pause {
  const now = replicator.env.now();
  const last = state.failures.get(activity);
  if (activity === "base") return longerPause(last, now, settings.intervalMs, LONGEST_BASE_PAUSE_MS);
  if (activity !== "expiry" && activity !== "pruning") return { ms: 0, until: now };
  const longestMs = Math.min(LONGEST_PRUNING_PAUSE_MS, upkeepPeriodMs(settings.retentionMs));
  return longerPause(last, now, FIRST_PRUNING_PAUSE_MS, longestMs);
}
