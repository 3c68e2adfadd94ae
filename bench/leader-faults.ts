/** Faults of a leader, and one round of measuring what clients notice of them. */
import { setTimeout as sleep } from "node:timers/promises";
import { rpcs } from "../proto/generated/services.ts";
import { type Cluster, type MemberProcess, startCluster } from "../test/support/cluster.ts";
import { type Relay, withDistantCluster } from "../test/support/distant-cluster.ts";
import { hangDisk, MAY_HANG } from "../test/support/hanging-disk.ts";
import { until } from "../test/support/until.ts";
import { OutageClient } from "./outage-client.ts";

/** Hits the leader, and returns what makes it well again. */
type Strike = (leader: MemberProcess, id: bigint) => () => unknown;
/** Runs `use` with a new cluster. */
type Fault = (binary: string, use: (cluster: Cluster, strike: Strike) => Promise<void>) => Promise<void>;

function onLoopback(strike: Strike, env = {}): Fault {
  return async (binary, use) => {
    const cluster = await startCluster(3, [], binary, env);
    await use(cluster, strike).finally(() => cluster.destroy());
  };
}

const endedBy = (signal: NodeJS.Signals): Fault =>
  onLoopback((leader) => {
    leader.signal(signal);
    return () => leader.exited().then(() => leader.start());
  });

/** Requests between members name their sender in a header. */
function cutOff({ members }: Cluster, relays: readonly Relay[]): Strike {
  return (leader, id) => {
    const isFromLeader = new RegExp(`x-server-from: ${id.toString(16)}\r`, "i");
    for (const [place, relay] of relays.entries()) {
      relay.isCut = (request) => members[place] === leader || isFromLeader.test(request);
    }
    return () => relays.map((relay) => relay.reset());
  };
}

export const FAULTS: Readonly<Record<string, Fault>> = {
  killed: endedBy("SIGKILL"),
  stopped: endedBy("SIGTERM"),
  paused: onLoopback((leader) => {
    leader.signal("SIGSTOP");
    return () => leader.signal("SIGCONT");
  }),
  "disk-hangs": onLoopback((member) => hangDisk(member), MAY_HANG),
  "cut-off": (binary, use) =>
    withDistantCluster(0, [], binary, (cluster, relays) => use(cluster, cutOff(cluster, relays))),
};

export async function round(cluster: Cluster, strike: Strike): Promise<OutageClient> {
  await cluster.ready();
  // A member that has just returned is no successor yet.
  await Promise.all(cluster.members.map((member) => until("a put", () => works(cluster, member))));
  // A member that has given up the leadership counts as slow for a while.
  for (const member of cluster.members)
    await until("recovery", async () => (await cluster.client(member).status()).errors.length === 0);
  const leader = await cluster.leader();
  const { ID, header } = await cluster.client(leader).unary(rpcs.LeaseLeaseGrant, { TTL: 10 });
  const others = cluster.members.filter((member) => member !== leader).map((member) => cluster.client(member));
  const client = new OutageClient(others, ID);
  const progress = (count: number): Promise<void> => {
    const [puts, renewals] = [client.puts.count + count, client.renewals.count + count];
    return until(
      "puts and renewals",
      () => client.isLeaseLost || (client.puts.count > puts && client.renewals.count > renewals),
    );
  };
  await progress(50);
  // At any moment between two heartbeats.
  await sleep(100 * Math.random());
  client.puts.longestGapMs = 0;
  client.renewals.longestGapMs = 0;
  const id = header?.memberId ?? 0n;
  const repair = strike(leader, id);
  await until("another leader", async () => ![0n, id].includes((await others[0]?.status())?.leader ?? 0n));
  await progress(10);
  await client.stop();
  await repair();
  await others[0]?.unary(rpcs.LeaseLeaseRevoke, { ID }).catch(() => undefined);
  return client;
}

function works(cluster: Cluster, member: MemberProcess): Promise<boolean> {
  const put = cluster.client(member).put("ready", "", {}, 1_000);
  return put.then(
    () => true,
    () => false,
  );
}
