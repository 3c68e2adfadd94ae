/** What the log, `doctor` and `inspect` say about timelines. */
import type { Mvcc } from "../../../../storage/mvcc/mvcc.ts";
import { counted } from "../../../platform/text.ts";

export const TIMELINE_ADVICE =
  "Choose one timeline. Run `quorate doctor` with the endpoints of all members: it compares their data, and names the step.";

export interface TimelineContent {
  readonly history: { readonly id: string; readonly origin: string; readonly since: string } | undefined;
  readonly revision?: number | undefined;
  readonly keys?: number | undefined;
}

/**
 * Excludes the row without a key that a raise of the revision adds. `keyCount` must include that row, because members of
 * different releases compare it to detect corruption.
 */
export function clientKeyCount(mvcc: Mvcc): number {
  return mvcc.keyCount - (mvcc.get("", mvcc.currentRevision) === undefined ? 0 : 1);
}

/** Such as "timeline 0123456789abcdef (founded 2026-01-31T12:00:00Z) with 3 keys at revision 7". */
export function timelineText({ history, revision, keys }: TimelineContent): string {
  const name = history ? `timeline ${history.id} (${history.origin} ${history.since})` : "a timeline without an id";
  const content = keys === undefined ? "" : ` with ${counted(keys, "key")}`;
  return `${name}${content}${revision === undefined ? "" : ` at revision ${revision}`}`;
}
