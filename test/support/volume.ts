import { execFile } from "node:child_process";
import { mkdir, truncate, writeFile } from "node:fs/promises";
import { promisify } from "node:util";
import { MemberProcess } from "./cluster.ts";

/**
 * The same member with its data on an ext4 volume of this size. The volume is mounted in a namespace that ends with the member.
 * Unlike a tmpfs, it does not count as the member's memory. This needs root.
 */
export async function onVolume(member: MemberProcess, bytes: number): Promise<MemberProcess> {
  const { name, dataDir, clientPort, peerPort, flags, binary, env } = member;
  const image = `${dataDir}.img`;
  await mkdir(dataDir);
  await writeFile(image, "");
  await truncate(image, bytes);
  await promisify(execFile)("mkfs.ext4", ["-q", "-m0", image]);
  const script = 'mount -o loop "$0.img" "$0" && chmod 700 "$0" && exec "$@"';
  const words = ["--mount", "sh", "-c", script, dataDir, binary, ...flags];
  return new MemberProcess(name, dataDir, clientPort, peerPort, words, "unshare", env);
}

/** The same member with its data on a tmpfs of this size, which ends with the member. This needs no root. */
export async function onTmpfs(member: MemberProcess, bytes: number): Promise<MemberProcess> {
  const { name, dataDir, clientPort, peerPort, flags, binary, env } = member;
  await mkdir(dataDir);
  const script = `mount -t tmpfs -o size=${bytes},mode=700 none "$0" && exec "$@"`;
  const words = ["--map-root-user", "--mount", "sh", "-c", script, dataDir, binary, ...flags];
  return new MemberProcess(name, dataDir, clientPort, peerPort, words, "unshare", env);
}

/** The data directory of a running member that has its own volume, as other processes reach it. */
export function volumeOf({ pid, dataDir }: MemberProcess): string {
  return `/proc/${pid}/root${dataDir}`;
}
