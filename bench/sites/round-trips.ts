/** Times single requests, in round trips between sites. a1 bootstraps the cluster, and stays its leader. */
import { rpcs } from "../../proto/generated/services.ts";
import { ROUND_TRIP_MS, renew, type Sites, withSites } from "../../test/support/sites/sites.ts";
import { startWatch } from "../../test/support/watching.ts";
import { median } from "../judge.ts";

const LAYOUT = { voters: ["a1"], replicas: ["a2", "a3", "b1", "b2", "c1", "d1"] };
const ROLES = { a1: "the leader", b1: "a distant voter", d1: "a distant replica" };
const PLACEMENTS = [
  { title: "three at one site", voters: "a1,a2,a3", asked: ["a1", "d1"] },
  { title: "three at three sites", voters: "a1,b1,c1", asked: ["a1", "b1", "d1"] },
  { title: "five at three sites", voters: "a1,a2,b1,b2,c1", asked: ["a1", "b1", "d1"] },
] as const;

async function cellsAt(sites: Sites, name: string, rounds: number): Promise<string> {
  const client = sites.client(name);
  const { ID } = await client.unary(rpcs.LeaseLeaseGrant, { TTL: 600 });
  const watch = startWatch(client, { key: "watched" });
  await watch.until(() => watch.responses.length > 0);
  const requests = [
    () => client.put("key", "value"),
    () => renew(client, ID),
    () => client.get("key"),
    () => client.get("key", { serializable: true }),
    (round: number) =>
      Promise.all([sites.client("a1").put("watched", ""), watch.until(() => watch.events.length > round)]),
  ];
  const cells: (string | undefined)[] = [];
  for (const request of requests) {
    const trips: number[] = [];
    for (let round = 0; round < rounds; round++) {
      const startedAt = performance.now();
      await request(round);
      trips.push((performance.now() - startedAt) / ROUND_TRIP_MS);
    }
    cells.push(median(trips)?.toFixed(1));
  }
  watch.close();
  return cells.join(" | ");
}

export async function roundTrips(rounds: number, interrupted: AbortSignal): Promise<undefined> {
  await withSites(LAYOUT, async (sites) => {
    console.log(`The median time of a request, divided by the round trip of ${ROUND_TRIP_MS} ms:\n`);
    console.log("| Voters | The client's member | Put | Keep-alive | Read | Serializable read | Watch event |");
    console.log(`|${"---|".repeat(7)}`);
    for (const { title, voters, asked } of PLACEMENTS) {
      interrupted.throwIfAborted();
      await sites.command("a1", `quorate set-voters --voters ${voters} --config-file /etc/quorate.yaml`);
      for (const name of asked) console.log(`| ${title} | ${ROLES[name]} | ${await cellsAt(sites, name, rounds)} |`);
      if ((await sites.cluster.leader()).name !== "a1") throw new Error("the leader has changed");
    }
  });
}
