import { readSync } from "node:fs";
import * as fs from "node:fs/promises";
import { dirname } from "node:path";
import { codeOf, ignoring, isError } from "../is-error.ts";
import { syncDirectory } from "./directory-sync.ts";
import type { Disk, DiskFile } from "./disk.ts";
import { nodeDiskUsage } from "./disk-usage.ts";
import { writeAll } from "./file-writes.ts";
import { lockPath } from "./node-lock.ts";
import { SyncedWrites, writeZeros } from "./synced-writes.ts";
import { readUncached } from "./uncached-read.ts";

/**
 * An error of the file system. `code` is Node's code, such as ENOSPC or EIO. The message contains the operation and the
 * path.
 */
export class DiskError extends Error {
  override readonly name = "DiskError";
  readonly code: string | undefined;

  constructor(operation: string, path: string, cause: unknown) {
    super(`${operation} ${path}: ${isError(cause) ? cause.message : String(cause)}`, { cause });
    this.code = codeOf(cause);
  }
}

/** The file system of the machine. */
export const nodeDisk: Disk = {
  async makeDirectory(path) {
    await named("mkdir", path, async () => {
      const first = await makeWithParents(path);
      // The parent directory contains the name. Sync it even if the directory existed: a process that was killed may
      // have created it without a sync.
      const top = dirname(first ?? path);
      for (let at = dirname(path); ; at = dirname(at)) {
        await syncDirectory(at);
        if (at === top || at === dirname(at)) return;
      }
    });
  },

  list: (path) => named("list", path, async () => ((await ignoring(["ENOENT"], fs.readdir(path))) ?? []).sort()),
  open: (path) => openFile(path, "r+"),
  openUncached: (path) => openFile(path, "r", UncachedFile),
  create: (path) => named("create", path, async () => new NodeFile(path, await fs.open(path, "wx+", 0o600))),
  rename: (from, to) => named(`rename ${from} to`, to, () => fs.rename(from, to)),
  remove: (path) => named("remove", path, () => fs.unlink(path)),
  removeTree: (path) => named("remove", path, () => fs.rm(path, { recursive: true, force: true })),
  syncDirectory: (path) => named("fsync", path, () => syncDirectory(path)),
  lock: (path) => named("lock", path, () => lockPath(path)),
  freeBytes: (directory) => nodeDiskUsage.freeBytes(directory),
};

const refused = (): never => {
  throw new Error("the file system is read-only");
};

/** Only reads. Works without write permission. For data that belongs to another program. */
export const readOnlyNodeDisk: Disk = {
  ...nodeDisk,
  open: (path) => openFile(path, "r"),
  makeDirectory: refused,
  create: refused,
  rename: refused,
  remove: refused,
  removeTree: refused,
  syncDirectory: refused,
  lock: refused,
};

function openFile(path: string, flags: "r" | "r+", File = NodeFile): Promise<DiskFile | undefined> {
  return named("open", path, async () => {
    const handle = await ignoring(["ENOENT"], fs.open(path, flags));
    return handle && new File(path, handle);
  });
}

class NodeFile implements DiskFile {
  readonly path: string;
  readonly #handle: fs.FileHandle;
  readonly #synced: SyncedWrites;

  constructor(path: string, handle: fs.FileHandle) {
    this.path = path;
    this.#handle = handle;
    this.#synced = new SyncedWrites(handle);
  }

  async size(): Promise<number> {
    return named("stat", this.path, async () => (await this.#handle.stat()).size);
  }

  read(into: Uint8Array, position: number): Promise<number> {
    return this.#readCached(into, position);
  }

  async readUncached(into: Uint8Array, position: number): Promise<number> {
    const read = await named(`read at ${position} of`, this.path, () => readUncached(this.#handle, into, position));
    return read ?? (await this.#readCached(into, position));
  }

  async #readCached(into: Uint8Array, position: number): Promise<number> {
    return named(`read at ${position} of`, this.path, async () => {
      let done = 0;
      while (done < into.length) {
        const { bytesRead } = await this.#handle.read(into, done, into.length - done, position + done);
        if (bytesRead === 0) break;
        done += bytesRead;
      }
      return done;
    });
  }

  readNow(into: Uint8Array, position: number): number {
    try {
      let done = 0;
      for (let read = 1; done < into.length && read > 0; done += read) {
        read = readSync(this.#handle.fd, into, done, into.length - done, position + done);
      }
      return done;
    } catch (error) {
      throw new DiskError(`read at ${position} of`, this.path, error);
    }
  }

  async write(from: Uint8Array, position: number): Promise<void> {
    this.#synced.forget();
    await named(`write at ${position} of`, this.path, () => writeAll(this.#handle.fd, from, position));
  }

  /** Does not use `named`, which would add promises to each batch of the log. */
  async writeSynced(from: Uint8Array, position: number): Promise<void> {
    try {
      await this.#synced.write(from, position);
    } catch (error) {
      throw new DiskError(`write and sync at ${position} of`, this.path, error);
    }
  }

  async allocate(size: number): Promise<void> {
    await named(`allocate ${size} bytes of`, this.path, async () => {
      // Write real zeros instead of a hole or an unwritten extent. Later writes then need no space and change no
      // metadata.
      await writeZeros(this.#handle, (await this.#handle.stat()).size, size);
      await this.#handle.sync();
    });
  }

  async sync(): Promise<void> {
    await named("fdatasync", this.path, () => this.#handle.datasync());
  }

  async close(): Promise<void> {
    await named("close", this.path, () => this.#synced.close().finally(() => this.#handle.close()));
  }
}

class UncachedFile extends NodeFile {
  override read(into: Uint8Array, position: number): Promise<number> {
    return this.readUncached(into, position);
  }
}

async function named<T>(operation: string, path: string, run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    throw new DiskError(operation, path, error);
  }
}

/**
 * Returns the topmost directory that was created, or undefined if all existed. Node's `recursive` option loops forever
 * if the parent exists but the child cannot be created, as below /proc.
 */
async function makeWithParents(path: string): Promise<string | undefined> {
  try {
    await fs.mkdir(path, { mode: 0o700 });
    return path;
  } catch (error) {
    const code = codeOf(error);
    if (code === "EEXIST" && (await fs.stat(path)).isDirectory()) return undefined;
    const parent = dirname(path);
    if (code !== "ENOENT" || parent === path) throw error;
    const first = await makeWithParents(parent);
    await fs.mkdir(path, { mode: 0o700 });
    return first ?? path;
  }
}
