import type { Replicator } from "../replication/replicator.ts";

/** The name and the client URLs of this member. Repeating them changes nothing, every version of etcd knows that command, and no alarm refuses it. */
export function announcementOf({ memberId, config }: Pick<Replicator, "memberId" | "config">) {
  return { memberID: memberId, memberAttributes: { name: config.name, clientUrls: [...config.advertiseClientUrls] } };
}
