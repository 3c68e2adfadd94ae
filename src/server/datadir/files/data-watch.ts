import { statSync } from "node:fs";
import { stat } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { codeOf } from "../../../../storage/is-error.ts";
import type { Env, Timer } from "../../../platform/env.ts";
import type { Config } from "../../config/config.ts";
import { memberDirOf, stateFiles } from "./state-files.ts";

const ALL_FILES_MS = 1_000;
/** The log is checked after a sync, but not more often than this. */
const LOG_MS = 10;
const MISSING: ReadonlySet<string | undefined> = new Set(["ENOENT", "ENOTDIR", "ESTALE"]);
/** The store needs these files, but does not keep them open. Some file systems give such files new inode numbers. */
const CLOSED_FILES = ["CURRENT", "table/CURRENT"];

/**
 * Notices that the files of a running member were deleted, moved or replaced. Writes to such files still succeed, but the
 * next start would not find them. The member must create, rename and remove its segments through a disk from `guard`.
 */
export class DataWatch {
  readonly #env: Env;
  readonly #walDir: string;
  readonly #state: string;
  /** The inode number for each path. Undefined accepts any file. */
  readonly #files = new Map<string, bigint | undefined>();
  /** The file of the log that is written. */
  #tail = "";
  #tailCheckedAt = Number.NEGATIVE_INFINITY;
  #timer: Timer | undefined;
  #onLoss: ((path: string) => void) | undefined;
  #lostPath: string | undefined;

  constructor(config: Config, env: Env) {
    this.#env = env;
    this.#walDir = resolve(config.walDir);
    this.#state = resolve(stateFiles(memberDirOf(config)).state);
  }

  /** Records the files of data that was just opened. Nothing may change them meanwhile. */
  async record(disk: Disk): Promise<void> {
    this.#files.clear();
    for (const directory of [this.#walDir, this.#state]) {
      for (const name of await disk.list(directory)) await this.#add(join(directory, name));
    }
    for (const name of CLOSED_FILES) this.#files.set(join(this.#state, name), undefined);
  }

  /** Calls `onLoss` at most once. */
  start(onLoss: (path: string) => void): void {
    this.#onLoss = onLoss;
    this.#schedule();
  }

  stop(): void {
    this.#onLoss = undefined;
    this.#timer?.cancel();
  }

  /** Checks the files now. */
  isLost(paths: Iterable<string> = this.#files.keys()): boolean {
    const onLoss = this.#onLoss;
    if (onLoss === undefined) return this.#lostPath !== undefined;
    this.#lostPath = [...paths].find((path) => this.#isGone(path));
    if (this.#lostPath === undefined) return false;
    this.stop();
    onLoss(this.#lostPath);
    return true;
  }

  /** Called between a sync of the log and the acknowledgement of its entries. */
  logSynced(now: number): void {
    if (now - this.#tailCheckedAt < LOG_MS) return;
    this.#tailCheckedAt = now;
    this.isLost([this.#tail]);
  }

  /** After a loss, the returned disk changes no directory: another member's data or a restored backup may be there now. */
  guard(disk: Disk): Disk {
    const refuseIfLost = (): void => {
      if (this.isLost()) throw new Error(`${this.#lostPath} was deleted, moved or replaced`);
    };
    const removing = (remove: Disk["remove"]) => async (path: string) => {
      if (this.isLost()) return;
      this.#forget(path);
      await remove(path);
    };
    return {
      ...disk,
      makeDirectory: async (path) => {
        refuseIfLost();
        await disk.makeDirectory(path);
      },
      create: async (path) => {
        refuseIfLost();
        const file = await disk.create(path);
        await this.#add(resolve(path));
        return file;
      },
      rename: async (from, to) => {
        refuseIfLost();
        for (const path of [from, to]) this.#forget(path);
        await disk.rename(from, to);
        await this.#add(resolve(to));
      },
      remove: removing(disk.remove),
      removeTree: removing(disk.removeTree),
    };
  }

  async #add(path: string): Promise<void> {
    const isTail = dirname(path) === this.#walDir && path.endsWith(".wal");
    if (!isTail && !(dirname(path) === this.#state && path.endsWith(".seg"))) return;
    const inode = await inodeOf(path);
    if (isTail) {
      if (this.#files.has(this.#tail) && path < this.#tail) return;
      this.#files.delete(this.#tail);
      this.#tail = path;
    }
    this.#files.set(path, inode);
  }

  #forget(tree: string): void {
    const prefix = `${resolve(tree)}/`;
    for (const path of this.#files.keys()) if (`${path}/`.startsWith(prefix)) this.#files.delete(path);
  }

  #isGone(path: string): boolean {
    if (!this.#files.has(path)) return false;
    try {
      const { ino } = statSync(path, { bigint: true });
      return ino !== (this.#files.get(path) ?? ino);
    } catch (error) {
      // Other errors do not say where the file is.
      return MISSING.has(codeOf(error));
    }
  }

  /** Asks asynchronously first, so that a disk that hangs does not block the event loop. */
  #schedule(): void {
    const onLoss = this.#onLoss;
    this.#timer = this.#env.setTimer(async () => {
      for (const [path, expected] of [...this.#files]) {
        const inode = await inodeOf(path);
        if (inode === undefined || inode !== (expected ?? inode)) this.isLost([path]);
      }
      if (this.#onLoss === onLoss) this.#schedule();
    }, ALL_FILES_MS);
  }
}

/** Undefined after an error, which `#isGone` then judges. */
const inodeOf = (path: string): Promise<bigint | undefined> =>
  stat(path, { bigint: true }).then(
    ({ ino }) => ino,
    () => undefined,
  );
