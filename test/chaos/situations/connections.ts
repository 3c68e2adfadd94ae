/** Counts the connections that the members and the balancer accept from some addresses. */
import { output } from "../network.ts";

/** Starts to count. The returned function gives the counts in the order of `hosts`. */
export async function countConnections(hosts: readonly string[]): Promise<() => Promise<number[]>> {
  const script = [
    "add table ip connections",
    "add chain ip connections accepted { type filter hook postrouting priority 0; }",
    ...hosts.map(
      (host) => `add rule ip connections accepted ip daddr ${host} tcp flags & (syn | ack) == syn | ack counter`,
    ),
  ];
  await output("nft", script.join("\n"));
  return async () => {
    const listed = await output("nft", "list table ip connections");
    return [...listed.matchAll(/packets (\d+)/g)].map(([, packets]) => Number(packets));
  };
}
