import { ASK_MS, type MemberList } from "../../../../server/lifecycle/survey.ts";
import { NEW } from "../../../../server/peer/timeline-claim.ts";
import { hasLeaderAt, type PeerAsker } from "../../../../server/recovery/survey.ts";

/** Returns the lists of the peers that have a leader now. A list that is older than the id of its timeline must be asked for again. */
export async function withLeader(lists: readonly MemberList[], deps: PeerAsker) {
  const answers = await Promise.all(lists.map(({ url }) => hasLeaderAt(url, ASK_MS.other, deps)));
  return lists.filter(({ claim }, place) => answers[place] && claim !== NEW);
}
