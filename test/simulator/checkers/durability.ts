import { getOrCreate } from "../collections.ts";
import type { LogEntry, ProbeChecker, ProbeOf, Report, RunFacts } from "../history.ts";
import { createMajorities } from "./majorities.ts";
import { MemberLog } from "./member-log.ts";

interface Held {
  log: MemberLog;
  /** The last index that was acknowledged and not replaced since. */
  acknowledged: number;
}

/** The promises of a member to others, which its disk must keep over all lives. */
class Promises implements Held {
  log = new MemberLog();
  acknowledged = 0;
  /** The log that a snapshot replaces. A crash brings it back until the snapshot is on disk. */
  replaced: (Held & { readonly snapshotIndex: number }) | undefined;
  term = 0;
  /** The vote in `term`, or 0. */
  vote = 0;
  /** The term in the last hard state that was passed to the log. */
  writtenTerm = 0;
  /** The last index that was acknowledged in that term. */
  sameTerm = 0;
  /** A fault removed or changed synced data. Until the next start, there are no promises. */
  isDamaged = false;
  runs = false;
}

/**
 * Checks that no acknowledged entry is lost.
 *
 * - When any member returns an entry as committed, the entry was on the disks of a majority of the current voters.
 * - A member starts with every entry that it acknowledged, and with a term and vote that are not older than those in
 *   its messages, however its last life ended.
 * - A member that has healed is at least as up to date as the last entry that it acknowledged before.
 * - A leader does not replace an entry that a member acknowledged to it in the same term, because it still counts that
 *   acknowledgement.
 * - At the end, every running member has applied every entry that any member applied, at the same index. log-matching
 *   checks that it is the same entry.
 */
