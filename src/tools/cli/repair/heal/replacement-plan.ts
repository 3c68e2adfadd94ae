/** What `quorate heal` says before it gives up all data of a member. Pure. */
import { hexId } from "../../../../api/ids.ts";
import type { Loss } from "../../../../platform/loss.ts";
import type { Config } from "../../../../server/config/config.ts";
import type { Inspected } from "../../../../server/datadir/inspection.ts";
import { timelineText } from "../../../../server/datadir/timeline/timeline-text.ts";
import type { MemberList } from "../../../../server/lifecycle/survey.ts";
import type { TimelineReport } from "../../../../server/member/timeline/report.ts";
import { DISCARD_FLAG } from "./operator.ts";

export interface Replacement {
  /** Undefined if the member has neither a store nor a log. */
  readonly own: Inspected | undefined;
  /** The member has yielded to a rival. */
  readonly isSuperseded: boolean;
  readonly source: MemberList;
  readonly report: TimelineReport;
  /** Why other peers have not answered. */
  readonly failures: readonly string[];
  /** The directories to which the former data moves. */
  readonly aside: readonly string[];
}

const MERGE_ADVICE =
  "  To merge its writes into that cluster later, first start it, and run `quorate snapshot save FILE --consistency=s` at its URL.";

export function planText(
  config: Config,
  { own, isSuperseded, source, report, failures, aside }: Replacement,
): string[] {
  const name = source.members.find(({ peerURLs }) => peerURLs.includes(source.url))?.name || "the member";
  const addition = `  That cluster does not list ${config.name} at its peer URL yet${config.join ? "" : ", and adds it as a learner"}.`;
  return [
    `${config.name} takes the data of ${name} at ${source.url}, whose cluster has a leader.`,
    `  That cluster: ${hexId(source.clusterId)}, ${timelineText(report)}.`,
    `  This member: ${own === undefined ? "no data" : dataText(own)}.`,
    ...failures.map((failure) => `  Not used: ${failure}.`),
    ...(source.own === undefined ? [addition] : []),
    ...(own === undefined ? [] : [`  The former data moves to ${aside.join(" and ")}, and is not deleted.`]),
    ...(isSuperseded ? [MERGE_ADVICE] : []),
  ];
}

function dataText({ clusterId, history, state, log, damage }: Inspected): string {
  const cluster = clusterId === undefined ? "an unknown cluster" : `cluster ${hexId(clusterId)}`;
  const later = log && state ? log.lastIndex - state.appliedIndex : 0;
  return [
    `${cluster}, ${timelineText({ history, ...state })}`,
    later > 0
      ? `, and ${later} later log ${later === 1 ? "entry, which may be a write" : "entries, which may be writes"}`
      : "",
    damage.length > 0 ? ` (${damage.join("; ")})` : "",
  ].join("");
}

/** A member that was only removed has nothing that its cluster lacks. Data without a timeline id cannot show that. */
export function lossesOf({ name, dataDir }: Config, { own, source, report }: Replacement): Loss[] {
  if (own === undefined) return [];
  const owner = [...source.members, ...own.members].find(({ id }) => id === own.memberId);
  if (owner !== undefined && owner !== source.own && ![name, ""].includes(owner.name)) {
    const text = `${dataDir} has the data of the member ${owner.name}, which ${name} gives up. Check --data-dir, unless it is a copy`;
    return [{ text, flag: DISCARD_FLAG }];
  }
  const isSameTimeline =
    own.history !== undefined && own.history.id === report.history?.id && own.clusterId === source.clusterId;
  if (isSameTimeline && own.state !== undefined && own.state.revision <= report.revision) return [];
  const revision = own.state?.revision ?? 0;
  const fall =
    revision > report.revision ? `. For its clients, the revision falls from ${revision} to ${report.revision}` : "";
  const text = `${name} gives up its own data, which may have writes that the cluster at ${source.url} lacks${fall}`;
  return [{ text, flag: DISCARD_FLAG }];
}
