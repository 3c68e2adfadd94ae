/** Tells the user of `move-leader` whether priorities will undo the move. */
import type { Member } from "../../../../proto/generated/etcdserverpb.ts";
import { hexId } from "../../../api/ids.ts";
import { isSamePlace } from "../../../platform/network/address.ts";
import { metricsOf } from "../connection/metrics.ts";
import type { Session } from "../connection/session.ts";
import { quotedText } from "../terminal/go-text.ts";

/** A voter that is down delays the end of the command by this time. */
const ANSWER_MS = 2_000;

export const temporaryLeadText = (name: string, preferred: readonly string[]): string =>
  `${name} has a lower --leader-priority than ${preferred.join(", ")}. This move holds for ten minutes, and then the priorities apply again.`;

/** Returns undefined unless a voter is known to have a higher priority than the new leader. */
export async function priorityNote(
  session: Session,
  members: readonly Member[],
  leaderId: bigint,
): Promise<string | undefined> {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const given = await session.addresses;
  const listed = voters.flatMap(({ clientURLs }) => clientURLs);
  const addresses = [...given, ...listed.filter((url) => !given.some((own) => isSamePlace(own, url)))];
  const priorities = new Map<string | undefined, number | undefined>();
  // A client URL need not serve metrics. The priority is then unknown, like that of etcd.
  for (const page of await Promise.allSettled(addresses.map((address) => metricsOf(session, address, ANSWER_MS)))) {
    if (page.status === "rejected") continue;
    const id = page.value.series("etcd_server_id")[0]?.labels["server_id"];
    priorities.set(id, page.value.get("quorate_leader_priority"));
  }
  const own = priorities.get(hexId(leaderId));
  if (own === undefined) return undefined;
  const preferred = voters.filter(({ ID }) => (priorities.get(hexId(ID)) ?? own) > own);
  const names = preferred.map(({ name }) => quotedText(name).slice(1, -1));
  return names.length === 0 ? undefined : temporaryLeadText("The new leader", names);
}
