import { write, writeSync } from "node:fs";

/** Size of one write. */
const CHUNK_BYTES = 64 << 10;
/** Size of the lines that wait for a slow reader or disk. Further lines are dropped and counted. */
const DEFAULT_MAX_BUFFERED_BYTES = 4 << 20;
/** Delay before the next write to a full pipe. */
const RETRY_MS = 20;
/** Number of attempts at exit, RETRY_MS apart. A reader that is stuck must not keep the process from exiting. */
const TRIES_AT_EXIT = 25;

export type LogLevel = "debug" | "info" | "warn" | "error" | "fatal";

/** Where log lines go. No method blocks or throws. */
export interface LogOutput {
  write(line: string, level: LogLevel, caller: string): void;
  /** Resolves when all lines are written, or after `timeoutMs`. */
  flush(timeoutMs: number): Promise<void>;
}

/** Logs a problem of an output, so that the other outputs have it. */
export type LogReport = (fields: object, msg: string) => void;

/** Gets whole lines. May write only a part of them. */
export interface LogTarget {
  /** In reports. */
  readonly name: string;
  write(chunk: Buffer, done: (error: NodeJS.ErrnoException | null, written: number) => void): void;
  writeSync(chunk: Buffer): number;
}

/** A file descriptor, such as that of stderr. It may be a pipe that does not block. */
export function descriptorTarget(name: string, fd: number): LogTarget {
  return {
    name,
    write: (chunk, done) => write(fd, chunk, 0, chunk.length, null, done),
    writeSync: (chunk) => writeSync(fd, chunk),
  };
}

/**
 * Writes lines in order, without blocking the event loop. The buffer is bounded. A line that does not fit is dropped and
 * counted. After an error, for example because the disk is full, the waiting lines are dropped, and later lines are tried
 * again.
 */
export class LogWriter implements LogOutput {
  readonly #target: LogTarget;
  readonly #report: LogReport;
  readonly #maxBufferedBytes: number;
  readonly #chunkBytes: number;
  readonly #onExit = (): void => this.#flushAtExit();
  #lines: string[] = [];
  #bufferedBytes = 0;
  #isWriting = false;
  /** The remaining bytes after a partial write. */
  #rest: Buffer | undefined;
  /** Of the last write, if that failed. */
  #error: NodeJS.ErrnoException | undefined;
  /** Since the last report. */
  #hasFailed = false;
  #reported = 0;
  #waiters: (() => void)[] = [];
  dropped = 0;

  constructor(
    target: LogTarget,
    report: LogReport,
    maxBufferedBytes = DEFAULT_MAX_BUFFERED_BYTES,
    chunkBytes = CHUNK_BYTES,
  ) {
    this.#target = target;
    this.#report = report;
    this.#maxBufferedBytes = maxBufferedBytes;
    this.#chunkBytes = chunkBytes;
    process.once("exit", this.#onExit);
  }

  /** Whether a short line can be expected to reach the target. */
  get hasRoom(): boolean {
    return this.#error === undefined && this.#bufferedBytes + CHUNK_BYTES <= this.#maxBufferedBytes;
  }

  /** For a process that continues without this writer. Returns false if lines are still being written. */
  release(): boolean {
    process.off("exit", this.#onExit);
    return !this.#isWriting;
  }

  write(line: string): void {
    if (this.#bufferedBytes + line.length > this.#maxBufferedBytes) {
      this.dropped++;
      return;
    }
    this.#lines.push(line);
    this.#bufferedBytes += line.length;
    if (!this.#isWriting) this.#writeNext();
  }

  flush(timeoutMs: number): Promise<void> {
    if (!this.#isWriting) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, timeoutMs);
      this.#waiters.push(() => {
        clearTimeout(timer);
        resolve();
      });
    });
  }

  #writeNext(): void {
    const chunk = this.#rest ?? this.#takeChunk();
    this.#isWriting = chunk !== undefined;
    if (chunk === undefined) {
      for (const waiter of this.#waiters.splice(0)) waiter();
      this.#reportDropped();
      return;
    }
    this.#rest = chunk;
    this.#target.write(chunk, (error, written) => {
      if (error === null) {
        this.#error = undefined;
        this.#rest = written < chunk.length ? chunk.subarray(written) : undefined;
        this.#writeNext();
      } else if (error.code === "EAGAIN") {
        setTimeout(() => this.#writeNext(), RETRY_MS).unref();
      } else {
        this.#fail(error, chunk);
        this.#writeNext();
      }
    });
  }

  #takeChunk(): Buffer | undefined {
    if (this.#lines.length === 0) return undefined;
    let count = 0;
    let length = 0;
    while (count < this.#lines.length && (count === 0 || length < this.#chunkBytes)) {
      length += this.#lines[count++]?.length ?? 0;
    }
    this.#bufferedBytes -= length;
    return Buffer.from(this.#lines.splice(0, count).join(""));
  }

  #fail(error: NodeJS.ErrnoException, chunk: Buffer): void {
    const isFirst = this.#error === undefined;
    this.#error = error;
    this.#hasFailed = true;
    this.dropped += this.#lines.length + chunk.toString("latin1").split("\n").length - 1;
    this.#lines = [];
    this.#bufferedBytes = 0;
    this.#rest = undefined;
    if (isFirst) this.#report({ output: this.#target.name, error }, "cannot write the log: dropping lines");
  }

  /** Only after a successful write: a report is a line, too. */
  #reportDropped(): void {
    if (this.dropped === this.#reported || this.#error !== undefined) return;
    const lines = this.dropped - this.#reported;
    const reason = this.#hasFailed ? "they could not be written" : "they came faster than they were read";
    this.#reported = this.dropped;
    this.#hasFailed = false;
    this.#report({ lines, output: this.#target.name }, `dropped log lines: ${reason}`);
  }

  /**
   * A write that is in flight at this moment may be lost, or finish after the rest. Call `flush` before the exit to
   * prevent that.
   */
  #flushAtExit(): void {
    let tries = 0;
    for (;;) {
      const chunk = this.#takeChunk();
      if (chunk === undefined) return;
      for (let at = 0; at < chunk.length; ) {
        try {
          at += this.#target.writeSync(chunk.subarray(at));
        } catch (error) {
          if ((error as NodeJS.ErrnoException).code !== "EAGAIN" || ++tries > TRIES_AT_EXIT) return;
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
        }
      }
    }
  }
}
