/** Decides at a start what a member knows about its history. */
import type { Disk } from "../../../../storage/disk/disk.ts";
import { hasRun } from "../../../../storage/stored-json.ts";
import type { Env } from "../../../platform/env.ts";
import type { Logger } from "../../../platform/logging/log.ts";
import { ConfigError } from "../../config/flag-values.ts";
import { type DataDirs, logFilesIn, memberDirOf } from "../files/state-files.ts";
import type { MemberData } from "../start/member-data.ts";
import { HISTORY_FILE, type History, type HistoryRecord, readHistoryFile, writeHistoryFile } from "./history-file.ts";

export interface HistoryDeps {
  readonly env: Pick<Env, "random" | "wallClock">;
  readonly disk: Disk;
  readonly log: Logger;
}

export function drawHistory(env: HistoryDeps["env"], origin: History["origin"], descent?: string): History {
  const id = (BigInt(env.random(2 ** 32)) << 32n) | BigInt(env.random(2 ** 32));
  const since = new Date(env.wallClock()).toISOString().replace(/\.\d+/, "");
  return { id: id.toString(16).padStart(16, "0"), origin, since, ...(descent && { descent }) };
}

/** The history of a member whose log ends in this term. */
export function historyAt({ history, forced }: HistoryRecord, lastTerm: number): History | undefined {
  return forced !== undefined && lastTerm >= forced.term ? forced.history : history;
}

/**
 * Reads the history beside the store, and its copy beside the log, which may be on another disk. Either one replaces the other.
 * `conflict` says why store and log must not be used together.
 */
export async function readOwnHistory(disk: Disk, dirs: DataDirs) {
  const found = await readHistoryFile(disk, memberDirOf(dirs));
  const hasLog = (await logFilesIn(disk, dirs.walDir)).length > 0;
  const ofLog = hasLog ? await readHistoryFile(disk, dirs.walDir) : undefined;
  const [stored, logged] = [found.history?.id, ofLog?.history?.id];
  const isForeign =
    stored !== undefined && logged !== undefined && ![stored, found.forced?.history.id].includes(logged);
  const conflict =
    `the data in ${dirs.dataDir} has the history ${stored}, and the log in ${dirs.walDir} has another history, ${logged}: give ` +
    "this member the log that belongs to its data (--wal-dir), or move one of them away and heal it";
  return {
    ...found,
    history: found.history ?? ofLog?.history,
    isDamaged: found.isDamaged || ofLog?.isDamaged === true,
    isInBoth: stored === logged,
    conflict: isForeign ? conflict : undefined,
  };
}

export async function refuseForeignLog(disk: Disk, dirs: DataDirs): Promise<void> {
  const { conflict } = await readOwnHistory(disk, dirs);
  if (conflict !== undefined) throw new ConfigError(`${conflict}; nothing was changed`);
}

/** The copy comes first: until the other file is replaced too, that has no id, or both ids of a forced cluster. */
export async function writeOwnHistory(disk: Disk, dirs: DataDirs, record: HistoryRecord): Promise<void> {
  if (record.history !== undefined) await writeHistoryFile(disk, dirs.walDir, record);
  await writeHistoryFile(disk, memberDirOf(dirs), record);
}

/** Must precede a new log. The files may be left from data that was deleted. */
export async function forgetHistory(disk: Disk, dirs: DataDirs): Promise<void> {
  for (const directory of [dirs.walDir, memberDirOf(dirs)]) {
    if ((await disk.list(directory)).includes(HISTORY_FILE)) await writeHistoryFile(disk, directory, {});
  }
}

export async function openHistory(
  { env, disk, log }: HistoryDeps,
  dirs: DataDirs,
  { memberId, machine, restored }: Pick<MemberData, "memberId" | "machine" | "restored">,
): Promise<HistoryRecord> {
  const found = await readOwnHistory(disk, dirs);
  const lastTerm = (restored.entries.at(-1) ?? restored.before).term;
  const history = historyAt(found, lastTerm);
  let candidate: History | undefined;
  if (history === undefined && !hasRun(machine.cluster.member(memberId))) {
    // No leader is elected in term 1.
    const origin = machine.mvcc.currentRevision > 1 || found.descent ? "restored" : "founded";
    candidate = found.candidate ?? (lastTerm <= 1 ? drawHistory(env, origin, found.descent) : undefined);
  }
  if (found.isDamaged) {
    const path = `${memberDirOf(dirs)}/${HISTORY_FILE}`;
    log.warn({ path, "history-id": history?.id }, "rewriting the damaged history file");
  }
  if (found.isDamaged || !found.isInBoth || found.forced !== undefined || candidate !== found.candidate) {
    await writeOwnHistory(disk, dirs, { history, candidate });
  }
  return { history, candidate };
}
