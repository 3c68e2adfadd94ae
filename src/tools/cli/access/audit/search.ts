/** Finds lines in the audit logs of several members. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { PassThrough, pipeline } from "node:stream";
import { createGunzip } from "node:zlib";
import * as v from "valibot";
import { keyOfText, keyText } from "../../../../api/key-text.ts";
import { DROPPED_LINES } from "../../../../platform/logging/audit-line.ts";
import { backupsOf } from "../../../../platform/logging/log-rotation.ts";
import { hostOf } from "../../../../platform/network/address.ts";
import { messageOf } from "../../failure.ts";

const text = v.optional(v.string());
const keys = v.optional(v.array(v.string()));
const more = v.optional(v.object({ count: v.number(), first: v.string(), last: v.string() }));
const storedLine = v.object({
  ...{ time: v.string(), member: v.string(), operation: v.string() },
  ...{ user: text, address: text, via: text, outcome: text, error: text, lease: text, id: text },
  ...{ put: keys, deleted: keys, keys, morePut: more, moreDeleted: more },
  ranges: v.optional(v.array(v.tuple([v.string(), v.string()]))),
  details: v.optional(v.record(v.string(), v.unknown())),
  revision: v.optional(v.number()),
  lines: v.optional(v.number()),
  repeats: v.optional(v.number()),
  since: text,
});
export type StoredLine = v.InferOutput<typeof storedLine>;

export interface AuditQuery {
  /** With one character per byte. The empty prefix also matches lines without keys. */
  readonly key: string;
  readonly isPrefix: boolean;
  readonly onlyDeleted: boolean;
  readonly onlyDenied: boolean;
  readonly client: string | undefined;
  /** In the format of the lines. */
  readonly since: string;
  readonly limit: number;
}

export interface Findings {
  /** The latest ones, in the order of time. */
  readonly lines: readonly StoredLine[];
  readonly hasEarlier: boolean;
  readonly dropped: number;
  readonly unreadable: number;
  /** The time of the first line of any file. */
  readonly beginsAt: string | undefined;
}

/** Also reads the rotated files of each path. Rejects if a file cannot be read. */
export async function search(paths: readonly string[], question: AuditQuery): Promise<Findings> {
  /** The lines of several members about one deletion or membership change have the same key. */
  let found = new Map<unknown, StoredLine>();
  let [hasEarlier, dropped, unreadable] = [false, 0, 0];
  let beginsAt: string | undefined;
  const trim = (): void => {
    hasEarlier ||= found.size > question.limit;
    found = new Map([...found].sort(([, a], [, b]) => compareLines(a, b)).slice(-question.limit));
  };
  const mayMatch = quickFilter(question);
  for (const path of await filesOf(paths)) {
    let isFirst = true;
    await eachLine(path, (json) => {
      if (json === "" || (!isFirst && !mayMatch(json))) return;
      const line = parsed(json);
      if (line === undefined) unreadable++;
      else {
        isFirst = false;
        if (beginsAt === undefined || line.time < beginsAt) beginsAt = line.time;
        if (Date.parse(line.time) < Date.parse(question.since)) return;
        if (line.operation === DROPPED_LINES) dropped += line.lines ?? 0;
        else if (matches(line, question)) {
          const id = line.id === undefined ? line : `${line.id} ${line.revision}`;
          if (isBetter(line, found.get(id))) found.set(id, line);
          if (found.size > 2 * question.limit) trim();
        }
      }
    });
  }
  trim();
  return { lines: [...found.values()], hasEarlier, dropped, unreadable, beginsAt };
}

const compareLines = (a: StoredLine, b: StoredLine): number =>
  a.time === b.time ? (a.revision ?? 0) - (b.revision ?? 0) : a.time < b.time ? -1 : 1;

/** Only the member that has received a request knows its client. The others may apply it much later. */
const isBetter = (line: StoredLine, known: StoredLine | undefined): boolean =>
  known === undefined || (known.via !== undefined && (line.via === undefined || line.time < known.time));

async function filesOf(paths: readonly string[]): Promise<string[]> {
  const files = new Set<string>();
  for (const path of paths.map((given) => resolve(given))) {
    if ((await stat(path)).isDirectory()) throw new Error(`${path} is a directory: name the audit logs in it`);
    for (const backup of await backupsOf(path)) files.add(backup.path);
    files.add(path);
  }
  // While both exist, the compressed file is incomplete.
  return [...files].filter((path) => !(path.endsWith(".gz") && files.has(path.slice(0, -3))));
}

async function eachLine(path: string, visit: (line: string) => void): Promise<void> {
  // An error of either stream ends the loop below.
  const input = pipeline(
    createReadStream(path),
    path.endsWith(".gz") ? createGunzip() : new PassThrough(),
    () => undefined,
  );
  try {
    for await (const line of createInterface({ input })) visit(line);
  } catch (error) {
    throw new Error(`cannot read ${path}: ${messageOf(error)}`);
  }
}

/** Most lines of a gigabyte need not be parsed. */
function quickFilter({ key, onlyDeleted, onlyDenied }: AuditQuery): (json: string) => boolean {
  const [start = ""] = /^[ !#-[\]-~]*/.exec(keyText(key)) ?? [];
  const needed = onlyDeleted ? '"deleted"' : onlyDenied ? '"denied"' : "";
  return (json) =>
    (json.includes(needed) && (json.includes(start) || /"(ranges|morePut|moreDeleted)"/.test(json))) ||
    json.includes(DROPPED_LINES) ||
    !json.endsWith("}");
}

function parsed(json: string): StoredLine | undefined {
  try {
    const line: unknown = JSON.parse(json);
    return v.is(storedLine, line) ? line : undefined;
  } catch {
    return undefined;
  }
}

export const isAskedKey = (text: string, { key, isPrefix }: AuditQuery): boolean =>
  isPrefix ? keyOfText(text).startsWith(key) : keyOfText(text) === key;

const beginsInTime = (first: string, question: AuditQuery): boolean =>
  keyOfText(first) <= question.key || isAskedKey(first, question);

export const mayHaveAskedKey = (keys: StoredLine["morePut"], question: AuditQuery): boolean =>
  keys !== undefined && beginsInTime(keys.first, question) && question.key <= keyOfText(keys.last);

function matches(line: StoredLine, question: AuditQuery): boolean {
  const { key, onlyDeleted, onlyDenied, client } = question;
  const { user, address = "" } = line;
  if ((onlyDenied && line.outcome !== "denied") || (onlyDeleted && line.deleted === undefined)) return false;
  if (client !== undefined && ![user, address, hostOf(address)].includes(client)) return false;
  if (key === "") return true;
  const isAsked = (text: string): boolean => isAskedKey(text, question);
  if (line.deleted?.some(isAsked) || mayHaveAskedKey(line.moreDeleted, question)) return true;
  if (onlyDeleted) return false;
  if (line.put?.some(isAsked) || line.keys?.some(isAsked) || mayHaveAskedKey(line.morePut, question)) return true;
  return (line.ranges ?? []).some(
    ([first, end]) => beginsInTime(first, question) && (end === "\\x00" || key < keyOfText(end)),
  );
}
