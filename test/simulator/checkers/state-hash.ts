import { getOrCreate } from "../collections.ts";
import type { LogEntry, Probe, ProbeChecker, ProbeOf, Report } from "../history.ts";

interface Agreed {
  readonly value: number;
  readonly member: number;
  readonly life: number;
}

/**
 * Checks that members are equal at the same applied index, whether they got there by apply, by replay after a restart,
 * or from a snapshot. Each life applies every index once, in order, from its start. The entry, the revision and all
 * hashes at an index are the same on all members. A received snapshot changes nothing in the life that receives it,
 * which may only continue with its own entries.
 */
export function createStateHash(report: Report): ProbeChecker {
  const entries: (LogEntry & { readonly member: number })[] = [];
  /** By the name of the value, then by index. */
  const agreed = new Map<string, Map<number, Agreed>>();
  const appliedOf = new Map<number, number>();
  const counts = { applied: 0, hashes: 0, "hashes compared": 0 };

  /** Returns whether the value was compared with that of another life. */
  const agree = ({ member, life }: Probe, what: string, index: number, value: number): boolean => {
    const byIndex = getOrCreate(agreed, what, () => new Map());
    const first = getOrCreate(byIndex, index, () => ({ value, member, life }));
    if (first.value !== value) {
      report(
        `${what} at applied index ${index} is ${first.value} on member ${first.member} (life ${first.life}) and ${value} on member ${member} (life ${life})`,
      );
    }
    return first.member !== member || first.life !== life;
  };

  const applied = (probe: ProbeOf<"applied">): void => {
    counts.applied++;
    const { member, life, entry, revision } = probe;
    const { index } = entry;
    const last = appliedOf.get(member);
    if (last !== undefined && index !== last + 1) {
      report(`member ${member} (life ${life}) applies ${index} after ${last}`);
    }
    appliedOf.set(member, index);
    const same = entries[index];
    if (same === undefined) {
      entries[index] = { ...entry, member };
    } else if (same.term !== entry.term || same.hash !== entry.hash) {
      report(
        `at index ${index} member ${same.member} applied an entry of term ${same.term}, member ${member} another of term ${entry.term}`,
      );
    }
    agree(probe, "the revision", index, revision);
  };

  return {
    counts,
    probe(probe) {
      if (probe.kind === "applied") applied(probe);
      else if (probe.kind === "started") appliedOf.set(probe.member, probe.appliedIndex);
      else if (probe.kind === "state") {
        counts.hashes++;
        if (agree(probe, probe.what, probe.appliedIndex, probe.hash)) counts["hashes compared"]++;
      }
    },
  };
}
