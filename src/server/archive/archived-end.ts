/** Finds out whether the archive has entries of a member's own cluster that the member's log lacks. It reads only names, so it needs no key. */
import type { ArchivedEnd } from "../datadir/start/member-data.ts";
import type { Archive } from "./archive.ts";
import { lastRecordOfMember, provesObjects, type Records } from "./lineage.ts";
import { basesOf, logsOf, type Sealed, sealsOf, timelineIdOf } from "./objects.ts";

export interface OwnLog {
  readonly timelineId: string;
  readonly lastIndex: number;
  /** The peer URLs that the members of the cluster have or had. */
  readonly peerUrls: readonly string[];
}

/**
 * Returns undefined unless the archive reaches beyond the log. A clone has the same timeline id, and must not hold its original back:
 *
 * - A branch does not count if it was last written at other peer URLs.
 * - Of the other branches, any may be the cluster's own. So all of them must reach beyond the log.
 */
export async function endBeyond(archive: Archive, records: Records, own: OwnLog): Promise<ArchivedEnd | undefined> {
  // A record that cannot be read may name the cluster's own branch. The choice of an operator makes that clear again.
  if (records.lastIndexOf(undefined) > records.findLastIndex((record) => record?.event === "chosen")) return undefined;
  const ends: Sealed[] = [];
  for (const timeline of branchesInUse(records, own.timelineId)) {
    const end = await lastObjectAfter(archive, timeline, own.lastIndex);
    if (end === undefined) return undefined;
    const urls = lastRecordOfMember(records, timeline, end.seal.writer)?.peerUrls;
    if (urls === undefined || urls.some((url) => own.peerUrls.includes(url))) ends.push(end);
  }
  const [shortest] = ends.sort((a, b) => a.index - b.index);
  return shortest && { timelineId: own.timelineId, index: shortest.index, revision: shortest.revision };
}

export const rollBackAdvice = ({ revision }: ArchivedEnd): string =>
  `the archive has later writes, up to revision ${revision}. To keep them, stop one member, and run \`quorate restore\` with its ` +
  "settings. To give them up, add --skip-archived-writes. A copy for tests needs an archive of its own, or none";

/** An object counts only together with its seal, so that one stray name stops no cluster. */
async function lastObjectAfter(archive: Archive, timeline: string, index: number): Promise<Sealed | undefined> {
  const seals: Sealed[] = [];
  for await (const sealed of sealsOf(archive, timeline, index)) seals.push(sealed);
  if (seals.length === 0) return undefined;
  const paths = new Set((await basesOf(archive, timeline)).map(({ path }) => path));
  for await (const { path } of logsOf(archive, timeline, index)) paths.add(path);
  return seals.findLast(({ path }) => paths.has(path));
}

/** The timeline with this id and its branches, if they have objects, and the operator has not chosen another of them. */
function branchesInUse(records: Records, timelineId: string): Set<string> {
  const branches = new Set<string>();
  for (const record of records) {
    if (record === undefined || timelineIdOf(record.history) !== timelineId || !provesObjects(record)) continue;
    for (const { history } of record.replaces) branches.delete(history);
    branches.add(record.history);
  }
  return branches;
}
