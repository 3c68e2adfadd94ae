import { TOO_OLD } from "../../../platform/version.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Channel } from "../joining/channel.ts";
import { idOf, isPresence, NoReply, type View } from "../joining/messages.ts";
import { isTooOld, labelOf } from "../joining/presences.ts";

/**
 * Returns why no member may become a replica now. A member that does not know the role would stop at that entry, and one without
 * --join would not notice a failover. So all members must answer before the first replica. Later, those that are down are skipped.
 */
export async function whoPreventsReplicas(context: {
  readonly replicator: Pick<Replicator, "transport">;
  readonly channel: Channel;
  readonly ownView: () => View;
}): Promise<string | undefined> {
  const { records, memberId } = context.ownView();
  const isFirst = !records.some(({ role, roleChanges }) => role === "replica" || roleChanges);
  const isConnected = (id: string): boolean => context.replicator.transport.activeSince(idOf(id)) !== undefined;
  const asked = records.filter(
    ({ id, role }) => id !== memberId && (isFirst || (role !== "replica" && isConnected(id))),
  );
  const answers = await context.channel.survey(asked.flatMap(({ urls }) => urls));
  for (const record of asked) {
    const replies = record.urls.map((url) => answers.get(url));
    const presence = replies.filter(isPresence).find(({ view }) => view?.memberId === record.id);
    if (presence === undefined) {
      const why = replies.find((reply) => reply instanceof NoReply)?.text ?? "does not take part in the cluster yet";
      return `replicas need all members to run Quorate with --join, but ${labelOf(record)} ${why}`;
    }
    if (isTooOld(presence)) return `${labelOf(record)} ${TOO_OLD}`;
  }
  return undefined;
}
