/** Reads a flat map in YAML or JSON. Each key and value is the text that was typed. */
import {
  Composer,
  type CST,
  type Document,
  isAlias,
  isMap,
  isScalar,
  Lexer,
  LineCounter,
  type ParsedNode,
  Parser,
  Scalar,
  type YAMLError,
  type YAMLMap,
} from "yaml";
import { jsonMistake } from "../keys/json-lines.ts";
import { numberText } from "../terminal/count-text.ts";
import { sizeText } from "../terminal/size-text.ts";
import { bytesOf, visible } from "../terminal/text.ts";
import { isBase64 } from "./base64-words.ts";
import { type Entry, type ImportFile, invalidJson, lineBreaksIn, QuotingError, YAML_LIMITS } from "./file-content.ts";

const BINARY = "tag:yaml.org,2002:binary";
const TEXT = "tag:yaml.org,2002:str";
/** A line of a dump has 7 tokens, and one with `!!binary` has 9. */
const MOST_TOKENS = 12 * YAML_LIMITS.keys;
/** The parser's stack has the document, the map and a scalar. A mistake is named better if a few more levels are read. */
const MOST_DEPTH = 20;
const PROGRESS_TOKENS = 10_000;
/** Matches at the end of a value. A clear comment has a space and a word after its #. */
const UNCLEAR_COMMENT = /[ \t]+#(?!#*[ \t]+\S)/y;

const EXAMPLE = 'Write a line such as "color: blue" for each key.';
const QUOTES = "If the value is text, put it in single quotes.";
const SPLIT = "Use a file for each of several prefixes.";
const ADVICE: Partial<Record<YAMLError["code"], string>> = {
  BAD_DQ_ESCAPE: "Write \\\\ for a backslash, or use single quotes.",
  BAD_INDENT: "Begin each key at the start of its line.",
  TAB_AS_INDENT: "Indent with spaces.",
  MULTILINE_IMPLICIT_KEY: "Put a colon and a space after each key.",
  MISSING_CHAR: "Put a colon and a space after each key, and close each quote.",
  BLOCK_AS_IMPLICIT_KEY: 'Begin each key at the start of its line, and put a value that contains ": " in quotes.',
};

