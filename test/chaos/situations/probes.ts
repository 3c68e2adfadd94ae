/** What the harness asks the members about their state. */
import type { ChaosCluster } from "../cluster.ts";
import type { SupervisedMember } from "../supervised-member.ts";
import { Gateway } from "./gateway.ts";
import { insist } from "./patience.ts";

export function gatewayOf({ trust }: ChaosCluster, { clientUrl }: SupervisedMember): Gateway {
  return new Gateway(clientUrl, trust);
}

/** Waits until the member serves a linearizable read, and returns the header of the response. */
export async function headerAt(cluster: ChaosCluster, member: SupervisedMember) {
  return (await insist(() => gatewayOf(cluster, member).call("kv/range", { key: btoa("none") }))).header;
}

/** Returns the member that says that it leads now. */
export async function currentLeader(cluster: ChaosCluster): Promise<SupervisedMember> {
  for (const member of cluster.members) {
    const { header, leader } = await gatewayOf(cluster, member).call("maintenance/status");
    if (leader === header.member_id) return member;
  }
  throw new Error("no member leads");
}

export async function awaitReady(cluster: ChaosCluster, member: SupervisedMember): Promise<void> {
  await insist(() => gatewayOf(cluster, member).page("/readyz"));
}
