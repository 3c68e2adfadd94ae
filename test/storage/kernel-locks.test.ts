import { mkdir, mkdtemp, realpath, rm, stat, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { firstLocked } from "../../storage/disk/kernel-locks.ts";
import { openLevelBackend } from "../../storage/store/level-backend.ts";

let directory: string;

beforeEach(async () => {
  directory = await realpath(await mkdtemp(join(tmpdir(), "quorate-locks-")));
});
afterEach(() => rm(directory, { recursive: true, force: true }));

test.skipIf(process.platform !== "linux")("a lock of the kernel is found while it is held", async () => {
  const [other, path] = [join(directory, "state", "CURRENT"), join(directory, "state", "table", "LOCK")];
  const backend = await openLevelBackend(join(directory, "state"));
  expect(await firstLocked([other, path])).toEqual({ path, pid: process.pid });
  await backend.close();
  expect(await firstLocked([other, path])).toBeUndefined();
});

test("no file is locked on a system without /proc", async () => {
  expect(await firstLocked([directory], join(directory, "proc"))).toBeUndefined();
});

// Only root can mount btrfs. So these tests write the lists of the kernel, in the form that they have there.
describe.each([
  ["FLOCK", 17],
  ["OFDLCK", -1],
])("on btrfs, where stat reports another device, a lock of the kind %s", (kind, listedPid) => {
  let proc: string;
  let path: string;

  beforeEach(async () => {
    [proc, path] = [join(directory, "proc"), join(directory, "my data", "db")];
    await mkdir(join(directory, "my data"));
    await mkdir(join(proc, "self"), { recursive: true });
    await writeFile(path, "");
    const mounts = [
      `40 32 0:4011 /@data ${directory}/my\\040data rw,relatime - btrfs /dev/sdb rw`,
      `41 32 0:4012 / ${directory}/my rw,relatime - btrfs /dev/sdc rw`,
      "32 2 0:4010 / / rw,relatime - btrfs /dev/sda rw",
    ];
    await writeFile(join(proc, "self", "mountinfo"), `${mounts.join("\n")}\n`);
  });

  /** Lists a lock with the inode of `path`. Process 17 holds it on `opened`; without that, the process is not visible. */
  async function lock(device: string, opened?: string): Promise<void> {
    const line = `1: ${kind}  ADVISORY  WRITE ${listedPid} ${device}:${(await stat(path, { bigint: true })).ino} 0 EOF\n`;
    await writeFile(join(proc, "locks"), line);
    if (opened === undefined) return;
    for (const folder of ["fd", "fdinfo"]) await mkdir(join(proc, "17", folder), { recursive: true });
    await writeFile(join(proc, "17", "fdinfo", "8"), `pos:\t0\nflags:\t02100002\nlock:\t${line}`);
    await symlink(opened, join(proc, "17", "fd", "8"));
  }

  test("is found, with its process", async () => {
    await lock("00:fab", path);
    expect(await firstLocked([path], proc)).toEqual({ path, pid: 17 });
  });

  test("counts if its process is not visible", async () => {
    await lock("00:fab");
    expect(await firstLocked([path], proc)).toEqual({ path, pid: listedPid > 0 ? listedPid : undefined });
  });

  test("does not count for the copy in a snapshot, which has the same inode", async () => {
    await writeFile(join(directory, "original"), "");
    await lock("00:fab", join(directory, "original"));
    expect(await firstLocked([path], proc)).toBeUndefined();
  });

  test("does not count for another file system", async () => {
    await lock("00:fac");
    expect(await firstLocked([path], proc)).toBeUndefined();
  });
});
