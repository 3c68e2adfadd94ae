import { ApiError, Code } from "../../../api/errors.ts";

/** A request that is not valid JSON, or does not fit its message. */
export class JsonTextError extends Error {
  override readonly name = "JsonTextError";
}

/** Go's decoder has the same limit. */
const MAX_DEPTH = 10_000;
/** Shorter parts of a value are joined, because a string of a few bytes takes many times its length in memory. */
const MIN_PART_BYTES = 256;
// biome-ignore lint/suspicious/noControlCharactersInRegex: strings must not contain these characters.
const STRING_STOP = /["\\\x00-\x1f]/g;
const SPACE = /[ \t\r\n]/;
const DIGIT = /[0-9]/;
const HEX = /[0-9a-fA-F]/;

/** What the next character belongs to. */
type Place =
  | "value"
  | "firstItem"
  | "key"
  | "firstKey"
  | "colon"
  | "afterValue"
  | "string"
  | "escape"
  | "hex"
  | "literal"
  | keyof typeof NUMBERS;

/** For each place within a number: where it may continue, and the error if it must not end there. */
const NUMBERS = {
  minus: { next: { digit: "integer", zero: "zero" }, error: "in numeric literal" },
  zero: { next: { ".": "point", e: "exponent" } },
  integer: { next: { digit: "integer", zero: "integer", ".": "point", e: "exponent" } },
  point: { next: { digit: "fraction", zero: "fraction" }, error: "after decimal point in numeric literal" },
  fraction: { next: { digit: "fraction", zero: "fraction", e: "exponent" } },
  exponent: {
    next: { digit: "power", zero: "power", sign: "exponentSign" },
    error: "in exponent of numeric literal",
  },
  exponentSign: { next: { digit: "power", zero: "power" }, error: "in exponent of numeric literal" },
  power: { next: { digit: "power", zero: "power" } },
} as const;

/**
 * Splits a stream of JSON values, which clients send one after the other, with or without line breaks. The text has one
 * character per byte. The errors are those of Go's decoder, which etcd passes on.
 */
export class JsonSplitter {
  /** The parts of the value that has begun. */
  #parts: string[] = [];
  #bytes = 0;
  #place: Place = "value";
  /** The closing brackets that are missing. */
  readonly #open: ("}" | "]")[] = [];
  #isKey = false;
  #hexDigits = 0;
  /** The word that is being read, such as "null", and how much of it has been read. */
  #word = "";
  #wordChars = 0;
  readonly #maxOutsideStrings: number;
  #outsideStrings = 0;

  /**
   * `maxOutsideStrings`: bytes of one value. They take far more time than those of strings, and converting the value blocks the
   * member.
   */
  constructor(maxOutsideStrings = Number.POSITIVE_INFINITY) {
    this.#maxOutsideStrings = maxOutsideStrings;
  }

  /** The size of the value that has begun. */
  get heldBytes(): number {
    return this.#bytes;
  }

  /** Yields the values that are complete now. Throws JsonTextError, or an ApiError if there is too much outside strings. */
  *push(chunk: string): Generator<string> {
    let start = 0;
    for (let at = 0; at < chunk.length; at++) {
      if (this.#place === "string") {
        STRING_STOP.lastIndex = at;
        const stop = STRING_STOP.exec(chunk);
        if (stop === null) break;
        at = stop.index;
      }
      if (++this.#outsideStrings > this.#maxOutsideStrings) throw tooMuchOutside(this.#maxOutsideStrings);
      const isPartOfValue = this.#accept(chunk[at] as string);
      if (this.#place !== "afterValue" || this.#open.length > 0) continue;
      const end = isPartOfValue ? at + 1 : at;
      yield this.#finish(chunk.slice(start, end));
      start = end;
      at = end - 1;
    }
    this.#hold(chunk.slice(start));
  }

  /** Returns the last value if only the end of the text shows that it is complete. Throws if the text ends too early. */
  end(): string | undefined {
    const isInNumber = this.#place in NUMBERS && !("error" in NUMBERS[this.#place as keyof typeof NUMBERS]);
    if (this.#open.length === 0 && isInNumber) return this.#finish("");
    if (this.#place === "value" && this.#open.length === 0) return undefined;
    throw new JsonTextError("unexpected EOF");
  }

  #hold(part: string): void {
    if (part === "") return;
    const last = this.#parts.at(-1);
    if (last === undefined || last.length >= MIN_PART_BYTES) this.#parts.push(part);
    // The result of `+` would refer to both strings.
    else this.#parts[this.#parts.length - 1] = [last, part].join("");
    this.#bytes += part.length;
  }

  #finish(part: string): string {
    this.#hold(part);
    const text = this.#parts.join("");
    this.#parts = [];
    this.#bytes = 0;
    this.#outsideStrings = 0;
    this.#place = "value";
    return text;
  }

  /** Returns false if the character shows that a number before it is complete, and was not used. */
  #accept(char: string): boolean {
    const place = this.#place;
    if (place in NUMBERS) return this.#acceptNumber(NUMBERS[place as keyof typeof NUMBERS], char);
    switch (place) {
      case "string":
        return this.#acceptString(char);
      case "escape":
        if (!/["\\/bfnrtu]/.test(char)) throw unexpected(char, "in string escape code");
        this.#hexDigits = 4;
        this.#place = char === "u" ? "hex" : "string";
        return true;
      case "hex":
        if (!HEX.test(char)) throw unexpected(char, "in \\u hexadecimal character escape");
        if (--this.#hexDigits === 0) this.#place = "string";
        return true;
      case "literal":
        return this.#acceptLiteral(char);
      default:
        if (!SPACE.test(char)) this.#acceptStructure(char);
        return true;
    }
  }

  #acceptString(char: string): boolean {
    if (char === "\\") this.#place = "escape";
    else if (char === '"') this.#place = this.#isKey ? "colon" : "afterValue";
    else throw unexpected(char, "in string literal");
    return true;
  }

  #acceptLiteral(char: string): boolean {
    const expected = this.#word[this.#wordChars] as string;
    if (char !== expected) throw unexpected(char, `in literal ${this.#word} (expecting ${quoted(expected)})`);
    if (++this.#wordChars === this.#word.length) this.#place = "afterValue";
    return true;
  }

  #acceptNumber({ next, ...end }: (typeof NUMBERS)[keyof typeof NUMBERS], char: string): boolean {
    const continued = (next as Readonly<Record<string, Place>>)[kindInNumber(char)];
    if (continued !== undefined) {
      this.#place = continued;
      return true;
    }
    if ("error" in end) throw unexpected(char, end.error);
    this.#place = "afterValue";
    if (this.#open.length === 0) return false;
    return this.#accept(char);
  }

  #acceptStructure(char: string): void {
    const closing = this.#open.at(-1);
    switch (this.#place) {
      case "firstItem":
        if (char === "]") this.#close();
        else this.#beginValue(char);
        return;
      case "firstKey":
      case "key":
        if (char === "}" && this.#place === "firstKey") this.#close();
        else if (char === '"') this.#beginString(true);
        else throw unexpected(char, "looking for beginning of object key string");
        return;
      case "colon":
        if (char !== ":") throw unexpected(char, "after object key");
        this.#place = "value";
        return;
      case "afterValue":
        if (char === closing) this.#close();
        else if (char === ",") this.#place = closing === "}" ? "key" : "value";
        else throw unexpected(char, closing === "}" ? "after object key:value pair" : "after array element");
        return;
      default:
        this.#beginValue(char);
    }
  }

  #beginValue(char: string): void {
    if (char === "{") this.#openBracket("}", "firstKey");
    else if (char === "[") this.#openBracket("]", "firstItem");
    else if (char === '"') this.#beginString(false);
    else if (char === "-") this.#place = "minus";
    else if (DIGIT.test(char)) this.#place = char === "0" ? "zero" : "integer";
    else {
      const word = ["true", "false", "null"].find((each) => each.startsWith(char));
      if (word === undefined) throw unexpected(char, "looking for beginning of value");
      this.#word = word;
      this.#wordChars = 1;
      this.#place = "literal";
    }
  }

  #beginString(isKey: boolean): void {
    this.#isKey = isKey;
    this.#place = "string";
  }

  #openBracket(closing: "}" | "]", place: Place): void {
    if (this.#open.push(closing) > MAX_DEPTH) throw new JsonTextError("exceeded max depth");
    this.#place = place;
  }

  #close(): void {
    this.#open.pop();
    this.#place = "afterValue";
  }
}

function tooMuchOutside(limit: number): ApiError {
  const text = `quorate: a request in JSON has more than ${limit} bytes outside its strings`;
  return new ApiError(Code.ResourceExhausted, text);
}

function kindInNumber(char: string): string {
  if (char === "0") return "zero";
  if (DIGIT.test(char)) return "digit";
  if (char === "+" || char === "-") return "sign";
  return char === "E" ? "e" : char;
}

function unexpected(char: string, where: string): JsonTextError {
  return new JsonTextError(`invalid character ${quoted(char)} ${where}`);
}

/** In Go's notation. */
function quoted(char: string): string {
  if (char === "'") return "'\\''";
  if (char === '"') return `'"'`;
  const named = {
    "\x07": "\\a",
    "\b": "\\b",
    "\f": "\\f",
    "\n": "\\n",
    "\r": "\\r",
    "\t": "\\t",
    "\v": "\\v",
    "\\": "\\\\",
  };
  const short = (named as Readonly<Record<string, string>>)[char];
  if (short !== undefined) return `'${short}'`;
  const code = char.charCodeAt(0);
  const hex = code.toString(16).padStart(2, "0");
  if (code < 0x20 || code === 0x7f) return `'\\x${hex}'`;
  return (code > 0x7f && code <= 0xa0) || code === 0xad ? `'\\u00${hex}'` : `'${char}'`;
}
