/**
 * Tells the successor of a cluster from a copy of it. Both claim to replace its timeline. But only a successor has served the same
 * clients: it had the cluster's own peer URLs, and was restored while the cluster was down. Pure.
 */
import { hexId, memberIdOf } from "../../api/ids.ts";
import type { Config } from "../config/config.ts";
import { type LineageRecord, memberOf, type Records } from "./lineage.ts";
import { timelineIdOf } from "./objects.ts";

/** Returns the timeline of a successor that has replaced `timelineId`, unless a later record says that `timelineId` is in use again. */
export function currentSuccessor(records: Records, timelineId: string, config: Config): string | undefined {
  const last = records.findLast((record) => isOf(record, timelineId) || replaces(record, timelineId));
  if (last === undefined || isOf(last, timelineId)) return undefined;
  // The operator has undone a recovery. The members of the former timeline may have had any ids.
  const isUndone = last.event === "chosen" && predecessorsOf(records, timelineId).has(timelineIdOf(last.history));
  return isUndone || isSuccessor(records, last.history, timelineId, config) ? last.history : undefined;
}

/** Whether a restore or a choice has put `timeline` in the place of `timelineId`, directly or after other restores. */
export function isSuccessor(records: Records, timeline: string, timelineId: string, config: Config): boolean {
  if (timelineIdOf(timeline) === timelineId) return false;
  if (records.some((record) => isOf(record, timelineId) && record?.ranDuring?.includes(timeline))) return false;
  const ownChoice = records.findLastIndex((record) => isOf(record, timelineId) && record?.event === "chosen");
  const replacement = records.findIndex((record, at) => at > ownChoice && replaces(record, timelineId));
  if (replacement < 0) return false;
  const hasTakenOver = records
    .slice(replacement)
    .some((record) => record?.history === timeline && ["restored", "chosen"].includes(record.event));
  return hasTakenOver && hasOwnPeerUrls(records, timeline, config);
}

function isOf(record: LineageRecord | undefined, timelineId: string): boolean {
  return record !== undefined && timelineIdOf(record.history) === timelineId;
}

function replaces(record: LineageRecord | undefined, timelineId: string): boolean {
  return record?.replaces.some(({ history }) => timelineIdOf(history) === timelineId) === true;
}

/** Returns `timelineId`, and the ids of the timelines that were replaced by the recoveries that led to it. */
function predecessorsOf(records: Records, timelineId: string): Set<string> {
  const ids = new Set([timelineId]);
  for (const record of records.toReversed()) {
    if (record === undefined || record.event === "chosen" || !ids.has(timelineIdOf(record.history))) continue;
    for (const { history } of record.replaces) ids.add(timelineIdOf(history));
  }
  return ids;
}

/** A bootstrap or restore computes the id of a member from the peer URLs and --initial-cluster-token. */
export function hasOwnPeerUrls(records: Records, timeline: string, config: Config): boolean {
  const writer = records.find((record) => record?.history === timeline)?.writer;
  const writerId = writer && memberOf(writer);
  const initialMembers = config.join?.founders.map((url) => [url]) ?? config.initialCluster.map(({ urls }) => urls);
  const ownIds = [config.advertisePeerUrls, ...initialMembers].map((urls) =>
    hexId(memberIdOf(urls, config.initialClusterToken)),
  );
  return writerId !== undefined && ownIds.includes(writerId);
}
