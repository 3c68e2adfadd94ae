import type { Replica } from "../replica/replica.ts";

/** The name and the client URLs of this member. Repeating them changes nothing, every version of etcd knows that command, and no alarm refuses it. */
export function announcementOf({ memberId, config }: Pick<Replica, "memberId" | "config">) {
  return { memberID: memberId, memberAttributes: { name: config.name, clientUrls: [...config.advertiseClientUrls] } };
}
