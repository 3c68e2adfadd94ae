/** Reads a JSON export, or the output of `etcdctl get -w json`. Their keys and values are in base64. */
import { jsonMistake } from "../keys/json-lines.ts";
import { bytesOf, visible } from "../terminal/text.ts";
import { isBase64, markedWordsIn } from "./base64-words.ts";
import type { Entry, ImportFile } from "./file-content.ts";

const FIELDS = new Set(["key", "value", "lease", "version", "create_revision", "mod_revision"]);

/** No flat map has such a field, because it has only text as values. */
export const isJsonExport = (text: string): boolean =>
  /^\s*\{/.test(text) && /"kvs"\s*:\s*\[|"header"\s*:\s*\{\s*(?:\}|"(?:cluster_id|revision)")/.test(text);

export function readJsonExport(text: string): ImportFile {
  const lines = linesIn(text);
  const { kvs, count, more }: Record<string, unknown> = JSON.parse(text);
  const rows: unknown = kvs ?? [];
  if (!Array.isArray(rows))
    throw new Error(`"kvs" (line ${lines.fields.get("kvs")}) is no list. Use the output of \`quorate dump\`.`);
  const marked = markedWordsIn(text);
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
    const origin = row["mod_revision"] === undefined ? "typed" : "exported";
    const isMarked = marked.has(value) || marked.has(key);
    return { key: name, value, line, wasLeased: Number(lease) !== 0, origin: isMarked ? undefined : origin };
  });
  const sign = Number(count) > rows.length ? "count" : String(more) === "true" ? "more" : undefined;
  const total = sign === "count" ? `the ${Number(count)}` : "the";
  return {
    entries,
    isRelative: false,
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

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value);
