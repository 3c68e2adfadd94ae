/** The files that releases have written. test/fixtures/released/README.md describes each recording. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { writeNewFile } from "../../storage/disk/files.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import type { Release } from "./released-version.ts";

export type Recording =
  | "cluster"
  | "stops"
  | "key-files"
  | "drill"
  | "heartbeat"
  | "dumps"
  | "recoveries"
  | "checkpoint"
  | "format-4"
  | "bcrypt"
  | "volumes"
  | "installations"
  | "large-lease"
  | "large-transaction"
  | "failover";

export function tarballOf(release: Release, recording: Recording): string {
  const name = recording === "cluster" ? `${release}.tgz` : `${release}-${recording}.tar.xz`;
  return join(import.meta.dirname, "..", "fixtures", "released", name);
}

/** Returns `directory`, which is created if it is missing. */
export function extractRecording(release: Release, recording: Recording, directory: string): string {
  mkdirSync(directory, { recursive: true });
  execFileSync("tar", ["-xf", tarballOf(release, recording), "-C", directory]);
  return directory;
}

export const readJson = <T>(...path: string[]): T => JSON.parse(readFileSync(join(...path), "utf8"));

/** Writes the files and directories of a simulated disk below a real directory. */
export async function saveDisk(disk: MemoryDisk, directory: string): Promise<void> {
  const files = new Set(disk.paths());
  const save = async (path: string): Promise<void> => {
    if (files.has(path)) return writeFileSync(join(directory, path), disk.peek(path));
    mkdirSync(join(directory, path), { recursive: true });
    for (const name of await disk.list(path)) await save(`${path}/${name}`);
  };
  await save("");
}

/** The reverse of `saveDisk`. Everything on the returned disk is durable. */
export async function loadDisk(directory: string): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    const source = join(entry.parentPath, entry.name);
    const path = `/${relative(directory, source)}`;
    if (entry.isDirectory()) await disk.makeDirectory(path);
    else await writeNewFile(disk, path, [readFileSync(source)]);
  }
  return disk.crash((unsynced) => unsynced);
}
