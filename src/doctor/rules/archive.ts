import { namesOf, type Rule } from "../evidence.ts";
import { listed, spanText } from "../wording.ts";

/** A follower learns of an upload up to an interval later. The minute is for a base and for an election. */
const allowedLagMs = (intervalMs: number): number => 2 * intervalMs + 60_000;

export const archiveLag: Rule = ({ answering }) => {
  const members = answering.flatMap((member) => {
    const { quorate } = member.vitals.measured ?? {};
    return quorate ? [{ member, archive: quorate.archive }] : [];
  });
  const lags = members.flatMap(({ archive }) =>
    archive && archive.lagMs > allowedLagMs(archive.intervalMs) ? [archive.lagMs] : [],
  );
  const without = namesOf(members.flatMap(({ member, archive }) => (archive ? [] : [member])));
  const manual = "backup.md#if-the-archive-lags";
  if (without.length > 0 && without.length < members.length) {
    return {
      kind: "archive-incomplete",
      severity: "warning",
      title: `Only some members have --archive`,
      meaning: `Nothing is archived while ${listed(without)} ${without.length === 1 ? "leads" : "lead"}.`,
      ifIgnored: "After the loss of all disks, the writes of that time may be gone.",
      nextStep: "Give all members the same --archive.",
      manual,
      members: without,
    };
  }
  if (lags.length === 0) return [];
  return {
    kind: "archive-lag",
    severity: "warning",
    title: `The archive lacks the writes of the last ${spanText(Math.max(...lags))}`,
    meaning: "The leader cannot upload, or not as fast as clients write. Clients are not affected.",
    ifIgnored: "After the loss of all disks, these writes are gone. If the log grows too long, the archive gets a gap.",
    nextStep: 'Search the log of the leader for "could not archive", which has the cause.',
    manual,
  };
};
