/**
 * Tells the successor of a cluster from a copy of it. Both claim to replace its history. But only a successor has served the same
 * clients: it had the cluster's own peer URLs, and was restored while the cluster was down. Pure.
 */
import { hexId, memberIdOf } from "../../api/ids.ts";
import type { Config } from "../config/config.ts";
import type { LineageRecord, Records } from "./lineage.ts";
import { historyIdOf } from "./objects.ts";

/** Returns the history of a successor that has replaced `historyId`, unless a later record says that `historyId` is in use again. */
export function currentSuccessor(records: Records, historyId: string, config: Config): string | undefined {
  const last = records.findLast((record) => isOf(record, historyId) || replaces(record, historyId));
  if (last === undefined || isOf(last, historyId)) return undefined;
  // The operator has undone a recovery. The members of the former history may have had any ids.
  const isUndone = last.event === "chosen" && predecessorsOf(records, historyId).has(historyIdOf(last.history));
  return isUndone || isSuccessor(records, last.history, historyId, config) ? last.history : undefined;
}

/** Whether a restore or a choice has put `history` in the place of `historyId`, directly or after other restores. */
export function isSuccessor(records: Records, history: string, historyId: string, config: Config): boolean {
  if (historyIdOf(history) === historyId) return false;
  if (records.some((record) => isOf(record, historyId) && record?.ranDuring?.includes(history))) return false;
  const ownChoice = records.findLastIndex((record) => isOf(record, historyId) && record?.event === "chosen");
  const replacement = records.findIndex((record, at) => at > ownChoice && replaces(record, historyId));
  if (replacement < 0) return false;
  const hasTakenOver = records
    .slice(replacement)
    .some((record) => record?.history === history && ["restored", "chosen"].includes(record.event));
  return hasTakenOver && hasOwnPeerUrls(records, history, config);
}

function isOf(record: LineageRecord | undefined, historyId: string): boolean {
  return record !== undefined && historyIdOf(record.history) === historyId;
}

function replaces(record: LineageRecord | undefined, historyId: string): boolean {
  return record?.replaces.some(({ history }) => historyIdOf(history) === historyId) === true;
}

/** Returns `historyId`, and the ids of the histories that were replaced by the recoveries that led to it. */
function predecessorsOf(records: Records, historyId: string): Set<string> {
  const ids = new Set([historyId]);
  for (const record of records.toReversed()) {
    if (record === undefined || record.event === "chosen" || !ids.has(historyIdOf(record.history))) continue;
    for (const { history } of record.replaces) ids.add(historyIdOf(history));
  }
  return ids;
}

/** A writer begins with its member id. A founding or restore computes that id from the peer URLs and --initial-cluster-token. */
function hasOwnPeerUrls(records: Records, history: string, config: Config): boolean {
  const writerId = records.find((record) => record?.history === history)?.writer.split("-")[0];
  const founders = config.join?.founders.map((url) => [url]) ?? config.initialCluster.map(({ urls }) => urls);
  const ownIds = [config.advertisePeerUrls, ...founders].map((urls) =>
    hexId(memberIdOf(urls, config.initialClusterToken)),
  );
  return writerId !== undefined && ownIds.includes(writerId);
}
