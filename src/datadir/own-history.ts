/** Decides at a start what a member knows about its history. */
import type { Disk } from "../../storage/disk/disk.ts";
import type { Env } from "../platform/env.ts";
import type { Logger } from "../platform/log.ts";
import { HISTORY_FILE, type History, type HistoryRecord, readHistoryFile, writeHistoryFile } from "./history-file.ts";
import type { MemberData } from "./member-data.ts";

export interface HistoryDeps {
  readonly env: Pick<Env, "random" | "wallClock">;
  readonly disk: Disk;
  readonly log: Logger;
}

export function drawHistory(env: HistoryDeps["env"], origin: History["origin"]): History {
  const id = (BigInt(env.random(2 ** 32)) << 32n) | BigInt(env.random(2 ** 32));
  const since = new Date(env.wallClock()).toISOString().replace(/\.\d+/, "");
  return { id: id.toString(16).padStart(16, "0"), origin, since };
}

/** The history of a member whose log ends in this term. */
export function historyAt({ history, forced }: HistoryRecord, lastTerm: number): History | undefined {
  return forced !== undefined && lastTerm >= forced.term ? forced.history : history;
}

/** Must precede a new log. The file may be left from data that was deleted. */
export async function forgetHistory(disk: Disk, memberDir: string): Promise<void> {
  if ((await disk.list(memberDir)).includes(HISTORY_FILE)) await writeHistoryFile(disk, memberDir, {});
}

export async function openHistory(
  { env, disk, log }: HistoryDeps,
  memberDir: string,
  { memberId, machine, restored }: Pick<MemberData, "memberId" | "machine" | "restored">,
): Promise<HistoryRecord> {
  const found = await readHistoryFile(disk, memberDir);
  const lastTerm = (restored.entries.at(-1) ?? restored.before).term;
  const history = historyAt(found, lastTerm);
  const hasRun = (machine.cluster.member(memberId)?.clientURLs.length ?? 0) > 0;
  let candidate: History | undefined;
  if (history === undefined && !hasRun) {
    // No leader is elected in term 1.
    const origin = machine.mvcc.currentRevision > 1 ? "restored" : "founded";
    candidate = found.candidate ?? (lastTerm <= 1 ? drawHistory(env, origin) : undefined);
  }
  if (found.isDamaged) {
    log.warn({ path: `${memberDir}/${HISTORY_FILE}`, "history-id": history?.id }, "rewriting the damaged history file");
  }
  if (found.isDamaged || found.forced !== undefined || candidate !== found.candidate) {
    await writeHistoryFile(disk, memberDir, { history, candidate });
  }
  return { history, candidate };
}
