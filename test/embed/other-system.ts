/** Makes Linux refuse what macOS or Windows refuses, according to `process.platform`. */
import { constants, readdirSync, readlinkSync } from "node:fs";
import type * as promises from "node:fs/promises";
import { resolve } from "node:path";

type Files = typeof promises;

const isWindows = (): boolean => process.platform === "win32";

export function refusal(code: string, what: unknown): Error {
  return Object.assign(new Error(`${code}: ${what}`), { code });
}

export function filesOfOtherSystem(real: Files): Files {
  const checkPath = (path: unknown): void => {
    if (String(path).startsWith("/proc")) throw refusal("ENOENT", path);
  };
  const withoutProc = <F extends (...args: never[]) => Promise<unknown>>(call: F): F =>
    (async (...args: never[]) => {
      checkPath(args[0]);
      return call(...args);
    }) as F;
  return {
    ...real,
    readFile: withoutProc(real.readFile),
    readlink: withoutProc(real.readlink),
    readdir: withoutProc(real.readdir),
    async open(path, flags, mode) {
      checkPath(path);
      if (typeof flags === "number" && (flags & constants.O_DIRECT) !== 0) throw refusal("EINVAL", "O_DIRECT");
      const handle = await real.open(path, flags, mode);
      // Windows syncs only what is open for writing.
      if (isWindows() && flags === "r") handle.sync = handle.datasync = () => Promise.reject(refusal("EPERM", "fsync"));
      return handle;
    },
    async rename(from, to) {
      // Windows neither moves a directory that contains an open file, nor replaces an open file.
      const isInUse = (path: string): boolean => path.startsWith(`${resolve(`${from}`)}/`) || path === resolve(`${to}`);
      if (isWindows() && openPaths().some(isInUse)) throw refusal("EPERM", `rename ${from}`);
      await real.rename(from, to);
    },
    async symlink(target, path) {
      if (isWindows()) throw refusal("EPERM", `symlink ${path}`);
      await real.symlink(target, path);
    },
  };
}

function openPaths(): string[] {
  return readdirSync("/proc/self/fd").flatMap((fd) => {
    try {
      return [readlinkSync(`/proc/self/fd/${fd}`)];
    } catch {
      // The file was closed in the meantime.
      return [];
    }
  });
}
