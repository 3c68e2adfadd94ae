/** Collects what decisions/which-timeline-to-continue.ts needs, and reports other writers. Changes nothing in the archive. */
import type { TimelinePoint } from "../../../datadir/timeline/descent.ts";
import type { Timeline } from "../../../datadir/timeline/timeline-file.ts";
import { pointText } from "../../catalog.ts";
import { type Records, restoredTimelines } from "../../lineage.ts";
import { logsOf, newBranch } from "../../objects.ts";
import { type Overview, readOverview, type Tip } from "../../overview.ts";
import { checkArchiveId } from "../confirmation.ts";
import { type Decision, whichTimelineToContinue } from "../decisions/which-timeline-to-continue.ts";
import type { Ownership } from "../own-log.ts";
import { NO_RECIPIENT } from "../problems.ts";
import type { Place } from "../state.ts";
import { askPeers } from "./peers.ts";
import type { Tools } from "./tools.ts";

export async function findPlace(tools: Tools): Promise<Place> {
  const { archive, problems, replicator, state } = tools;
  const own = tools.timeline();
  if (own === undefined) {
    throw new Error("the cluster has no timeline id yet: it gets one when all members run, and none is etcd or older");
  }
  const unsureMs = state.unsureSince === undefined ? 0 : replicator.env.now() - state.unsureSince;
  const overview = await readOverview(archive);
  checkArchiveId(tools, overview.ids);
  tools.stopIfOutdated?.(overview, own.id);
  noteEarlierRestores(tools, overview.records);
  const { place, abandoned, waitsForPeers, rivalWarning, localRival } = await decide(tools, overview, own, unsureMs);
  if (abandoned !== undefined) {
    const advice = `\`quorate recover ${archive.url} --timeline ${abandoned.history}\` brings their keys back`;
    replicator.log.warn(
      { "up-to": pointText(abandoned.last), advice },
      "the archive has writes that the forced cluster lacks",
    );
  }
  problems.set("recipient", place.obstacle === "no recipient" ? NO_RECIPIENT : undefined);
  if (!waitsForPeers) problems.set("rival", rivalWarning);
  state.localRival = localRival;
  return place;
}

/** Remembers the restored timelines in the first complete register. A store that lists nothing, or only a part, does not count. */
export function noteEarlierRestores({ state }: Tools, records: Records): void {
  if (records.length > 0 && !records.includes(undefined)) state.restoredAtStart ??= restoredTimelines(records);
}

/** Answers the questions of the decision until it has none left. */
async function decide(tools: Tools, overview: Overview, own: Timeline, unsureMs: number): Promise<Decision> {
  const { archive, replicator, state, writer } = tools;
  const ownerships = new Map<string, Ownership>();
  let fork: TimelinePoint | undefined;
  for (;;) {
    const next = whichTimelineToContinue({
      overview,
      own,
      archive,
      config: replicator.config,
      isLeader: replicator.isLeader,
      signature: { writer, revision: replicator.machine.mvcc.currentRevision },
      restoredAtStart: state.restoredAtStart,
      unsureMs,
      ownerships,
      branchName: state.branchName,
      fork,
    });
    if (!("needs" in next)) return next;
    if (next.needs === "ownership") ownerships.set(next.tip.history, await ownershipOf(tools, next.tip));
    else if (next.needs === "branch name") state.branchName = newBranch(own.id, replicator.env);
    else fork = await forkIn(tools, next.family);
  }
}

async function ownershipOf(tools: Tools, { history, last, lastSealed }: Tip): Promise<Ownership> {
  const { ownLog } = tools;
  const alone = await ownLog.ownership(history, last);
  if (alone !== "unknown") return alone;
  await askPeers(tools);
  const withPeers = await ownLog.ownership(history, last);
  // An outage may have begun between an upload and its seal. The seal before that upload then names the writer.
  const isUnfinished = lastSealed !== undefined && "first" in last && last.first <= lastSealed.index + 1;
  return withPeers === "unknown" && isUnfinished ? await ownLog.ownership(history, lastSealed) : withPeers;
}

/** Returns the last archived entry that this cluster shares with the others of its timeline id. The index is 0 if it is unknown. */
async function forkIn({ archive, ownLog, replicator, wal }: Tools, family: readonly Tip[]): Promise<TimelinePoint> {
  let fork = { history: (family[0] as Tip).history, index: 0 };
  // Comparing an object reads the log, so only the recent ones are compared.
  for (const { history, bases } of family) {
    const base = bases.findLast(({ index }) => index <= replicator.machine.appliedIndex);
    if (base && base.index > fork.index && (await ownLog.ownership(history, base)) === "own")
      fork = { history, index: base.index };
    for await (const log of logsOf(archive, history, Math.max(fork.index, wal.firstIndex))) {
      if ((await ownLog.ownership(history, log)) !== "own") break;
      fork = { history, index: log.index };
    }
  }
  return fork;
}
