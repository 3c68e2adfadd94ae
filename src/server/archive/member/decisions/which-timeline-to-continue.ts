/** Chooses the timeline in the archive that this cluster continues, and finds other writers. Pure: steps/find-place.ts does the I/O. */
import type { Config } from "../../../config/config.ts";
import { parseDescent, type TimelinePoint } from "../../../datadir/timeline/descent.ts";
import type { Timeline } from "../../../datadir/timeline/timeline-file.ts";
import { choicesText } from "../../catalog.ts";
import {
  endOfTimeline,
  impliedRecords,
  isLost,
  type LineageRecord,
  lastRecordOfMember,
  provesObjects,
  restoredTimelines,
} from "../../lineage.ts";
import { timelineIdOf } from "../../objects.ts";
import { type Overview, openTimelines, type Tip } from "../../overview.ts";
import { hasOwnPeerUrls, isSuccessor } from "../../successor.ts";
import type { Ownership } from "../own-log.ts";
import type { Place } from "../state.ts";

/** Before the leader begins a branch, its peers get this many election timeouts to say that the archive is the cluster's own. */
const PATIENT_ELECTIONS = 10;

export interface Situation {
  readonly overview: Overview;
  readonly own: Timeline;
  readonly archive: { readonly url: string; readonly encrypts: boolean };
  readonly config: Config;
  readonly isLeader: boolean;
  readonly signature: Pick<LineageRecord, "writer" | "revision">;
  /** As in `State`. */
  readonly restoredAtStart: readonly string[] | undefined;
  /** The time since `State.unsureSince`. */
  readonly unsureMs: number;
  /** These three hold the answers to earlier questions. The ownership of a timeline is that of its last entry. */
  readonly ownerships: ReadonlyMap<string, Ownership>;
  readonly branchName: string | undefined;
  readonly fork: TimelinePoint | undefined;
}

/** A fact that needs I/O or randomness. The caller adds it to the situation, and asks again. */
type MissingFact =
  | { readonly needs: "ownership"; readonly tip: Tip }
  | { readonly needs: "branch name" }
  | { readonly needs: "fork"; readonly family: readonly Tip[] };

export interface Decision {
  readonly place: Place;
  /** The timeline from which a forced cluster comes, if the cluster lacks its last writes. */
  readonly abandoned: Tip | undefined;
  /** The warning is not certain during this wait, because the rival may be the cluster's own timeline. */
  readonly waitsForPeers: boolean;
  readonly rivalWarning: string | undefined;
  /** The rival with the highest revision among those that were written at the peer URLs of this cluster. */
  readonly localRival: Tip | undefined;
}

type Choice = Omit<Place, "overview" | "obstacle"> & Partial<Pick<Decision, "abandoned">>;

export function whichTimelineToContinue(situation: Situation): Decision | MissingFact {
  const choice = choose(situation);
  if ("needs" in choice) return choice;
  const { archive, config, overview, unsureMs } = situation;
  const { tips, records } = overview;
  const { history, tip, record, isUnsure, abandoned } = choice;

  const isEncrypted = (tip ? [tip] : openTimelines(tips, records)).some((each) => each.isEncrypted);
  const waitsForPeers = isUnsure && unsureMs < PATIENT_ELECTIONS * config.electionMs;
  let obstacle: Place["obstacle"];
  if (isEncrypted && !archive.encrypts) obstacle = "no recipient";
  else if (waitsForPeers) obstacle = "waiting for peers";

  const open = openTimelines(tips, record ? [...records, record] : records, history);
  const rivals = open.filter((each) => each.history !== history);
  const place = { overview, history, tip, record, isUnsure, obstacle };
  const [localRival] = rivals
    .filter((rival) => rival.end !== undefined && hasOwnPeerUrls(records, rival.history, config))
    .sort((a, b) => b.last.revision - a.last.revision);
  return { place, abandoned, waitsForPeers, localRival, rivalWarning: rivalText(situation, choice, rivals) };
}

/**
 * The family of a cluster is the timeline with its id, and the branches of that timeline.
 *
 * 1. If the archive has no such timeline, the cluster begins one.
 * 2. Otherwise it continues the longest timeline of the family that ends with an entry of its own log.
 * 3. If there is none, it begins a branch.
 */
