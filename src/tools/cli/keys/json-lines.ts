/** Checks JSON line by line. The errors of `JSON.parse` differ between engines, and most of them name no line. */
import { bytesOf, visible } from "../terminal/text.ts";

/** The names and indexes that lead to a value. */
export type JsonPath = readonly (string | number)[];

// biome-ignore lint/suspicious/noControlCharactersInRegex: JSON forbids these characters in a string.
const STRING = /"[^"\\\x00-\x1f]*(?:\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})[^"\\\x00-\x1f]*)*"/y;
const LITERAL = /(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)(?![\w.])/y;
const SHOWN_CHARACTERS = 24;

class Mistake extends Error {}

/** Is called for each value, with positions in the text. The path is only valid during the call. */
export interface JsonVisitor {
  enter(path: JsonPath, line: number, start: number): void;
  leave(path: JsonPath, end: number): void;
}

/** Returns the first mistake, such as `line 3 has …`, or undefined for valid JSON. The visitor gets the values before it. */
export function jsonMistake(text: string, visitor?: JsonVisitor): string | undefined {
  const scanner = new Scanner(text);
  const path: (string | number)[] = [];
  try {
    do {
      scanner.skipSpace();
      visitor?.enter(path, scanner.line, scanner.position);
      if (!entersValue(scanner, path)) leaveValue(scanner, path, visitor);
    } while (path.length > 0);
    scanner.expectEnd();
    return undefined;
  } catch (error) {
    if (error instanceof Mistake) return error.message;
    throw error;
  }
}

/** Reads a value and returns false, or moves to the first part of a list or an object and returns true. */
function entersValue(scanner: Scanner, path: (string | number)[]): boolean {
  if (scanner.skips("[")) {
    if (scanner.skips("]")) return false;
    path.push(0);
    return true;
  }
  if (scanner.skips("{")) {
    if (scanner.skips("}")) return false;
    path.push(scanner.name());
    return true;
  }
  if ((scanner.string() ?? scanner.match(LITERAL)) === undefined) throw scanner.mistake("a value");
  return false;
}

/** Moves to the next value. The path is empty if there is none. */
function leaveValue(scanner: Scanner, path: (string | number)[], visitor: JsonVisitor | undefined): void {
  for (;;) {
    visitor?.leave(path, scanner.position);
    const place = path.pop();
    if (place === undefined) return;
    const end = typeof place === "number" ? "]" : "}";
    if (scanner.skips(end)) continue;
    if (!scanner.skips(",")) throw scanner.mistake(`a comma or ${end}`);
    const { line } = scanner;
    if (scanner.skips(end)) throw new Mistake(`line ${line} has a comma before ${end}, which JSON does not allow`);
    path.push(typeof place === "number" ? place + 1 : scanner.name());
    return;
  }
}

class Scanner {
  readonly #text: string;
  #at = 0;
  line = 1;

  constructor(text: string) {
    this.#text = text;
  }

  get position(): number {
    return this.#at;
  }

  skipSpace(): void {
    for (; ; this.#at++) {
      const char = this.#text[this.#at];
      if (char === "\n" || (char === "\r" && this.#text[this.#at + 1] !== "\n")) this.line++;
      else if (char !== " " && char !== "\t" && char !== "\r") return;
    }
  }

  skips(sign: string): boolean {
    this.skipSpace();
    const isThere = this.#text[this.#at] === sign;
    if (isThere) this.#at++;
    return isThere;
  }

  match(pattern: RegExp): string | undefined {
    this.skipSpace();
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0];
    this.#at += found?.length ?? 0;
    return found;
  }

  /** Returns the string with its quotes and escapes. */
  string(): string | undefined {
    const found = this.match(STRING);
    if (found !== undefined || this.#text[this.#at] !== '"') return found;
    throw new Mistake(`line ${this.line} has a string without its closing quote, or with a tab or a wrong escape`);
  }

  /** Reads the name of a field, and its colon. */
  name(): string {
    const name = this.string();
    if (name === undefined) throw this.mistake("a name in double quotes");
    if (!this.skips(":")) throw this.mistake("a colon");
    return JSON.parse(name);
  }

  expectEnd(): void {
    this.skipSpace();
    if (this.#at < this.#text.length) throw this.mistake("the end");
  }

  mistake(expected: string): Mistake {
    if (this.#at === this.#text.length) return new Mistake(`it ends in line ${this.line}, before it is complete`);
    const [found = ""] = this.#text.slice(this.#at, this.#at + SHOWN_CHARACTERS).split(/[\r\n]/);
    return new Mistake(`line ${this.line} has \`${visible(bytesOf(found))}\` in place of ${expected}`);
  }
}
