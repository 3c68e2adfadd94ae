/**
 * Finds messages from another branch of the log. A member that is rolled back to an older copy of its data forgets its votes and
 * acknowledgements. A term can then be used twice, so that two different entries have the same index and term.
 */

import { digestAt, type Log, lastIndex, termAt } from "./log.ts";
import type { Raft } from "./state.ts";
import type { Digest, Message } from "./types.ts";

/** Returns the index at which the message contradicts this member's log, or 0. The driver must not step such a message. */
export function disputedIndex({ log, term, role }: Raft, message: Message): number {
  const { digest } = message;
  // The leader of an older term may lack committed entries.
  const isCurrent = message.term >= term;
  switch (message.type) {
    case "MsgApp": {
      let index = disputeAt(log, message.index, message.logTerm, digest, isCurrent);
      let running = digest;
      for (const entry of message.entries) {
        if (index !== 0 || entry.index > lastIndex(log)) break;
        running = log.digestOf(entry) ?? running;
        index = disputeAt(log, entry.index, entry.term, running, isCurrent);
      }
      return index;
    }
    case "MsgPreVote":
    case "MsgVote":
      return disputeAt(log, message.index, message.logTerm, digest, false);
    case "MsgPreVoteResp":
    case "MsgVoteResp":
      return disputeAt(log, message.commit, message.logTerm, digest, true);
    case "MsgHeartbeat":
      return isCurrent && differs(log, message.commit, digest) ? message.commit : 0;
    case "MsgReadIndexResp":
      return isCurrent && message.index <= log.commit && differs(log, message.index, digest) ? message.index : 0;
    case "MsgAppResp":
      if (role !== "leader" || message.term !== term || message.reject) return 0;
      return message.index > lastIndex(log) || differs(log, message.index, digest) ? message.index : 0;
    default:
      return 0;
  }
}

/** Entries of different terms are an ordinary conflict, unless this member's entry is committed and the sender must have it. */
function disputeAt(log: Log, index: number, term: number, digest: Digest, hasCommitted: boolean): number {
  const own = termAt(log, index);
  if (own === undefined) return 0;
  return (own === term ? differs(log, index, digest) : hasCommitted && index <= log.commit) ? index : 0;
}

function differs(log: Log, index: number, digest: Digest): boolean {
  return digest !== undefined && digest !== (digestAt(log, index) ?? digest);
}

/** Whether an undisputed message shows that the leader has all entries that this member has committed. */
export function confirmsLog({ log, term }: Raft, message: Message): boolean {
  if (message.term < term) return false;
  if (message.type === "MsgHeartbeat") return message.commit >= log.commit;
  if (message.type !== "MsgApp") return false;
  return termAt(log, message.index) === message.logTerm && message.index + message.entries.length >= log.commit;
}
