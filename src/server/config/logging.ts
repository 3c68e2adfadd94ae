import { resolve } from "node:path";
import type { AuditSettings } from "../../platform/logging/audit-log.ts";
import { JOURNAL } from "../../platform/logging/log-journal.ts";
import type { LogSettings } from "../../platform/logging/log-outputs.ts";
import type { LogRotation } from "../../platform/logging/log-rotation.ts";
import type { LogLevel } from "../../platform/logging/log-writer.ts";
import type { FlagReader } from "./flag-reader.ts";
import { ConfigError } from "./flag-values.ts";

/** All levels of etcd. Like etcd, `panic` and `fatal` log only why a member ends. */
const LEVELS: ReadonlyMap<string, LogLevel> = new Map([
  ["debug", "debug"],
  ["info", "info"],
  ["warn", "warn"],
  ["error", "error"],
  ["dpanic", "fatal"],
  ["panic", "fatal"],
  ["fatal", "fatal"],
]);
const STANDARD_OUTPUTS: readonly string[] = ["default", "stderr", "stdout"];
const DEFAULT_MAX_MB = 100;
/** Unless the operator limits their number or age. A flood of requests must not fill the disk. */
const AUDIT_BACKUPS = 10;
const DAY_MS = 86_400_000;

export function logSettings(flags: FlagReader): LogSettings {
  const given = flags.text("log-level") || "info";
  const level = LEVELS.get(given.toLowerCase());
  if (level === undefined) {
    throw new ConfigError(`--log-level must be debug, info, warn, error, panic or fatal, not '${given}'`);
  }
  const format = flags.text("log-format") || "json";
  if (format !== "json" && format !== "console") {
    throw new ConfigError(`--log-format: unknown log format: ${format}, supported values json, console`);
  }
  const outputs = [...new Set(flags.list("log-outputs"))];
  checkOutputs(outputs);
  return {
    level,
    format,
    outputs: outputs.map((output) => (output === "default" ? "stderr" : output)),
    rotation: flags.bool("enable-log-rotation") ? logRotation(flags, outputs) : undefined,
  };
}

export function auditSettings(flags: FlagReader): AuditSettings | undefined {
  const path = flags.text("audit-log");
  if (path === "") return undefined;
  if ([...STANDARD_OUTPUTS, JOURNAL, "-"].includes(path)) {
    throw new ConfigError(`--audit-log needs the path of a file, not '${path}'`);
  }
  if (flags.list("log-outputs").some((output) => resolve(output) === resolve(path))) {
    throw new ConfigError(`--audit-log and --log-outputs both name ${path}: give each its own file`);
  }
  const rotation = rotationOf(flags);
  const isLimited = rotation.maxBackups > 0 || rotation.maxAgeMs > 0;
  return { path, rotation: isLimited ? rotation : { ...rotation, maxBackups: AUDIT_BACKUPS }, followsDisk: !isLimited };
}

export function logFilesAmong(outputs: readonly string[]): string[] {
  return outputs.filter((output) => !STANDARD_OUTPUTS.includes(output) && output !== JOURNAL);
}

function checkOutputs(outputs: readonly string[]): void {
  if (outputs.length === 0) throw new ConfigError("--log-outputs is empty: name stderr, stdout or a file");
  if (outputs.length === 1) return;
  for (const alone of ["default", JOURNAL]) {
    if (!outputs.includes(alone)) continue;
    throw new ConfigError(`--log-outputs: ${alone} cannot be combined with other outputs (${outputs.join()})`);
  }
}

function logRotation(flags: FlagReader, outputs: readonly string[]): LogRotation {
  if (logFilesAmong(outputs).length !== 1) {
    throw new ConfigError("--log-outputs requires a single file path when --enable-log-rotation is set");
  }
  return rotationOf(flags);
}

/** Parses the JSON that configures the rotation of etcd's logs. */
function rotationOf(flags: FlagReader): LogRotation {
  const given = parseRotation(flags.text("log-rotation-config-json"));
  return {
    maxBytes: (countIn(given, "maxsize") || DEFAULT_MAX_MB) * 2 ** 20,
    maxAgeMs: countIn(given, "maxage") * DAY_MS,
    maxBackups: countIn(given, "maxbackups"),
    isLocalTime: choiceIn(given, "localtime"),
    isCompressed: choiceIn(given, "compress"),
  };
}

/** Returns the settings by their names in lower case, because etcd accepts them in any case. */
function parseRotation(text: string): ReadonlyMap<string, unknown> {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch (error) {
    throw new ConfigError(`improperly formatted log rotation config: ${(error as Error).message}`);
  }
  if (parsed === null || typeof parsed !== "object" || Array.isArray(parsed)) {
    throw new ConfigError(`invalid log rotation config: ${text} is not an object such as {"maxsize": 100}`);
  }
  return new Map(Object.entries(parsed).map(([name, value]) => [name.toLowerCase(), value]));
}

const MAX_COUNT = 1_000_000;

function countIn(given: ReadonlyMap<string, unknown>, name: string): number {
  const value = given.get(name) ?? 0;
  if (typeof value === "number" && Number.isInteger(value) && value >= 0 && value <= MAX_COUNT) return value;
  throw new ConfigError(
    `invalid log rotation config: ${name} must be a whole number from 0 to ${MAX_COUNT}, not ${JSON.stringify(value)}`,
  );
}

function choiceIn(given: ReadonlyMap<string, unknown>, name: string): boolean {
  const value = given.get(name) ?? false;
  if (typeof value === "boolean") return value;
  throw new ConfigError(`invalid log rotation config: ${name} must be true or false, not ${JSON.stringify(value)}`);
}
