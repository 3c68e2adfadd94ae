import { getOrCreate } from "../collections.ts";
import type { ProbeChecker, ProbeOf, Report } from "../history.ts";

/** The membership that a member has applied, and the changes that it knows and has not applied. */
class Knowledge {
  /** By member number. Undefined if it is unknown. */
  voters: readonly number[] | undefined;
  votersSince = 0;
  applied = 0;
  /** The last commit index that it wrote. */
  commit = 0;
  /** The relevant membership changes in its log. */
  changes: readonly number[] = [];
  /** The term that it leads, or 0. */
  leads = 0;
  /** By term. */
  readonly votes = new Map<number, number>();
}

/**
 * Checks that a term has at most one leader.
 *
 * - A term has one leader, and a member has one vote per term, over all its lives. A member that lost its disk or has a
 *   damaged log may have forgotten its vote. Only its later votes are compared.
 * - A leader has the votes of a majority of the voters, in the membership that it has applied.
 * - No member is elected while it has not applied a change that it knows to be committed. Otherwise, after two changes,
 *   majorities might not overlap.
 * - A member that is not a voter does not lead. It steps down when it applies its removal.
 */
export function createLeaderPerTerm(report: Report): ProbeChecker {
  const leaders = new Map<number, number>();
  /** The receiver of a vote may count it, even if the voter's disk is lost later. */
  const given = new Set<string>();
  const members = new Map<number, Knowledge>();
  const counts = { leaders: 0, votes: 0, majorities: 0 };

  const leader = (member: number, own: Knowledge, term: number): void => {
    counts.leaders++;
    const other = leaders.get(term);
    if (other !== undefined && other !== member) {
      report(`term ${term} has two leaders: members ${other} and ${member}`);
    }
    leaders.set(term, member);
    own.leads = term;
    if (own.voters === undefined) return;
    counts.majorities++;
    const granted = own.voters.filter((voter) => voter === member || given.has(`${voter} ${term} ${member}`));
    if (2 * granted.length <= own.voters.length) {
      const whose = `votes of ${granted.join()}, where ${own.voters.join()} are voters`;
      report(`member ${member} leads term ${term} with the ${whose}`);
    }
    const open = own.changes.find((index) => index > own.applied && index <= own.commit);
    if (open !== undefined) {
      const why = `knows that change ${open} of the membership is committed, and has applied ${own.applied}`;
      report(`member ${member} leads term ${term} though it ${why}`);
    }
  };

  const voted = (member: number, { votes }: Knowledge, term: number, vote: number): void => {
    counts.votes++;
    const before = votes.get(term);
    if (before !== undefined && before !== vote) {
      report(`member ${member} voted for ${before} and for ${vote} in term ${term}`);
    }
    votes.set(term, vote);
    given.add(`${member} ${term} ${vote}`);
  };

  /** A member applies its removal and steps down in the same turn, so any later probe must show that. */
  const checkIsVoter = (member: number, own: Knowledge, at: number): void => {
    if (own.leads === 0 || own.voters === undefined || own.voters.includes(member) || at <= own.votersSince) return;
    report(`member ${member} leads term ${own.leads}, and has applied that it is no voter`);
  };

  const wrote = (own: Knowledge, probe: ProbeOf<"started" | "persist">): void => {
    const entries = probe.kind === "started" ? probe.log : probe.entries;
    const commit = probe.kind === "started" ? probe.commit : probe.hardState?.commit;
    const [first] = entries;
    if (probe.kind === "started") own.changes = [];
    else if (first !== undefined) own.changes = own.changes.filter((index) => index < first.index);
    const added = entries.filter(({ isChange, index }) => isChange === true && index > own.applied);
    if (added.length > 0) own.changes = [...own.changes, ...added.map(({ index }) => index)];
    own.commit = commit ?? own.commit;
  };

  return {
    counts,
    probe(probe, stamp) {
      const { member } = probe;
      const own = getOrCreate(members, member, () => new Knowledge());
      checkIsVoter(member, own, stamp.at);
      switch (probe.kind) {
        case "started":
          own.applied = probe.appliedIndex;
          own.leads = 0;
          own.voters = undefined;
          wrote(own, probe);
          break;
        case "persist":
          wrote(own, probe);
          break;
        case "applied":
          own.applied = probe.entry.index;
          if (probe.entry.isChange === true) own.changes = own.changes.filter((index) => index > own.applied);
          break;
        case "members":
          if (probe.list.length === 0) break;
          own.voters = probe.voters;
          own.votersSince = stamp.at;
          break;
        case "leader":
          leader(member, own, probe.term);
          break;
        case "deposed":
        case "ended":
          own.leads = 0;
          break;
        case "voted":
          voted(member, own, probe.term, probe.vote);
          break;
        case "damaged":
          if (probe.what !== "state") own.votes.clear();
          break;
      }
    },
    tick: (stamp) => {
      for (const [member, own] of members) checkIsVoter(member, own, stamp.at);
    },
  };
}
