/** Reads the configuration file: YAML with the names of the flags, and the sections of etcd. */
import { type Document, isAlias, isMap, isScalar, isSeq, parseDocument, type YAMLMap } from "yaml";
import { ConfigError } from "./flag-values.ts";
import { kindOf } from "./known-flags.ts";
import type { Setting, Settings } from "./settings.ts";

/** The flag for each key of a section, or a section within it. */
export interface Section {
  readonly [key: string]: string | Section;
}

export const SECTIONS: Section = {
  "client-transport-security": {
    "cert-file": "cert-file",
    "key-file": "key-file",
    "client-cert-file": "client-cert-file",
    "client-key-file": "client-key-file",
    "client-cert-auth": "client-cert-auth",
    "trusted-ca-file": "trusted-ca-file",
    "auto-tls": "auto-tls",
    "allowed-cn": "client-cert-allowed-cn",
    "allowed-hostname": "client-cert-allowed-hostname",
    // etcd ignores these two here, and lets clients in whose certificates are revoked.
    "crl-file": "client-crl-file",
    "client-crl-file": "client-crl-file",
  },
  "peer-transport-security": {
    "cert-file": "peer-cert-file",
    "key-file": "peer-key-file",
    "client-cert-file": "peer-client-cert-file",
    "client-key-file": "peer-client-key-file",
    "client-cert-auth": "peer-client-cert-auth",
    "trusted-ca-file": "peer-trusted-ca-file",
    "auto-tls": "peer-auto-tls",
    "allowed-cn": "peer-cert-allowed-cn",
    "allowed-hostname": "peer-cert-allowed-hostname",
    "skip-client-san-verification": "peer-skip-client-san-verification",
    "crl-file": "peer-crl-file",
    "peer-crl-file": "peer-crl-file",
  },
  "socket-options": { "reuse-port": "socket-reuse-port", "reuse-address": "socket-reuse-address" },
  "discovery-config": {
    token: "discovery-token",
    client: {
      endpoints: "discovery-endpoints",
      "dial-timeout": "discovery-dial-timeout",
      "request-timeout": "discovery-request-timeout",
      "keepalive-time": "discovery-keepalive-time",
      "keepalive-timeout": "discovery-keepalive-timeout",
      secure: {
        "insecure-transport": "discovery-insecure-transport",
        "insecure-skip-tls-verify": "discovery-insecure-skip-tls-verify",
        cert: "discovery-cert",
        key: "discovery-key",
        cacert: "discovery-cacert",
      },
      auth: { username: "discovery-user", password: "discovery-password" },
    },
  },
};

/** Keys that differ from the name of their flag. */
const OTHER_KEYS: ReadonlyMap<string, string> = new Map([
  ["experimental-snapshot-catch-up-entries", "experimental-snapshot-catchup-entries"],
]);

/** Also ends a line in YAML, but the library does not know it. */
const LONE_RETURN = /\r(?!\n)/g;

/** Throws ConfigError. Keys without a value are not set. */
export function readConfigFile(path: string, readFile: (path: string) => string, warnings: string[]): Settings {
  const settings = new Map<string, Setting>();
  const document = parse(path, readFile);
  if (!isMap(document.contents)) throw new ConfigError(`--config-file ${path} must hold a map of flag names to values`);
  for (const [key, node] of entriesOf(document.contents, document)) {
    const section = entryOf(SECTIONS, key);
    if (typeof section === "object") {
      readSection(section, node, `${key} in ${path}`, { document, settings, warnings });
      continue;
    }
    const flag = OTHER_KEYS.get(key) ?? key;
    if (kindOf(flag) === undefined) warnings.push(`unknown key ${key} in ${path} is ignored`);
    else addTo(settings, flag, node, `${key} in ${path}`);
  }
  return settings;
}

interface Reading {
  readonly document: Document;
  readonly settings: Map<string, Setting>;
  readonly warnings: string[];
}

/** `place` is how messages name the section. */
function readSection(section: Section, map: unknown, place: string, reading: Reading): void {
  if (isEmpty(map)) return;
  if (!isMap(map)) throw new ConfigError(`invalid ${place}`);
  for (const [key, node] of entriesOf(map, reading.document)) {
    const entry = entryOf(section, key);
    if (typeof entry === "object") readSection(entry, node, `${key} of ${place}`, reading);
    else if (entry !== undefined) addTo(reading.settings, entry, node, `${key} of ${place}`);
    else if (!isEmpty(node)) reading.warnings.push(`unknown key ${key} of ${place} is ignored`);
  }
}

function entryOf(section: Section, key: string): string | Section | undefined {
  return Object.hasOwn(section, key) ? section[key] : undefined;
}

function parse(path: string, readFile: (path: string) => string): Document {
  try {
    const document = parseDocument(readFile(path).replace(LONE_RETURN, "\n"));
    if (document.errors[0] !== undefined) throw document.errors[0];
    return document;
  } catch (cause) {
    throw new ConfigError(`cannot read --config-file ${path}: ${cause instanceof Error ? cause.message : cause}`);
  }
}

function entriesOf(map: YAMLMap, document: Document): [key: string, value: unknown][] {
  return map.items.map(({ key, value }) => [
    isScalar(key) ? String(key.value) : String(key),
    isAlias(value) ? value.resolve(document) : value,
  ]);
}

function isEmpty(node: unknown): boolean {
  if (isSeq(node) || isMap(node)) return node.items.length === 0;
  return !isScalar(node) || node.value === null || node.value === "";
}

function addTo(settings: Map<string, Setting>, name: string, node: unknown, source: string): void {
  if (isEmpty(node)) return;
  if (isMap(node)) throw new ConfigError(`invalid value for ${source}: it cannot be a map`);
  const values = isSeq(node) ? node.items : [node];
  settings.set(name, { value: values.map((value) => textOf(name, value)).join(), name, source });
}

/**
 * The value as it would be written on the command line. As in etcd, a number for a duration counts nanoseconds, and a
 * boolean can be yes, no, on or off.
 */
function textOf(name: string, node: unknown): string {
  if (!isScalar(node)) return String(node);
  const kind = kindOf(name);
  if (kind === "durationMs" && typeof node.value === "number") return `${node.value}ns`;
  const text = node.source ?? String(node.value);
  if (kind !== "bool") return text;
  if (/^(y|yes|on)$/i.test(text)) return "true";
  return /^(n|no|off)$/i.test(text) ? "false" : text;
}
