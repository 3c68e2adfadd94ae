import { getOrCreate } from "../collections.ts";
import type { LogEntry, ProbeChecker, Report } from "../history.ts";
import { MemberLog } from "./member-log.ts";

class Known {
  readonly log = new MemberLog();
  /** The first entry in the log at the start. If the log was cut, the member may still apply the entry before it. */
  firstFound = 1;
  /** The term of each synced entry, by index. */
  readonly synced = new Map<number, number>();
  /** The commit index in the last written hard state. */
  commit = 0;
  /** The term that it leads, or 0. */
  leads = 0;
  /** It has written nothing since its election. Its commit index may still come from another leader. */
  isNew = false;

  sync(entries: readonly LogEntry[]): void {
    for (const { index, term } of entries) this.synced.set(index, term);
  }
}

/**
 * Checks how entries are committed.
 *
 * - A leader counts only entries of its own term (figure 8 of the Raft paper). So the commit index that it writes is
 *   that of an entry of its term.
 * - A member passes an entry to its state machine only when the entry is also synced on its own disk.
 */
export function createCommit(report: Report): ProbeChecker {
  const members = new Map<number, Known>();
  const counts = { "leaders' own": 0, "handed out": 0 };

  const commit = (member: number, known: Known, index: number): void => {
    const { log, leads } = known;
    if (index <= known.commit) return;
    known.commit = index;
    const last = log.at(index);
    if (leads === 0 || known.isNew || last === undefined) return;
    counts["leaders' own"]++;
    if (last.term !== leads)
      report(`leader ${member} of term ${leads} commits ${index}, which is of term ${last.term}`);
  };

  return {
    counts,
    probe(probe) {
      const { member } = probe;
      const known = getOrCreate(members, member, () => new Known());
      switch (probe.kind) {
        case "started":
          known.log.reset(probe.firstIndex - 1, probe.log);
          known.firstFound = probe.firstIndex;
          known.commit = probe.commit;
          known.synced.clear();
          known.sync(probe.log);
          break;
        case "installing":
          known.log.reset(probe.index, []);
          known.commit = Math.max(known.commit, probe.index);
          break;
        case "persist":
          known.log.append(probe.entries);
          if (probe.hardState !== undefined) commit(member, known, probe.hardState.commit);
          known.isNew = false;
          break;
        case "synced":
          known.sync(probe.entries);
          break;
        case "leader":
          known.leads = probe.term;
          known.isNew = true;
          break;
        case "deposed":
        case "ended":
          known.leads = 0;
          break;
        case "committed": {
          const { index, term } = probe.entry;
          if (index < known.firstFound) break;
          counts["handed out"]++;
          if (known.synced.get(index) === term) break;
          report(`member ${member} hands out entry ${index} of term ${term} before it is on its own disk`);
        }
      }
    },
  };
}
