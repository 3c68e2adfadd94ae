/**
 * Raises the revision of a cluster that `quorate force-new-cluster` has forced, before the member serves clients again.
 *
 * The raise is no log entry, because etcd could not apply it. The member changes its state store, and deletes
 * the log before that point. So every member that joins later gets the raised revision with a copy of the store.
 *
 * 1. force-new-cluster.ts writes the marker `raising`, and then its entries, which begin a new segment of the log.
 * 2. The member applies the former log, so that its writes keep the revisions that clients may have seen.
 * 3. It deletes the former segments.
 * 4. It records the raise in its timeline, and after a failover also the split. It raises the revision in the store, and marks that revision as compacted.
 * 5. It removes the marker.
 *
 * After a crash, the next start finds the marker, and repeats steps 2 to 5. Store and log fit each other after every step.
 */
import * as v from "valibot";
import { assert } from "../../../../raft/assert.ts";
import { entriesFrom } from "../../../../raft/entry-list.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { readWholeFile } from "../../../../storage/disk/files.ts";
import { count, objectOf, parseAs } from "../../../platform/schemas.ts";
import type { Config } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import { MARKS, removeMark } from "../files/markers.ts";
import { type DataDirs, memberDirOf, replaceFile } from "../files/state-files.ts";
import { applyWhole } from "../start/apply-whole.ts";
import type { EntryDeaths } from "../start/entry-deaths.ts";
import { lossAfterReplay } from "../start/lost-entries.ts";
import type { MemberData, RaiseMark } from "../start/member-data.ts";
import { type TimelineDeps, writeOwnTimeline } from "./own-timeline.ts";
import { raisedByClock } from "./raised-revision.ts";

export interface RaiseDeps extends TimelineDeps {
  readonly openEntryDeaths?: ((data: MemberData) => Promise<EntryDeaths>) | undefined;
}

const raiseMarkSchema = objectOf<RaiseMark>({
  historyId: v.string(),
  term: count,
  formerEnd: count,
  knownRevision: count,
});

const pathOf = (dirs: DataDirs): string => `${memberDirOf(dirs)}/${MARKS.raising}`;

/** Throws ConfigError if the marker is damaged. */
export async function readRaiseMark(disk: Disk, dirs: DataDirs): Promise<RaiseMark | undefined> {
  const bytes = await readWholeFile(disk, pathOf(dirs));
  if (bytes === undefined) return undefined;
  const mark = parseAs(raiseMarkSchema, bytes);
  if (mark !== undefined) return mark;
  throw new ConfigError(
    `${pathOf(dirs)} is damaged, so an interrupted \`quorate force-new-cluster\` cannot raise the revision: remove that file to ` +
      "start with revisions that clients may have seen before; nothing was changed",
  );
}

/** Without `mark`, removes the marker of an earlier attempt. */
export async function writeRaiseMark(disk: Disk, dirs: DataDirs, mark: RaiseMark | undefined): Promise<void> {
  if (mark === undefined) await removeMark(disk, dirs, MARKS.raising);
  else await replaceFile(disk, pathOf(dirs), Buffer.from(JSON.stringify(mark)));
}

/**
 * Returns the marker if the cluster has been forced, and has not run since. Other markers must have no effect, because the member
 * may have peers, whose stores would then differ from its own:
 *
 * - After a crash between the marker and the entries, the member still has its former timeline.
 * - A program such as etcd ignores the marker. If it has run with this data, its election has raised the term.
 */
export function pendingRaise({ raiseMark, timeline, restored }: MemberData): RaiseMark | undefined {
  const isPending = raiseMark?.historyId === timeline.history?.id && raiseMark?.term === restored.hardState.term;
  return isPending ? raiseMark : undefined;
}

/** Steps 2 to 5. */
export async function raiseRevision(
  config: Config,
  { disk, env, log, openEntryDeaths }: RaiseDeps,
  data: MemberData,
  { formerEnd, knownRevision }: RaiseMark,
): Promise<MemberData> {
  const { backend, machine, restored, wal } = data;
  await applyFormerLog(config, data, formerEnd, await openEntryDeaths?.(data));
  // After the raise, the store would give up the revisions that only its segments have.
  const loss = lossAfterReplay(config, data);
  if (loss !== undefined) throw loss;
  // The running member applies the removals of its peers, so that its logs record them as usual.
  const entries = [...entriesFrom(restored.entries, Math.max(0, formerEnd - restored.before.index))];
  await backend.flush();

  await wal.cut(formerEnd, 1);
  assert(wal.firstIndex > formerEnd, "the log of a forced cluster still has entries from before its raised revision");

  const former = machine.mvcc.currentRevision;
  const revision = raisedByClock(Math.max(former, knownRevision), env.wallClock());
  const timeline = await recordRaise(disk, config, data, revision);
  machine.mvcc.skipTo(revision);
  await backend.flush();
  await removeMark(disk, config, MARKS.raising);
  log.warn({ "former-revision": former, revision }, "raised the revision, and marked it as compacted");

  const { appliedIndex: index, appliedTerm: term, confState } = machine;
  return {
    ...data,
    restored: { ...restored, confState, applied: index, before: { index, term }, entries, storedFrom: index + 1 },
    timeline,
    raiseMark: undefined,
    forcedBehind: { index, term, revision: former },
  };
}

async function recordRaise(disk: Disk, dirs: DataDirs, data: MemberData, raisedTo: number) {
  const { history } = data.timeline;
  const { appliedIndex: index, appliedTerm: term, mvcc, auth } = data.machine;
  if (history?.birth === undefined) return data.timeline;
  // After a crash, the store may have the raised revision already.
  const isRepeated = history.birth.revision > history.birth.formerRevision;
  const revision = isRepeated ? history.birth.formerRevision : mvcc.currentRevision;
  const birth = { ...history.birth, formerRevision: revision, revision: raisedTo };
  const split = { index, term, revision, authRevision: auth.revision, isAuthEnabled: auth.isEnabled, raisedTo };
  const record = { history: { ...history, birth, ...(history.supersedes && { split }) } };
  await writeOwnTimeline(disk, dirs, record);
  return record;
}

/** One of these entries may be what has ended the other members. `deaths` then tells the operator how to continue without it. */
async function applyFormerLog(
  config: Config,
  data: MemberData,
  formerEnd: number,
  deaths: EntryDeaths | undefined,
): Promise<void> {
  try {
    for (const entry of data.restored.entries) {
      if (entry.index > formerEnd) break;
      deaths?.applying(entry);
      await applyWhole(data, entry, config.limits);
      deaths?.applied(entry);
    }
  } catch (error) {
    deaths?.failed(error);
    throw error;
  }
  deaths?.stop();
}
