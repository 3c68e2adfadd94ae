import { ASK_MS, type MemberList } from "../../../../server/lifecycle/survey.ts";
import { hasLeaderAt, type PeerAsker } from "../../../../server/recovery/survey.ts";

/** Returns the lists of the peers that have a leader now. */
export async function withLeader(lists: readonly MemberList[], deps: PeerAsker) {
  const answers = await Promise.all(lists.map(({ url }) => hasLeaderAt(url, ASK_MS.other, deps)));
  return lists.filter((_, place) => answers[place]);
}
