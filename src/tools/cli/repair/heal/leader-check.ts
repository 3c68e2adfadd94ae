import type { Host } from "../../../../server/lifecycle/host.ts";
import { ASK_MS, type MemberList } from "../../../../server/lifecycle/survey.ts";
import { PeerCallError } from "../../../../server/peer/transport.ts";

/** etcd and Quorate answer this request after a linearizable read, which needs a leader with a quorum. It needs no user. */
const LINEARIZABLE_PATH = "/downgrade/enabled";

/** Returns the lists of the peers that have a leader now. */
export async function withLeader(lists: readonly MemberList[], { askPeer }: Pick<Host, "askPeer">) {
  const hasLeader = async ({ url }: MemberList): Promise<boolean> => {
    try {
      return (await askPeer(url, LINEARIZABLE_PATH, ASK_MS.other)).status === 200;
    } catch (error) {
      if (error instanceof PeerCallError) return false;
      throw error;
    }
  };
  const answers = await Promise.all(lists.map(hasLeader));
  return lists.filter((_, place) => answers[place]);
}
