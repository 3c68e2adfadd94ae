/** Parses and checks the values of flags. */
import { isIP } from "node:net";
import { originOf, parseAddress } from "../../platform/network/address.ts";
import { parseUrl } from "../../platform/network/is-url.ts";
import { type Flag, flagOf } from "./flags.ts";

export interface PeerSpec {
  readonly name: string;
  readonly urls: readonly string[];
}

export type AutoCompactionConfig =
  | { readonly mode: "off" }
  | { readonly mode: "periodic"; readonly periodMs: number }
  | { readonly mode: "revision"; readonly revisions: number };

/** The limit of Linux. Some versions of Node cut off longer paths. */
const MAX_SOCKET_PATH_BYTES = 107;
const HOUR_MS = 3_600_000;
/** The revision is sampled ten times in this time. */
const MIN_AUTO_COMPACTION_MS = 100;

export class ConfigError extends Error {
  override readonly name = "ConfigError";
  /** 2 for an unknown flag or an invalid value on the command line, else 1, as in etcd. */
  readonly exitCode: 1 | 2;
  constructor(message: string, exitCode: 1 | 2 = 1) {
    super(message);
    this.exitCode = exitCode;
  }
}

/** A value that its flag cannot have. If the value is from the command line, the exit code is 2. */
export class FlagValueError extends ConfigError {
  readonly flag: string;
  readonly value: string;
  readonly why: string;
  constructor(flag: string, value: string, why: string) {
    super(`invalid value "${value}" for flag -${flag}: ${why}`, 2);
    this.flag = flag;
    this.value = value;
    this.why = why;
  }
}

export function parseInteger(flag: Pick<Flag, "name">, value: string, min: number, max: number): number {
  const form = min < 0 ? /^-?\d+$/ : /^\d+$/;
  const number = form.test(value) ? Number(value) : Number.NaN;
  if (Number.isNaN(number)) throw new FlagValueError(flag.name, value, "not a whole number");
  if (number < min || number > max) throw new ConfigError(`--${flag.name} must be from ${min} to ${max}, not ${value}`);
  return number;
}

export function parseBool(flag: Pick<Flag, "name">, value: string): boolean {
  const parsed = boolOf(value);
  if (parsed === undefined) throw new FlagValueError(flag.name, value, "not true or false");
  return parsed;
}

/** Accepts the spellings of Go's strconv.ParseBool. Returns undefined for other text. */
export function boolOf(text: string): boolean | undefined {
  if (["1", "t", "T", "true", "TRUE", "True"].includes(text)) return true;
  if (["0", "f", "F", "false", "FALSE", "False"].includes(text)) return false;
  return undefined;
}

const UNIT_MS: Readonly<Record<string, number>> = { ns: 1e-6, us: 1e-3, µs: 1e-3, ms: 1, s: 1e3, m: 6e4, h: 3.6e6 };

/** Parses Go's notation of durations: 1h30m, 100ms, 1.5s. */
export function parseDurationMs(flag: Pick<Flag, "name">, value: string): number {
  if (value === "0") return 0;
  let total = 0;
  let rest = value;
  do {
    const match = /^(\d+(?:\.\d+)?)(ns|us|µs|ms|s|m|h)/.exec(rest);
    if (match === null) throw new FlagValueError(flag.name, value, "not a duration such as 100ms, 5s or 1h30m");
    total += Number(match[1]) * (UNIT_MS[match[2] as string] as number);
    rest = rest.slice(match[0].length);
  } while (rest !== "");
  return total;
}

/** Parses 268435456, 256MiB, 256Mi or 1.5GB. kB, MB, GB and TB are decimal. A single letter is binary, as for Docker. */
export function parseBytes(flag: Pick<Flag, "name">, value: string): number {
  const [, number, prefix = "", ending] = /^(\d+(?:\.\d+)?) ?(?:([kmgt])(i?b?)|b)?$/.exec(value.toLowerCase()) ?? [];
  const bytes = Math.floor(Number(number) * (ending === "b" ? 1000 : 1024) ** ["", "k", "m", "g", "t"].indexOf(prefix));
  if (!Number.isSafeInteger(bytes)) throw new FlagValueError(flag.name, value, "not a size such as 512MiB or 2GB");
  return bytes;
}

