import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { firstLocked } from "../../storage/disk/kernel-locks.ts";
import { openLevelBackend } from "../../storage/store/level-backend.ts";
import { directoryForTest } from "../support/fixtures.ts";

let [directory, path, proc] = ["", "", ""];

beforeEach(async () => {
  directory = directoryForTest();
  [path, proc] = [join(directory, "db"), join(directory, "proc")];
  await writeFile(path, "");
  await mkdir(proc);
});

/** Each call takes a write lock on the descriptor `fd`. A `struct flock` begins with its type, and F_WRLCK is 1. */
const KINDS = {
  POSIX: 'libc.func("int fcntl(int, int, ...)")(fd, 6, "void *", Int16Array.of(1, ...Array(31).fill(0)))',
  OFDLCK: 'libc.func("int fcntl(int, int, ...)")(fd, 37, "void *", Int16Array.of(1, ...Array(31).fill(0)))',
  FLOCK: 'libc.func("int flock(int, int)")(fd, 2)',
};

async function lockInChild(call: string) {
  const script = `const libc = require("koffi").load(null), fd = fs.openSync(process.argv[1], "r+");
    console.log(String(${call})); process.stdin.resume();`;
  const child = spawn(process.execPath, ["-e", script, path], { stdio: ["pipe", "pipe", "inherit"] });
  onTestFinished(() => void child.kill());
  expect(String(await once(child.stdout, "data"))).toBe("0\n");
  return child;
}

/** Writes the list as it is on btrfs, which only root can mount: it has the file's inode, but another device than `stat`. */
async function listAsOnBtrfs(pid: number, file = path): Promise<void> {
  const { ino } = await stat(file, { bigint: true });
  await writeFile(join(proc, "locks"), `1: FLOCK  ADVISORY  WRITE ${pid} 00:fab:${ino} 0 EOF\n`);
}

describe.skipIf(process.platform !== "linux")("on Linux", () => {
  test.each(Object.entries(KINDS))("a lock of the kind %s is found while it is held", async (kind, call) => {
    const child = await lockInChild(call);
    expect(await firstLocked([path])).toEqual({ path, pid: kind === "OFDLCK" ? undefined : child.pid });
    // In another container, the list is empty.
    expect(await firstLocked([path], { proc })).toEqual({ path, pid: undefined });
    await listAsOnBtrfs(17);
    expect(await firstLocked([path], { proc })).toEqual({ path, pid: 17 });
    child.stdin.end();
    await once(child, "exit");
    expect(await firstLocked([path])).toBeUndefined();
  });

  test("a lock of this process is found, and is not released by that", async () => {
    const [other, lock] = [join(directory, "state", "CURRENT"), join(directory, "state", "table", "LOCK")];
    const backend = await openLevelBackend(join(directory, "state"));
    await listAsOnBtrfs(process.pid, lock);
    for (const options of [{}, { proc }, {}]) {
      expect(await firstLocked([other, lock], options)).toEqual({ path: lock, pid: process.pid });
    }
    await backend.close();
    expect(await firstLocked([other, lock])).toBeUndefined();
  });

  test("the copy in a snapshot, which has the same inode, is not locked", async () => {
    await listAsOnBtrfs(17);
    expect(await firstLocked([path], { proc })).toBeUndefined();
  });

  test("a named pipe is not opened", async () => {
    execFileSync("mkfifo", [join(directory, "pipe")]);
    expect(await firstLocked([join(directory, "pipe")])).toBeUndefined();
  });
});

test("the list decides if the kernel gives no answer", async () => {
  const options = { proc, probe: () => undefined };
  expect(await firstLocked([path], options)).toBeUndefined();
  await listAsOnBtrfs(17);
  expect(await firstLocked([path], options)).toEqual({ path, pid: 17 });
});
