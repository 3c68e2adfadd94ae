import { lstat } from "node:fs/promises";
import { performance } from "node:perf_hooks";
import pino from "pino";
import { nodeDiskUsage } from "../../../storage/disk/disk-usage.ts";
import { Budget } from "../budget.ts";
import { type AuditCall, type AuditLine, type AuditOutput, DROPPED_LINES } from "./audit-line.ts";
import { AuditRepeats } from "./audit-repeats.ts";
import { fittingFileBytes } from "./audit-size.ts";
import type { Logger } from "./log.ts";
import { LogFile } from "./log-file.ts";
import type { LogRotation } from "./log-rotation.ts";
import { type LogReport, LogWriter } from "./log-writer.ts";

/** A busy member ends one write in each turn of the event loop, and a turn can have thousands of changes. */
const CHUNK_BYTES = 1 << 20;
const BUFFERED_BYTES = 4 << 20;
/** For calls that did not succeed. Anyone can cause those, and they must not push the changes out of the buffer or the files. */
const FAILURE_BYTES = { burst: BUFFERED_BYTES / 2, perSecond: 32 << 10 };
const FLUSH_MS = 2_000;

export interface AuditSettings {
  readonly path: string;
  readonly rotation: LogRotation;
  /** Whether the files are smaller on a small disk. False if the operator has chosen which old files to keep. */
  readonly followsDisk: boolean;
}

/** The file of --audit-log. Lines that it cannot write in time are dropped, and a later line has their number. */
export class AuditLog implements AuditOutput {
  readonly #file: LogFile;
  readonly #writer: LogWriter;
  readonly #pino: pino.Logger;
  readonly #time = timeField();
  readonly #member: string;
  /** The formatted fields of the last caller. The calls of a busy connection come in runs. */
  #last = { user: "", address: "", operation: "", fields: "" };
  /** The dropped lines that the file mentions. */
  #noted = 0;
  readonly #failureBytes = new Budget(FAILURE_BYTES);
  #droppedFailures = 0;
  readonly #repeats = new AuditRepeats((line) => this.#append(line));

  /** Rejects if the file cannot be written. */
  static async open(
    { path, rotation, followsDisk }: AuditSettings,
    member: string,
    log: Logger,
    freeBytes = nodeDiskUsage.freeBytes,
  ): Promise<AuditLog> {
    const report: LogReport = (fields, msg) => log.warn(fields, msg);
    // A link or a device, such as /dev/stdout, must not be renamed. The opening reports why a path cannot be examined.
    const isRotated = (await lstat(path).catch(() => undefined))?.isFile() ?? true;
    const measure = async (): Promise<number | undefined> => {
      const bytes = await fittingFileBytes(path, rotation, freeBytes);
      return bytes === undefined ? undefined : Math.max(CHUNK_BYTES, bytes);
    };
    try {
      const file = isRotated
        ? await LogFile.open(path, rotation, report, followsDisk ? measure : undefined)
        : await LogFile.open(path, undefined, report);
      return new AuditLog(file, member, report);
    } catch (error) {
      const reason = (error as Error).message;
      throw new Error(`--audit-log: cannot open ${path}: ${reason}. Name a file that this member may write`);
    }
  }

  private constructor(file: LogFile, member: string, report: LogReport) {
    this.#file = file;
    this.#member = member;
    const reportInBoth: LogReport = (fields, msg) => {
      report(fields, msg);
      this.#noteDropped();
    };
    this.#writer = new LogWriter(file, reportInBoth, BUFFERED_BYTES, CHUNK_BYTES);
    this.#pino = pino({ base: { member }, timestamp: this.#time, formatters: { level: () => ({}) } }, this.#writer);
  }

  get dropped(): number {
    return this.#writer.dropped + this.#droppedFailures;
  }

  write(line: AuditLine): void {
    // A call with an unknown outcome may have changed its keys, so it keeps its own line.
    const isCountable = line.outcome === "denied" || line.outcome === "failed";
    if (isCountable && this.#repeats.count(line)) return;
    if (line.error !== undefined && !this.#failureBytes.hasAny(performance.now())) {
      this.#droppedFailures++;
      return;
    }
    if (isCountable) this.#repeats.remember(line);
    this.#append(line);
  }

  #append(line: AuditLine): void {
    if (line.error !== undefined) this.#failureBytes.charge(JSON.stringify(line).length);
    this.#noteDropped();
    this.#pino.info(line);
  }

  /** Writes the same line as `write`, without the cost of pino. */
  writePut({ user, address, operation }: AuditCall, revision: number, key: string): void {
    const last = this.#last;
    if (address !== last.address || user !== last.user || operation !== last.operation) {
      const fields = JSON.stringify({ member: this.#member, user, address, operation, outcome: "ok" }).slice(1, -1);
      this.#last = { user, address, operation, fields };
    }
    this.#noteDropped();
    this.#writer.write(
      `{${this.#time()},${this.#last.fields},"revision":${revision},"put":[${JSON.stringify(key)}]}\n`,
    );
  }

  flush(): Promise<void> {
    this.#repeats.endPeriod();
    this.#noteDropped();
    return this.#writer.flush(FLUSH_MS);
  }

  /** A file that hangs stays open, because closing it would hang too. */
  async close(): Promise<void> {
    await this.flush();
    if (this.#writer.release()) await this.#file.close();
  }

  #noteDropped(): void {
    const lines = this.dropped - this.#noted;
    if (lines === 0 || !this.#writer.hasRoom) return;
    this.#noted += lines;
    this.#pino.info({ operation: DROPPED_LINES, lines } satisfies AuditLine);
  }
}

/** Formats each millisecond once. The field has no comma before it, because lines have no level. */
function timeField(): () => string {
  let formattedAt = 0;
  let text = "";
  return () => {
    const now = Date.now();
    if (now !== formattedAt) text = `"time":"${new Date(now).toISOString()}"`;
    formattedAt = now;
    return text;
  };
}