/** A number without a unit is in hours (periodic) or in revisions (revision). */
export function parseAutoCompaction(mode: string, retention: string): AutoCompactionConfig {
  if (mode !== "periodic" && mode !== "revision") {
    throw new ConfigError(`unsupported compaction mode ${mode}: --auto-compaction-mode is periodic or revision`);
  }
  const isBare = /^\d+$/.test(retention);
  if (isBare && !Number.isSafeInteger(Number(retention))) {
    throw new ConfigError(`--auto-compaction-retention ${retention} is too large`);
  }
  if (mode === "revision") {
    if (!isBare) throw new ConfigError(`--auto-compaction-retention counts revisions, so it cannot be ${retention}`);
    return Number(retention) === 0 ? { mode: "off" } : { mode, revisions: Number(retention) };
  }
  const periodMs = isBare
    ? Number(retention) * HOUR_MS
    : parseDurationMs(flagOf("auto-compaction-retention"), retention);
  if (periodMs === 0) return { mode: "off" };
  if (periodMs < MIN_AUTO_COMPACTION_MS) {
    throw new ConfigError(
      `--auto-compaction-retention must be at least ${MIN_AUTO_COMPACTION_MS} ms, not ${retention}`,
    );
  }
  return { mode, periodMs };
}

export function parseUrls(flag: string, value: string): string[] {
  const list = value.split(",").map((url) => url.trim());
  for (const url of list) checkUrl(flag, url);
  return [...new Set(list)];
}

/** Parses --cors. Returns the origins as a browser writes them. */
export function parseOrigins(value: string): readonly string[] {
  if (value === "*") return ["*"];
  return value.split(",").map((item) => {
    const text = item.trim();
    const origin = /^https?:\/\/[^/]+$/i.test(text) ? originOf(text) : undefined;
    if (origin !== undefined) return origin;
    throw new FlagValueError("cors", value, `"${text}" is not an origin such as http://example.com:8080`);
  });
}

function checkUrl(flag: string, text: string): void {
  const address = parseAddress(text);
  if (address?.kind === "unix") return;
  if (address === undefined) {
    const port = /:(\d+)$/.exec(text)?.[1];
    const why = Number(port) > 65_535 ? `${port} is no port number` : "not a URL such as http://127.0.0.1:2379";
    throw new FlagValueError(flag, text, parseUrl(text) ? "URL scheme must be http, https, unix, or unixs" : why);
  }
  if (!/:\d+$/.test(text)) throw new ConfigError(`--${flag}: URL address does not have the form "host:port": ${text}`);
}

export function checkListenUrl(flag: string, text: string): void {
  const address = parseAddress(text);
  if (address?.kind === "unix" && Buffer.byteLength(address.path) > MAX_SOCKET_PATH_BYTES) {
    throw new ConfigError(`--${flag}: the path of a Unix socket has at most ${MAX_SOCKET_PATH_BYTES} bytes: ${text}`);
  }
  if (address?.kind === "tcp" && isIP(address.host) === 0 && address.host !== "localhost") {
    throw new ConfigError(`--${flag}: expected IP in URL for binding (${text}): use an address of this machine`);
  }
}

export function parseInitialCluster(value: string): PeerSpec[] {
  const urls = new Map<string, string[]>();
  const parts = value.split(",");
  for (const part of parts) {
    // Scripts that write `name=url,` for each member leave a comma at the end.
    if (part.trim() === "" && parts.length > 1) continue;
    const [name = "", url = ""] = splitOnce(part.trim(), "=");
    if (name === "" || url === "") {
      throw new ConfigError(`--initial-cluster: '${part}' is not of the form name=http://host:port`);
    }
    checkUrl("initial-cluster", url);
    urls.set(name, [...(urls.get(name) ?? []), url]);
  }
  if (urls.size === 0) throw new ConfigError(`--initial-cluster: '${value}' names no member`);
  return [...urls].map(([name, list]) => ({ name, urls: list.sort() }));
}

export function splitOnce(text: string, separator: string): [string, string | undefined] {
  const at = text.indexOf(separator);
  return at < 0 ? [text, undefined] : [text.slice(0, at), text.slice(at + separator.length)];
}
