import { expect, test } from "vitest";
import { rpcs } from "../../../proto/generated/services.ts";
import { quorate } from "../../support/cluster.ts";
import { withDistantCluster } from "../../support/distant-cluster.ts";

// A new connection and its first response take 3.2 s. A transfer takes longer than the election timeout.
test("members start, answer and transfer the leadership with links of 800 ms", async () => {
  await withDistantCluster(800, ["--election-timeout=3000", "--heartbeat-interval=300"], quorate, async (cluster) => {
    const follower = await cluster.follower();
    const client = cluster.client(follower);
    const { ID } = await client.unary(rpcs.LeaseLeaseGrant, { TTL: 600 });
    const [lease, range] = await Promise.all([
      client.unary(rpcs.LeaseLeaseTimeToLive, { ID }),
      client.range({ key: "k" }),
    ]);
    expect([lease.grantedTTL, range.count]).toEqual([600, 0]);
    const leader = cluster.client(await cluster.leader());
    await leader.unary(rpcs.MaintenanceMoveLeader, { targetID: range.header?.memberId ?? 0n });
    expect(await cluster.leader()).toBe(follower);
  });
});
