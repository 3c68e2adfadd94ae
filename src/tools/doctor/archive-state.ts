/** Sums up what the members tell about the archive. Pure. */
import type { ArchiveHealth } from "./diagnosis.ts";
import type { Answering, Evidence } from "./evidence.ts";
import type { ToldArchive } from "./vitals.ts";
import { dayAndTimeText, shortSpanText } from "./wording.ts";

export const archiveOf = (member: Answering | undefined): ToldArchive | undefined =>
  member?.vitals.measured?.quorate?.archive;

export const isReadOnly = ({ id, metrics }: Answering): boolean =>
  (metrics?.series("quorate_setting_info") ?? []).some(
    ({ labels }) => labels["member"] === id && labels["setting"] === "archive-read-only" && labels["value"] === "true",
  );

/** A follower learns of an upload up to an interval later. The minute is for a base and for an election. */
export const isLagging = ({ lagMs, intervalMs }: ToldArchive): boolean => lagMs > 2 * intervalMs + 60_000;

/** Returns the member that knows the content. Followers only repeat the leader, so a follower without content proves nothing. */
export function witnessOf({ leader, answering }: Evidence): Answering | undefined {
  if (leader?.vitals.measured === undefined) return answering.find((member) => archiveOf(member)?.content);
  return archiveOf(leader) && leader;
}

export function archiveHealth(evidence: Evidence): ArchiveHealth {
  const { answering, leader, survey } = evidence;
  const told = answering.flatMap((member) => archiveOf(member) ?? []);
  if (told.length === 0) {
    if (answering.some(isReadOnly)) return { state: "read-only", summary: "read-only, so new writes are not archived" };
    if (answering.some(({ vitals }) => vitals.measured)) return { state: "none", summary: "none" };
    return { state: "unknown", summary: "unknown, because no metrics can be read" };
  }
  const known = archiveOf(witnessOf(evidence));
  const { lagMs } = known ?? archiveOf(leader) ?? { lagMs: Math.max(...told.map((each) => each.lagMs)) };
  const behind = `${shortSpanText(lagMs)} behind`;
  const isFailing = told.some(({ problems }) => problems.size > 0);
  const sum = (...parts: string[]) => ({
    summary: [...(isFailing ? ["HAS PROBLEMS"] : []), ...parts].join(", "),
    lagMs,
  });
  if (known === undefined)
    return { state: "unknown", ...sum(behind, "content and verification unknown, because no leader reports them") };
  const { content, verified } = known;
  if (content === undefined) return { state: "no-base", ...sum("no base is known, so nothing can be restored yet") };
  const time = (at: number): string => dayAndTimeText(at, survey.at);
  const end = isFailing || isLagging(known) ? time(Math.max(content.restoresFrom, survey.at - lagMs)) : "now";
  return {
    state: "has-base",
    ...sum(
      content.isEncrypted ? "encrypted" : "not encrypted",
      behind,
      verified
        ? `verified ${shortSpanText(verified.agoMs)} ago${verified.isReplayed ? "" : " (checksums only)"}`
        : "not verified yet",
      `${isFailing ? "may restore" : "restores"} ${time(content.restoresFrom)} to ${end}`,
    ),
    ...content,
    verified,
  };
}
