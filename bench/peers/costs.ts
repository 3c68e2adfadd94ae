/** What a cluster takes from a Linux machine. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, realpathSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { cpuMicroseconds, residentBytes } from "../process-costs.ts";
import type { Running } from "./stores.ts";

const [SECTORS_WRITTEN, SECTOR_BYTES] = [6, 512];

type Read = (pid: number) => number | undefined;

export function memberCosts({ title, cluster }: Running, read: Read): number[] {
  return cluster.members.map(({ name, pid }) => {
    const figure = read(pid);
    if (figure === undefined) throw new Error(`/proc does not show the member ${name} of ${title}`);
    return figure;
  });
}

const total = (store: Running, read: Read): number => memberCosts(store, read).reduce((sum, one) => sum + one, 0);

export const totalCpuUs = (store: Running): number => total(store, cpuMicroseconds);
export const meanMemoryMiB = (store: Running): number =>
  total(store, residentBytes) / store.cluster.members.length / 2 ** 20;

/** The directory in /sys of the disk with the data. Undefined for a file system without one, such as tmpfs or overlay. */
export function dataDisk(): string | undefined {
  const { dev } = statSync(tmpdir());
  const link = `/sys/dev/block/${(dev >>> 8) & 0xfff}:${(dev & 0xff) | ((dev >>> 12) & 0xfff00)}`;
  if (!existsSync(link)) return undefined;
  return existsSync(join(link, "partition")) ? dirname(realpathSync(link)) : link;
}

/** Flushes the page cache, and reads the disk's counter. The counter of a process would miss the file system's own writes. */
export function writtenBytes(): number {
  const disk = dataDisk();
  if (disk === undefined) return Number.NaN;
  execFileSync("sync", ["--file-system", tmpdir()]);
  return SECTOR_BYTES * Number(readFileSync(join(disk, "stat"), "utf8").trim().split(/\s+/)[SECTORS_WRITTEN]);
}
