import { inspect, types } from "node:util";
import type { Logger } from "../platform/logging/log.ts";
import { printable } from "../platform/logging/log-fields.ts";
import type { LogLevel } from "../platform/logging/log-writer.ts";
import { fieldsWithoutCredentials, withoutCredentials } from "../platform/logging/url-credentials.ts";

/** Flags that say where and how a process logs. A member within a program leaves that to the logger of the program. */
export const LOG_FLAGS: ReadonlySet<string> = new Set([
  "config-file",
  "log-outputs",
  "log-format",
  "enable-log-rotation",
  "log-rotation-config-json",
]);

const LEVELS = ["debug", "info", "warn", "error", "fatal"] as const satisfies readonly LogLevel[];

/** winston expects the text before the fields, and drops a text that follows them. */
function isWinston(logger: Logger): logger is Logger & { log(level: string, msg: string, fields: object): unknown } {
  return "transports" in logger && "format" in logger && "log" in logger && typeof logger.log === "function";
}

const nothing = (): void => undefined;

/**
 * Passes lines of at least this level on to the logger of the program. Without a logger, the member logs nothing. If the
 * logger fails, only that line is lost. Its first failure becomes a warning of the process. Each line has the `common` fields.
 */
export function programLog(logger: Logger | undefined, level: LogLevel, common: object = {}): Logger {
  let hasFailed = false;
  const failed = (error: unknown): void => {
    if (hasFailed) return;
    hasFailed = true;
    const text = "the logger of a member of Quorate has failed; the member continues without the lines that fail";
    process.emitWarning(text, { code: "QUORATE_LOGGER_FAILED", detail: inspect(error) });
  };
  const at = (name: Exclude<LogLevel, "fatal">): Logger["info"] =>
    logger === undefined || LEVELS.indexOf(name) < LEVELS.indexOf(level)
      ? nothing
      : (fields, text) => {
          try {
            const all = fieldsWithoutCredentials(printable({ ...common, ...fields }));
            const msg = withoutCredentials(text);
            const result: unknown = isWinston(logger) ? logger.log(name, msg, all) : logger[name](all, msg);
            if (types.isPromise(result)) result.catch(failed);
          } catch (error) {
            failed(error);
          }
        };
  return { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
}
