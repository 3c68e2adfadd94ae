/**
 * Writes keys as a flat map in YAML. The library's own output would change with its version, and would depend on the spaces and
 * line breaks at the ends of lines, which editors and git change.
 */
import { Schema } from "yaml";
import { numberText } from "../terminal/count-text.ts";
import { sizeText } from "../terminal/size-text.ts";
import { bytesOf, textOf } from "../terminal/text.ts";
import { lineBreaksIn, YAML_LIMITS } from "./file-content.ts";

/** YAML allows 1,024 characters for a key without a question mark. */
const LONGEST_SIMPLE_KEY = 1_000;
/** Other control characters are the sign of binary data. */
const CONTROL = /[^\t\n\r -\uffff]/;
/** These need an escape, because they are invisible or not allowed. */
const HIDDEN = /(?![ \t\n])[\p{Cc}\p{Cf}\p{Z}\ufffe\uffff]/gu;
/** In YAML, or as the marker of a merge conflict, these have a meaning unless they are in quotes. */
const NOT_PLAIN = /^(?:$|[ ?:,[\]{}#&*!|>'"%@`<=]|-(?: |$)|---|\.\.\.)|[\t\n]|: | #|[: ]$/;
/** A block would need an indicator of its indentation, or would have blanks at the end of a line or of the block. */
const NOT_BLOCK = /^\s|[ \t](?:\n|$)|\n\n$/;
/** The forms of numbers, booleans, dates and null in YAML 1.1 and 1.2. Readers differ in the times that may follow a date. */
const OTHER_TYPES = ["yaml-1.1", "core"]
  .flatMap((schema) => new Schema({ schema }).tags)
  .flatMap((tag) => ("test" in tag && tag.test !== undefined ? [tag.test] : []))
  .concat(/^\d{4}-\d\d?-\d\d?(?:t| +)\d\d?:/);
const ESCAPES: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t", '"': '\\"', "\\": "\\\\" };

interface Pair {
  readonly key: string;
  readonly value: Uint8Array;
}

/** Keys and the prefix have one character for each byte. Throws if the file would be too large for an import. */
export async function* yamlExport(pages: AsyncIterable<readonly Pair[]>, prefix: string): AsyncGenerator<string> {
  let [keys, lines, characters] = [0, 0, 0];
  for await (const pairs of pages) {
    const text = pairs.map(({ key, value }) => entryText(key.slice(prefix.length), bytesOf(value))).join("");
    keys += pairs.length;
    lines += lineBreaksIn(text);
    characters += text.length;
    if (keys > YAML_LIMITS.keys || lines > YAML_LIMITS.lines || characters > YAML_LIMITS.characters) {
      const limits = `${numberText(YAML_LIMITS.keys)} keys, ${numberText(YAML_LIMITS.lines)} lines and ${sizeText(YAML_LIMITS.characters)}`;
      throw new Error(
        `A file in YAML may have ${limits}. Use a file for each of several prefixes, or use JSON (-w json).`,
      );
    }
    yield text;
  }
  if (keys === 0) yield "{}\n";
}

function entryText(key: string, value: string): string {
  const content = scalarText(value, (text) => (text.includes("\n") ? inLines(text) : inOneLine(text)));
  return `${mapKeyText(key)} ${content}\n`;
}

export const oneLineText = (bytes: string): string => scalarText(bytes, inOneLine);

/** Returns the key of a map with its indentation and its colon. */
export function mapKeyText(bytes: string, indent = ""): string {
  const name = oneLineText(bytes);
  return name.length <= LONGEST_SIMPLE_KEY ? `${indent}${name}:` : `${indent}? ${name}\n${indent}:`;
}

function scalarText(bytes: string, write: (text: string) => string): string {
  const text = CONTROL.test(bytes) ? undefined : textOf(bytes);
  return text === undefined ? `!!binary ${btoa(bytes)}` : write(text);
}

const hasHidden = (text: string): boolean => text.search(HIDDEN) !== -1;

/** The readers of Go and Ruby go beyond the schemas in signs, separators and capitals, as in -0O17 and 1,000. */
function hasOtherType(text: string): boolean {
  const simplified = text.replace(/^[-+]|[_,]/g, "").toLowerCase();
  return OTHER_TYPES.some((form) => form.test(text) || form.test(simplified));
}

function inOneLine(text: string): string {
  if (hasHidden(text) || /[\t\n]/.test(text)) return `"${escaped(text)}"`;
  if (!NOT_PLAIN.test(text) && !hasOtherType(text)) return text;
  return /["\\]/.test(text) ? `'${text.replaceAll("'", "''")}'` : `"${text}"`;
}

/** Each line of the text stays a line of the file, so that a change of it is a small difference. */
function inLines(text: string): string {
  if (hasHidden(text) || NOT_BLOCK.test(text)) {
    const lines = text.split(/(?<=\n)/).map((line) => escaped(line).replace(/^ /, "\\ "));
    return `"${lines.join("\\\n  ")}"`;
  }
  const lines = text.replace(/\n$/, "").split("\n");
  return [text.endsWith("\n") ? "|" : "|-", ...lines.map((line) => line && `  ${line}`)].join("\n");
}

function escaped(text: string): string {
  const numbered = (char: string): string => {
    const digits = (char.codePointAt(0) as number).toString(16);
    return digits.length > 4 ? `\\U${digits.padStart(8, "0")}` : `\\u${digits.padStart(4, "0")}`;
  };
  return text.replace(/[\n\r\t"\\]/g, (char) => ESCAPES[char] as string).replace(HIDDEN, numbered);
}
