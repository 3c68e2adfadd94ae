/** What the log, `doctor` and `inspect` say about timelines. */

export const TIMELINE_ADVICE =
  "Choose one timeline. Stop the members of the other one, and move their data directories away. If the chosen one has a " +
  "majority, start the stopped ones with --heal and --initial-cluster-state=existing, or unchanged if they have --join. " +
  "Restart the chosen members if they then find no leader. Without a majority, start the most recent one with " +
  "--force-new-cluster, and add the others as new members.";

export interface TimelineContent {
  readonly history: { readonly id: string; readonly origin: string; readonly since: string } | undefined;
  readonly revision?: number | undefined;
  readonly keys?: number | undefined;
}

/** Such as "timeline 0123456789abcdef (founded 2026-01-31T12:00:00Z) with 3 keys at revision 7". */
export function timelineText({ history, revision, keys }: TimelineContent): string {
  const name = history ? `timeline ${history.id} (${history.origin} ${history.since})` : "a timeline without an id";
  const content = keys === undefined ? "" : ` with ${keys} ${keys === 1 ? "key" : "keys"}`;
  return `${name}${content}${revision === undefined ? "" : ` at revision ${revision}`}`;
}
