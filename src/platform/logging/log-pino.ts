import pino from "pino";
import type { Logger } from "./log.ts";
import { callerOf } from "./log-caller.ts";
import { printable } from "./log-fields.ts";
import type { LogLevel, LogOutput } from "./log-writer.ts";
import { withoutCredentials } from "./url-credentials.ts";

export interface LogOptions {
  readonly level: LogLevel;
  readonly format?: "json" | "console";
}

export interface PinoLog {
  readonly logger: Logger;
  /** Logs the reason for which this process ends, at every level. */
  fatal(fields: object, msg: string): void;
  /** Resolves when all lines are written, or after `timeoutMs`. */
  flush(timeoutMs: number): Promise<void>;
}

/**
 * Writes log lines in etcd's format: each is a JSON object that begins with level, ts, caller and msg. Logging never
 * blocks and never throws. `outputs` may still grow.
 */
export function createPinoLog({ level, format }: LogOptions, outputs: readonly LogOutput[]): PinoLog {
  let current: LogLevel = "info";
  let caller = "";
  const inner = pino(
    {
      level,
      base: null,
      timestamp: () => `,"ts":"${localTime(new Date())}"`,
      formatters: { level: (label) => ({ level: label === "fatal" ? "error" : label }) },
    },
    {
      write(json: string) {
        const line = withoutCredentials(format === "console" ? consoleLine(json) : json);
        for (const output of outputs) output.write(line, current, caller);
      },
    },
  );
  const at = (name: LogLevel): ((fields: object, msg: string) => void) =>
    function log(fields, msg) {
      if (!inner.isLevelEnabled(name)) return;
      current = name;
      caller = callerOf(log);
      inner[name]({ caller, msg, ...printable(fields) });
    };
  return {
    logger: { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") },
    fatal: at("fatal"),
    flush: async (timeoutMs) => {
      await Promise.all(outputs.map((output) => output.flush(timeoutMs)));
    },
  };
}

/** Returns the time in the time zone of the process, such as 2026-01-02T15:04:05.678000+0530. For UTC it ends with Z. */
function localTime(date: Date): string {
  const minutes = -date.getTimezoneOffset();
  const local = new Date(date.getTime() + minutes * 60_000).toISOString().slice(0, -1);
  if (minutes === 0) return `${local}000Z`;
  const distance = Math.abs(minutes);
  const offset = Math.floor(distance / 60) * 100 + (distance % 60);
  return `${local}000${minutes < 0 ? "-" : "+"}${String(offset).padStart(4, "0")}`;
}

/** etcd's format for people: time, level, caller and message between tabs, then the fields as JSON. */
function consoleLine(json: string): string {
  const { level, ts, caller, msg, ...fields } = JSON.parse(json) as Record<string, string>;
  const words = [ts, level, caller, msg];
  if (Object.keys(fields).length > 0) words.push(JSON.stringify(fields));
  return `${words.join("\t")}\n`;
}
