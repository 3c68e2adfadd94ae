import { isUtf8 } from "node:buffer";
import { JsonTextError } from "./json-text.ts";

export interface Token {
  /** "word" is true, false or null. */
  readonly kind: "{" | "}" | "[" | "]" | "name" | "string" | "number" | "word";
  /** As in the request. */
  readonly raw: string;
  readonly at: number;
}

const BETWEEN = /[\s,:]*/y;
const COLON = /\s*:/y;
const WORD = /[^\s,\]}]+/y;
const STRING_STOP = /["\\]/g;

/**
 * Reads valid JSON token by token, so that no number goes through a double. The text has one character per byte. The errors
 * are those of Go's protojson, which etcd passes on.
 */
export class JsonTokens {
  readonly #text: string;
  #at = 0;
  #peeked: Token | undefined;

  constructor(text: string) {
    this.#text = text;
  }

  peek(): Token {
    this.#peeked ??= this.#next();
    return this.#peeked;
  }

  read(): Token {
    const token = this.peek();
    this.#peeked = undefined;
    return token;
  }

  /** Skips a value with everything in it. */
  skip(): void {
    let depth = 0;
    do {
      const { kind } = this.read();
      if (kind === "{" || kind === "[") depth++;
      else if (kind === "}" || kind === "]") depth--;
    } while (depth > 0);
  }

  /** Decodes a string or a name. */
  stringOf({ raw, at }: Token): string {
    const inner = raw.slice(1, -1);
    // biome-ignore lint/suspicious/noControlCharactersInRegex: the expression finds everything that is not plain ASCII.
    if (!/[^\x00-\x5b\x5d-\x7f]/.test(inner)) return inner;
    const bytes = Buffer.from(inner, "latin1");
    if (!isUtf8(bytes)) throw this.syntaxError(at, "invalid UTF-8 in string");
    const text = JSON.parse(`"${bytes.toString()}"`) as string;
    if (/\p{Surrogate}/u.test(text)) throw this.syntaxError(at, "invalid escape code in string");
    return text;
  }

  unexpected({ raw, at }: Token): JsonTextError {
    return this.syntaxError(at, `unexpected token ${raw}`);
  }

  syntaxError(at: number, text: string): JsonTextError {
    return new JsonTextError(`proto: syntax error ${this.#positionOf(at)}: ${text}`);
  }

  error(at: number, text: string): JsonTextError {
    return new JsonTextError(`proto: ${this.#positionOf(at)}: ${text}`);
  }

  #positionOf(at: number): string {
    const before = this.#text.slice(0, at);
    const line = before.split("\n").length;
    const column = Buffer.from(before.slice(before.lastIndexOf("\n") + 1), "latin1").toString().length + 1;
    return `(line ${line}:${column})`;
  }

  #next(): Token {
    BETWEEN.lastIndex = this.#at;
    BETWEEN.test(this.#text);
    const at = BETWEEN.lastIndex;
    const char = this.#text[at] as string;
    if (char === "{" || char === "}" || char === "[" || char === "]") {
      this.#at = at + 1;
      return { kind: char, raw: char, at };
    }
    if (char === '"') return this.#string(at);
    WORD.lastIndex = at;
    WORD.test(this.#text);
    this.#at = WORD.lastIndex;
    return { kind: /[tfn]/.test(char) ? "word" : "number", raw: this.#text.slice(at, this.#at), at };
  }

  #string(at: number): Token {
    STRING_STOP.lastIndex = at + 1;
    for (let stop = STRING_STOP.exec(this.#text); stop?.[0] === "\\"; stop = STRING_STOP.exec(this.#text)) {
      STRING_STOP.lastIndex++;
    }
    const end = STRING_STOP.lastIndex;
    this.#at = end;
    COLON.lastIndex = end;
    return { kind: COLON.test(this.#text) ? "name" : "string", raw: this.#text.slice(at, end), at };
  }
}
