/**
 * Finds files that a process has locked, on Linux.
 *
 * /proc/locks names the process, but it omits the locks of other containers. On btrfs and overlayfs it also has another device than
 * `stat`, and cannot tell a file from its copy in a snapshot. So the kernel is asked about each file that the list does not settle.
 */
import { open, readFile, stat } from "node:fs/promises";
import { constants } from "node:os";
import { ignoring } from "../is-error.ts";
import { nativeModule } from "../native-module.ts";

export interface LockedFile {
  readonly path: string;
  /** Undefined if the process is in another container, or if the lock belongs to an open file description. */
  readonly pid: number | undefined;
}

interface ListedLock {
  readonly major: bigint;
  readonly minor: bigint;
  readonly inode: bigint;
  readonly pid: number | undefined;
}

/** Whether the open file has a write lock. Undefined if its file system does not tell. */
type Probe = (descriptor: number) => boolean | undefined;

/** Returns the first of these files that has a write lock. Returns undefined on other systems than Linux. */
export async function firstLocked(
  paths: readonly string[],
  { proc = "/proc", probe = loadProbe() }: { readonly proc?: string; readonly probe?: Probe | undefined } = {},
): Promise<LockedFile | undefined> {
  const locks = locksIn((await ignoring(NOT_READABLE, readFile(`${proc}/locks`, "utf8"))) ?? "");
  for (const path of paths) {
    const stats = await stat(path, { bigint: true });
    // To open a named pipe would disturb its writer.
    if (!stats.isFile()) continue;
    const { major, minor } = deviceOf(stats.dev);
    const sameInode = locks.filter(({ inode }) => inode === stats.ino);
    const exact = sameInode.find((lock) => lock.major === major && lock.minor === minor);
    if (exact !== undefined) return { path, pid: exact.pid };

    // The devices of btrfs and overlayfs have the major number 0.
    const possible = sameInode.filter((lock) => lock.major === 0n);
    // This process must not open a file that it has locked: closing any descriptor of the file would release the lock.
    if (possible.some(({ pid }) => pid === process.pid)) return { path, pid: process.pid };
    const isLocked = probe && (await ask(probe, path));
    // Without an answer, a copy in a snapshot counts as locked too.
    if (isLocked ?? possible.length > 0) return { path, pid: possible[0]?.pid };
  }
  return undefined;
}

async function ask(probe: Probe, path: string): Promise<boolean | undefined> {
  const file = await ignoring(NOT_READABLE, open(path, "r"));
  try {
    return file && probe(file.fd);
  } finally {
    await file?.close();
  }
}

const F_GETLK = 5;
const F_UNLCK = 2;
const LOCK_SH = 1;
const LOCK_NB = 4;

/** Returns undefined without the optional package for this system. */
function loadProbe(): Probe | undefined {
  if (process.platform !== "linux") return undefined;
  let koffi: typeof import("koffi");
  try {
    koffi = nativeModule(`@koromix/koffi-linux-${process.arch}`);
  } catch {
    return undefined;
  }
  const libc = koffi.load(null);
  const fcntl = libc.func("int fcntl(int descriptor, int command, ...)");
  const flock = libc.func("int flock(int descriptor, int operation)");
  return (descriptor) => {
    // LevelDB and etcd's log use the locks of fcntl. On every processor, a `struct flock` of zeros asks for a read lock on the whole
    // file, and its first field gets the answer.
    const request = new Int16Array(32);
    if (fcntl(descriptor, F_GETLK, "void *", request) !== 0) return undefined;
    if (request[0] !== F_UNLCK) return true;
    // etcd's database uses flock, which has no query. The shared lock ends when the file is closed, and a starting etcd waits for that.
    if (flock(descriptor, LOCK_SH | LOCK_NB) === 0) return false;
    return koffi.errno() === constants.errno.EWOULDBLOCK ? true : undefined;
  };
}

/**
 * Reads lines such as "3: FLOCK  ADVISORY  WRITE 28510 fe:00:10052229 0 EOF". Lines of waiting processes have "->" before the
 * kind, and do not match.
 */
function locksIn(text: string): ListedLock[] {
  const lines = text.matchAll(/\d+: (?:FLOCK|OFDLCK|POSIX)\s+\S+\s+WRITE\s+(-?\d+)\s+([0-9a-f]+):([0-9a-f]+):(\d+)\s/g);
  return Array.from(lines, ([, pid, major, minor, inode = ""]) => ({
    major: BigInt(`0x${major}`),
    minor: BigInt(`0x${minor}`),
    inode: BigInt(inode),
    pid: Number(pid) > 0 ? Number(pid) : undefined,
  }));
}

function deviceOf(dev: bigint): Pick<ListedLock, "major" | "minor"> {
  return { major: ((dev >> 8n) & 0xfffn) | ((dev >> 32n) & ~0xfffn), minor: (dev & 0xffn) | ((dev >> 12n) & ~0xffn) };
}

/** The system is not Linux, or the file belongs to another user. */
const NOT_READABLE = ["ENOENT", "EACCES", "EPERM"];
