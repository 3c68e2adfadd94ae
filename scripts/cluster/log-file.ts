import { appendFileSync, renameSync, statSync } from "node:fs";

/** Size of a log file at which a new one is started. With the previous file, a member's log takes at most twice this. */
const MAX_LOG_BYTES = 10_000_000;

/** Appends the line. When the file is full, it first becomes `PATH.1`, in place of the one before. */
export function appendToLog(path: string, line: string, maxBytes = MAX_LOG_BYTES): void {
  const text = `${line}\n`;
  const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  if (size > 0 && size + Buffer.byteLength(text) > maxBytes) renameSync(path, `${path}.1`);
  appendFileSync(path, text);
}
