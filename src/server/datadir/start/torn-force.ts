import { confChangesIn } from "../../../../raft/entry-list.ts";
import type { Entry } from "../../../../raft/types.ts";
import type { Config } from "../../config/config.ts";
import type { MemberData } from "./member-data.ts";
import { membersAfter } from "./members-ahead.ts";

/**
 * With pre-vote, terms only rise with elections. Without it, a member that is partitioned raises its term after each
 * election timeout.
 */
export const TERM_LEAP = 1_000;

/**
 * Returns the first entry of an incomplete write of `forceNewCluster`, if the log ends in such a write.
 *
 * In a log that Raft has written, the first entry of a term is the empty entry of its leader. Here it is a membership
 * change. A member may also receive these entries from the forced member, because it joined later. It is not a member
 * yet according to the entries before them, and a torn write in its log is handled as usual.
 */
export function tornEntry(config: Config, { memberId, machine, restored }: MemberData): Entry | undefined {
  const { hardState, before, entries } = restored;
  const changes = confChangesIn(entries);
  for (const [place, entry] of changes.entries()) {
    const offset = entry.index - before.index - 1;
    const previous = offset === 0 ? before : (entries.at(offset - 1) as Entry);
    const isLeap = entry.term >= previous.term + TERM_LEAP;
    if (entry.index > hardState.commit && isLeap) {
      const cluster = membersAfter(machine.cluster, changes.slice(0, place), config.maxLearners);
      return cluster.member(memberId) === undefined ? undefined : entry;
    }
  }
  return undefined;
}
