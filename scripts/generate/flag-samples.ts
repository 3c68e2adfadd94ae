/** Settings for the comparison of flags with etcd: each flag with a real value, its default and an empty value. */
import { SECTIONS, type Section } from "../../src/server/config/config-file.ts";
import { flagsByName } from "../../src/server/config/flags.ts";
import { kindOf, knownNames } from "../../src/server/config/known-flags.ts";
import { flagsOfGates, renamedFlags } from "../../src/server/config/old-flags.ts";
import { otherFlagsByName } from "../../src/server/config/other-flags.ts";

export type Spelling = "flag" | "word" | "variable" | "key";

/** One flag with one value. It is written as --flag=value, -flag value, ETCD_FLAG=value or in the configuration file. */
export interface Sample {
  readonly flag: string;
  readonly spelling: Spelling;
  readonly value: string;
}

/** A valid value that is not the default. Others follow from the kind of the flag. */
const REAL: Readonly<Record<string, string>> = {
  name: "n2",
  logger: "zap",
  "max-concurrent-streams": "1000",
  "data-dir": "other.etcd",
  "wal-dir": "wal",
  "initial-cluster": "default=http://localhost:2380",
  "initial-cluster-state": "existing",
  "initial-cluster-token": "t2",
  "heartbeat-interval": "150",
  "self-signed-cert-validity": "2",
  "tls-min-version": "TLS1.3",
  "tls-max-version": "TLS1.3",
  "cipher-suites": "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
  "auth-token": "jwt,sign-method=RS256,priv-key=a.pem,pub-key=b.pem",
  "auto-compaction-mode": "revision",
  "log-level": "debug",
  "log-outputs": "stdout",
  "log-format": "console",
  "log-rotation-config-json": '{"maxsize": 50}',
  metrics: "extensive",
  cors: "http://example.com:80",
  "host-whitelist": "example.com",
  "feature-gates": "InitialCorruptCheck=true",
  "auto-compaction-retention": "2",
  "backend-bbolt-freelist-type": "array",
  "v2-deprecation": "gone",
  "discovery-fallback": "exit",
  proxy: "readonly",
  "experimental-enable-v2v3": "/v2",
  "discovery-endpoints": "http://127.0.0.1:2379",
};

/** Settings that a flag needs beside it. */
const COMPANIONS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "listen-client-urls": { "advertise-client-urls": "http://localhost:2379" },
  "cert-file": { "key-file": "key.pem" },
  "key-file": { "cert-file": "cert.pem" },
  "client-cert-file": { "client-key-file": "key.pem" },
  "client-key-file": { "client-cert-file": "cert.pem" },
  "peer-cert-file": { "peer-key-file": "key.pem" },
  "peer-key-file": { "peer-cert-file": "cert.pem" },
  "peer-client-cert-file": { "peer-client-key-file": "key.pem" },
  "peer-client-key-file": { "peer-client-cert-file": "cert.pem" },
  "discovery-token": { "discovery-endpoints": "http://127.0.0.1:2379" },
  "discovery-endpoints": { "discovery-token": "t" },
  "experimental-enable-lease-checkpoint-persist": { "experimental-enable-lease-checkpoint": "true" },
};

/** Flags that do not set anything, or that only Quorate has. */
const LEFT_OUT: ReadonlySet<string> = new Set([
  "config-file",
  "heal",
  "memory-limit",
  "prefix-quota",
  "audit-log",
  "archive",
  "archive-interval",
  "archive-retention",
  "archive-recipient",
  "archive-restore",
  "archive-read-only",
  "archive-identity-file",
  "join",
  "join-token-file",
  "root-password-file",
  "cluster-size",
  "replica",
  "standby",
  "leader-priority",
  "stop-wait",
  "scrub-interval",
  "etcd-version",
  "wal-segment-bytes",
  "adopt-etcd",
  "auto-disarm-nospace",
  "auto-compaction-before-quota",
  "client-cert-allowed-cn",
]);

/** Configuration files have lists for these flags. */
const LISTS = /^(cipher-suites|log-outputs|.*-cert-allowed-(cn|hostname)|discovery-endpoints)$/;

