import type { Entry } from "../../../../raft/types.ts";
import type { Backend } from "../../../../storage/backend.ts";
import type { KeyEvent } from "../../../../storage/mvcc/mvcc.ts";
import type { Limits } from "../../config/limits.ts";
import type { Applied, StateMachine } from "../../state/machine.ts";

export const COMPACTED_KEYS = 10_000;

const isNeverWanted = (): boolean => false;

/**
 * Applies an entry outside a running member, and flushes the store whenever enough is staged. `onEvents` gets the events
 * that the result does not have, and may return a promise to delay the next slice.
 */
export async function applyWhole(
  { machine, backend }: { readonly machine: StateMachine; readonly backend: Backend },
  entry: Entry,
  { applySliceWork, flushAtBytes }: Limits,
  onEvents?: (events: readonly KeyEvent[]) => unknown,
): Promise<Applied> {
  for (;;) {
    const outcome = machine.apply(entry, isNeverWanted, applySliceWork);
    if (backend.stagedBytes >= flushAtBytes) await backend.flush();
    if (outcome.result !== undefined) return outcome;
    await onEvents?.(outcome.events);
  }
}

/** Ends a compaction at once, so that the rows depend only on the index. */
export function finishCompaction({ mvcc }: StateMachine): void {
  while (mvcc.pendingCompaction !== undefined) mvcc.compactSlice(COMPACTED_KEYS);
}