function choose(situation: Situation): Choice | MissingFact {
  const { overview, own, ownerships, branchName, fork, signature } = situation;
  const { tips, records } = overview;
  const isRecorded = (timeline: string) => records.some((record) => record?.history === timeline);
  const family = tips
    .filter((tip) => timelineIdOf(tip.history) === own.id && !isLost(tip))
    .sort((a, b) => b.last.index - a.last.index);
  if (family.length === 0) {
    const beginning = isRecorded(own.id) ? { record: undefined } : firstRecord(situation, openTimelines(tips, records));
    return { history: own.id, tip: undefined, isUnsure: false, ...beginning };
  }

  let isUnsure = false;
  for (const tip of family) {
    const { history } = tip;
    const ownership = ownerships.get(history);
    if (ownership === undefined) return { needs: "ownership", tip };
    if (ownership === "own") return { history, tip, record: runningRecord(situation, history), isUnsure: false };
    isUnsure ||= ownership === "unknown";
  }

  if (branchName === undefined || family.some(({ history }) => history === branchName)) return { needs: "branch name" };
  const branch = { history: branchName, tip: undefined, isUnsure };
  if (isRecorded(branchName)) return { ...branch, record: undefined };
  if (fork === undefined) return { needs: "fork", family };
  return { ...branch, record: { history: branchName, event: "branched", ...signature, parent: fork, replaces: [] } };
}

/**
 * Returns a record that says that the timeline is in use, unless the register says so already. Other clusters watch only the
 * register. So the record is needed after the first base, and whenever another cluster has declared this timeline replaced. Each member
 * also records its peer URLs before it first continues the timeline from there (archived-end.ts).
 */
function runningRecord(
  { config, overview, restoredAtStart, signature }: Situation,
  timeline: string,
): LineageRecord | undefined {
  const { tips, records } = overview;
  const last = records.findLast((each) => each && [each, ...each.replaces].some((named) => named.history === timeline));
  const restored = restoredTimelines(records);
  const earlier = restoredAtStart ?? restored;
  const ranDuring = restored.filter((each) => each !== timeline && !earlier.includes(each));
  // A copy may have been restored while this member's last record was on its way.
  const omitsCopy = last?.writer === signature.writer && ranDuring.some((copy) => !last.ranDuring?.includes(copy));
  const peerUrls = config.advertisePeerUrls;
  const hasUrls = lastRecordOfMember(records, timeline, signature.writer)?.peerUrls?.join() === peerUrls.join();
  if (last?.history === timeline && provesObjects(last) && !omitsCopy && hasUrls) return undefined;
  const implied = impliedRecords(tips, records).find((record) => record.history === timeline);
  return { history: timeline, event: "running", ...signature, replaces: implied?.replaces ?? [], ranDuring, peerUrls };
}

/** Returns the record with which a new timeline enters the register. */
function firstRecord({ own, signature }: Situation, open: readonly Tip[]): Pick<Choice, "record" | "abandoned"> {
  const { id, origin, descent } = own;
  const record = { history: id, event: origin, ...signature, replaces: [], ...parseDescent(descent) };
  if (origin !== "forced" || record.parent === undefined) return { record };
  const formerId = record.parent.history;
  const wasAsked = record.replaces.some(({ history }) => history === formerId);
  const [former, ...others] = open.filter(({ history }) => timelineIdOf(history) === formerId);
  if (former === undefined || others.length > 0)
    return { record: wasAsked ? record : { ...record, replaces: [record.parent, ...record.replaces] } };
  // An operator who was asked has given up all that the former cluster has shipped. After etcd's flag, later writes keep it open.
  const parent = { history: former.history, index: record.parent.index };
  const abandoned = former.last.index > parent.index ? former : undefined;
  return { record: { ...record, parent, replaces: [wasAsked ? endOfTimeline(former) : parent] }, abandoned };
}

function rivalText(
  { archive, branchName, config, isLeader, overview }: Situation,
  { history, tip, record }: Choice,
  rivals: readonly Tip[],
): string | undefined {
  if (rivals.length === 0) return undefined;
  const { records } = overview;
  const isBranch = rivals.some((rival) => timelineIdOf(rival.history) === timelineIdOf(history));
  const cause = isBranch
    ? "the cluster was cloned, its members run on older copies of their data, or it ran for long without the archive"
    : "another cluster uses or has used the same URL, such as a staging copy without --archive-read-only";
  // Each member draws its own name for a branch, and only the leader's counts.
  const name = tip === undefined && history === branchName && !isLeader ? "ID" : history;
  const successor = rivals.findLast((rival) =>
    isSuccessor(record ? [...records, record] : records, rival.history, timelineIdOf(history), config),
  );
  if (successor !== undefined) {
    return (
      `this cluster seems to run on outdated data: it has continued at the same peer URLs as ${choicesText([successor])}. ` +
      "First check that this other timeline is not of a copy, such as staging in another network. " +
      `To return to its state, stop all members, run \`quorate archive choose ${archive.url} ` +
      `--timeline ${successor.history}\`, restore the archive for one member, and run \`quorate heal\` for the others. ` +
      `If it is of a copy, or to give up its writes, choose ${name}`
    );
  }
  return (
    `the archive also has ${choicesText(rivals.slice(-3))}, because ${cause}. Nothing restores it unattended. Compare ` +
    `the timelines with \`quorate archive list ${archive.url}\`. If this cluster is the right one, stop the other and run \`quorate archive choose ${archive.url} --timeline ${name}\``
  );
}
