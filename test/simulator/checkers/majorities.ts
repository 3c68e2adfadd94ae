import { append, getOrCreate, haveSameItems } from "../collections.ts";
import type { LogEntry, Probe, ProbeOf, Report, Stamp } from "../history.ts";

type Configuration = Pick<ProbeOf<"members">, "index" | "term" | "voters" | "learners">;

const idOf = ({ index, term }: LogEntry): string => `${index}@${term}`;

/**
 * Checks that a committed entry was on the disks of a majority of the voters when the first member wrote that it is
 * committed.
 *
 * The leader that commits an entry counts by the membership that it has applied. That is the newest one before the
 * entry. It may also be the previous one, if the leader had not applied the newest when the entry was first written. At
 * most one change before an entry can be unapplied. The entries of term 1 add the first members and are not committed
 * by votes.
 */
export function createMajorities(report: Report, onCheck: () => void) {
  /** The members that have had each entry on disk. */
  const holders = new Map<string, Set<number>>();
  /** The time at which each entry was first passed to a log. */
  const begun = new Map<string, number>();
  const configurations: Configuration[] = [];
  /** The memberships that each member has applied in its present life, with the time. */
  const applied = new Map<number, { readonly index: number; readonly seq: number }[]>();
  const leaders: { readonly member: number; readonly term: number }[] = [];
  let maxCommitted = 0;

  const hold = (member: number, entries: readonly LogEntry[]): void => {
    for (const entry of entries) getOrCreate(holders, idOf(entry), () => new Set()).add(member);
  };

  const configure = (probe: ProbeOf<"members">, { seq }: Stamp): void => {
    const { member, index, term, voters, learners } = probe;
    if (probe.list.length === 0) return;
    const last = configurations.at(-1);
    const isNew = last === undefined || !haveSameItems(last.voters, voters) || !haveSameItems(last.learners, learners);
    if (index > (last?.index ?? 0) && isNew) {
      // The entries of term 1 add the first members together.
      if (last !== undefined && last.term <= 1 && term <= 1) configurations.pop();
      configurations.push({ index, term, voters, learners });
    }
    const before = applied.get(member)?.at(-1)?.index ?? -1;
    if (configurations.some((each) => each.index > before && each.index <= index))
      append(applied, member, { index, seq });
  };

  /** A member considers this entry, and all before it, as committed. */
  const commit = (member: number, entry: LogEntry): void => {
    const { index, term } = entry;
    if (index <= maxCommitted) return;
    maxCommitted = index;
    const newest = configurations.findLastIndex((configuration) => configuration.index < index);
    const now = configurations[newest];
    if (term <= 1 || now === undefined) return;
    onCheck();
    const on = holders.get(idOf(entry)) ?? new Set<number>();
    if (isMajority(now.voters, on)) return;
    const before = configurations[newest - 1];
    if (before !== undefined && isMajority(before.voters, on) && mayNotGoBy(now, entry)) return;
    report(
      `entry ${index} of term ${term} is committed by member ${member}'s account, on the disks of ${[...on].join()}, ` +
        `where ${now.voters.join()} are voters`,
    );
  };

  /**
   * Whether a leader that may have committed the entry had not applied the newest membership when the entry was
   * created.
   */
  const mayNotGoBy = (now: Configuration, entry: LogEntry): boolean => {
    const since = begun.get(idOf(entry)) ?? 0;
    return leaders.some((leader) => {
      if (leader.term < entry.term) return false;
      const when = applied.get(leader.member)?.find((each) => each.index >= now.index)?.seq;
      return when === undefined || when > since;
    });
  };

  return {
    probe(probe: Probe, stamp: Stamp): void {
      switch (probe.kind) {
        case "started":
          hold(probe.member, probe.log);
          applied.set(probe.member, []);
          break;
        case "persist":
          for (const entry of probe.entries) getOrCreate(begun, idOf(entry), () => stamp.seq);
          break;
        case "synced":
          hold(probe.member, probe.entries);
          break;
        case "members":
          configure(probe, stamp);
          break;
        case "leader":
          leaders.push({ member: probe.member, term: probe.term });
          break;
        case "committed":
          commit(probe.member, probe.entry);
          break;
      }
    },
    commit,
    maxCommitted: () => maxCommitted,
    /** Whether the member belongs to the newest membership. Always true while no membership is known. */
    isMember(member: number): boolean {
      const now = configurations.at(-1);
      return now === undefined || now.voters.includes(member) || now.learners.includes(member);
    },
  };
}

function isMajority(voters: readonly number[], on: ReadonlySet<number>): boolean {
  return 2 * voters.filter((voter) => on.has(voter)).length > voters.length;
}
