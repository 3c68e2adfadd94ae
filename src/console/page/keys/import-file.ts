/** Reads an export of the console, or the output of `etcdctl get -w json`. */
import { textOf, visible } from "../../text.ts";

/** The key has one character for each byte. The value is in base64. */
export interface ImportedPair {
  readonly key: string;
  readonly value: string;
}

export interface ImportFile {
  readonly pairs: readonly ImportedPair[];
  /** What the user should know before the import. */
  readonly warnings: readonly string[];
}

/** Browsers cannot have much longer strings. */
export const LARGEST_FILE_BYTES = 500_000_000;
/** The default limit of a transaction is 128 operations and 1.5 MiB. */
export const BATCH = { pairs: 128, characters: 700_000 };

const EXPECTED = "Use a JSON export of the console, or the output of `etcdctl get PREFIX --prefix -w json`.";
const FIELDS = new Set(["key", "value", "lease", "version", "create_revision", "mod_revision"]);

/** Throws an error that names the first mistake. */
export function readImportFile(bytes: Uint8Array): ImportFile {
  const { header, kvs, count, more } = parsed(bytes);
  if (kvs === undefined && !isObject(header)) throw new Error(`The file has no list "kvs". ${EXPECTED}`);
  const rows: unknown = kvs ?? [];
  if (!Array.isArray(rows)) throw new Error(`"kvs" is no list. ${EXPECTED}`);
  if (rows.length === 0) throw new Error("The file contains no keys.");
  const places = new Map<string, number>();
  let leases = 0;
  const suspects: string[] = [];
  const pairs = rows.map((row: unknown, at): ImportedPair => {
    const wrong = (what: string): Error => new Error(`Entry ${at + 1} of "kvs" ${what}`);
    if (!isObject(row)) throw wrong("is no object.");
    const unknown = Object.keys(row).find((name) => !FIELDS.has(name));
    if (unknown !== undefined) throw wrong(`has the unknown field ${JSON.stringify(unknown.slice(0, 40))}.`);
    const { key, value = "", lease = 0 } = row;
    if (key === undefined || key === "") throw wrong("has no key.");
    if (!isBase64(key)) throw wrong("has a key that is not in base64.");
    if (!isBase64(value)) throw wrong("has a value that is not in base64.");
    const name = atob(key);
    if (places.has(name)) throw wrong(`has the same key as entry ${places.get(name)}.`);
    places.set(name, at + 1);
    if (Number(lease) !== 0) leases++;
    // Exports have revisions, so an entry without one was probably typed.
    if (row["mod_revision"] === undefined) suspects.push(...[key, value].filter(mayBePlainText));
    return { key: name, value };
  });
  const warnings = [];
  const [suspect] = suspects;
  if (suspect !== undefined) {
    warnings.push(
      `Keys and values are read as base64, so "${suspect}" becomes the bytes ${visible(atob(suspect))}. ` +
        `For the text ${suspect}, write "${btoa(suspect)}".${suspects.length > 1 ? ` The file has ${suspects.length - 1} more like this.` : ""}`,
    );
  }
  if (more === true || (count !== undefined && Number(count) > pairs.length)) {
    warnings.push(`The file has only ${pairs.length} of the ${Number(count) || "more"} keys that were asked for.`);
  }
  if (pairs.every(({ value }) => value === "")) {
    warnings.push("All values in the file are empty. If it was made with --keys-only, do not import it.");
  }
  if (leases > 0) warnings.push(`Keys that had a lease (${leases}) are imported without one, and will not expire.`);
  return { pairs, warnings };
}

export function* batchesOf<Pair extends ImportedPair>(pairs: readonly Pair[]): Generator<readonly Pair[]> {
  let batch: Pair[] = [];
  let characters = 0;
  for (const pair of pairs) {
    // A transaction names each key three times.
    const size = 4 * pair.key.length + pair.value.length;
    if (batch.length === BATCH.pairs || (batch.length > 0 && characters + size > BATCH.characters)) {
      yield batch;
      [batch, characters] = [[], 0];
    }
    batch.push(pair);
    characters += size;
  }
  if (batch.length > 0) yield batch;
}

function parsed(bytes: Uint8Array): Record<string, unknown> {
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes);
  if (text.trim() === "") throw new Error("The file is empty.");
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new Error(`The file is not valid JSON (${(error as Error).message}). ${EXPECTED}`);
  }
  if (!isObject(value)) throw new Error(`The file is no JSON object. ${EXPECTED}`);
  return value;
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

/** Words such as `8080` and `true` are valid base64, but not that of any text. */
const mayBePlainText = (base64: string): boolean =>
  base64.length <= 64 && !base64.endsWith("=") && textOf(atob(base64)) === undefined;
