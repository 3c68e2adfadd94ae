import { LogFile } from "./log-file.ts";
import { JOURNAL, JOURNAL_SOCKET, openJournal } from "./log-journal.ts";
import { createPinoLog, type LogOptions, type PinoLog } from "./log-pino.ts";
import type { LogRotation } from "./log-rotation.ts";
import { descriptorTarget, type LogOutput, type LogReport, LogWriter } from "./log-writer.ts";

export interface LogSettings extends LogOptions {
  /** `stderr`, `stdout`, `systemd/journal` and paths of files. */
  readonly outputs: readonly string[];
  /** For files. */
  readonly rotation: LogRotation | undefined;
}

export function logFilesOf({ outputs }: LogSettings): string[] {
  return outputs.filter((name) => !["stdout", "stderr", JOURNAL].includes(name));
}

/** Opens the log of a member. Rejects if one of its outputs cannot be opened. */
export async function openLog(settings: LogSettings): Promise<PinoLog> {
  const outputs: LogOutput[] = [];
  const log = createPinoLog(settings, outputs);
  const report: LogReport = (fields, msg) => log.logger.warn(fields, msg);
  for (const name of settings.outputs) outputs.push(await openOutput(name, settings.rotation, report));
  return log;
}

async function openOutput(name: string, rotation: LogRotation | undefined, report: LogReport): Promise<LogOutput> {
  if (name === "stdout") return new LogWriter(descriptorTarget(name, 1), report);
  const stderr = (): LogOutput => new LogWriter(descriptorTarget("stderr", 2), report);
  if (name === "stderr") return stderr();
  try {
    if (name === JOURNAL) return await openJournal(stderr());
    return new LogWriter(await LogFile.open(name, rotation, report), report);
  } catch (error) {
    const place = name === JOURNAL ? `the journal of systemd (${JOURNAL_SOCKET})` : name;
    throw new Error(`--log-outputs: cannot open ${place}: ${error instanceof Error ? error.message : error}`);
  }
}
