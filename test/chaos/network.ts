/**
 * The network of a round. The round runs in a private namespace, with the clients. It is the router between the
 * namespaces of the members, so all rules are in one place, and none is on the machine's own network.
 */
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { promisify } from "node:util";
import { freePorts } from "../support/ports.ts";

/** When the first process of the namespace ends, the kernel ends all others and removes their networks. */
export const PRIVATE = ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"];

export interface Place {
  readonly host: string;
  readonly clientPort: number;
  readonly peerPort: number;
  /** The router's end of the member's link. */
  readonly link: string;
  /** The words before a command that runs it there. */
  readonly enter: readonly string[];
}

/** What some faults need from the kernel, and a command that succeeds if it is there. */
const PROBES = {
  namespaces: "ip link add name near type veth peer name far; nsenter --version; echo 1 >/proc/sys/net/ipv4/ip_forward",
  filter: "nft 'add table ip t; add chain ip t c; add rule ip t c numgen random mod 2 0 counter reject with tcp reset'",
  shaping: "tc qdisc add dev lo root tbf rate 1mbit burst 10k latency 1s",
  tunnel: "ip tuntap add mode tun name probe; ip rule add iif probe lookup 9",
} as const;
export type NetworkFeature = keyof typeof PROBES;

/** Each probe runs in a private namespace. */
export function networkFeatures(): NetworkFeature[] {
  const [unshare = "", ...words] = PRIVATE;
  const works = (name: NetworkFeature): boolean =>
    spawnSync(unshare, [...words, "sh", "-ec", PROBES[name]]).status === 0;
  return works("namespaces") ? (Object.keys(PROBES) as NetworkFeature[]).filter(works) : [];
}

export async function output(command: string, ...words: string[]): Promise<string> {
  return (await promisify(execFile)(command, words, { timeout: 60_000 })).stdout;
}

export async function loopbackPlaces(count: number): Promise<Place[]> {
  const places: Place[] = [];
  while (places.length < count) {
    const [clientPort, peerPort] = (await freePorts(2)) as [number, number];
    places.push({ host: "127.0.0.1", clientPort, peerPort, link: "lo", enter: [] });
  }
  return places;
}

export async function namespacePlaces(count: number): Promise<Place[]> {
  if (process.pid !== 1) throw new Error("a round changes the network only as the first process of its own namespace");
  writeFileSync("/proc/sys/net/ipv4/ip_forward", "1");
  // Delayed packets return through another link than that of their sender.
  for (const links of ["all", "default"]) writeFileSync(`/proc/sys/net/ipv4/conf/${links}/rp_filter`, "0");
  await output("ip", "link", "set", "lo", "up");
  return await Promise.all(Array.from({ length: count }, (_, index) => namespacePlace(index + 1)));
}

async function namespacePlace(number: number): Promise<Place> {
  // This process keeps the namespace while its member is down.
  const keeper = spawn("unshare", ["--net", "sh", "-c", "echo; exec cat"], { stdio: ["pipe", "pipe", "inherit"] });
  await once(keeper.stdout, "data");
  const [link, router, host] = [`link${number}`, `10.77.${number}.1`, `10.77.${number}.2`];
  const enter = ["nsenter", `--target=${keeper.pid}`, "--net"];
  const script = [
    `ip link add name ${link} type veth peer name eth0 netns ${keeper.pid}`,
    `ip address add ${router}/24 dev ${link}`,
    `ip link set ${link} up`,
    ...["link set lo up", `address add ${host}/24 dev eth0`, "link set eth0 up", `route add default via ${router}`].map(
      (words) => `${enter.join(" ")} ip ${words}`,
    ),
  ];
  await output("sh", "-ec", script.join("\n"));
  return { host, clientPort: 2379, peerPort: 2380, link, enter };
}
