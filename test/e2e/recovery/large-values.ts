import { cpSync, renameSync, rmSync } from "node:fs";
import { rpcs } from "../../../proto/generated/services.ts";
import type { Cluster } from "../../support/cluster.ts";
import { PATIENCE, putOp } from "../../support/requests.ts";

export const LARGE_VALUE_BYTES = 1_400_000;

export const times = <T>(length: number, create: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => create(at));

/**
 * Moves 128 large values to a lease. The returned function stops the member, and puts back its store from before that
 * transaction. A kill for lack of memory leaves the same files.
 */
export async function copyLargeValues(
  cluster: Cluster,
  storeName: string,
  value: Buffer,
): Promise<() => Promise<void>> {
  const [member, client] = [cluster.member(0), cluster.client()];
  const [store, copy] = [`${member.dataDir}/member/${storeName}`, `${cluster.directory}/copy`];
  for (let at = 0; at < 128; at++) await client.unary(rpcs.KVPut, { key: `k${at}`, value }, PATIENCE);
  const { ID: lease } = await client.unary(rpcs.LeaseLeaseGrant, { TTL: 3_600 });
  await member.kill("SIGTERM");
  cpSync(store, copy, { recursive: true });
  await cluster.start();
  const success = times(128, (at) => putOp(`k${at}`, { ignoreValue: true, lease }));
  await client.unary(rpcs.KVTxn, { success }, PATIENCE);
  return async () => {
    await member.kill("SIGTERM");
    rmSync(store, { recursive: true });
    renameSync(copy, store);
  };
}