export function readYamlFile(
  source: string,
  prefix: string,
  onProgress?: (done: number, total: number) => void,
): ImportFile {
  if (source.length > YAML_LIMITS.characters)
    throw new Error(`The file is larger than ${sizeText(YAML_LIMITS.characters)}. ${SPLIT}`);
  // Editors and git change line breaks, and add or remove the last one. That must not change a value.
  const text = `${source.replace(/\r\n?/g, "\n")}\n`.replace(/\n\n$/, "\n");
  if (lineBreaksIn(text) > YAML_LIMITS.lines)
    throw new Error(`The file has more than ${numberText(YAML_LIMITS.lines)} lines. ${SPLIT}`);
  refuseConflict(text);
  // YAML would read a comment or a typographic quote in JSON as a part of a key.
  const [start = ""] = /^[^#\s].*/m.exec(text.trimStart()) ?? [];
  const mistake = /^\{(?!\})/.test(start) ? jsonMistake(text) : undefined;
  if (mistake !== undefined) throw invalidJson(mistake);
  const lines = new LineCounter();
  const map = mapIn(tokensOf(text, lines, onProgress), text, lines);
  const entries = new MapReader(text, lines, prefix).entriesOf(map);
  return { entries, incomplete: undefined, lacksValues: false };
}

function refuseConflict(text: string): void {
  const marker = /^([<=>|])\1{6}(?= |$)/m.exec(text);
  if (marker === null) return;
  const line = lineBreaksIn(text.slice(0, marker.index)) + 1;
  throw new Error(
    `Line ${line} has ${marker[0]}, the marker of a merge conflict. Keep the lines of one side, and delete the markers.`,
  );
}

function* tokensOf(
  text: string,
  lines: LineCounter,
  onProgress?: (done: number, total: number) => void,
): Generator<CST.Token> {
  const parser = new Parser(lines.addNewLine);
  lines.addNewLine(0);
  let count = 0;
  for (const lexeme of new Lexer().lex(text)) {
    yield* parser.next(lexeme);
    const line = lines.lineStarts.length;
    if (parser.stack.length > MOST_DEPTH) throw new Error(`Line ${line} has a nested map or list. ${QUOTES}`);
    if (++count > MOST_TOKENS) throw tooManyKeys(line);
    if (count % PROGRESS_TOKENS === 0) onProgress?.(parser.offset, text.length);
  }
  yield* parser.end();
}

const tooManyKeys = (line: number): Error =>
  new Error(`The file is too long from line ${line} on: it may have ${numberText(YAML_LIMITS.keys)} keys. ${SPLIT}`);

/** A position, a range, or a token. */
type Place = number | readonly [number, ...number[]] | { readonly offset: number };
const offsetOf = (place: Place): number =>
  typeof place === "number" ? place : "offset" in place ? place.offset : place[0];

/** Returns the first two documents that are not empty. Throws at the first mistake. The library would collect all, which can be one for every second character. */
function documentsIn(tokens: Iterable<CST.Token>, length: number, lineAt: (offset: number) => number) {
  let first: Error | undefined;
  const onError = (place: Place, code: YAMLError["code"], message: string, isWarning = false): void => {
    if (isWarning) return;
    const what = `Line ${lineAt(offsetOf(place))} is not valid YAML`;
    const advice = ADVICE[code] ?? QUOTES;
    // The library catches this error once, and reports it as another.
    first ??= new QuotingError(`${what}: ${visible(bytesOf(message))}. ${advice}`, `${what}. ${advice}`);
    throw first;
  };
  const composer = new Composer({
    schema: "failsafe",
    resolveKnownTags: false,
    customTags: [{ tag: BINARY, resolve: (base64: string) => base64 }],
    merge: false,
    // The library's own search for repeated keys takes quadratic time.
    uniqueKeys: false,
  });
  Object.assign(composer, { onError });
  const documents: Document.Parsed[] = [];
  const accept = (composed: Iterable<Document.Parsed>): void => {
    for (const document of composed) {
      for (const { pos, code, message } of document.errors) onError(pos, code, message);
      if (document.contents !== null && !isMissing(document.contents)) documents.push(document);
    }
  };
  for (const token of tokens) {
    if (token.type === "error") onError(token, "UNEXPECTED_TOKEN", token.message);
    accept(composer.next(token));
    if (documents.length > 1) return documents;
  }
  accept(composer.end(true, length));
  return documents;
}

function mapIn(tokens: Iterable<CST.Token>, text: string, lines: LineCounter): YAMLMap.Parsed {
  const lineAt = (offset: number): number => lines.linePos(Math.min(offset, text.length - 1)).line;
  const [document, second] = documentsIn(tokens, text.length, lineAt);
  if (second !== undefined)
    throw new Error(
      `Line ${lineAt(second.range[0])} begins a second document. Remove the --- or ... between the keys.`,
    );
  const contents = document?.contents;
  if (!contents) throw new Error(`The file contains no keys. ${EXAMPLE}`);
  if (isMap(contents)) return contents;
  const what = isScalar(contents) ? "no key with a colon and a space after it" : "a list";
  throw new Error(`Line ${lineAt(contents.range[0])} has ${what}. ${EXAMPLE}`);
}

/** Only quotes make an empty text. A block without lines is the sign of a file that was cut. */
const isMissing = (node: ParsedNode): boolean =>
  isScalar(node) && node.source === "" && node.type !== Scalar.QUOTE_DOUBLE && node.type !== Scalar.QUOTE_SINGLE;

const isPlain = (node: ParsedNode, word: string): boolean =>
  isScalar(node) && node.type === Scalar.PLAIN && node.source === word;

class MapReader {
  readonly #text: string;
  readonly #lines: LineCounter;
  readonly #prefix: string;
  readonly #anchors = new Map<string, string>();
  #aliasedBytes = 0;

  constructor(text: string, lines: LineCounter, prefix: string) {
    this.#text = text;
    this.#lines = lines;
    this.#prefix = prefix;
  }

  entriesOf({ items, flow }: YAMLMap.Parsed): Entry[] {
    const firstLines = new Map<string, number>();
    return items.map(({ key: keyNode, value: valueNode }, at): Entry => {
      const line = this.#lineOf(keyNode);
      if (at === YAML_LIMITS.keys) throw tooManyKeys(line);
      if (isMissing(keyNode)) throw new Error(`Line ${line} has a value without a key. ${EXAMPLE}`);
      if (isPlain(keyNode, "<<"))
        throw new Error(`Line ${line} has <<, which merges maps in YAML. Write each key in a line of its own.`);
      const name = this.#bytesOf(keyNode, "");
      const key = this.#prefix + name;
      if (key === "") throw new Error(`Line ${line} has an empty key, which needs a prefix.`);
      const first = firstLines.get(key);
      if (first !== undefined)
        throw new Error(`Line ${line} repeats the key "${visible(name)}" of line ${first}. Remove one of the two.`);
      firstLines.set(key, line);
      if (valueNode === null || isMissing(valueNode) || (flow && isPlain(valueNode, "null"))) {
        throw new Error(
          `The key "${visible(name)}" in line ${line} has no value. Write "" for an empty value, and put a value that begins with # or & in quotes.`,
        );
      }
      return { key, value: btoa(this.#bytesOf(valueNode, name)), line, wasLeased: false, origin: undefined };
    });
  }

  #lineOf({ range }: ParsedNode): number {
    return this.#lines.linePos(range[0]).line;
  }

  #bytesOf(node: ParsedNode, key: string): string {
    const wrong = (what: string): Error => new Error(`Line ${this.#lineOf(node)} has ${what}`);
    if (isAlias(node)) {
      const bytes = this.#anchors.get(node.source);
      if (bytes === undefined) throw wrong(`an alias (*), but no such anchor comes before it. ${QUOTES}`);
      this.#aliasedBytes += bytes.length;
      if (this.#aliasedBytes <= YAML_LIMITS.characters) return bytes;
      throw wrong(`an alias too many: all aliases may stand for ${sizeText(YAML_LIMITS.characters)}. ${SPLIT}`);
    }
    if (isMap(node)) {
      const inner = node.items[0]?.key;
      const path = `${visible(key)}/${isScalar(inner) && !node.flow ? visible(bytesOf(inner.source)) : "name"}`;
      throw wrong(`a nested map. Write each key with its whole path, as in "${path}: value". ${QUOTES}`);
    }
    if (!isScalar(node)) throw wrong(`a list. Write a key for each item, as in "${visible(key)}/1: value". ${QUOTES}`);
    const bytes = scalarBytes(node, wrong);
    refuseAmbiguous(node, this.#text, wrong);
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, bytes);
    return bytes;
  }
}

/** Refuses a text of which YAML would drop a part that its author may have meant: line breaks, or the "#42" of "Issue #42". */
function refuseAmbiguous({ type, tag, range }: Scalar.Parsed, text: string, wrong: (what: string) => Error): void {
  if (tag === BINARY || type === Scalar.BLOCK_LITERAL || type === Scalar.BLOCK_FOLDED) return;
  const [start, end] = range;
  const lines = text.slice(start, end).split("\n");
  if (type === Scalar.PLAIN ? lines.length > 1 : joinsLines(lines, type === Scalar.QUOTE_DOUBLE)) {
    throw wrong(
      "a value that continues in the next line. Begin each key at the start of its line. For a value of several lines, write | after the colon, and indent the lines below it.",
    );
  }
  if (type !== Scalar.PLAIN) return;
  UNCLEAR_COMMENT.lastIndex = end;
  if (UNCLEAR_COMMENT.test(text))
    throw wrong("a # that may belong to the value. Put the value in quotes, or put a space between # and a comment.");
}

/** In quotes, a line break becomes a space, unless it has an escape or is next to an empty line. */
function joinsLines(lines: readonly string[], hasEscapes: boolean): boolean {
  const isEscaped = (line: string): boolean => hasEscapes && line.replaceAll("\\\\", "").endsWith("\\");
  return lines.some((line, at) => line.trim() !== "" && (lines[at + 1] ?? "").trim() !== "" && !isEscaped(line));
}

function scalarBytes({ tag = TEXT, type, source }: Scalar.Parsed, wrong: (what: string) => Error): string {
  if (tag === BINARY) {
    const base64 = source.replace(/\s/g, "");
    if (!isBase64(base64)) throw wrong("!!binary before a text that is not in base64. Correct it, or remove !!binary.");
    return atob(base64);
  }
  if (tag !== TEXT) throw wrong(`a tag (!) other than !!binary and !!str. ${QUOTES}`);
  if (/\p{Cs}/u.test(source))
    throw wrong("half of a surrogate pair. For bytes that are no text, use !!binary and base64.");
  const [edge] = type === Scalar.PLAIN ? (/^[\s\u200b]|[\s\u200b]$/.exec(source) ?? []) : [];
  if (edge !== undefined) {
    const code = edge.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0");
    throw wrong(`the invisible character U+${code} beside a key or a value. Remove it, or use quotes.`);
  }
  return bytesOf(source);
}
