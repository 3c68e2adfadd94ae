/** What `quorate inspect` concludes from the data of several members. The plan of a recovery chooses among them. */
import { NONE } from "../../../../raft/types.ts";
import { hexId } from "../../../api/ids.ts";
import { importAdvice } from "../../../server/datadir/etcd/etcd-refusal.ts";
import type { Inspected, InspectedLog } from "../../../server/datadir/inspection.ts";
import { notOutdated } from "../../../server/datadir/start/members-ahead.ts";
import { timelineText } from "../../../server/datadir/timeline/timeline-text.ts";
import { listedMembers, sourceTimeline } from "../../../server/recovery/describe.ts";
import { planRecovery } from "../../../server/recovery/plan.ts";
import { type Extent, type Source, sourceText } from "../../../server/recovery/source.ts";

export interface Appraised extends Inspected {
  /** What a restore would save from damaged data. */
  readonly readable?: Extent | undefined;
}

export interface Verdict {
  /** The member from which a recovery would continue. Its data may be damaged. */
  readonly best: Inspected | undefined;
  /** Whether a majority of the members is here and intact. Then nothing is lost. */
  readonly hasQuorum: boolean;
  readonly hasSeveralTimelines?: boolean;
  readonly remarks: readonly string[];
}

export function verdictOn(inspected: readonly Appraised[]): Verdict {
  const remarks = inspected.flatMap(remarksOn);
  const none = (...why: string[]): Verdict => ({ best: undefined, hasQuorum: false, remarks: [...remarks, ...why] });
  const clusters = new Set(inspected.flatMap(({ clusterId }) => (clusterId === undefined ? [] : [clusterId])));
  if (clusters.size > 1) return none("these are members of different clusters: inspect one cluster at a time");

  const plan = planRecovery(inspected.map(sourceOf));
  const chosen = plan.kind === "continue" || plan.kind === "quorum" ? plan.source.name : undefined;
  const best = inspected.find(({ dataDir }) => dataDir === chosen);
  const timelines = timelinesOf(inspected);
  if (timelines.length > 1) {
    // The plan takes data without an id for that of any timeline.
    const areNamed = inspected.filter(isUsable).every(({ history }) => history !== undefined);
    return { ...none(...timelines), best: areNamed ? best : undefined, hasSeveralTimelines: true };
  }
  if (best === undefined) return none();
  for (const later of plan.kind === "continue" ? plan.later : [])
    remarks.push(`${sourceText(later)}: keep its data, which has writes that ${best.dataDir} lacks`);

  const usable = inspected.filter(isUsable);
  const commit = Math.max(...usable.map(({ log }) => log.commit));
  // Within one timeline, the most recent log has all committed entries.
  if (isUsable(best) && commit > best.log.lastIndex) {
    const longer = usable.find(({ log }) => log.commit === commit);
    return none(
      `${longer?.dataDir} has committed entries up to ${commit}, which ${best.dataDir} lacks despite its later term. One of them ` +
        "was started anew, on an empty disk or with --force-new-cluster. Keep both, and inspect the members of one timeline at a time",
    );
  }
  const memberships = notOutdated((isUsable(best) ? best : usable[0])?.voters ?? [], commit);
  const isHere = (id: bigint): boolean => usable.some(({ memberId }) => memberId === id);
  const hasQuorum = usable.length > 0 && memberships.every(({ ids }) => ids.filter(isHere).length > ids.length / 2);
  return { best, hasQuorum, remarks };
}

function remarksOn(member: Inspected): string[] {
  const { dataDir, isRunning, etcd, isRemoved } = member;
  if (isRunning) return [`a member is running on ${dataDir}: stop it first, or inspect a copy of the directory`];
  if (etcd !== undefined) return [importAdvice(etcd, member)];
  return isRemoved ? [`${dataDir} is of a member that was removed from its cluster`] : [];
}

function sourceOf(member: Appraised): Source {
  const { dataDir: name, memberId, history, members, state, readable } = member;
  const known = { name, timeline: sourceTimeline(history), members: listedMembers(members) };
  if (!isUsable(member)) return { kind: "offline", ...known, extent: readable };
  const { lastIndex: index, lastTerm: term } = member.log;
  const { revision = 1, appliedIndex = 0 } = state ?? {};
  const extent = { revision, term, index, unapplied: Math.max(0, index - appliedIndex), lacks: [] };
  // Intact data only has to be started, so it is better than damaged data with the same writes.
  return { kind: "running", ...known, memberId: hexId(memberId ?? NONE), extent };
}

/** Describes each timeline. Data without an id is one of its own if its member has run, but not in a timeline with an id. */
function timelinesOf(inspected: readonly Inspected[]): string[] {
  const hasRunIn = ({ members }: Inspected, { memberId }: Inspected): boolean =>
    members.some(({ id, clientURLs }) => id === memberId && clientURLs.length > 0);
  const named = inspected.filter(({ history }) => history !== undefined);
  const witnesses = named.filter((each) => hasRunIn(each, each));
  const strangers = inspected.filter(
    (each) =>
      !named.includes(each) &&
      witnesses.length > 0 &&
      hasRunIn(each, each) &&
      !witnesses.some((other) => hasRunIn(other, each)),
  );
  const newestFirst = [...named, ...strangers].sort((a, b) => (b.state?.revision ?? 0) - (a.state?.revision ?? 0));
  return [...new Set(newestFirst.map(({ history }) => history?.id))].map((id) => {
    const side = newestFirst.filter(({ history }) => history?.id === id);
    return `${side.map(({ dataDir }) => dataDir).join(", ")}: ${timelineText({ history: side[0]?.history, ...side[0]?.state })}`;
  });
}

export function isUsable(member: Inspected): member is Inspected & { readonly log: InspectedLog } {
  const { memberId, members, log, damage } = member;
  return damage.length === 0 && memberId !== NONE && log !== undefined && members.some(({ id }) => id === memberId);
}
