/** Reads a flat map in YAML or JSON. Each key and value is the text that was typed. */
import {
  Composer,
  type CST,
  type Document,
  isAlias,
  isMap,
  isScalar,
  LineCounter,
  type ParsedNode,
  Scalar,
  type YAMLError,
  type YAMLMap,
} from "yaml";
import { jsonMistake } from "../keys/json-lines.ts";
import { numberText } from "../terminal/count-text.ts";
import { sizeText } from "../terminal/size-text.ts";
import { bytesOf, visible } from "../terminal/text.ts";
import { isBase64 } from "./base64-words.ts";
import {
  type Entry,
  type ImportFile,
  invalidJson,
  lineBreaksIn,
  type OnProgress,
  QuotingError,
  YAML_LIMITS,
} from "./file-content.ts";
import { tokensInParts } from "./yaml-parts.ts";
import { losesLineBreak } from "./yaml-wrapping.ts";

const BINARY = "tag:yaml.org,2002:binary";
const TEXT = "tag:yaml.org,2002:str";
const UNCLEAR_COMMENT = / #+[^\s#]/y;

const EXAMPLE = 'Write a line such as "color: blue" for each key.';
const QUOTES = "If the value is text, put it in single quotes.";
const UNCLEAR = "a # that may belong to the value. Put the value in quotes, or put a space between # and a comment.";
const SPLIT = "Use a file for each of several prefixes.";
const ADVICE: Partial<Record<YAMLError["code"], string>> = {
  BAD_DQ_ESCAPE: "Write \\\\ for a backslash, or use single quotes.",
  BAD_INDENT: "Begin each key at the start of its line.",
  TAB_AS_INDENT: "Indent with spaces.",
  MULTILINE_IMPLICIT_KEY: "Put a colon and a space after each key.",
  MISSING_CHAR: "Put a colon and a space after each key, and close each quote.",
  BLOCK_AS_IMPLICIT_KEY: 'Begin each key at the start of its line, and put a value that contains ": " in quotes.',
};