export function samples(): Sample[] {
  return knownNames
    .filter((flag) => !LEFT_OUT.has(flag))
    .flatMap((flag) => {
      const values = new Set([realValueOf(flag), defaultOf(flag), ""]);
      return [...values].flatMap((value): Sample[] => {
        const spellings: Spelling[] =
          value === realValueOf(flag) ? ["flag", "word", "variable", "key"] : ["flag", "key"];
        return spellings.map((spelling) => ({ flag, spelling, value }));
      });
    });
}

function defaultOf(flag: string): string {
  const name = renamedFlags.get(flag) ?? flag;
  if (flagsOfGates.has(flag)) return flag.endsWith("with-shared-buffer") ? "true" : "false";
  return (flagsByName.get(name) ?? otherFlagsByName.get(name))?.fallback ?? "";
}

function realValueOf(flag: string): string {
  const known = REAL[flag];
  if (known !== undefined) return known;
  switch (kindOf(flag)) {
    case "bool":
      return defaultOf(flag) === "true" ? "false" : "true";
    case "int":
      return String(Number(defaultOf(flag)) + 1);
    case "durationMs":
      return "7s";
    case "urls":
      return "http://127.0.0.1:2390";
    default:
      return "x";
  }
}

export interface Start {
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** The content of config.yml. */
  readonly file: string | undefined;
}

/** Returns the command line, environment and configuration file for a sample. */
export function startOf({ flag, spelling, value }: Sample): Start {
  const companions = value === "" || value === "false" ? [] : Object.entries(COMPANIONS[flag] ?? {});
  const words = companions.map(([name, text]) => `--${name}=${text}`);
  switch (spelling) {
    case "flag":
      return { argv: [...words, `--${flag}=${value}`], env: {}, file: undefined };
    case "word": {
      const isAlone = value === "true" || kindOf(flag) === "anything";
      const word = kindOf(flag) === "bool" && !isAlone ? [`-${flag}=${value}`] : [`-${flag}`, value];
      return { argv: [...words, ...(isAlone ? [`-${flag}`] : word)], env: {}, file: undefined };
    }
    case "variable":
      return { argv: words, env: { [`ETCD_${flag.toUpperCase().replaceAll("-", "_")}`]: value }, file: undefined };
    case "key":
      return { argv: ["--config-file=config.yml"], env: {}, file: fileOf([...companions, [flag, value]]) };
  }
}

function fileOf(settings: readonly (readonly [flag: string, value: string])[]): string {
  const root: Record<string, unknown> = {};
  for (const [flag, value] of settings) {
    const path = pathOf(flag, SECTIONS) ?? [flag];
    let map = root;
    for (const section of path.slice(0, -1)) {
      map[section] ??= {};
      map = map[section] as Record<string, unknown>;
    }
    map[path.at(-1) as string] = valueInFile(flag, value);
  }
  return `${JSON.stringify(root, undefined, 2)}\n`;
}

/** Returns the sections of the flag's key, and the key. Undefined if it is in none of them. */
function pathOf(flag: string, sections: Section): string[] | undefined {
  for (const [key, entry] of Object.entries(sections)) {
    if (entry === flag) return [key];
    const rest = typeof entry === "object" ? pathOf(flag, entry) : undefined;
    if (rest !== undefined) return [key, ...rest];
  }
  return undefined;
}

function valueInFile(flag: string, value: string): unknown {
  if (value === "") return null;
  if (LISTS.test(flag)) return value.split(",");
  switch (kindOf(flag)) {
    case "bool":
      return value === "true";
    case "int":
      return Number(value);
    case "durationMs":
      return nanoseconds(value);
    default:
      return value;
  }
}

function nanoseconds(duration: string): number {
  const [, number, unit] = /^(\d+)(ms|s|m|h)$/.exec(duration) ?? [];
  const factors: Readonly<Record<string, number>> = { ms: 1e6, s: 1e9, m: 6e10, h: 3.6e12 };
  return Number(number ?? 0) * (factors[unit ?? ""] ?? 0);
}
