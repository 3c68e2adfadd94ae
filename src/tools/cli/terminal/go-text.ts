/** Texts in the notation of Go, which etcdctl uses in its input and output. */
import { isUtf8 } from "node:buffer";

const ESCAPES: Readonly<Record<string, string>> = {
  "\x07": "\\a",
  "\b": "\\b",
  "\f": "\\f",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\v": "\\v",
  "\\": "\\\\",
  '"': '\\"',
};
const ESCAPED = new Map(Object.entries(ESCAPES).map(([char, notation]) => [notation.slice(1), char]));

/** In a function, because V8 needs a millisecond to create the expression. */
const isPrintable = (char: string): boolean => /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u.test(char);

/** Quotes bytes as `%q` does: valid UTF-8 is readable, and all other bytes are escaped. */
export function quoted(bytes: Uint8Array): string {
  const latin1 = Buffer.from(bytes).toString("latin1");
  return `"${latin1.replace(/[^ !#-[\]-~]+/g, (run) => escapedRun(Buffer.from(run, "latin1")))}"`;
}

/** Bytes of a sequence of UTF-8 are never in different runs, because none of them is ASCII. */
function escapedRun(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; ) {
    const length = sequenceLength(bytes[at] as number);
    const sequence = bytes.subarray(at, at + length);
    if (isUtf8(sequence)) {
      text += quotedChar(Buffer.from(sequence).toString());
      at += length;
    } else {
      text += `\\x${hex(bytes[at] as number, 2)}`;
      at++;
    }
  }
  return text;
}

export const quotedText = (text: string): string => quoted(Buffer.from(text));

function sequenceLength(first: number): number {
  if (first < 0x80) return 1;
  return first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
}

function quotedChar(char: string): string {
  const notation = ESCAPES[char];
  if (notation !== undefined) return notation;
  if (isPrintable(char)) return char;
  const code = char.codePointAt(0) ?? 0;
  if (code < 0x80) return `\\x${hex(code, 2)}`;
  return code < 0x10000 ? `\\u${hex(code, 4)}` : `\\U${hex(code, 8)}`;
}

const hex = (number: number, digits: number): string => number.toString(16).padStart(digits, "0");

const ESCAPE = /\\(?:x([0-9a-fA-F]{2})|([0-7]{3})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|([abfnrtv\\"]))/y;

/** Reads a quoted text at the start of `text`. Returns its bytes and the rest, or undefined if there is none. */
export function unquoted(text: string): { readonly bytes: Buffer; readonly rest: string } | undefined {
  if (text[0] === "`") {
    const end = text.indexOf("`", 1);
    return end < 0 ? undefined : { bytes: Buffer.from(text.slice(1, end)), rest: text.slice(end + 1) };
  }
  if (text[0] !== '"') return undefined;
  const parts: Buffer[] = [];
  for (let at = 1; at < text.length; ) {
    if (text[at] === '"') return { bytes: Buffer.concat(parts), rest: text.slice(at + 1) };
    if (text[at] !== "\\") {
      const stop = text.slice(at).search(/["\\]/);
      if (stop < 0) return undefined;
      parts.push(Buffer.from(text.slice(at, at + stop)));
      at += stop;
      continue;
    }
    ESCAPE.lastIndex = at;
    const notation = ESCAPE.exec(text);
    if (notation === null) return undefined;
    parts.push(unescaped(notation));
    at = ESCAPE.lastIndex;
  }
  return undefined;
}

function unescaped([, byte, octal, short, long, char = ""]: RegExpExecArray): Buffer {
  if (byte !== undefined) return Buffer.of(Number.parseInt(byte, 16));
  if (octal !== undefined) return Buffer.of(Number.parseInt(octal, 8));
  const code = short ?? long;
  return Buffer.from(
    code === undefined ? (ESCAPED.get(char) ?? char) : String.fromCodePoint(Number.parseInt(code, 16)),
  );
}

const UNITS = [
  ["s", 1_000_000_000n],
  ["ms", 1_000_000n],
  ["µs", 1_000n],
  ["ns", 1n],
] as const;

/** Formats a duration like Go, such as "1.5ms" or "1m2.5s". */
export function durationText(nanoseconds: bigint): string {
  if (nanoseconds >= 60_000_000_000n) {
    const minutes = nanoseconds / 60_000_000_000n;
    const seconds = unitText(nanoseconds % 60_000_000_000n, "s", 1_000_000_000n);
    return minutes < 60n ? `${minutes}m${seconds}` : `${minutes / 60n}h${minutes % 60n}m${seconds}`;
  }
  const [name, size] = UNITS.find(([, size]) => nanoseconds >= size) ?? UNITS[0];
  return unitText(nanoseconds, name, size);
}

function unitText(nanoseconds: bigint, name: string, size: bigint): string {
  const digits = String(size).length - 1;
  const rest = digits === 0 ? "" : String(nanoseconds % size).padStart(digits, "0");
  const fraction = rest.replace(/0+$/, "");
  return `${nanoseconds / size}${fraction === "" ? "" : `.${fraction}`}${name}`;
}

/** Converts the numbers that Go's flags also accept, such as 1_000 and 0x10. Returns other texts as they are. */
export function inDecimal(text: string): string {
  const [, sign, digits] = /^([+-]?)(0x(?:_?[\da-f])+|0o(?:_?[0-7])+|0b(?:_?[01])+|\d+(?:_\d+)+)$/i.exec(text) ?? [];
  return digits === undefined ? text : `${sign}${BigInt(digits.replaceAll("_", ""))}`;
}

/** Parses a signed 64-bit number like strconv.ParseInt. Throws an Error with Go's message. */
export function parseInt64(text: string, base: 10 | 16 = 10): bigint {
  const number = parsed(text, base, "ParseInt", /^([+-]?)([0-9a-f]+)$/i);
  if (number === BigInt.asIntN(64, number)) return number;
  throw new Error(`strconv.ParseInt: parsing ${quotedText(text)}: value out of range`);
}

/** Parses an unsigned 64-bit number like strconv.ParseUint. Throws an Error with Go's message. */
export function parseUint64(text: string, base: 10 | 16 = 10): bigint {
  const number = parsed(text, base, "ParseUint", /^()([0-9a-f]+)$/i);
  if (number === BigInt.asUintN(64, number)) return number;
  throw new Error(`strconv.ParseUint: parsing ${quotedText(text)}: value out of range`);
}

function parsed(text: string, base: 10 | 16, name: string, form: RegExp): bigint {
  const [, sign, digits = ""] = form.exec(text) ?? [];
  if (digits === "" || (base === 10 && /[a-f]/i.test(digits))) {
    throw new Error(`strconv.${name}: parsing ${quotedText(text)}: invalid syntax`);
  }
  const size = BigInt(base === 16 ? `0x${digits}` : digits);
  return sign === "-" ? -size : size;
}

/** Converts a 64-bit number for the codecs, and clamps it to the safe integers. */
export function clamped(number: bigint): number {
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number(number), Number.MAX_SAFE_INTEGER));
}
