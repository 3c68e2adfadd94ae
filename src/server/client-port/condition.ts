import type { Condition, ReportedProblem } from "../../api/condition.ts";
import { hexId } from "../../api/ids.ts";
import type { ArchiveStatus } from "../archive/status.ts";
import type { Server } from "../member/server.ts";

const MAX_TEXT_LENGTH = 2_000;

/** `server` is undefined while the member has not opened its data. */
export function conditionOf({ name, reason }: Condition["state"], server: Server | undefined): Condition {
  const state = { name, reason };
  if (server === undefined) return { state };
  return {
    state,
    memberId: hexId(server.memberId),
    errors: server.problems(),
    archiveProblems: archiveProblemsOf(server.measure().archive),
    hindrance: server.readiness.stall,
    stalledPeers: server.readiness.stalledPeers,
    movedTo: server.movedTo?.(),
  };
}

/** A text may quote the store, and differ in each attempt. As the label of a metric, it would begin a new series each time. */
export function archiveProblemsOf(status: ArchiveStatus | undefined): ReportedProblem[] {
  return Array.from(status?.problems ?? [], ([kind, text]) => ({ kind, text: publicLine(text) }));
}

function publicLine(text: string): string {
  // The page needs no login, and a whole recipient is enough to encrypt a forged archive.
  const line = text.replace(/\bage1[0-9a-z]{50,}/g, (key) => `age1...${key.slice(-8)}`).replace(/[\s\p{Cc}]+/gu, " ");
  // The remedy is at the end.
  const half = MAX_TEXT_LENGTH / 2;
  return line.length > MAX_TEXT_LENGTH ? `${line.slice(0, half)} ... ${line.slice(-half)}` : line;
}
