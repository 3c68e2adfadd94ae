import { afterPrefix } from "../api/key-intervals.ts";
import { toBytes } from "./to-bytes.ts";

/** A key. Text is stored in UTF-8. */
export type Key = string | Uint8Array;

/** All keys that begin with `prefix`; or those from `from` on, and before `to` if that is given. */
export type KeyRange =
  | { readonly prefix: Key; readonly from?: never; readonly to?: never }
  | { readonly from: Key; readonly to?: Key; readonly prefix?: never };

/** Keys as the codecs represent them: latin1 strings, with one character for each byte. */
export interface WireRange {
  readonly key: string;
  /** Empty for a single key. */
  readonly rangeEnd: string;
}

/** As `rangeEnd`: no end. As `key`: the smallest key. */
export const OPEN = "\0";

const NON_ASCII = /[^\0-\x7f]/;

export function wireKey(key: Key): string {
  if (typeof key !== "string") return toBytes("key", key).toString("latin1");
  return NON_ASCII.test(key) ? Buffer.from(key).toString("latin1") : key;
}

/** Returns the text of a key. Bytes that are no UTF-8 become U+FFFD. */
export function keyText(wire: string): string {
  return NON_ASCII.test(wire) ? Buffer.from(wire, "latin1").toString() : wire;
}

export function keyBytes(wire: string): Buffer {
  return Buffer.from(wire, "latin1");
}

/** Returns the text of a key, or its bytes if they are no UTF-8. */
export function exactKey(wire: string): Key {
  const text = keyText(wire);
  return text.includes("\ufffd") ? keyBytes(wire) : text;
}

export function wireRange(range: Key | KeyRange): WireRange {
  if (typeof range === "string" || ArrayBuffer.isView(range)) return { key: wireKey(range), rangeEnd: "" };
  if (range.prefix !== undefined) {
    const prefix = wireKey(range.prefix);
    return { key: prefix === "" ? OPEN : prefix, rangeEnd: afterPrefix(prefix) };
  }
  if (range.from === undefined) throw new TypeError("a range of keys needs { prefix } or { from }");
  const from = wireKey(range.from);
  const to = range.to === undefined ? OPEN : wireKey(range.to);
  if (to === "") throw new RangeError("`to` is empty, and no key is before that");
  return { key: from === "" ? OPEN : from, rangeEnd: to };
}

export { afterPrefix };
