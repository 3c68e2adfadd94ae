/**
 * Finds the data directory of an etcd, which must not be running. Changes nothing in it.
 *
 * Node cannot ask for the kernel locks that a running etcd holds. So the caller checks the list of locks that Linux
 * provides (disk-usage.ts), and whether the files change while they are read.
 */
import { readdir, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { nodeDiskUsage } from "../../../../storage/disk/disk-usage.ts";
import { lockHolder } from "../../../../storage/disk/node-lock.ts";
import { ignoring } from "../../../../storage/is-error.ts";
import { findEtcdData } from "../../../server/datadir/etcd/etcd-data.ts";
import { keepOwnAdvice } from "../../../server/datadir/etcd/etcd-refusal.ts";
import { hasPlaceholder, PLACEHOLDER_TEXT } from "../../../server/datadir/etcd/placeholder.ts";
import { RestoreError } from "../../../server/recovery/restore/new-member.ts";

export interface EtcdDirectory {
  readonly path: string;
  readonly database: string;
  readonly walDir: string;
  /** Whether Quorate has started on the directory. etcd may refuse to start on it since then. */
  readonly hasState: boolean;
}

/** Throws RestoreError if this is not the data directory of an etcd, or if etcd's log is elsewhere. */
export async function findEtcd(disk: Disk, path: string, givenWalDir: string | undefined): Promise<EtcdDirectory> {
  const walDir = givenWalDir ?? join(path, "member", "wal");
  const database = join(path, "member", "snap", "db");
  const hasDatabase = (await namesIn(join(path, "member", "snap"))).includes("db");
  const found = hasDatabase ? await findEtcdData(disk, { dataDir: path, walDir }) : undefined;
  if (found === undefined) {
    if ((await namesIn(join(path, "member"))).includes("state")) {
      throw new RestoreError(`${path} is a data directory of Quorate: start a member with --data-dir ${path} instead`);
    }
    if (await hasPlaceholder(disk, join(path, "member"))) throw new RestoreError(`${database} ${PLACEHOLDER_TEXT}`);
    throw new RestoreError(`${path} is not the data directory of an etcd: there is no ${database}`);
  }
  if (found.log === "etcd") return { path, database, walDir, hasState: found.hasState };
  const why =
    found.log === "none" ? `there is no log of an etcd in ${walDir}` : `the log in ${walDir} was created by Quorate`;
  throw new RestoreError(
    `${why}: set --etcd-wal-dir to the --wal-dir of that etcd. If its log is lost, import the database without it: ` +
      `quorate restore ${database} --skip-hash-check --data-dir NEW-DIR` +
      (found.log === "none" ? "" : `. ${keepOwnAdvice(path)}`),
  );
}

/** Throws RestoreError if an etcd or a member of Quorate holds a lock on the directory. */
export async function refuseRunning({ path, database, walDir }: Omit<EtcdDirectory, "hasState">): Promise<void> {
  const member = (await lockHolder(join(path, "member", "lock"))) ?? (await lockHolder(join(walDir, "lock")));
  if (member !== undefined) {
    throw new RestoreError(`a member of Quorate runs on ${path} (process ${member}): stop it first`);
  }
  const locked = await nodeDiskUsage.lockedAmong(await filesOf(database, walDir));
  if (locked === undefined) return;
  throw new RestoreError(
    `an etcd runs on ${path} (${locked.pid === undefined ? "a process" : `process ${locked.pid}`} holds ${locked.path}): ` +
      "stop it first",
  );
}

/** Returns the metadata of the files. It must be the same before and after reading them. */
export async function fingerprintOf({ database, walDir }: EtcdDirectory): Promise<string> {
  const lines: string[] = [];
  for (const file of await filesOf(database, walDir)) {
    const { ino, size, mtimeNs } = await stat(file, { bigint: true });
    lines.push(`${file} ${ino} ${size} ${mtimeNs}`);
  }
  return lines.join("\n");
}

async function filesOf(database: string, walDir: string): Promise<string[]> {
  const segments = (await namesIn(walDir)).filter((name) => name.endsWith(".wal")).sort();
  const databases = (await namesIn(dirname(database))).includes(basename(database)) ? [database] : [];
  return [...databases, ...segments.map((name) => join(walDir, name))];
}

async function namesIn(directory: string): Promise<string[]> {
  return (await ignoring(["ENOENT", "ENOTDIR"], readdir(directory))) ?? [];
}
