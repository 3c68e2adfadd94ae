/**
 * Tells the successor of a cluster from a copy of it. Both are restores that claim to replace its history. But only a successor was
 * restored at the cluster's own peer URLs, and so has served the same clients. Pure.
 */
import { hexId, memberIdOf } from "../api/ids.ts";
import type { Config } from "../config/config.ts";
import type { LineageRecord, Records } from "./lineage.ts";
import { historyIdOf } from "./objects.ts";

/** Returns the history of a successor that has replaced `historyId`, unless a later record says that `historyId` is in use again. */
export function currentSuccessor(records: Records, historyId: string, config: Config): string | undefined {
  const isOwn = (record: LineageRecord): boolean => historyIdOf(record.history) === historyId;
  const last = records.findLast((record) => record !== undefined && (isOwn(record) || replaces(record, historyId)));
  if (last === undefined || isOwn(last)) return undefined;
  return isRestoredHere(records, last.history, config) ? last.history : undefined;
}

/** Whether `history` was restored at the peer URLs of this cluster, and has replaced `historyId`, directly or after other restores. */
export function isSuccessor(records: Records, history: string, historyId: string, config: Config): boolean {
  const replacement = records.findIndex((record) => record !== undefined && replaces(record, historyId));
  return replacement >= 0 && isRestoredHere(records.slice(replacement), history, config);
}

function replaces(record: LineageRecord, historyId: string): boolean {
  return record.replaces.some(({ history }) => historyIdOf(history) === historyId);
}

/** A writer begins with its member id. A restore computes that id from the member's peer URLs and --initial-cluster-token. */
function isRestoredHere(records: Records, history: string, config: Config): boolean {
  const restore = records.find((record) => record?.history === history && record.event === "restored");
  const writerId = restore?.writer.split("-")[0];
  const founders = config.join?.founders.map((url) => [url]) ?? config.initialCluster.map(({ urls }) => urls);
  const ownIds = [config.advertisePeerUrls, ...founders].map((urls) =>
    hexId(memberIdOf(urls, config.initialClusterToken)),
  );
  return writerId !== undefined && ownIds.includes(writerId);
}
