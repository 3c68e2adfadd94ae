/** Reads the configuration file: YAML with the names of the flags, and the sections of etcd. */

import type { Scalar } from "yaml";
import { ConfigError } from "./flag-values.ts";
import { flagOf, isOwnFlag } from "./flags.ts";
import { kindOf } from "./known-flags.ts";
import { isMisspelling } from "./misspelling.ts";
import { PREFIX_QUOTA } from "./prefix-quotas.ts";
import { EMPTY, labelOf, type Notes, type Setting, type Settings } from "./settings.ts";
import { type Entry, readYaml, type Value } from "./yaml-entries.ts";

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

/** Other keys without a value are not set. These are kept, because protection.ts reports them. */
const NEEDS_VALUE: ReadonlySet<string> = new Set(["root-password-file", "archive-recipient"]);

/** Throws ConfigError. */
export function readConfigFile(file: string, readFile: (path: string) => string, notes: Notes): Settings {
  const [first, ...others] = parse(file, readFile);
  if (first === undefined || !("entries" in first)) {
    throw new ConfigError(`--config-file ${file} must hold a map of flag names to values`);
  }
  const reader = new FileReader(file, notes);
  reader.readSection(SECTIONS, first.entries, []);
  for (const value of others.filter((other) => !isEmpty(other))) {
    notes.warnings.push(`the text after --- in ${file} is ignored: only the first document counts`);
    reader.ignore(value, [], "it comes after ---");
  }
  return reader.settings;
}

function parse(file: string, readFile: (path: string) => string): Value[] {
  try {
    return readYaml(readFile(file));
  } catch (cause) {
    throw new ConfigError(`cannot read --config-file ${file}: ${cause instanceof Error ? cause.message : cause}`);
  }
}

/** A `path` lists the keys that lead to a value. */
class FileReader {
  readonly settings = new Map<string, Setting>();
  readonly #file: string;
  readonly #notes: Notes;
  /** The flags that a section has set. */
  readonly #inSections = new Set<string>();

  constructor(file: string, notes: Notes) {
    this.#file = file;
    this.#notes = notes;
  }

  readSection(section: Section, entries: readonly Entry[], parents: readonly string[]): void {
    const isTop = parents.length === 0;
    for (const { key, value, replacedBy } of inOrderOfEffect(entries)) {
      const path = [...parents, key];
      const name = key.toLowerCase();
      const target = Object.hasOwn(section, name) ? section[name] : isTop ? flagNamed(name) : undefined;
      if (replacedBy !== undefined && target !== PREFIX_QUOTA) {
        this.#notes.warnings.push(`${this.#labelOf(path)} is replaced by ${replacedBy}`);
        this.ignore(value, path, `${replacedBy} replaces it`);
      } else if (target === undefined) {
        this.#ignoreUnknown(parents, key, value);
      } else if (typeof target === "string") this.#set(target, value, path);
      else if ("entries" in value) this.readSection(target, value.entries, path);
      else if (!isEmpty(value)) throw new ConfigError(`invalid ${this.#labelOf(path)}`);
    }
  }

  #ignoreUnknown(parents: readonly string[], key: string, value: Value): void {
    // YAML reads `{a:b}` and `{a=b}` as a key without a value. The second part may be a secret.
    const [, name = key, attached] = /^(.+?)[:=](.+)$/.exec(key) ?? [];
    const path = [...parents, name];
    const label = this.#labelOf(path);
    if (isMisspelling(name, PREFIX_QUOTA))
      throw new ConfigError(`unknown key ${label}: write ${PREFIX_QUOTA}, without indentation`);
    if (parents.length === 0 || attached || !isEmpty(value))
      this.#notes.warnings.push(`unknown key ${label} is ignored`);
    if (attached) this.#notes.ignored.push({ path, value: attached, label, why: "a colon and a space must follow it" });
    else this.ignore(value, path, "it is misspelt or misplaced");
  }

  ignore(value: Value, path: readonly string[], why: string): void {
    if ("entries" in value) for (const entry of value.entries) this.ignore(entry.value, [...path, entry.key], why);
    else this.#notes.ignored.push({ path, value: value.scalars.join(), label: this.#labelOf(path), why });
  }

  #set(name: string, given: Value, path: readonly string[]): void {
    const source = this.#labelOf(path);
    if (isEmpty(given) && !NEEDS_VALUE.has(name)) {
      this.#notes.ignored.push({ path, value: "", label: source, why: EMPTY });
      return;
    }
    if ("entries" in given) {
      const form = isOwnFlag(name) ? `. It takes a text or a list: ${flagOf(name).help}` : "";
      throw new ConfigError(`invalid value for ${source}: it cannot be a map${form}`);
    }
    const value = given.scalars.map((scalar) => textOf(name, scalar)).join();
    if (path.length > 1) this.#inSections.add(name);
    // etcd reads only the section, so a key outside of it must not turn the check of certificates off.
    else if (this.#inSections.has(name) && name.endsWith("cert-auth") && value === "false") return;
    const former = this.settings.get(name);
    if (former !== undefined && name === PREFIX_QUOTA) {
      this.settings.set(name, { ...former, value: `${former.value},${value}` });
      return;
    }
    if (former !== undefined) {
      this.#notes.ignored.push({
        path: [name],
        value: former.value,
        label: labelOf(former),
        why: `${source} replaces it`,
      });
    }
    this.settings.set(name, { value, name, source });
  }

  #labelOf(path: readonly string[]): string {
    return `${path.toReversed().join(" of ")} in ${this.#file}`;
  }
}

function flagNamed(key: string): string | undefined {
  const flag = OTHER_KEYS.get(key) ?? key;
  return kindOf(flag) === undefined ? undefined : flag;
}

/** etcd ignores the case of keys, and applies the spellings of a key in the order of their bytes. So lower case wins. */
function inOrderOfEffect(entries: readonly Entry[]): Entry[] {
  const isLower = ({ key }: Entry): boolean => key === key.toLowerCase();
  const mixed = entries.filter((entry) => !isLower(entry)).sort((a, b) => (a.key < b.key ? -1 : 1));
  return [...mixed, ...entries.filter(isLower)];
}

function isEmpty(value: Value): boolean {
  return "entries" in value ? value.entries.length === 0 : value.scalars.join() === "";
}

/**
 * The value as it would be written on the command line. As in etcd, an integer can be written as 8e9 or 8_000, and a boolean can be
 * yes, no, on or off. A number counts nanoseconds for the durations of etcd. Other durations need a unit.
 */
function textOf(name: string, { source, value }: Scalar): string {
  const kind = kindOf(name);
  const text = source ?? String(value);
  const number = /^\d+(_\d+)+$/.test(text) ? Number(text.replaceAll("_", "")) : value;
  if (kind === "durationMs" && typeof number === "number" && !isOwnFlag(name)) return `${number}ns`;
  if (kind === "int" && Number.isSafeInteger(number)) return String(number);
  if (kind !== "bool") return text;
  if (/^(y|yes|on)$/i.test(text)) return "true";
  return /^(n|no|off|false)$/i.test(text) ? "false" : text;
}