export function createDurability(report: Report, facts: RunFacts): ProbeChecker {
  const members = new Map<number, Promises>();
  const applied = new Map<number, number>();
  const counts = {
    acknowledgements: 0,
    restarts: 0,
    "entries found again": 0,
    "members in the end": 0,
    "majorities of disks": 0,
  };
  const majorities = createMajorities(report, () => counts["majorities of disks"]++);
  const firstApplied: { readonly index: number; readonly at: number }[] = [];

  const spoke = (promises: Promises, term: number, vote: number): void => {
    if (term < promises.term) return;
    if (term > promises.term) promises.vote = 0;
    promises.term = term;
    if (vote !== 0) promises.vote = vote;
  };

  const checkStart = (promises: Promises, probe: ProbeOf<"started">): void => {
    const before = `member ${probe.member} starts life ${probe.life}`;
    const { replaced, term, vote } = promises;
    const isBefore = replaced !== undefined && probe.firstIndex <= replaced.snapshotIndex;
    const lost = firstLost(isBefore ? replaced : promises, probe);
    if (lost !== undefined) report(`${before} without entry ${lost.index} of term ${lost.term}, which it acknowledged`);
    const start = isBefore ? 0 : promises.log.firstIndex - 1;
    if (probe.firstIndex - 1 + probe.log.length < start) {
      report(`${before} without the snapshot at ${start}, from which its log started`);
    }
    if (probe.term < term) report(`${before} in term ${probe.term}, having spoken in term ${term}`);
    if (probe.term === term && vote !== 0 && probe.vote !== vote) {
      report(`${before} with a vote for ${probe.vote} in term ${term}, having voted for ${vote}`);
    }
  };

  const started = (promises: Promises, probe: ProbeOf<"started">): void => {
    promises.runs = true;
    if (probe.life > 1) counts.restarts++;
    if (!promises.isDamaged) checkStart(promises, probe);
    else {
      promises.term = probe.term;
      promises.vote = probe.vote;
    }
    if (promises.isDamaged || promises.writtenTerm !== probe.term) promises.sameTerm = 0;
    promises.writtenTerm = probe.term;
    promises.isDamaged = false;
    promises.replaced = undefined;
    promises.log.reset(probe.firstIndex - 1, probe.log);
    // The data that it read is on disk.
    promises.acknowledged = promises.log.lastIndex;
    applied.set(probe.member, probe.appliedIndex);
  };

  const healed = ({ log, acknowledged }: Held, probe: ProbeOf<"healed">): void => {
    const last = log.at(acknowledged);
    if (last === undefined || probe.term > last.term || (probe.term === last.term && probe.index >= last.index)) return;
    const state = `member ${probe.member} heals to entry ${probe.index} of term ${probe.term}`;
    report(`${state}, having acknowledged entry ${last.index} of term ${last.term}`);
  };

  const firstLost = (held: Held, probe: ProbeOf<"started">): LogEntry | undefined => {
    for (let index = Math.max(held.log.firstIndex, probe.firstIndex); index <= held.acknowledged; index++) {
      const entry = held.log.at(index);
      const found = probe.log[index - probe.firstIndex];
      if (entry === undefined) continue;
      if (found === undefined || found.term !== entry.term || found.hash !== entry.hash) return entry;
      counts["entries found again"]++;
    }
    return undefined;
  };

  const acknowledge = (promises: Promises, { member, index, term }: ProbeOf<"acknowledged">): void => {
    spoke(promises, term, 0);
    if (term === promises.writtenTerm) promises.sameTerm = Math.max(promises.sameTerm, index);
    const { log, replaced } = promises;
    // An earlier write may be acknowledged while the snapshot is being written.
    if (replaced !== undefined) raise(replaced, index, term);
    raise(promises, index, term);
    if (index > log.lastIndex && (log.at(log.lastIndex)?.term ?? 0) <= term) {
      report(`member ${member} acknowledges index ${index}, its log ends at ${log.lastIndex}`);
    }
  };

  const replace = (promises: Promises, probe: ProbeOf<"persist">): void => {
    const { member, hardState, entries } = probe;
    if (hardState !== undefined && hardState.term !== promises.writtenTerm) {
      promises.writtenTerm = hardState.term;
      promises.sameTerm = 0;
    }
    const [first] = entries;
    if (first === undefined) return;
    if (first.index <= promises.sameTerm) {
      report(
        `member ${member} replaces its log from index ${first.index} on, having acknowledged ${promises.sameTerm} in the same term ${promises.writtenTerm}`,
      );
    }
    // During a write that replaces entries, the disk may have the old or the new ones.
    promises.acknowledged = Math.min(promises.acknowledged, first.index - 1);
    promises.log.append(entries);
  };

  /** Any member writes its commit index. */
  const commits = (promises: Promises, { member, hardState }: ProbeOf<"persist">): void => {
    for (let index = majorities.maxCommitted() + 1; index <= (hardState?.commit ?? 0); index++) {
      const entry = promises.log.at(index);
      if (entry !== undefined) majorities.commit(member, entry);
    }
  };

  /** All members must have applied the entries that were applied this long before the end. */
  const settled = (at: number): void => {
    const before = at - 2 * facts.electionMs;
    const highest = firstApplied.findLast((first) => first.at <= before)?.index ?? 0;
    for (const [member, promises] of members) {
      if (!promises.runs || !majorities.isMember(member)) continue;
      counts["members in the end"]++;
      const own = applied.get(member) ?? 0;
      if (own >= highest) continue;
      report(`in the end member ${member} has applied ${own}, others have long applied ${highest}`);
    }
  };

  return {
    counts,
    probe(probe, stamp) {
      majorities.probe(probe, stamp);
      const promises = getOrCreate(members, probe.member, () => new Promises());
      switch (probe.kind) {
        case "started":
          started(promises, probe);
          break;
        case "persist":
          replace(promises, probe);
          commits(promises, probe);
          break;
        case "installing":
          promises.replaced = { log: promises.log, acknowledged: promises.acknowledged, snapshotIndex: probe.index };
          promises.log = new MemberLog();
          promises.log.reset(probe.index, []);
          promises.acknowledged = probe.index;
          break;
        case "installed":
          promises.replaced = undefined;
          break;
        case "acknowledged":
          counts.acknowledgements++;
          // Index 0 acknowledges nothing. It is the response to a message of an older term.
          if (probe.index > 0) acknowledge(promises, probe);
          break;
        case "committed":
          // Only entries on the member's own disk are returned as committed. So this also shows what a leader counts
          // for itself.
          if (promises.log.at(probe.entry.index)?.hash === probe.entry.hash) {
            promises.acknowledged = Math.max(promises.acknowledged, probe.entry.index);
          }
          break;
        case "voted":
          spoke(promises, probe.term, probe.vote);
          break;
        case "healed":
          healed(promises, probe);
          break;
        case "damaged":
          if (probe.what !== "state") promises.isDamaged = true;
          break;
        case "ended":
          promises.runs = false;
          break;
        case "applied":
          applied.set(probe.member, probe.entry.index);
          if (probe.entry.index > (firstApplied.at(-1)?.index ?? 0)) {
            firstApplied.push({ index: probe.entry.index, at: stamp.at });
          }
          break;
      }
    },
    world(event, stamp) {
      if (event.kind === "settled") settled(stamp.at);
    },
  };
}

/**
 * A write that was replaced while it was in progress is still acknowledged, with an older term than the new entries.
 */
function raise(held: Held, index: number, term: number): void {
  let through = Math.min(index, held.log.lastIndex);
  while (through > held.acknowledged && (held.log.at(through)?.term ?? 0) > term) through--;
  held.acknowledged = Math.max(held.acknowledged, through);
}
