/**
 * Completes the log of the member that continues alone, with the later entries of the archive.
 *
 * The archive has only committed entries, and the member stores them as if its leader had sent them. So after a crash, it is still
 * a member of the former cluster, with a longer log. The next run of the command continues from there.
 */

import { confChangesIn } from "../../../../raft/entry-list.ts";
import { type Entry, NONE } from "../../../../raft/types.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { messageOf } from "../../../../storage/is-error.ts";
import type { Wal } from "../../../../storage/wal/wal.ts";
import { readIntact } from "../../../../storage/wal/wal-digest.ts";
import { fittingBytes } from "../../../../storage/wal/wal-segment.ts";
import type { Env } from "../../../platform/env.ts";
import { QuietLog } from "../../../platform/logging/quiet-log.ts";
import { type Archive, untilAborted } from "../../archive/archive.ts";
import { laterEntries } from "../../archive/later-entries.ts";
import { digestAt } from "../../archive/log-object.ts";
import { timelineIdOf } from "../../archive/objects.ts";
import { type Overview, openTimelines, type Tip } from "../../archive/overview.ts";
import type { Config } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import type { JoinDeps } from "../../datadir/start/join.ts";
import type { MemberData } from "../../datadir/start/member-data.ts";
import { membersAfter } from "../../datadir/start/members-ahead.ts";
import type { TimelinePoint } from "../../datadir/timeline/descent.ts";
import { latestCluster, refuseWithQuorum } from "./force-new-cluster.ts";

export const KEEP_ARCHIVED =
  "To keep the archived writes, remove that cause, or stop a member and run `quorate restore` with its settings";

export interface AppendDeps extends JoinDeps {
  readonly config: Config;
  readonly env: Env;
  readonly disk: Disk;
  readonly archive?: Archive | undefined;
  readonly stopSignal: AbortSignal;
  readonly freeBytes?: (directory: string) => Promise<number>;
}

/** The open branches of a timeline that go beyond the entry `index`. A log can be completed only if there is exactly one. */
export function laterBranches({ tips, records }: Overview, timelineId: string | undefined, index: number): Tip[] {
  const open = openTimelines(tips, records);
  return open.filter(({ history, last }) => timelineIdOf(history) === timelineId && last.index > index);
}

/** `data` is outdated afterwards, also after a failure, and must be opened again. Throws ConfigError if the entries cannot be used. */
export async function appendArchived(deps: AppendDeps, data: MemberData, end: TimelinePoint): Promise<void> {
  await check(deps, data, end);
  await refuseWithQuorum(deps.config, deps, data);
  let { hardState } = data.restored;
  for await (const entries of missingEntries(deps, data, end)) {
    const last = entries.at(-1);
    if (last === undefined) continue;
    const { term, vote } = last.term > hardState.term ? { term: last.term, vote: NONE } : hardState;
    hardState = { term, vote, commit: last.index };
    await data.wal.append({ hardState, entries, mustSync: true });
  }
  deps.log.info({ "last-index": data.wal.lastIndex }, "completed the log from the archive");
}

/** Reads all entries once before the first is stored, so that a refusal leaves the log as it is. */
async function check(deps: AppendDeps, data: MemberData, end: TimelinePoint): Promise<void> {
  const { maxLearners, walDir, walSegmentBytes } = deps.config;
  let cluster = latestCluster(deps.config, data);
  let neededBytes = 2 * (await fittingBytes(deps.disk, walDir, walSegmentBytes));
  for await (const entries of missingEntries(deps, data, end)) {
    if (confChangesIn(entries).length > 0) cluster = membersAfter(cluster, entries, maxLearners);
    // Each write takes room in the log, and then in the store.
    for (const entry of entries) neededBytes += 2 * entry.data.length;
  }
  if (cluster.isRemoved(data.memberId))
    throw unusable("they remove it from the cluster. Stop it, so that another member is chosen");
  if (deps.freeBytes !== undefined && (await deps.freeBytes(walDir)) < neededBytes)
    throw unusable(`they need ${neededBytes} free bytes in ${walDir}`);
}

/** Begins at the first entry that the log lacks, or has with another term. Such an entry of the log was never committed. */
async function* missingEntries(
  { env, log, archive, stopSignal }: AppendDeps,
  { restored, wal }: MemberData,
  end: TimelinePoint,
): AsyncGenerator<readonly Entry[], void, undefined> {
  if (archive === undefined) throw unusable("it runs without --archive");
  const committed = Math.max(restored.hardState.commit, restored.applied);
  const from = { index: committed, digest: await archivedDigest(wal, committed) };
  const progress = new QuietLog(env, log);
  let hasParted = false;
  const isMissing = (entry: Entry): boolean => {
    if (hasParted) return true;
    const own = restored.entries.at(entry.index - restored.before.index - 1);
    if (own?.term !== entry.term) hasParted = true;
    else if (digestAt(own) !== digestAt(entry)) throw new Error(`entry ${entry.index} is that of another cluster`);
    return hasParted;
  };
  try {
    for await (const entries of laterEntries(env, untilAborted(archive, stopSignal), from, end)) {
      progress.warn({ index: entries[0]?.index, "last-index": end.index }, "reading later entries from the archive");
      yield entries.filter(isMissing);
    }
  } catch (error) {
    stopSignal.throwIfAborted();
    throw unusable(messageOf(error));
  }
}

/** The digest that the archive would have for this log at `index`. Undefined if the log no longer has the last command. */
async function archivedDigest(wal: Wal, index: number): Promise<number | undefined> {
  for (let at = index; at > 0; at--) {
    const [entry] = await readIntact(wal, at, at);
    if (entry === undefined || entry.data.length > 0) return entry && digestAt(entry);
  }
  return undefined;
}

const unusable = (why: string): ConfigError =>
  new ConfigError(
    `it cannot apply the later entries of the archive: ${why}. ${KEEP_ARCHIVED}. To continue without them, add --skip-archived-writes`,
  );
