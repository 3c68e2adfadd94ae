/** What commands do when root runs them on the data of a member that has its own user. */
import { existsSync, lstatSync, readdirSync, statSync } from "node:fs";
import { basename, dirname, relative, resolve, sep } from "node:path";
import { codeOf, messageOf } from "../../../../storage/is-error.ts";
import { asUser } from "../../../platform/process/effective-user.ts";
import { giveEntries, type Owner, otherOwner } from "../../../platform/process/file-owner.ts";
import type { DataDirs } from "./state-files.ts";

const WRITABLE_BY_GROUP = 0o020;
const WRITABLE_BY_ALL = 0o002;

/** Returns undefined unless this process is root and the data shows that its member runs as another user. */
export function whyNotAsRoot({ dataDir, walDir }: DataDirs): string | undefined {
  // The store comes first, because the member has created it. The directories above it may come from an image or from etcd.
  const owner = otherOwner(`${dataDir}/member/state`, `${dataDir}/member`);
  if (owner === undefined) return undefined;
  // A member that runs as root in the directories of another user has left files of its own there.
  if ([`${dataDir}/member`, walDir].some(mayHaveFileOfRoot)) return undefined;
  return (
    `${owner.path} belongs to the user with id ${owner.uid}, who could not open the files that root creates: run this ` +
    `command with sudo -u '#${owner.uid}'. If the member runs as root, give the data to root with chown -R`
  );
}

/** Directories do not count, because a mount has a lost+found of root. */
function mayHaveFileOfRoot(directory: string): boolean {
  try {
    return readdirSync(directory).some((name) => {
      const path = `${directory}/${name}`;
      const stats = lstatSync(path, { throwIfNoEntry: false });
      return stats?.isDirectory() ? mayHaveFileOfRoot(path) : stats?.isFile() && stats.uid === 0;
    });
  } catch (error) {
    // A directory that cannot be read must not prevent its own repair.
    return codeOf(error) !== "ENOENT";
  }
}

/**
 * Runs `work`, which changes the data of a stopped member. Root becomes the owner of the data for that time. So a kill leaves no file
 * of root, and a link in the data leads only where its owner may write. The caller must have read its certificates and loaded its code.
 */
export async function changeAsOwner<T>(
  place: DataDirs,
  warn: (text: string) => void,
  work: () => Promise<T>,
): Promise<T> {
  const owner = ownerOfData(place);
  if (owner === undefined) return await work();
  const directories = [`${place.dataDir}/member`, place.walDir];
  const obstacle = await whyNotAs(owner, [place.dataDir, ...directories]);
  if (obstacle === undefined) return await asUser(owner, work);

  // For example, only root can reach the volume of a container from its host.
  const advice = `run chown -R ${owner.uid}:${owner.gid} on the data directory and the log`;
  warn(
    `this command cannot work as the owner of the data (${obstacle}), so it works as root. If it is interrupted, ${advice}`,
  );
  try {
    return await work();
  } finally {
    const given = directories.filter(existsSync).map((directory) => giveBack(directory, owner));
    if (given.includes(false)) warn(`some files may still belong to root: ${advice}`);
  }
}

/** Runs `open`, which opens or creates these files of a member. It runs as the owner of the data if their places belong to that user. */
export async function openAsOwner<T>(place: DataDirs, paths: readonly string[], open: () => Promise<T>): Promise<T> {
  const owner = paths.length > 0 ? ownerOfData(place) : undefined;
  if (owner === undefined) return await open();
  const areOwned = paths.every((path) => lstatSync(existingPart(resolve(path))).uid === owner.uid);
  const isPossible = areOwned && (await whyNotAs(owner, paths.map(dirname))) === undefined;
  return await (isPossible ? asUser(owner, open) : open());
}

/** Undefined unless this process is root and the data is another user's. Without data, the directory counts, as for a restore. */
function ownerOfData({ dataDir, walDir }: DataDirs): Owner | undefined {
  const owner = otherOwner(existingPart(resolve(dataDir, "member/state")));
  if (owner === undefined) return undefined;
  const isInSharedFolder = !existsSync(dataDir) && statSync(owner.path).mode & WRITABLE_BY_ALL;
  return isInSharedFolder || [`${dataDir}/member`, walDir].some(mayHaveFileOfRoot) ? undefined : owner;
}

/** Returns undefined if this process can become the owner, and can then reach and change these directories. */
async function whyNotAs(owner: Owner, directories: readonly string[]): Promise<string | undefined> {
  const existing = directories.map((directory) => existingPart(resolve(directory)));
  // access(2) would check the rights of root.
  const isWritable = (path: string): boolean => {
    const { uid, gid, mode } = statSync(path);
    return uid === owner.uid || (mode & (gid === owner.gid ? WRITABLE_BY_GROUP : WRITABLE_BY_ALL)) !== 0;
  };
  return await asUser(owner, async () => {
    const closed = existing.find((path) => !isWritable(path));
    return closed && `that user may not write to ${closed}`;
  }).catch(messageOf);
}

/** Returns false unless the directory and all that it contains now belong to the owner. */
function giveBack(directory: string, { uid }: Owner): boolean {
  if (lstatSync(directory).isSymbolicLink()) return false;
  if (statSync(directory).uid === uid) return giveEntries(directory, readdirSync(directory));
  return statSync(dirname(directory)).uid === uid && giveEntries(dirname(directory), [basename(directory)]);
}

/** Runs `create`, which fills empty or missing directories. What it creates in another user's directory goes to that user. */
export async function createForOwner<T>(
  { dataDir, walDir }: DataDirs,
  say: (line: string) => void,
  create: () => Promise<T>,
): Promise<T> {
  const [data, wal] = [resolve(dataDir), resolve(walDir)];
  const targets = wal.startsWith(data + sep) ? [data] : [data, wal];
  const places = targets.map((target) => ({ target, owner: otherOwner(existingPart(target)) }));
  const created = await create();
  for (const { target, owner } of places) {
    // The owner of a folder like /tmp says nothing about the member's user.
    if (owner === undefined || (owner.path !== target && statSync(owner.path).mode & WRITABLE_BY_ALL)) continue;
    const names = owner.path === target ? readdirSync(target) : relative(owner.path, target).split(sep, 1);
    say(
      giveEntries(owner.path, names)
        ? `note: the files in ${target} belong to the user with id ${owner.uid}, who owns ${owner.path}`
        : `warning: files in ${target} belong to root: give them to the user of the member with chown -R`,
    );
  }
  return created;
}

function existingPart(path: string): string {
  return existsSync(path) || path === dirname(path) ? path : existingPart(dirname(path));
}
