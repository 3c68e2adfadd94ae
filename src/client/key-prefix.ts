import { prefixFault } from "../api/prefix-rule.ts";
import { afterPrefix, type Key, type KeyRange, OPEN, type WireRange, wireKey, wireRange } from "./key-range.ts";
import { checkOptions, type OptionNames } from "./known-options.ts";

const RANGE_OPTIONS: OptionNames<KeyRange> = { prefix: true, from: true, to: true };

/** Converts between the keys of a namespace and those of the cluster, which begin with its prefix. */
export class KeyPrefix {
  static readonly none: KeyPrefix = new KeyPrefix("");

  readonly #wire: string;
  /** The first key after the namespace. */
  readonly #end: string;

  private constructor(wire: string) {
    this.#wire = wire;
    this.#end = afterPrefix(wire);
  }

  /** Returns the prefix of a namespace within this one. */
  nested(prefix: Key): KeyPrefix {
    if (typeof prefix !== "string" && !ArrayBuffer.isView(prefix)) {
      throw new TypeError(`the prefix of a namespace must be a string or a Uint8Array, not ${typeof prefix}`);
    }
    checkPrefix(prefix, "The namespace");
    return new KeyPrefix(this.key(prefix));
  }

  key(key: Key): string {
    return this.#wire + wireKey(key);
  }

  /** A range without a beginning or an end stops at the border of the namespace. */
  range(range: Key | KeyRange): WireRange {
    if (typeof range === "string" || ArrayBuffer.isView(range)) return { key: this.key(range), rangeEnd: "" };
    checkForm(range);
    if (this.#wire === "") return wireRange(range);
    const { rangeEnd } = wireRange(range);
    const key = this.key(range.prefix ?? range.from);
    if (range.prefix !== undefined) return { key, rangeEnd: afterPrefix(key) };
    return { key, rangeEnd: rangeEnd === OPEN ? this.#end : this.#wire + rangeEnd };
  }

  /** Like `range`, but throws a TypeError if an empty variable or a missing separator may have widened a deletion or a permission. */
  namedRange(range: Key | KeyRange, verb: "delete" | "grant"): WireRange {
    if (typeof range === "string" || ArrayBuffer.isView(range)) return this.range(range);
    checkForm(range);
    const refusal = (fault: string, advice = "") =>
      new TypeError(`${fault}. To ${verb} all keys, write { from: "" }.${advice}`);
    const isWholeCluster = this.#wire === "";
    if (range.prefix !== undefined) {
      // In a namespace, the empty prefix stands for the namespace's own, which has been checked.
      if (wireKey(range.prefix) !== "") checkPrefix(range.prefix);
      else if (isWholeCluster) throw refusal("the prefix is empty");
      return this.range(range);
    }
    if (range.from === undefined) throw refusal("a range of keys needs { prefix } or { from }");
    if (!("to" in range)) return this.range(range);
    if (range.to === undefined || wireKey(range.to) === "")
      throw refusal("`to` is undefined or empty", " For a range without an end, leave `to` out.");
    if (isWholeCluster && wireKey(range.from) === "")
      throw refusal("`from` is empty", ' For all keys before `to`, write { from: "\\0", to }.');
    return this.range(range);
  }

  contains(wire: string): boolean {
    return wire.startsWith(this.#wire);
  }

  /** Removes the prefix from a key of the namespace. */
  strip(wire: string): string {
    return wire.slice(this.#wire.length);
  }

  /** Returns the part of a range that is in the namespace, without the prefix, or undefined if there is none. */
  clip({ key, rangeEnd }: WireRange): WireRange | undefined {
    if (rangeEnd === "") return this.contains(key) ? { key: this.strip(key), rangeEnd } : undefined;
    const first = key < this.#wire ? this.#wire : key;
    if (!this.contains(first) || (rangeEnd !== OPEN && rangeEnd <= this.#wire)) return undefined;
    const endsInside = rangeEnd !== OPEN && this.contains(rangeEnd);
    if (endsInside && this.strip(rangeEnd) === OPEN) return { key: "", rangeEnd: "" };
    return { key: this.strip(first), rangeEnd: endsInside ? this.strip(rangeEnd) : OPEN };
  }
}

/** Bytes have no separator, so they are the explicit form for any prefix. */
function checkPrefix(prefix: Key, name?: string): void {
  const fault = typeof prefix === "string" ? prefixFault(prefix, name) : undefined;
  if (fault !== undefined)
    throw new TypeError(`${fault} If you mean this prefix, write Buffer.from(${JSON.stringify(prefix)}).`);
}

function checkForm(range: KeyRange): void {
  checkOptions("a range of keys", range, RANGE_OPTIONS);
  if (range.prefix !== undefined && (range.from !== undefined || range.to !== undefined))
    throw new TypeError("a range of keys is either { prefix } or { from, to }");
}
