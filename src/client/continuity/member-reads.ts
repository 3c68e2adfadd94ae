import { decode } from "../../../proto/codec.ts";
import { type RangeRequest, ResponseHeader } from "../../../proto/generated/etcdserverpb.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import type { Connection } from "../connection.ts";
import type { Endpoint } from "../endpoint.ts";
import { RequestError, throwBusyAsUnavailable } from "../request-error.ts";

export interface Found {
  readonly header: ResponseHeader;
  readonly pairs: readonly KeyValue[];
  /** Includes the keys beyond the limit. */
  readonly count: number;
}

export type Read = (request: Partial<RangeRequest>) => Promise<Found>;

/** The reads are linearizable, so a member that lags answers only when it has caught up. */
export function readsAt(connection: Connection, endpoint: Endpoint, signal: AbortSignal | undefined): Read {
  return async (request) => {
    try {
      const options = { signal, needsNoLeader: false, waitsForLeader: endpoint.isOnly };
      const { header, kvs, count } = await connection.callAt(endpoint, rpcs.KVRange, request, options);
      return { header: header ?? ResponseHeader.create(), pairs: kvs.map((kv) => decode(KeyValue, kv)), count };
    } catch (error) {
      return throwBusyAsUnavailable(error);
    }
  };
}

/** Returns undefined if the revision of the read is compacted. */
export async function unlessCompacted<Result>(reading: Promise<Result>): Promise<Result | undefined> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof RequestError && error.reason === "compacted") return undefined;
    throw error;
  }
}

/**
 * Whether the leader confirms that its term is below `term`. The term of a follower proves nothing: an etcd that has caught up
 * through a snapshot reports its old term until the next write. `key` is any key that the user may read.
 */
export async function leadsInEarlierTerm(
  connection: Connection,
  term: number,
  key: string,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const confirms = async (endpoint: Endpoint): Promise<boolean> => {
    try {
      // A former leader that is partitioned cannot answer this read.
      await readsAt(connection, endpoint, signal)({ key, countOnly: true });
      const { header, leader, raftTerm } = await connection.callAt(endpoint, rpcs.MaintenanceStatus, {}, { signal });
      return leader === header?.memberId && raftTerm < term;
    } catch (error) {
      // The member is down, or tells its status only to root.
      if (error instanceof RequestError) return false;
      throw error;
    }
  };
  return (await Promise.all(connection.endpoints.map(confirms))).includes(true);
}
