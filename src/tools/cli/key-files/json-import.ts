/** Reads a JSON export, or the output of `etcdctl get -w json`. Their keys and values are in base64. */
import { jsonMistake } from "../keys/json-lines.ts";
import { bytesOf, visible } from "../terminal/text.ts";
import { isBase64, markedWordsIn } from "./base64-words.ts";
import { type Entry, type ImportFile, invalidJson, QuotingError } from "./file-content.ts";

const FIELDS = new Set(["key", "value", "lease", "version", "create_revision", "mod_revision"]);
const OTHER_PREFIX = "To copy keys to another prefix, use a file in YAML.";

/** No flat map has such a field, because it has only text as values. */
export const isJsonExport = (text: string): boolean =>
  /^\s*\{/.test(text) && /"kvs"\s*:\s*\[|"header"\s*:\s*\{\s*(?:\}|"(?:cluster_id|revision)")/.test(text);

export function readJsonExport(text: string, prefix: string): ImportFile {
  const lines = linesIn(text);
  const { kvs, count, more, prefix: recorded }: Record<string, unknown> = JSON.parse(text);
  // The output of etcdctl and the dumps of Quorate 0.7 and earlier have no prefix.
  if (recorded !== undefined) checkPrefix(recorded, lines.fields.get("prefix") as number, prefix);
  const rows: unknown = kvs ?? [];
  if (!Array.isArray(rows))
    throw new Error(`"kvs" (line ${lines.fields.get("kvs")}) is no list. Use the output of \`quorate dump -w json\`.`);
  const marked = markedWordsIn(text);
  const places = new Map<string, number>();
  const entries = rows.map((row: unknown, at): Entry => {
    const line = lines.entries[at] as number;
    const wrong = (what: string): Error => new Error(`Entry ${at + 1} of "kvs" (line ${line}) ${what}.`);
    const notBase64 = (field: string, typed: unknown): Error => {
      const what = `has a ${field} that is not in base64`;
      return new QuotingError(wrong(what + adviceFor(typed)).message, wrong(what).message);
    };
    if (!isObject(row)) throw wrong("is no object");
    const unknown = Object.keys(row).find((name) => !FIELDS.has(name));
    if (unknown !== undefined) throw wrong(`has the unknown field ${nameText(unknown)}`);
    const { key, value = "", lease = 0 } = row;
    if (key === undefined || key === "") throw wrong("has no key");
    if (!isBase64(key)) throw notBase64("key", key);
    if (!isBase64(value)) throw notBase64("value", value);
    if (Number.isNaN(Number(lease))) throw wrong("has a lease that is no number");
    const name = atob(key);
    const first = places.get(name);
    if (first !== undefined) throw wrong(`has the same key as entry ${first + 1} (line ${lines.entries[first]})`);
    places.set(name, at);
    const origin = row["mod_revision"] === undefined ? "typed" : "exported";
    const isMarked = marked.has(value) || marked.has(key);
    return { key: name, value, line, wasLeased: Number(lease) !== 0, origin: isMarked ? undefined : origin };
  });
  const outside = entries.find(({ key }) => !key.startsWith(prefix));
  if (outside !== undefined) {
    throw new Error(
      `The key "${visible(outside.key)}" in line ${outside.line} does not begin with "${visible(prefix)}". ${OTHER_PREFIX}`,
    );
  }
  const sign = Number(count) > rows.length ? "count" : String(more) === "true" ? "more" : undefined;
  const total = sign === "count" ? `the ${Number(count)}` : "the";
  return {
    entries,
    incomplete:
      sign && `The file has only ${rows.length} of ${total} keys, says "${sign}" in line ${lines.fields.get(sign)}.`,
    lacksValues: rows.every((row) => row.value === undefined),
  };
}

function checkPrefix(recorded: unknown, line: number, prefix: string): void {
  if (!isBase64(recorded)) throw new Error(`"prefix" (line ${line}) is not in base64. ${OTHER_PREFIX}`);
  if (atob(recorded) === prefix) return;
  throw new Error(
    `The file is an export of the prefix "${visible(atob(recorded))}", not of "${visible(prefix)}". ${OTHER_PREFIX}`,
  );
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
  if (mistake !== undefined) throw invalidJson(mistake);
  return { fields, entries };
}

const nameText = (name: string): string => `"${visible(bytesOf(name), 40)}"`;

function adviceFor(typed: unknown): string {
  const bytes = typeof typed === "string" || typeof typed === "number" ? bytesOf(String(typed)) : undefined;
  return bytes === undefined || bytes.length > 64 ? "" : `. For the text ${visible(bytes)}, write "${btoa(bytes)}"`;
}

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value);
