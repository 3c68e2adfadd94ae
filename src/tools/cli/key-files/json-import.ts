/** Reads a JSON export, or the output of `etcdctl get -w json`. Their keys and values are in base64. */
import { jsonMistake } from "../keys/json-lines.ts";
import { bytesOf, visible } from "../terminal/text.ts";
import { isBase64, markedWordsIn } from "./base64-words.ts";
import { type Entry, type ImportFile, invalidJson, type OnProgress, QuotingError } from "./file-content.ts";

const FIELDS = new Set(["key", "value", "lease", "version", "create_revision", "mod_revision"]);
const OTHER_PREFIX = "To copy keys to another prefix, use a file in YAML.";

/** `JSON.parse` needs up to this many bytes for a character, in a list of empty objects. */
const PARSED_BYTES = 22;

/** Where a value is in the text. */
interface Place {
  readonly line: number;
  readonly start: number;
  end: number;
}

/** No flat map has such a field, because it has only text as values. */
export const isJsonExport = (text: string): boolean =>
  /^\s*\{/.test(text) && /"kvs"\s*:\s*\[|"header"\s*:\s*\{\s*(?:\}|"(?:cluster_id|revision)")/.test(text);

/** Parses one entry at a time, because the objects of a whole file need several times its size. */
export function readJsonExport(text: string, prefix: string, onProgress?: OnProgress): ImportFile {
  let heapBytes = 0;
  const { fields, rows } = placesIn(text, onProgress);
  const parse = ({ start, end }: Place): unknown => {
    const source = text.slice(start, end);
    const parsedBytes = (/[[{]/.test(source.slice(1)) ? PARSED_BYTES : 1) * source.length;
    onProgress?.({ done: start, keys: rows.length, heapBytes: heapBytes + parsedBytes });
    return JSON.parse(source);
  };
  const [count, more, recorded] = ["count", "more", "prefix"].map((name) => {
    const place = fields.get(name);
    return place && parse(place);
  });
  // The output of etcdctl and the dumps of Quorate 0.7 and earlier have no prefix.
  if (recorded !== undefined) checkPrefix(recorded, fields.get("prefix")?.line as number, prefix);
  const list = fields.get("kvs");
  if (list !== undefined && text[list.start] !== "[" && parse(list) !== null)
    throw new Error(`"kvs" (line ${list.line}) is no list. Use the output of \`quorate dump -w json\`.`);
  const marked = markedWordsIn(text);
  const places = new Map<string, number>();
  let lacksValues = true;
  const entries = rows.map((place, at): Entry => {
    const { line } = place;
    const row = parse(place);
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
    if (first !== undefined) throw wrong(`has the same key as entry ${first + 1} (line ${rows[first]?.line})`);
    places.set(name, at);
    const origin = row["mod_revision"] === undefined ? "typed" : "exported";
    const isMarked = marked.has(value) || marked.has(key);
    if (row["value"] !== undefined) lacksValues = false;
    // A slice of the text takes no memory for its characters. There is none for a value with escapes.
    const source = text.slice(place.start, place.end);
    const valueAt = source.indexOf(value);
    const kept = valueAt < 0 ? value : source.slice(valueAt, valueAt + value.length);
    heapBytes += name.length + (valueAt < 0 ? value.length : 0);
    return { key: name, value: kept, line, wasLeased: Number(lease) !== 0, origin: isMarked ? undefined : origin };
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
      sign && `The file has only ${rows.length} of ${total} keys, says "${sign}" in line ${fields.get(sign)?.line}.`,
    lacksValues,
  };
}

function checkPrefix(recorded: unknown, line: number, prefix: string): void {
  if (!isBase64(recorded)) throw new Error(`"prefix" (line ${line}) is not in base64. ${OTHER_PREFIX}`);
  if (atob(recorded) === prefix) return;
  throw new Error(
    `The file is an export of the prefix "${visible(atob(recorded))}", not of "${visible(prefix)}". ${OTHER_PREFIX}`,
  );
}

/** Finds the file's fields and entries. Refuses a repeated field, of which `JSON.parse` would keep the last. */
function placesIn(text: string, onProgress: OnProgress | undefined) {
  const fields = new Map<string, Place>();
  const rows: Place[] = [];
  const ofRow = new Map<string, Place>();
  const mistake = jsonMistake(text, {
    enter(path, line, start) {
      const name = path.at(-1);
      const depth = path.length;
      if (depth > 1 && path[0] !== "kvs") return;
      if (depth === 2) {
        rows.push({ line, start, end: start });
        onProgress?.({ done: 0, keys: rows.length, heapBytes: 0 });
        ofRow.clear();
      } else if (typeof name === "string" && depth <= 3) {
        const known = depth === 1 ? fields : ofRow;
        if (known.has(name))
          throw new Error(`Line ${line} repeats the field ${nameText(name)}. Remove one of the two.`);
        known.set(name, { line, start, end: start });
      }
    },
    leave(path, end) {
      if (path.length === 1) (fields.get(path[0] as string) as Place).end = end;
      else if (path.length === 2 && path[0] === "kvs") (rows.at(-1) as Place).end = end;
    },
  });
  if (mistake !== undefined) throw invalidJson(mistake);
  return { fields, rows };
}

const nameText = (name: string): string => `"${visible(bytesOf(name), 40)}"`;

function adviceFor(typed: unknown): string {
  const bytes = typeof typed === "string" || typeof typed === "number" ? bytesOf(String(typed)) : undefined;
  return bytes === undefined || bytes.length > 64 ? "" : `. For the text ${visible(bytes)}, write "${btoa(bytes)}"`;
}

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value);
