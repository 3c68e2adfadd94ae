/** The error of a member that finds the data of an etcd. It names the command that imports the data. */
import { resolve } from "node:path";
import type { Disk } from "../../../../storage/disk/disk.ts";
import type { Config } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import type { DataDirs } from "../files/state-files.ts";
import { type EtcdData, findEtcdData } from "./etcd-data.ts";

const DEFAULT_TOKEN = "etcd-cluster";

/** Throws ConfigError if the directories contain data of an etcd. Only reads. */
export async function refuseEtcdData(disk: Disk, config: Config): Promise<void> {
  const refusal = await etcdDataRefusal(disk, config);
  if (refusal !== undefined) throw new ConfigError(refusal);
}

/** Returns undefined unless the directories contain data of an etcd. Only reads. */
export async function etcdDataRefusal(disk: Disk, config: Config): Promise<string | undefined> {
  const found = await findEtcdData(disk, config);
  if (found === undefined) return undefined;
  const { dataDir, walDir } = config;
  const newDir = await freeDirectory(disk, `${resolve(dataDir)}${found.database === undefined ? "" : ".quorate"}`);
  const target = ["--data-dir", newDir];
  if (isLogApart(config)) target.push("--wal-dir", await freeDirectory(disk, `${resolve(walDir)}.quorate`));
  const place = found.database === undefined ? `the log in ${walDir}` : dataDir;
  const newFlags = target.map(quoted).join(" ");
  const sentences = [
    `${place} holds the data of an etcd, and a member of Quorate does not start on it. Nothing was changed.`,
    found.database &&
      "To continue as this member of its cluster, stop that etcd and start with --adopt-etcd (in a configuration file: " +
        "adopt-etcd: true).",
    `For a new cluster, import the data into a new directory, then start this member with ${newFlags}.`,
    config.initialCluster.length > 1 && "Import the same directory of an etcd for every member of the new cluster.",
    ...preparations(found, config),
    `The command: ${importCommand(found, config, [...target, ...identityFlags(config)])}`,
  ];
  return sentences.filter(Boolean).join(" ");
}

/** What the user has to do before the command works. */
function preparations({ database, log }: EtcdData, { dataDir, walDir }: DataDirs): string[] {
  if (database === undefined) return ["In the command, replace ETCD-DATA-DIR by the data directory of that etcd."];
  if (log === "etcd") return [];
  const replace = "In the command, replace ETCD-WAL-DIR by the --wal-dir of that etcd";
  if (log === "none") return [`${replace}, because there is no log in ${walDir}.`];
  return [`${replace}, because the log in ${walDir} was created by Quorate. ${keepOwnAdvice(dataDir)}`];
}

/** Advice for a directory in which both an etcd and Quorate have stored data. */
export function keepOwnAdvice(dataDir: string): string {
  return `To start with the data of Quorate instead, move ${dataDir}/member/snap to another place.`;
}

/** `target` has the flags of the new member. */
function importCommand(found: EtcdData, place: DataDirs, target: readonly string[]): string {
  const { database, log } = found;
  const words = ["quorate", "import", database === undefined ? "ETCD-DATA-DIR" : resolve(place.dataDir)];
  if (log !== "etcd") words.push("--etcd-wal-dir", "ETCD-WAL-DIR");
  else if (database === undefined || isLogApart(place)) words.push("--etcd-wal-dir", resolve(place.walDir));
  return [...words, ...target].map(quoted).join(" ");
}

export function isLogApart({ dataDir, walDir }: DataDirs): boolean {
  return resolve(walDir) !== resolve(dataDir, "member/wal");
}

/** Advice without the flags of the new member, for `quorate inspect`. */
export function importAdvice(found: EtcdData, place: DataDirs): string {
  const target = ["--data-dir", `${resolve(place.dataDir)}.quorate`];
  return [
    `${place.dataDir} holds the data of an etcd. The command to import it: ${importCommand(found, place, target)}`,
    "(add the --name, --initial-cluster and --initial-advertise-peer-urls of the new member).",
    "To continue as this member of its cluster instead, start Quorate with --adopt-etcd.",
    ...preparations(found, place),
  ].join(" ");
}

/**
 * Flags that identify this member. A member with a log ignores them at its start, so they may be inconsistent. The
 * member is then imported as a cluster of one.
 */
function identityFlags({ name, initialCluster, initialClusterToken, advertisePeerUrls }: Config): string[] {
  const urls = [...advertisePeerUrls].sort();
  const isMember = initialCluster.some((peer) => peer.name === name && peer.urls.join() === urls.join());
  const members = isMember ? initialCluster : [{ name, urls }];
  const cluster = members.flatMap((peer) => peer.urls.map((url) => `${peer.name}=${url}`)).join();
  const flags = ["--name", name, "--initial-cluster", cluster, "--initial-advertise-peer-urls", urls.join()];
  return initialClusterToken === DEFAULT_TOKEN ? flags : [...flags, "--initial-cluster-token", initialClusterToken];
}

/** Returns `path`, or the first of `path-2`, `path-3` and so on that is empty. */
async function freeDirectory(disk: Disk, path: string): Promise<string> {
  for (let number = 1; ; number++) {
    const candidate = number === 1 ? path : `${path}-${number}`;
    if ((await disk.list(candidate)).length === 0) return candidate;
  }
}

/** Quotes a word for the shell if necessary. */
export function quoted(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