/** Returns the text for the parser. Throws for mistakes that the parser would misread. */
export function checkedText(source: string): string {
  if (source.length > YAML_LIMITS.characters)
    throw new Error(`The file is larger than ${sizeText(YAML_LIMITS.characters)}. ${SPLIT}`);
  // Editors and git change line breaks, and add or remove the last one. That must not change a value.
  const text = source.replace(/\r\n?|(?<![\r\n])$/g, "\n");
  if (lineBreaksIn(text) > YAML_LIMITS.lines)
    throw new Error(`The file has more than ${numberText(YAML_LIMITS.lines)} lines. ${SPLIT}`);
  refuseConflict(text);
  // YAML would read a comment or a typographic quote in JSON as a part of a key.
  const [start = ""] = /^[^#\s].*/m.exec(text.trimStart()) ?? [];
  const mistake = /^\{(?!\})/.test(start) ? jsonMistake(text) : undefined;
  if (mistake !== undefined) throw invalidJson(mistake);
  return text;
}

export function readYamlFile(source: string, prefix: string, onProgress?: OnProgress): ImportFile {
  const text = checkedText(source);
  const lines = new LineCounter();
  const reader = new MapReader(text, lines, prefix);
  const { entries } = reader;
  const copyBytes = text === source ? 0 : 2 * text.length;
  const tokens = tokensInParts(text, lines, {
    onProgress: (done, parserBytes) =>
      onProgress?.({ done, keys: entries.length, heapBytes: copyBytes + reader.stringBytes + parserBytes }),
    nestedError: (line) => new Error(`Line ${line} has a nested map or list. ${QUOTES}`),
  });
  for (const map of mapsIn(tokens, text, lines)) reader.read(map);
  reader.refuseUnusedAnchors();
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

const tooManyKeys = (line: number): Error =>
  new Error(`The file is too long from line ${line} on: it may have ${numberText(YAML_LIMITS.keys)} keys. ${SPLIT}`);

/** A position, a range, or a token. */
type Place = number | readonly [number, ...number[]] | { readonly offset: number };
const offsetOf = (place: Place): number =>
  typeof place === "number" ? place : "offset" in place ? place.offset : place[0];

/** Yields the documents. Throws at the first mistake. The library would collect all, which can be one for every second character. */
export function* documentsIn(
  tokens: Iterable<CST.Token>,
  length: number,
  lineAt: (offset: number) => number,
  ownAdvice: typeof ADVICE = {},
) {
  let first: Error | undefined;
  const onError = (place: Place, code: YAMLError["code"], message: string, isWarning = false): void => {
    if (isWarning) return;
    const what = `Line ${lineAt(offsetOf(place))} is not valid YAML`;
    const advice = ownAdvice[code] ?? ADVICE[code] ?? QUOTES;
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
  function* checked(composed: Iterable<Document.Parsed>): Generator<Document.Parsed> {
    for (const document of composed) {
      for (const { pos, code, message } of document.errors) onError(pos, code, message);
      yield document;
    }
  }
  for (const token of tokens) {
    if (token.type === "error") onError(token, "UNEXPECTED_TOKEN", token.message);
    yield* checked(composer.next(token));
  }
  yield* checked(composer.end(true, length));
}

/** Yields the parts of the file's map. */
function* mapsIn(tokens: Iterable<CST.Token>, text: string, lines: LineCounter): Generator<YAMLMap.Parsed> {
  const lineAt = (offset: number): number => lines.linePos(Math.min(offset, text.length - 1)).line;
  let start: number | undefined;
  for (const { contents, range } of documentsIn(tokens, text.length, lineAt)) {
    if (contents === null || isMissing(contents)) continue;
    start ??= range[0];
    if (range[0] !== start)
      throw new Error(`Line ${lineAt(range[0])} begins a second document. Remove the --- or ... between the keys.`);
    if (!isMap(contents)) {
      const what = isScalar(contents) ? "no key with a colon and a space after it" : "a list";
      throw new Error(`Line ${lineAt(contents.range[0])} has ${what}. ${EXAMPLE}`);
    }
    yield contents;
  }
  if (start === undefined) throw new Error(`The file contains no keys. ${EXAMPLE}`);
}

/** Only quotes make an empty text. A block without lines is the sign of a file that was cut. */
export const isMissing = (node: ParsedNode): boolean =>
  isScalar(node) && node.source === "" && node.type !== Scalar.QUOTE_DOUBLE && node.type !== Scalar.QUOTE_SINGLE;

export const isPlain = (node: ParsedNode, word: string): boolean =>
  isScalar(node) && node.type === Scalar.PLAIN && node.source === word;

interface Anchor {
  readonly bytes: string;
  readonly line: number;
  isUsed: boolean;
}

/** An anchor without an alias has no purpose, so it is probably the first word of a text, as in "&copy; 2027". */
function refuseUnused(anchor: Anchor | undefined): void {
  if (anchor?.isUsed !== false) return;
  throw new Error(
    `Line ${anchor.line} has an anchor (&) that no alias uses. Remove it, or put a text that begins with & in single quotes.`,
  );
}

class MapReader {
  readonly entries: Entry[] = [];
  /** The size of the keys, values and anchors. */
  stringBytes = 0;
  readonly #firstLines = new Map<string, number>();
  readonly #text: string;
  readonly #lines: LineCounter;
  readonly #prefix: string;
  readonly #anchors = new Map<string, Anchor>();
  #aliasedBytes = 0;

  constructor(text: string, lines: LineCounter, prefix: string) {
    this.#text = text;
    this.#lines = lines;
    this.#prefix = prefix;
  }

  read({ items, flow }: YAMLMap.Parsed): void {
    for (const { key: keyNode, value: valueNode } of items) {
      const line = this.#lineOf(keyNode);
      if (this.entries.length === YAML_LIMITS.keys) throw tooManyKeys(line);
      if (isMissing(keyNode)) throw new Error(`Line ${line} has a value without a key. ${EXAMPLE}`);
      if (isPlain(keyNode, "<<"))
        throw new Error(`Line ${line} has <<, which merges maps in YAML. Write each key in a line of its own.`);
      const name = this.#bytesOf(keyNode, "");
      const key = this.#prefix + name;
      if (key === "") throw new Error(`Line ${line} has an empty key, which needs a prefix.`);
      const first = this.#firstLines.get(key);
      if (first !== undefined)
        throw new Error(`Line ${line} repeats the key "${visible(name)}" of line ${first}. Remove one of the two.`);
      this.#firstLines.set(key, line);
      if (valueNode === null || isMissing(valueNode) || (flow && isPlain(valueNode, "null"))) {
        throw new Error(
          `The key "${visible(name)}" in line ${line} has no value. Write "" for an empty value, and put a value that begins with # or & in quotes.`,
        );
      }
      // If the value is in a later line, a # after the colon may have been meant as its start.
      if (hasUnclearComment(this.#text, keyNode.range[1] + 1)) throw new Error(`Line ${line} has ${UNCLEAR}`);
      const value = btoa(this.#bytesOf(valueNode, name));
      this.entries.push({ key, value, line, wasLeased: false, origin: undefined });
      this.stringBytes += key.length + value.length;
    }
  }

  refuseUnusedAnchors(): void {
    for (const anchor of this.#anchors.values()) refuseUnused(anchor);
  }

  #lineOf({ range }: ParsedNode): number {
    return this.#lines.linePos(range[0]).line;
  }

  #bytesOf(node: ParsedNode, key: string): string {
    const wrong = (what: string): Error => new Error(`Line ${this.#lineOf(node)} has ${what}`);
    if (isAlias(node)) {
      const anchor = this.#anchors.get(node.source);
      if (anchor === undefined) throw wrong(`an alias (*), but no such anchor comes before it. ${QUOTES}`);
      anchor.isUsed = true;
      this.#aliasedBytes += anchor.bytes.length;
      if (this.#aliasedBytes <= YAML_LIMITS.characters) return anchor.bytes;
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
    if (node.anchor !== undefined) {
      refuseUnused(this.#anchors.get(node.anchor));
      this.#anchors.set(node.anchor, { bytes, line: this.#lineOf(node), isUsed: false });
      this.stringBytes += bytes.length;
    }
    return bytes;
  }
}

/** Refuses a text of which YAML would drop a part that its author may have meant: line breaks, or the "#42" of "Issue #42". */
export function refuseAmbiguous(
  { type, tag, range }: Scalar.Parsed,
  text: string,
  wrong: (what: string) => Error,
): void {
  if (tag === BINARY || type === Scalar.BLOCK_LITERAL || type === Scalar.BLOCK_FOLDED) return;
  const [start, end] = range;
  if (losesLineBreak(text, start, end)) {
    throw wrong(
      "a value that continues in the next line. Begin each key at the start of its line. For a value of several lines, write | after the colon, and indent the lines below it.",
    );
  }
  if (type === Scalar.PLAIN && hasUnclearComment(text, end)) throw wrong(UNCLEAR);
}

/** Whether a # follows that is spaced like a word of a text. A clear comment has more space before its #, or no word right after it. */
function hasUnclearComment(text: string, offset: number): boolean {
  UNCLEAR_COMMENT.lastIndex = offset;
  return UNCLEAR_COMMENT.test(text);
}

export function scalarBytes({ tag = TEXT, type, source }: Scalar.Parsed, wrong: (what: string) => Error): string {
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
