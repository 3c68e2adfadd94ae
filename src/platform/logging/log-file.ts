import { writeSync } from "node:fs";
import { type FileHandle, mkdir, open, rename, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { backupName, type LogRotation, tidyBackups } from "./log-rotation.ts";
import type { LogReport, LogTarget } from "./log-writer.ts";

/** How often the file is looked for. Another program may have removed or renamed it. */
const CHECK_MS = 1_000;

/** Returns a size at which the file is full even below the size of its rotation. Undefined keeps the previous result. */
export type FittingBytes = () => Promise<number | undefined>;

/** A log file. It is created again if it was removed or renamed, and replaced by a new one when it is full. */
export class LogFile implements LogTarget {
  readonly name: string;
  readonly #rotation: LogRotation | undefined;
  readonly #report: LogReport;
  readonly #measure: FittingBytes | undefined;
  #fittingBytes = Number.POSITIVE_INFINITY;
  #hasMeasureFailed = false;
  #file: FileHandle;
  #inode: number;
  #size: number;
  /** Whether the last write failed. It may have written a part of a line. */
  #isTorn = false;
  #checkedAt = performance.now();
  #tidying: Promise<void> = Promise.resolve();

  /** Rejects if the file cannot be written. With rotation, its folder is created. */
  static async open(
    path: string,
    rotation: LogRotation | undefined,
    report: LogReport,
    measure?: FittingBytes,
  ): Promise<LogFile> {
    if (rotation !== undefined) await mkdir(dirname(path), { recursive: true });
    const file = await openToAppend(path);
    const { ino, size } = await file.stat();
    const opened = new LogFile(path, rotation, report, measure, file, ino, size);
    await opened.#fitToDisk();
    return opened;
  }

  private constructor(
    path: string,
    rotation: LogRotation | undefined,
    report: LogReport,
    measure: FittingBytes | undefined,
    file: FileHandle,
    inode: number,
    size: number,
  ) {
    this.name = path;
    this.#rotation = rotation;
    this.#report = report;
    this.#measure = measure;
    this.#file = file;
    this.#inode = inode;
    this.#size = size;
    this.#tidy();
  }

  write(chunk: Buffer, done: (error: NodeJS.ErrnoException | null, written: number) => void): void {
    this.#append(chunk).then(
      () => done(null, chunk.length),
      (error: NodeJS.ErrnoException) => done(error, 0),
    );
  }

  writeSync(chunk: Buffer): number {
    return writeSync(this.#file.fd, chunk);
  }

  async close(): Promise<void> {
    await this.#tidying;
    await this.#file.close();
  }

  async #append(chunk: Buffer): Promise<void> {
    const now = performance.now();
    if (now - this.#checkedAt >= CHECK_MS) {
      this.#checkedAt = now;
      const found = await stat(this.name).catch(() => undefined);
      if (found?.ino !== this.#inode) await this.#reopen();
      await this.#fitToDisk();
    }
    const rotation = this.#rotation;
    if (rotation && this.#size > 0 && this.#size + chunk.length > Math.min(rotation.maxBytes, this.#fittingBytes)) {
      await this.#rotate(rotation);
    }
    if (this.#isTorn) await this.#file.appendFile("\n");
    this.#isTorn = true;
    await this.#file.appendFile(chunk);
    this.#isTorn = false;
    this.#size += chunk.length;
  }

  async #fitToDisk(): Promise<void> {
    try {
      this.#fittingBytes = (await this.#measure?.()) ?? this.#fittingBytes;
    } catch (error) {
      if (!this.#hasMeasureFailed)
        this.#report({ output: this.name, error }, "cannot measure the disk of the log file");
      this.#hasMeasureFailed = true;
    }
  }

  /** Continues with the old file if that fails, because a removed file can still be written. */
  async #reopen(): Promise<void> {
    const file = await openToAppend(this.name).catch(() => undefined);
    if (file === undefined) return;
    const { ino, size } = await file.stat();
    await this.#file.close();
    this.#file = file;
    this.#inode = ino;
    this.#size = size;
  }

  async #rotate(rotation: LogRotation): Promise<void> {
    try {
      await rename(this.name, backupName(this.name, new Date(), rotation.isLocalTime));
      await this.#reopen();
      this.#tidy();
    } catch (error) {
      // Tried again when as much has been written once more.
      this.#size = 0;
      this.#report({ output: this.name, error }, "cannot rotate the log file: continuing with it");
    }
  }

  /** In the background: compressing a file takes seconds. */
  #tidy(): void {
    const rotation = this.#rotation;
    if (rotation === undefined) return;
    this.#tidying = this.#tidying
      .then(() => tidyBackups(this.name, rotation, new Date()))
      .catch((error: unknown) => this.#report({ output: this.name, error }, "cannot tidy up old log files"));
  }
}

/** Only the owner may read a new file, because the log has the names of keys and users. An existing file keeps its mode. */
function openToAppend(path: string): Promise<FileHandle> {
  return open(path, "a", 0o600);
}
