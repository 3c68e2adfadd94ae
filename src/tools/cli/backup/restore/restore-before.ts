/** `quorate restore DATA-DIR --before-entry N`: a new cluster with the state before an entry that members cannot apply. */

import { entriesFrom } from "../../../../../raft/entry-list.ts";
import { ENTRY_NORMAL, type Entry } from "../../../../../raft/types.ts";
import { closing } from "../../../../../storage/disk/files.ts";
import { ignoring } from "../../../../../storage/is-error.ts";
import { segmentsIn } from "../../../../../storage/wal/wal-segment.ts";
import { applyWhole, finishCompaction } from "../../../../server/datadir/start/apply-whole.ts";
import { describeEntry } from "../../../../server/datadir/start/entry-report.ts";
import { restoreMachine } from "../../../../server/datadir/start/restored-machine.ts";
import { descentOf } from "../../../../server/datadir/timeline/descent.ts";
import { readTimelineFile } from "../../../../server/datadir/timeline/timeline-file.ts";
import { type Made, makeMember, RestoreError } from "../../../../server/recovery/restore/new-member.ts";
import type { SourceDeps } from "../../../../server/recovery/restore/restore-directory.ts";
import { storedPoint } from "../../../../server/state/open-machine.ts";
import { openStopped } from "../../data/stopped-member.ts";
import { wholeNumber } from "../../flags.ts";
import { refusePointInTime } from "../point-in-time.ts";
import { bumpOfDirectory } from "./bump-revision.ts";
import type { Arguments } from "./make.ts";

const LISTED_ENTRIES = 20;
const USE_ANOTHER =
  "use the entry-index in the member's log, or a copy of the directory of a member that has logged it";

export async function restoreBefore(args: Arguments, deps: SourceDeps): Promise<Made> {
  const { source, config, flags } = args;
  const { sourceDisk: disk, progress, signal } = deps;
  const flag = (name: string): string => flags.text(name);
  const before = wholeNumber("before-entry", flag("before-entry"));
  refusePointInTime(source, flag);
  const place = { dataDir: source, walDir: flag("source-wal-dir") || `${source}/member/wal` };
  if (!(await ignoring(["ENOTDIR"], segmentsIn(disk, place.walDir)))?.length) {
    throw new RestoreError(
      `there is no log in ${place.walDir}: --before-entry needs the data directory of a stopped member, and ` +
        "--source-wal-dir if its log is elsewhere",
    );
  }
  if (config.initialCluster.length > 1) {
    progress.say("note: restore all members with the same release of Quorate, or they may get different cluster ids");
  }
  // The source is checked again before the new directory becomes usable.
  return await makeMember(config, deps, bumpOfDirectory(args), (backend) =>
    openStopped(place, { ...deps, disk }, async (stored, { entries }) => {
      const applied = storedPoint(stored).index;
      const last = entries.at(-1)?.index ?? applied;
      if (before <= applied) throw new RestoreError(`${source} has already applied entry ${before}: ${USE_ANOTHER}`);
      if (before > last) throw new RestoreError(`the log of ${source} ends with entry ${last}: ${USE_ANOTHER}`);
      await closing(stored.snapshot(), (rows) =>
        backend.load(rows, () => {
          signal.throwIfAborted();
          progress.at("copying", backend.inUseBytes);
        }),
      );
      const machine = await restoreMachine(backend, config, progress.log);
      finishCompaction(machine);
      for (const entry of entries) {
        if (entry.index >= before) break;
        signal.throwIfAborted();
        await applyWhole({ machine, backend }, entry, config.limits);
        finishCompaction(machine);
      }
      progress.say(
        `the new cluster continues from revision ${machine.mvcc.currentRevision}. It loses the entries ${before} to ${last}, ` +
          `which stay in ${place.walDir}, and later ones that only other members have:`,
      );
      for (const line of linesOf(entriesFrom(entries, before - applied - 1))) progress.say(`  ${line}`);
      const { history } = await readTimelineFile(disk, `${source}/member`);
      return history && descentOf(history, before - 1);
    }),
  );
}

function linesOf(lost: Iterable<Entry>): string[] {
  const lines: string[] = [];
  let requests = 0;
  for (const entry of lost) {
    // Each election has appended an empty entry.
    if (entry.type === ENTRY_NORMAL && entry.data.length === 0) continue;
    requests++;
    if (requests > LISTED_ENTRIES) continue;
    const { kind, user } = describeEntry(entry);
    lines.push(`entry ${entry.index}: ${kind}, ${entry.data.length} bytes${user && `, user ${user}`}`);
  }
  return requests > lines.length ? [...lines, `and ${requests - lines.length} more`] : lines;
}
