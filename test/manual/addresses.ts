/** Moves the addresses and absolute paths of the manual's commands to ports and a directory that a test owns. */
import type { Place } from "../support/cluster.ts";

/** The client addresses that the manual gives to its first four members. Their peer ports are one higher. */
const MEMBERS = [
  ["127.0.0.1:2379", "10.0.0.1:2379", "10.0.1.10:2379"],
  ["127.0.0.1:22379", "10.0.0.2:2379"],
  ["127.0.0.1:32379", "10.0.0.3:2379"],
  ["127.0.0.1:12379"],
];

/** The host of any URL, or any host with a port. */
const ADDRESS = /(?<=:\/\/)[^\s/,'"]+|(?:\b[\w.-]+|\[[\w:]+\]):\d+(?![\d.])/g;
/** Keys also begin with a slash, so this names the folders of a system. */
const PATH = /(?<=^|[\s='"<>,])\/(?:bin|data|etc|home|lib|mnt|opt|root|run|srv|tmp|usr|var)\b/g;
const MEMBER = /^(exec env )?(\w+=\S+ )*(\S+\/)?(quorate|etcd)($| --(?!cacert))/;

/** Throws for an address that belongs to none of the places. */
export function relocate(text: string, places: readonly Place[], directory: string): string {
  return text.replace(PATH, `${directory}$&`).replace(ADDRESS, (address) => {
    const client = address.replace(/2380$/, "2379");
    const place = places[MEMBERS.findIndex((addresses) => addresses.includes(client))];
    if (place === undefined) throw new Error(`the test has no port for ${address} in: ${text}`);
    return `127.0.0.1:${address === client ? place.client : place.peer}`;
  });
}

/** Appends the default addresses that a command relies on, so that `relocate` moves them too. */
export function withDefaultAddresses(command: string): string {
  const [client, peer] = ["http://127.0.0.1:2379", "http://127.0.0.1:2380"];
  const flags: Record<string, string> = {};
  if (/(quorate|snapshot) (restore|import) /.test(command)) {
    if (command.includes("--config-file")) return command;
    flags["--initial-advertise-peer-urls"] = peer;
    flags["--initial-cluster"] = `default=${peer}`;
  } else if (MEMBER.test(command) && !command.includes("--config-file")) {
    flags["--listen-client-urls"] = client;
    flags["--advertise-client-urls"] = client;
    flags["--listen-peer-urls"] = peer;
    flags["--initial-advertise-peer-urls"] = peer;
  }
  const missing = Object.entries(flags).filter(([flag]) => !command.includes(flag));
  return [command, ...missing.flat()].join(" ");
}
