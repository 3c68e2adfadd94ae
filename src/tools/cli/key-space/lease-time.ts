import type { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import type { Connection } from "../../../client/connection.ts";

/** Returns undefined for a lease that has ended. */
export async function leaseTime(connection: Connection, id: bigint, signal: AbortSignal) {
  const time = await connection.call(rpcs.LeaseLeaseTimeToLive, { ID: id }, { isRepeatable: true, signal });
  // A lease in its last second has 0 seconds left.
  return time.TTL < 0 ? undefined : { secondsLeft: Number(time.TTL), grantedSeconds: Number(time.grantedTTL) };
}

export const hasLeaseEnded = async (connection: Connection, { lease }: KeyValue, signal: AbortSignal) =>
  lease !== 0n && (await leaseTime(connection, lease, signal)) === undefined;
