import type { ResponseHeader } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { leadsInEarlierTerm } from "../../client/continuity/member-reads.ts";
import { pause } from "../../platform/abortable.ts";
import { isRequestError } from "../cli/failure.ts";
import { readableRanges } from "../cli/key-space/readable.ts";
import type { OpenCluster } from "./open-cluster.ts";

const CHECK_MS = 1_000;
const AFTER_FAILURE_MS = 2_000;

/**
 * Resolves when the cluster has another timeline than before, as after a restore from a backup. Not every page has a watch
 * that would notice it. The revisions of linearizable reads never decrease within one timeline.
 * Rejects when the cluster is closed.
 */
export async function untilRestored(cluster: OpenCluster): Promise<void> {
  const { connection, closed: signal } = cluster;
  let key: string | undefined;
  for (let last: ResponseHeader | undefined; ; await pause(key === undefined ? AFTER_FAILURE_MS : CHECK_MS, signal)) {
    if (connection.hasSeenOtherTimeline) return;
    try {
      key ??= (await readableRanges(cluster, "", signal))[0]?.key ?? "";
      const { header } = await connection.call(rpcs.KVRange, { key, countOnly: true }, { signal, isRepeatable: true });
      if (last && header && (header.clusterId !== last.clusterId || header.revision < last.revision)) return;
      const term = last?.raftTerm ?? 0;
      if (header && header.raftTerm < term && (await leadsInEarlierTerm(connection, term, key, signal))) return;
      last = header;
    } catch (error) {
      // The page Health reports a cluster that does not answer. The permissions may have changed.
      if (!isRequestError(error)) throw error;
      key = undefined;
    }
  }
}
