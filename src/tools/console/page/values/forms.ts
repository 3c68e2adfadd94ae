/** Converts between the bytes of a value and the text in the editor. Both directions are exact. */
import { arrayOf, bytesOf, textOf } from "../../../cli/terminal/text.ts";

export type EditedFormat = "text" | "json" | "yaml" | "hex";

/** How text becomes bytes: as it is, with CR LF for each line break, without the spaces of JSON, or as pairs of digits. */
export type Layout = "plain" | "crlf" | "compact" | "hex";

export interface Form {
  readonly text: string;
  readonly layout: Layout;
}

const ROW_BYTES = 16;
const MAX_JSON_DEPTH = 40;
const MAX_INDENTED_CHARACTERS = 8_000_000;
/** In valid JSON: a string, an empty container, a sign of the structure, or another literal. */
const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\}|\[\]|[{}[\],:]|[^\s"{}[\],:]+/g;

/** Returns undefined if the format is one of text, and the value is not UTF-8. */
export function formOf(value: string, format: EditedFormat): Form | undefined {
  if (format === "hex") return { text: rowsOf(arrayOf(value), hexOf), layout: "hex" };
  const text = textOf(value);
  if (text === undefined) return undefined;
  const isCompact = format === "json" && jsonProblem(text) === undefined && compact(text) === text;
  const wide = isCompact ? indented(text) : undefined;
  if (wide !== undefined && wide !== text) return { text: wide, layout: "compact" };
  if (text.includes("\r\n") && !/(?<!\r)\n/.test(text)) return { text: text.replaceAll("\r\n", "\n"), layout: "crlf" };
  return { text, layout: "plain" };
}

/** Throws a SyntaxError for wrong hex. JSON with a mistake stays as it was typed. */
export function valueFrom({ text, layout }: Form): string {
  if (layout === "hex") return bytesOf(parseHex(text));
  if (layout === "crlf") return bytesOf(text.replaceAll("\n", "\r\n"));
  return bytesOf(layout === "compact" && !jsonProblem(text) ? compact(text) : text);
}

export function jsonProblem(text: string): string | undefined {
  try {
    JSON.parse(text);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Works on tokens, so that numbers, escapes and repeated keys stay as they are. */
const compact = (json: string): string => json.match(JSON_TOKEN)?.join("") ?? "";

/** Returns undefined if the result would be too deep or too large to read. */
function indented(json: string): string | undefined {
  let [text, depth] = ["", 0];
  for (const [token] of json.matchAll(JSON_TOKEN)) {
    if (token === "}" || token === "]") text += `\n${"  ".repeat(--depth)}${token}`;
    else if (token === "{" || token === "[") text += `${token}\n${"  ".repeat(++depth)}`;
    else text += token === "," ? `,\n${"  ".repeat(depth)}` : token === ":" ? ": " : token;
    if (depth > MAX_JSON_DEPTH || text.length > MAX_INDENTED_CHARACTERS) return undefined;
  }
  return text;
}

const DIGITS = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

const hexOf = (row: Uint8Array): string => Array.from(row, (byte) => DIGITS[byte]).join(" ");

function rowsOf(bytes: Uint8Array, print: (row: Uint8Array, offset: number) => string): string {
  const rows: string[] = [];
  for (let at = 0; at < bytes.length; at += ROW_BYTES) rows.push(print(bytes.subarray(at, at + ROW_BYTES), at));
  return rows.join("\n");
}

/** Hex for reading, with offsets and the printable characters. */
export function hexDump(value: string): string {
  return rowsOf(arrayOf(value), (row, offset) => {
    const characters = String.fromCharCode(...row).replace(/[^ -~]/g, ".");
    return `${offset.toString(16).padStart(6, "0")}  ${hexOf(row).padEnd(3 * ROW_BYTES)} ${characters}`;
  });
}

function parseHex(text: string): Uint8Array {
  const bytes: number[] = [];
  for (const { 0: pair, index } of text.matchAll(/\S\S?/g)) {
    if (!/^[\da-f]{2}$/i.test(pair)) {
      const line = text.slice(0, index).split("\n").length;
      throw new SyntaxError(`Line ${line} has ${JSON.stringify(pair)}. Write each byte as two digits from 0 to f.`);
    }
    bytes.push(Number.parseInt(pair, 16));
  }
  return Uint8Array.from(bytes);
}
