/** The fields of audit lines. Only the fields that are named here are copied from a request, so no secret gets into a line. */
import type { TxnRequest } from "../../../../proto/generated/etcdserverpb.ts";
import type { KeyEvent } from "../../../../storage/mvcc/mvcc.ts";
import { keyText, nameText } from "../../../api/key-text.ts";
import type { AuditCall, AuditLine, MoreKeys } from "../../../platform/logging/audit-line.ts";

/** For the put keys of a line, and again for the deleted ones. A single request can delete millions. */
const MAX_CHANGED_CHARS = 256 << 10;
/** For the keys of a request that has changed nothing. Any client can cause such lines, so they are short. */
const MAX_NAMED_CHARS = 4 << 10;
const MAX_URLS = 8;
/** The quotes and the comma. */
const CHARS_PER_KEY = 3;

export const idText = (id: bigint): string => BigInt.asUintN(64, id).toString(16).padStart(16, "0");

/** Collects the keys that one entry changes, in bounded memory. */
export class ChangedKeys {
  readonly #lists = { put: new KeyList(), delete: new KeyList() };

  get hasDeleted(): boolean {
    return this.#lists.delete.listed.length > 0;
  }

  add(events: readonly KeyEvent[]): this {
    for (const { type, key } of events) this.#lists[type].add(key);
    return this;
  }

  copyTo(line: AuditLine): void {
    const { put, delete: deleted } = this.#lists;
    if (put.listed.length > 0) line.put = put.listed;
    if (put.more !== undefined) line.morePut = put.more;
    if (deleted.listed.length > 0) line.deleted = deleted.listed;
    if (deleted.more !== undefined) line.moreDeleted = deleted.more;
  }
}

class KeyList {
  readonly listed: string[] = [];
  #chars = 0;
  #count = 0;
  #first = "";
  #last = "";

  add(key: string): void {
    if (this.#chars < MAX_CHANGED_CHARS) {
      const text = keyText(key);
      this.listed.push(text);
      this.#chars += text.length + CHARS_PER_KEY;
    } else {
      if (this.#count++ === 0 || key < this.#first) this.#first = key;
      if (key > this.#last) this.#last = key;
    }
  }

  get more(): MoreKeys | undefined {
    if (this.#count === 0) return undefined;
    return { count: this.#count, first: keyText(this.#first), last: keyText(this.#last) };
  }
}

export function denialLine({ user, address, operation }: AuditCall, { message }: Error): AuditLine {
  return { user, address, operation, outcome: "denied", error: nameText(message) };
}

interface Keyed extends Partial<TxnRequest> {
  readonly key?: string;
  readonly rangeEnd?: string;
  readonly perm?: (Keyed & { readonly permType: number }) | undefined;
  readonly leader?: Keyed | undefined;
}

/** Adds what a request names. */
export function addRequest(line: AuditLine, request: object): void {
  const keys = new Set<string>();
  const ranges: [string, string][] = [];
  let chars = 0;
  const visit = ({ key = "", rangeEnd = "", perm, leader, compare = [], success = [], failure = [] }: Keyed): void => {
    if (chars > MAX_NAMED_CHARS) return;
    const [start, end] = [keyText(key), keyText(rangeEnd)];
    chars += start.length + end.length + CHARS_PER_KEY;
    if (end !== "") ranges.push([start, end]);
    else if (start !== "") keys.add(start);
    const operations = [...success, ...failure].map(({ request }) => request?.value);
    for (const part of [perm, leader, ...operations, ...compare]) if (part !== undefined) visit(part);
  };
  visit(request);
  if (keys.size > 0) line.keys = [...keys];
  if (ranges.length > 0) line.ranges = ranges;
  if (line.operation.startsWith("Lease") && "ID" in request) line.lease = idText(request.ID as bigint);
  else addDetails(line, request);
}

const DETAILS = "name user role ID targetID memberID peerURLs isLearner action alarm version revision".split(" ");
const ENUMS: Readonly<Record<string, readonly string[]>> = {
  "Alarm action": ["GET", "ACTIVATE", "DEACTIVATE"],
  "Alarm alarm": ["NONE", "NOSPACE", "CORRUPT"],
  "Downgrade action": ["VALIDATE", "ENABLE", "CANCEL"],
};
const PERMISSIONS = ["read", "write", "readwrite"];

function addDetails(line: AuditLine, request: object): void {
  const details: Record<string, unknown> = {};
  for (const name of DETAILS) {
    const value: unknown = Reflect.get(request, name);
    const word = typeof value === "number" ? ENUMS[`${line.operation} ${name}`]?.[value] : undefined;
    if (word !== undefined || value) details[name] = word ?? detailOf(value);
  }
  const { perm } = request as Keyed;
  if (perm !== undefined) details["permission"] = PERMISSIONS[perm.permType] ?? perm.permType;
  if (Object.keys(details).length > 0) line.details = details;
}

function detailOf(value: unknown): unknown {
  if (typeof value === "bigint") return value.toString(16);
  if (Array.isArray(value)) return value.slice(0, MAX_URLS).map(urlText);
  return typeof value === "string" ? nameText(value) : value;
}

/** A password ends with the last "@". */
const urlText = (url: string): string => nameText(url.slice(url.lastIndexOf("@") + 1));
