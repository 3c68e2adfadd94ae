/** Reads an export, or the output of `etcdctl get -w json`. The console's page runs this file too. */
import { jsonMistake } from "../keys/json-lines.ts";
import { bytesOf, visible } from "../terminal/text.ts";

/** The key has one character for each byte. The value is in base64. */
export interface ImportedPair {
  readonly key: string;
  readonly value: string;
}

export interface Entry extends ImportedPair {
  readonly line: number;
  /** The key had a lease when it was exported. */
  readonly wasLeased: boolean;
  /** Exports have revisions, so an entry without one was probably typed. */
  readonly isTyped: boolean;
}

export interface ImportFile {
  readonly entries: readonly Entry[];
  /** Set if the file says that it has only a part of the keys. */
  readonly incomplete: string | undefined;
  /** No entry has the field "value", as after `get --keys-only`. */
  readonly lacksValues: boolean;
}

/** Browsers and Node cannot have much longer strings. */
export const LARGEST_FILE_BYTES = 500_000_000;

const EXPECTED = "Use the output of `quorate dump` or `etcdctl get -w json`, or a JSON export of the console.";
const FIELDS = new Set(["key", "value", "lease", "version", "create_revision", "mod_revision"]);

/** Throws an error that names the first mistake and its line. */
export function readImportFile(bytes: Uint8Array): ImportFile {
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes);
  if (text.trim() === "") throw new Error("The file is empty.");
  const lines = linesIn(text);
  const file: unknown = JSON.parse(text);
  if (!isObject(file)) throw new Error(`The file is no JSON object. ${EXPECTED}`);
  const { header, kvs, count, more } = file;
  if (kvs === undefined && !isObject(header)) throw new Error(`The file has no list "kvs". ${EXPECTED}`);
  const rows: unknown = kvs ?? [];
  if (!Array.isArray(rows)) throw new Error(`"kvs" (line ${lines.fields.get("kvs")}) is no list. ${EXPECTED}`);
  if (rows.length === 0) throw new Error("The file contains no keys.");
  const places = new Map<string, number>();
  const entries = rows.map((row: unknown, at): Entry => {
    const line = lines.entries[at] as number;
    const wrong = (what: string): Error => new Error(`Entry ${at + 1} of "kvs" (line ${line}) ${what}.`);
    if (!isObject(row)) throw wrong("is no object");
    const unknown = Object.keys(row).find((name) => !FIELDS.has(name));
    if (unknown !== undefined) throw wrong(`has the unknown field ${nameText(unknown)}`);
    const { key, value = "", lease = 0 } = row;
    if (key === undefined || key === "") throw wrong("has no key");
    if (!isBase64(key)) throw wrong(`has a key that is not in base64${adviceFor(key)}`);
    if (!isBase64(value)) throw wrong(`has a value that is not in base64${adviceFor(value)}`);
    if (Number.isNaN(Number(lease))) throw wrong("has a lease that is no number");
    const name = atob(key);
    const first = places.get(name);
    if (first !== undefined) throw wrong(`has the same key as entry ${first + 1} (line ${lines.entries[first]})`);
    places.set(name, at);
    return { key: name, value, line, wasLeased: Number(lease) !== 0, isTyped: row["mod_revision"] === undefined };
  });
  const sign = Number(count) > rows.length ? "count" : String(more) === "true" ? "more" : undefined;
  const total = sign === "count" ? `the ${Number(count)}` : "the";
  return {
    entries,
    incomplete:
      sign && `The file has only ${rows.length} of ${total} keys, says "${sign}" in line ${lines.fields.get(sign)}.`,
    lacksValues: rows.every((row) => row.value === undefined),
  };
}

/** Returns the lines of the file's fields and entries. Refuses a repeated field, of which `JSON.parse` would keep the last. */
function linesIn(text: string) {
  const fields = new Map<string, number>();
  const entries: number[] = [];
  const ofEntry = new Map<string, number>();
  const mistake = jsonMistake(text, (path, line) => {
    const name = path.at(-1);
    const depth = path.length;
    if (depth > 1 && path[0] !== "kvs") return;
    if (depth === 2) {
      entries.push(line);
      ofEntry.clear();
    } else if (typeof name === "string" && depth <= 3) {
      const known = depth === 1 ? fields : ofEntry;
      if (known.has(name)) throw new Error(`Line ${line} repeats the field ${nameText(name)}. Remove one of the two.`);
      known.set(name, line);
    }
  });
  if (mistake !== undefined) throw new Error(`The file is not valid JSON: ${mistake}.`);
  return { fields, entries };
}

const nameText = (name: string): string => `"${visible(bytesOf(name), 40)}"`;

function adviceFor(typed: unknown): string {
  const bytes = typeof typed === "string" || typeof typed === "number" ? bytesOf(String(typed)) : undefined;
  return bytes === undefined || bytes.length > 64 ? "" : `. For the text ${visible(bytes)}, write "${btoa(bytes)}"`;
}

/** PowerShell writes the output of a program in UTF-16. */
function encodingOf([first, second]: Uint8Array): string {
  if ((first === 0xff && second === 0xfe) || second === 0) return "utf-16le";
  return (first === 0xfe && second === 0xff) || first === 0 ? "utf-16be" : "utf-8";
}

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value);

const isBase64 = (value: unknown): value is string =>
  typeof value === "string" && value.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(value);
