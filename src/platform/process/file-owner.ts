/** Files that root creates belong to root, and a member that runs as another user cannot open them. */
import fs from "node:fs";
import { join } from "node:path";
import { codeOf } from "../../../storage/is-error.ts";

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

export const isRoot = (): boolean => process.geteuid?.() === 0;

/** Returns the owner of the first path that exists, if this process is root and that owner is not. */
export function otherOwner(...paths: readonly string[]): (Owner & { readonly path: string }) | undefined {
  const path = isRoot() ? paths.find((each) => fs.existsSync(each)) : undefined;
  if (path === undefined) return undefined;
  const { uid, gid } = fs.statSync(path);
  return uid === 0 ? undefined : { uid, gid, path };
}

/** Changes the owner of an open file. Returns false if root lacks that right, as in a restricted service or on some shares. */
export function giveFile(descriptor: number, { uid, gid }: Owner): boolean {
  try {
    fs.fchownSync(descriptor, uid, gid);
    return true;
  } catch (error) {
    if (["EPERM", "EINVAL", "ENOTSUP"].includes(codeOf(error) ?? "")) return false;
    throw error;
  }
}

/** Changes the owner of a directory, but not of its content. */
export function giveDirectory(path: string, owner: Owner): boolean {
  return whileOpen(path, fs.constants.O_DIRECTORY | fs.constants.O_NOFOLLOW, (opened) => giveFile(opened, owner));
}

/**
 * Gives the named entries of a directory, and all that they contain, to the owner of that directory. This owner could put
 * links to root's files there, so links are left alone. Returns false unless everything was given.
 */
export function giveEntries(directory: string, names: readonly string[]): boolean {
  return whileOpen(directory, fs.constants.O_DIRECTORY, (descriptor, pinned) => {
    const owner = fs.fstatSync(descriptor);
    return names.map((name) => giveTree(join(pinned, name), owner)).every(Boolean);
  });
}

function giveTree(path: string, owner: Owner): boolean {
  if (fs.lstatSync(path).isSymbolicLink()) return false;
  return whileOpen(path, fs.constants.O_NOFOLLOW | fs.constants.O_NONBLOCK, (descriptor, pinned) => {
    const stats = fs.fstatSync(descriptor);
    if (!stats.isDirectory()) return stats.nlink === 1 && giveFile(descriptor, owner);
    const given = fs.readdirSync(pinned).map((name) => giveTree(join(pinned, name), owner));
    return giveFile(descriptor, owner) && given.every(Boolean);
  });
}

/** On Linux, the path `pinned` leads to the opened file even if another process replaces a part of `path`. */
function whileOpen<T>(path: string, flags: number, work: (descriptor: number, pinned: string) => T): T {
  const descriptor = fs.openSync(path, fs.constants.O_RDONLY | flags);
  try {
    const pinned = `/proc/self/fd/${descriptor}`;
    return work(descriptor, fs.existsSync(pinned) ? pinned : path);
  } finally {
    fs.closeSync(descriptor);
  }
}
