import { getOrCreate } from "../collections.ts";
import type { LogEntry, ProbeChecker, Report } from "../history.ts";
import { MemberLog } from "./member-log.ts";

interface Seen {
  readonly hash: number;
  readonly prevTerm: number;
  readonly member: number;
}

/**
 * Checks Raft's guarantees about logs (Raft paper, figure 3).
 *
 * - Log matching: two entries with the same index and term are equal, and so are all entries before them. By induction,
 *   it is enough to also compare the term of the previous entry.
 * - Leader append-only: a leader never replaces an entry of its own log.
 * - Leader completeness: the log of a new leader contains every entry that is known to be committed.
 * - One membership change at a time: a leader writes a change only when it knows that the previous one is committed.
 * - Committed entries are the same on all members, and a member never replaces one that it knows to be committed.
 */
export function createLogMatching(report: Report): ProbeChecker {
  const logs = new Map<number, MemberLog>();
  const leading = new Set<number>();
  /** By term, then by index. */
  const seen = new Map<number, Map<number, Seen>>();
  const committed: (LogEntry | undefined)[] = [];
  const committedBy: number[] = [];
  /** The commit index that each member has on its disk. */
  const ownCommit = new Map<number, number>();
  /** The last committed entry that Raft returned in the present life of each member, regardless of its disk. */
  const returned = new Map<number, number>();
  let maxCommitted = 0;
  const counts = { "log entries": 0, commits: 0, elections: 0, changes: 0 };
  const logOf = (member: number): MemberLog => getOrCreate(logs, member, () => new MemberLog());

  const compare = (member: number, entry: LogEntry): void => {
    counts["log entries"]++;
    const prevTerm = logOf(member).at(entry.index - 1)?.term ?? (entry.index === 1 ? 0 : undefined);
    const ofTerm = getOrCreate(seen, entry.term, () => new Map());
    const other = ofTerm.get(entry.index);
    if (other === undefined) {
      if (prevTerm !== undefined) ofTerm.set(entry.index, { hash: entry.hash, prevTerm, member });
      return;
    }
    if (other.hash !== entry.hash) {
      report(
        `members ${other.member} and ${member} have different entries of index ${entry.index}, term ${entry.term}`,
      );
    } else if (prevTerm !== undefined && other.prevTerm !== prevTerm) {
      report(
        `entry ${entry.index} of term ${entry.term} stands behind one of term ${other.prevTerm} on member ${other.member} and behind one of term ${prevTerm} on member ${member}`,
      );
    }
  };

  const persist = (member: number, entries: readonly LogEntry[]): void => {
    const [first] = entries;
    if (first === undefined) return;
    const log = logOf(member);
    if (leading.has(member) && first.index <= log.lastIndex) {
      report(`leader ${member} replaces its own log from index ${first.index} on`);
    }
    const own = ownCommit.get(member) ?? 0;
    if (first.index <= own) {
      report(`member ${member} replaces its log from index ${first.index} on, and knows that ${own} is committed`);
    }
    for (const entry of entries) {
      if (entry.isChange !== true || !leading.has(member)) continue;
      counts.changes++;
      const before = lastChange(log, entry.index - 1, entries);
      if (before <= (returned.get(member) ?? 0)) continue;
      const why = `while change ${before} is not committed as far as it knows`;
      report(`leader ${member} begins change ${entry.index} of the membership in term ${entry.term} ${why}`);
    }
    const { lastIndex } = log;
    if (!log.append(entries)) report(`member ${member} has a log to ${lastIndex} and writes index ${first.index}`);
    for (const entry of entries) compare(member, entry);
  };

  /** The index of the last membership change up to an index, in the log or in the added entries. 0 if there is none. */
  const lastChange = (log: MemberLog, through: number, added: readonly LogEntry[]): number => {
    const [first] = added;
    for (let index = through; index > 0; index--) {
      const entry = index >= (first?.index ?? 0) ? added[index - (first?.index ?? 0)] : log.at(index);
      if (entry?.isChange === true) return index;
    }
    return 0;
  };

  const commit = (member: number, entry: LogEntry): void => {
    counts.commits++;
    ownCommit.set(member, Math.max(ownCommit.get(member) ?? 0, entry.index));
    returned.set(member, entry.index);
    const other = committed[entry.index];
    if (other === undefined) {
      committed[entry.index] = entry;
      committedBy[entry.index] = member;
      maxCommitted = Math.max(maxCommitted, entry.index);
    } else if (other.term !== entry.term || other.hash !== entry.hash) {
      report(
        `index ${entry.index} was committed in term ${other.term} by member ${committedBy[entry.index]}, and as another entry of term ${entry.term} by member ${member}`,
      );
    }
  };

  const elected = (member: number, term: number): void => {
    counts.elections++;
    leading.add(member);
    const last = committed[maxCommitted];
    if (last === undefined || last.term >= term) return;
    const log = logOf(member);
    if (log.firstIndex > maxCommitted) return;
    const own = log.at(maxCommitted);
    if (own?.term === last.term && own.hash === last.hash) return;
    report(
      `member ${member} leads term ${term} without entry ${maxCommitted} of term ${last.term}, committed by member ${committedBy[maxCommitted]}`,
    );
  };

  return {
    counts,
    probe(probe) {
      const { member } = probe;
      switch (probe.kind) {
        case "started":
          leading.delete(member);
          logOf(member).reset(probe.firstIndex - 1, probe.log);
          returned.set(member, probe.appliedIndex);
          for (const entry of probe.log) compare(member, entry);
          break;
        case "damaged":
          if (probe.what !== "state") ownCommit.delete(member);
          break;
        case "installing":
          logOf(member).reset(probe.index, []);
          break;
        case "persist":
          persist(member, probe.entries);
          break;
        case "committed":
          commit(member, probe.entry);
          break;
        case "leader":
          elected(member, probe.term);
          break;
        case "deposed":
        case "ended":
          leading.delete(member);
          break;
      }
    },
  };
}
