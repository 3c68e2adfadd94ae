/** What commands do when root runs them on the data of a member that has its own user. */
import { existsSync, lstatSync, readdirSync, statSync } from "node:fs";
import { dirname, relative, resolve, sep } from "node:path";
import { codeOf } from "../../../storage/is-error.ts";
import { giveEntries, otherOwner } from "../../platform/process/file-owner.ts";
import type { DataDirs } from "./state-files.ts";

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

/** For commands that change existing data. If they changed the owner afterwards, a kill would leave files of root. */
export function refuseRoot(place: DataDirs): void {
  const why = whyNotAsRoot(place);
  if (why !== undefined) throw new Error(why);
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
