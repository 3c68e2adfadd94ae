/**
 * An archive in a directory. All calls are synchronous: asynchronous ones use the threads that also write the member's log, so a
 * network file system that hangs would stop all writes.
 */

import { randomUUID } from "node:crypto";
import fs from "node:fs";
import { basename, dirname, join } from "node:path";
import { codeOf } from "../../../../storage/is-error.ts";
import { giveDirectory, giveFile, isRoot, type Owner, otherOwner } from "../../../platform/process/file-owner.ts";
import { BadObjectError } from "../archive.ts";
import { TIMELINE_NAME } from "../objects.ts";
import { MISSING, type Storage } from "./storage.ts";

const PAGE_NAMES = 20_000;
const READ_BYTES = 256 << 10;
/** Unfinished objects. A process that is killed leaves one behind. */
const PARTS = ".parts";
const ABANDONED_MS = 24 * 3_600_000;

/**
 * The leader lists the last seals after each upload, and a directory can only be read as a whole. So seals are in two levels of
 * groups, named after the start of their names. A copy of a bucket has no groups.
 */
const grouped = (path: string): string => path.replace(/(?<=\/seals\/)(?=((\d{10})\d{3}))/, "$2.group/$1.group/");
const GROUP = /^(\d+)\.group$/;

export function openDirectory(root: string): Storage {
  // A share that is not mounted must not look like an empty archive. Reads check this afterwards, because it may go at any time.
  const inside = (path: string): string => {
    if (fs.statSync(root, { throwIfNoEntry: false })?.isDirectory()) return join(root, path);
    throw new Error(`there is no directory ${root}: mount or create it`);
  };
  return {
    async list(folder, after) {
      const names = [...new Set(namesIn(join(root, folder), after))];
      inside(folder);
      return { names: names.sort().slice(0, PAGE_NAMES), isLast: names.length <= PAGE_NAMES };
    },
    async put(path, content) {
      const parts = inside(PARTS);
      const owner = otherWriter(root);
      makeDirectory(parts, owner);
      removeAbandoned(parts);
      const [part, target] = [join(parts, randomUUID()), join(root, grouped(path))];
      try {
        await write(part, content, owner);
        makeDirectory(dirname(inside(grouped(path))), owner);
        fs.renameSync(part, target);
        syncDirectory(dirname(target));
      } finally {
        fs.rmSync(part, { force: true });
      }
    },
    async *get(path) {
      const file = openUnlessMissing(join(root, path), (name) => fs.openSync(name, "r"));
      if (file === undefined) {
        inside(path);
        throw new BadObjectError(path, MISSING);
      }
      try {
        for (;;) {
          const chunk = Buffer.allocUnsafeSlow(READ_BYTES);
          const length = fs.readSync(file, chunk);
          if (length === 0) return;
          yield chunk.subarray(0, length);
        }
      } catch (error) {
        // File systems with checksums report damage in this way.
        throw codeOf(error) === "EIO" ? new BadObjectError(path, "is damaged: it cannot be read") : error;
      } finally {
        fs.closeSync(file);
      }
    },
    async remove(path) {
      for (const each of new Set([path, grouped(path)])) fs.rmSync(inside(each), { force: true });
      removeEmptyGroups(dirname(join(root, grouped(path))));
    },
  };
}

/**
 * Returns the user of the members if this process is root, as under sudo. The members must be able to read what it writes. The
 * top directory does not tell their user, because it may be a mount that belongs to anybody.
 */
function otherWriter(root: string): Owner | undefined {
  if (!isRoot()) return undefined;
  // A copy of an archive may have only the folders of its timelines.
  const timelines = namesIn(root).filter((name) => TIMELINE_NAME.test(name));
  return otherOwner(...[PARTS, ...timelines].map((name) => join(root, name)));
}

function removeEmptyGroups(path: string): void {
  try {
    for (let group = path; GROUP.test(basename(group)); group = dirname(group)) fs.rmdirSync(group);
  } catch (error) {
    if (!["ENOTEMPTY", "EEXIST", "ENOENT"].includes(codeOf(error) ?? "")) throw error;
  }
}

function openUnlessMissing<T>(path: string, open: (path: string) => T): T | undefined {
  try {
    return open(path);
  } catch (error) {
    if (codeOf(error) === "ENOENT") return undefined;
    if (codeOf(error) !== "EACCES") throw error;
    // Node's error for a directory names no path.
    const advice = "run as the user that owns the archive, with the same user id on all machines";
    throw new Error(`EACCES: permission denied to read ${path}: ${advice}`, { cause: error });
  }
}

/** Keeps only the wanted names in memory, because the leader often asks for the last few of a large folder. */
function namesIn(path: string, after = "", names: string[] = []): string[] {
  const directory = openUnlessMissing(path, (name) => fs.opendirSync(name, { bufferSize: 256 }));
  try {
    for (let entry = directory?.readSync(); entry; entry = directory?.readSync()) {
      const start = GROUP.exec(entry.name)?.[1];
      if (start === undefined && entry.name > after) names.push(entry.name);
      else if (start !== undefined && start >= after.slice(0, start.length))
        namesIn(join(path, entry.name), after, names);
    }
  } finally {
    directory?.closeSync();
  }
  return names;
}

async function write(path: string, content: AsyncIterable<Uint8Array>, owner: Owner | undefined): Promise<void> {
  const file = fs.openSync(path, "wx", 0o600);
  try {
    if (owner !== undefined) giveFile(file, owner);
    for await (const chunk of content) fs.writeFileSync(file, chunk);
    fs.fsyncSync(file);
  } finally {
    fs.closeSync(file);
  }
}

function makeDirectory(path: string, owner: Owner | undefined): void {
  if (fs.existsSync(path)) return;
  makeDirectory(dirname(path), owner);
  fs.mkdirSync(path, { recursive: true, mode: 0o700 });
  if (owner !== undefined) giveDirectory(path, owner);
  syncDirectory(dirname(path));
}

function syncDirectory(path: string): void {
  if (process.platform === "win32") return;
  const directory = fs.openSync(path, "r");
  try {
    fs.fsyncSync(directory);
  } finally {
    fs.closeSync(directory);
  }
}

function removeAbandoned(parts: string): void {
  for (const path of namesIn(parts).map((name) => join(parts, name))) {
    const changedAt = fs.statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Date.now();
    if (Date.now() - changedAt > ABANDONED_MS) fs.rmSync(path, { force: true });
  }
}
