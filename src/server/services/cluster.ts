import type { Member } from "../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { memberUrls } from "../../api/member-urls.ts";
import { type AnyHandler, unary } from "../../api/rpc.ts";
import type { Server } from "../member/server.ts";
import { AS_ROOT } from "../state/auth/access.ts";
import { listedMember } from "../state/cluster.ts";

export function clusterService(server: Server): AnyHandler[] {
  const { membership } = server;
  // The headers of this service contain no revision (H-3).
  const responseOf = (members: readonly Member[]) => ({ header: server.header(0), members });
  return [
    unary(rpcs.ClusterMemberAdd, async ({ peerURLs, isLearner }, context) => {
      const urls = memberUrls(peerURLs);
      server.access.check(context, AS_ROOT);
      const { member, members } = await membership.add(urls, isLearner, context);
      return { header: server.header(0), member, members };
    }),

    unary(rpcs.ClusterMemberRemove, async ({ ID }, context) => responseOf(await membership.remove(ID, context))),

    // Like etcd, this does not validate the URLs.
    unary(rpcs.ClusterMemberUpdate, async ({ ID, peerURLs }, context) =>
      responseOf(await membership.update(ID, peerURLs, context)),
    ),

    unary(rpcs.ClusterMemberPromote, async ({ ID }, context) => responseOf(await membership.promote(ID, context))),

    unary(rpcs.ClusterMemberList, async ({ linearizable }, context) => {
      if (linearizable) await server.readBarrier(context);
      const members = server.state.cluster.members();
      return responseOf(members.map(listedMember));
    }),
  ];
}
