/** Decides at a start what a member knows about its timeline. */
import type { Disk } from "../../../../storage/disk/disk.ts";
import { hasRun } from "../../../../storage/stored-json.ts";
import type { Env } from "../../../platform/env.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import { ConfigError } from "../../config/flag-values.ts";
import { type DataDirs, logFilesIn, memberDirOf } from "../files/state-files.ts";
import type { MemberData } from "../start/member-data.ts";
import {
  readTimelineFile,
  TIMELINE_FILE,
  type Timeline,
  type TimelineRecord,
  writeTimelineFile,
} from "./timeline-file.ts";

export interface TimelineDeps {
  readonly env: Pick<Env, "random" | "wallClock">;
  readonly disk: Disk;
  readonly log: Logger;
}

export function drawTimeline(env: TimelineDeps["env"], origin: Timeline["origin"], descent?: string): Timeline {
  const id = (BigInt(env.random(2 ** 32)) << 32n) | BigInt(env.random(2 ** 32));
  const since = new Date(env.wallClock()).toISOString().replace(/\.\d+/, "");
  return { id: id.toString(16).padStart(16, "0"), origin, since, ...(descent && { descent }) };
}

/** The timeline of a member whose log ends in this term. */
export function timelineAt({ history, forced }: TimelineRecord, lastTerm: number): Timeline | undefined {
  return forced !== undefined && lastTerm >= forced.term ? forced.history : history;
}

/**
 * Reads the timeline beside the store, and its copy beside the log, which may be on another disk. Either one replaces the other.
 * `conflict` says why store and log must not be used together.
 */
export async function readOwnTimeline(disk: Disk, dirs: DataDirs) {
  const found = await readTimelineFile(disk, memberDirOf(dirs));
  const hasLog = (await logFilesIn(disk, dirs.walDir)).length > 0;
  const ofLog = hasLog ? await readTimelineFile(disk, dirs.walDir) : undefined;
  const [stored, logged] = [found.history?.id, ofLog?.history?.id];
  const isForeign =
    stored !== undefined && logged !== undefined && ![stored, found.forced?.history.id].includes(logged);
  const conflict =
    `the data in ${dirs.dataDir} has the history ${stored}, and the log in ${dirs.walDir} has another history, ${logged}: give ` +
    "this member the log that belongs to its data (--wal-dir), or replace both with `quorate heal`";
  return {
    ...found,
    history: found.history ?? ofLog?.history,
    isDamaged: found.isDamaged || ofLog?.isDamaged === true,
    isInBoth: stored === logged,
    conflict: isForeign ? conflict : undefined,
  };
}

export async function refuseForeignLog(disk: Disk, dirs: DataDirs): Promise<void> {
  const { conflict } = await readOwnTimeline(disk, dirs);
  if (conflict !== undefined) throw new ConfigError(`${conflict}; nothing was changed`);
}

/** The copy comes first: until the other file is replaced too, that has no id, or both ids of a forced cluster. */
export async function writeOwnTimeline(disk: Disk, dirs: DataDirs, record: TimelineRecord): Promise<void> {
  if (record.history !== undefined) await writeTimelineFile(disk, dirs.walDir, record);
  await writeTimelineFile(disk, memberDirOf(dirs), record);
}

/** Names the marker of a member that has yielded. Data from etcd may have no timeline id. */
export const idToMark = ({ history, candidate }: TimelineRecord): string => (history ?? candidate)?.id ?? "unnamed";

/** Must precede a new log. The files may be left from data that was deleted. */
export async function forgetTimeline(disk: Disk, dirs: DataDirs): Promise<void> {
  for (const directory of [dirs.walDir, memberDirOf(dirs)]) {
    if ((await disk.list(directory)).includes(TIMELINE_FILE)) await writeTimelineFile(disk, directory, {});
  }
}

export async function openTimeline(
  { env, disk, log }: TimelineDeps,
  dirs: DataDirs,
  { memberId, machine, restored }: Pick<MemberData, "memberId" | "machine" | "restored">,
): Promise<TimelineRecord> {
  const found = await readOwnTimeline(disk, dirs);
  const lastTerm = (restored.entries.at(-1) ?? restored.before).term;
  const timeline = timelineAt(found, lastTerm);
  let candidate: Timeline | undefined;
  if (timeline === undefined && !hasRun(machine.cluster.member(memberId))) {
    // No leader is elected in term 1.
    const origin = machine.mvcc.currentRevision > 1 || found.descent ? "restored" : "founded";
    const { descent, birth } = found;
    const draw = (): Timeline => ({ ...drawTimeline(env, origin, descent), ...(birth && { birth }) });
    candidate = found.candidate ?? (lastTerm <= 1 ? draw() : undefined);
  }
  if (found.isDamaged) {
    const path = `${memberDirOf(dirs)}/${TIMELINE_FILE}`;
    log.warn({ path, "history-id": timeline?.id }, "rewriting the damaged timeline file");
  }
  if (found.isDamaged || !found.isInBoth || found.forced !== undefined || candidate !== found.candidate) {
    await writeOwnTimeline(disk, dirs, { history: timeline, candidate });
  }
  return { history: timeline, candidate };
}
