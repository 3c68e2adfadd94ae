/**
 * Finds files that another process has locked, in the lists of Linux.
 *
 * /proc/locks names a file by the device of its file system and its inode. `stat` usually reports the same device. On btrfs
 * it reports one for each subvolume, and on overlayfs one for each layer. There, several files can have the same name in
 * /proc/locks, such as a file and its copy in a snapshot. The open files of the processes then show which one is locked.
 */
import { readdir, readFile, realpath, stat } from "node:fs/promises";
import { ignoring } from "../is-error.ts";

export interface LockedFile {
  readonly path: string;
  readonly pid: number | undefined;
}

interface Lock {
  /** "MAJOR:MINOR:INODE". */
  readonly file: string;
  /** Undefined for the lock of an open file description, which belongs to no process. */
  readonly pid: number | undefined;
}

/** Returns the first of these files that has a write lock. Returns undefined if the system does not list its locks. */
export async function firstLocked(paths: readonly string[], proc = "/proc"): Promise<LockedFile | undefined> {
  const locks = locksIn(await textOf(`${proc}/locks`));
  const locksOf = (name: string): Lock[] => locks.filter(({ file }) => file === name);
  for (const path of paths) {
    const { dev, ino } = await stat(path, { bigint: true });
    const [exact] = locksOf(`${deviceOfStat(dev)}:${ino}`);
    if (exact !== undefined) return { path, pid: exact.pid };

    const name = `${await deviceOfMount(path, proc)}:${ino}`;
    const possible = locksOf(name);
    if (possible.length === 0) continue;
    const holders = await holdersOf(name, proc);
    const pid = holders.get(`${dev}:${ino}`);
    if (pid !== undefined) return { path, pid };
    // A process that is not visible may have locked this file.
    const visible = new Set(holders.values());
    const hidden = possible.find((lock) => lock.pid === undefined || !visible.has(lock.pid));
    if (holders.size < possible.length) return { path, pid: hidden?.pid };
  }
  return undefined;
}

/**
 * Reads lines such as "3: FLOCK  ADVISORY  WRITE 28510 fe:00:10052229 0 EOF". Lines of waiting processes have "->" before the
 * kind, and do not match.
 */
function locksIn(text: string): Lock[] {
  const lines = text.matchAll(/\d+: (?:FLOCK|OFDLCK|POSIX)\s+\S+\s+WRITE\s+(-?\d+)\s+([0-9a-f]+:[0-9a-f]+:\d+)\s/g);
  return Array.from(lines, ([, pid, file = ""]) => ({ file, pid: Number(pid) > 0 ? Number(pid) : undefined }));
}

/** Returns the visible processes that have locked a file of this name, by the "DEVICE:INODE" that `stat` reports. */
async function holdersOf(name: string, proc: string): Promise<ReadonlyMap<string, number>> {
  const holders = new Map<string, number>();
  for (const pid of (await readdir(proc)).filter((entry) => /^\d+$/.test(entry))) {
    for (const fd of (await ignoring(NOT_VISIBLE, readdir(`${proc}/${pid}/fdinfo`))) ?? []) {
      if (!locksIn(await textOf(`${proc}/${pid}/fdinfo/${fd}`)).some(({ file }) => file === name)) continue;
      const found = await ignoring(NOT_VISIBLE, stat(`${proc}/${pid}/fd/${fd}`, { bigint: true }));
      if (found !== undefined) holders.set(`${found.dev}:${found.ino}`, Number(pid));
    }
  }
  return holders;
}

/** Returns the device of the innermost mount that contains the file. */
async function deviceOfMount(path: string, proc: string): Promise<string> {
  const real = `${await realpath(path)}/`;
  let found = { point: "", device: "" };
  // An example: "36 32 0:47 /data /var/lib/my\040etcd rw,relatime - btrfs /dev/sda1 rw".
  const mounts = (await textOf(`${proc}/self/mountinfo`)).matchAll(/^\d+ \d+ (\d+):(\d+) \S+ ([^ ]+) /gm);
  for (const [, major = "", minor = "", escaped = ""] of mounts) {
    const plain = escaped.replace(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8)));
    const point = plain === "/" ? plain : `${plain}/`;
    if (!real.startsWith(point) || point.length < found.point.length) continue;
    found = { point, device: device(BigInt(major), BigInt(minor)) };
  }
  return found.device;
}

function deviceOfStat(dev: bigint): string {
  return device(((dev >> 8n) & 0xfffn) | ((dev >> 32n) & ~0xfffn), (dev & 0xffn) | ((dev >> 12n) & ~0xffn));
}

/** Formats a device like /proc/locks. */
function device(major: bigint, minor: bigint): string {
  return [major, minor].map((number) => number.toString(16).padStart(2, "0")).join(":");
}

async function textOf(path: string): Promise<string> {
  return (await ignoring(NOT_VISIBLE, readFile(path, "utf8"))) ?? "";
}

/** The system is not Linux, the process has ended, or it belongs to another user. */
const NOT_VISIBLE = ["ENOENT", "ESRCH", "EACCES", "EPERM"];
