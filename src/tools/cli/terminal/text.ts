/**
 * Keeps what users wrote from becoming anything but text. The command and the page both use this file. "Bytes" are strings
 * with one character for each byte.
 */

/** Valid UTF-8 sequences, or one byte that is none. */
const SEQUENCES =
  /((?:[^\x80-\uffff]|[\xc2-\xdf][\x80-\xbf]|\xe0[\xa0-\xbf][\x80-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]{2}|\xed[\x80-\x9f][\x80-\xbf]|\xf0[\x90-\xbf][\x80-\xbf]{2}|[\xf1-\xf3][\x80-\xbf]{3}|\xf4[\x80-\x8f][\x80-\xbf]{2}){1,4096})|[\s\S]/g;
/** Characters that are invisible, or change how their neighbours look. Emoji need the joiner and the variation selector. */
const HIDDEN = /((?!(?<=\p{Extended_Pictographic}\ufe0f?)\u200d)[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}])/u;
const SHORT: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const hex = (code: number, digits: number): string => code.toString(16).padStart(digits, "0");

export function arrayOf(bytes: string): Uint8Array<ArrayBuffer> {
  const array = new Uint8Array(bytes.length);
  for (let at = 0; at < bytes.length; at++) array[at] = bytes.charCodeAt(at);
  return array;
}

/** Text is encoded in UTF-8. */
export function bytesOf(source: string | Uint8Array): string {
  const array = typeof source === "string" ? new TextEncoder().encode(source) : source;
  let bytes = "";
  for (let at = 0; at < array.length; at += 8192) bytes += String.fromCharCode(...array.subarray(at, at + 8192));
  return bytes;
}

/** Returns undefined if the bytes are no UTF-8. */
export function textOf(bytes: string): string | undefined {
  const text = decoder.decode(arrayOf(bytes));
  return !text.includes("\ufffd") || bytesOf(text) === bytes ? text : undefined;
}

export interface Piece {
  readonly text: string;
  /** The text stands for a hidden character, or for a byte that is no UTF-8. */
  readonly isEscape: boolean;
}

/** With `keepsLines`, line feeds and tabs stay as they are. */
export function piecesOf(bytes: string, keepsLines = false): Piece[] {
  return [...bytes.matchAll(SEQUENCES)].flatMap(([byte, valid]): Piece[] => {
    if (valid === undefined) return [{ text: `\\x${hex(byte.charCodeAt(0), 2)}`, isEscape: true }];
    return decoder
      .decode(arrayOf(valid))
      .split(HIDDEN)
      .flatMap((text, at): Piece[] => {
        if (at % 2 === 1 && !(keepsLines && /[\n\t]/.test(text))) return [{ text: escapeOf(text), isEscape: true }];
        return text === "" ? [] : [{ text, isEscape: false }];
      });
  });
}

function escapeOf(char: string): string {
  const code = char.codePointAt(0) as number;
  return SHORT[char] ?? (code < 0x80 ? `\\x${hex(code, 2)}` : `\\u{${hex(code, 4)}}`);
}

/** For places that cannot have elements: titles, labels and announcements. */
export function visible(bytes: string, most = 200): string {
  const text = piecesOf(bytes.slice(0, most)).map((piece) => piece.text);
  return `${text.join("")}${bytes.length > most ? "…" : ""}`;
}

/** Returns one word for bash and zsh. It has no hidden character, and stays on one line. */
export function shellWord(bytes: string): string {
  if (/^[\w@%+:,./-][\w@%+=:,./-]*$/.test(bytes)) return bytes;
  // No argument can have this byte. Shells would cut the word there, and so name another key. This makes them refuse.
  if (bytes.includes("\0")) return `"\${A_ZERO_BYTE_CANNOT_BE_TYPED:?}"`;
  const pieces = piecesOf(bytes);
  if (!pieces.some(({ isEscape }) => isEscape)) return `'${(textOf(bytes) as string).replaceAll("'", "'\\''")}'`;
  return `$'${bytes.replace(/[^ -~]|['\\!]/g, (byte) => `\\x${hex(byte.charCodeAt(0), 2)}`)}'`;
}

/** Returns a quoted cell of CSV. An apostrophe precedes what a spreadsheet would run as a formula. */
export function csvCell(text: string): string {
  return `"${(/^\s*[=+\-@＝＋－＠]|^[\t\r\n]/.test(text) ? `'${text}` : text).replaceAll('"', '""')}"`;
}
