/** Words such as `8080` and `true` are valid base64. In a JSON export, they can be bytes, or text that someone has typed. */
import { textOf, visible } from "../terminal/text.ts";
import { type Entry, QuotingError } from "./file-content.ts";

const LONGEST_WORD = 64;
const NUMBER = /^\d+$/;
/** About one in ten values of three random bytes has one of these forms, and one in 100 values of six bytes. */
const USUAL_WORDS = [
  // 8080, v123, 100m, 10MB, 1h30m00s
  /^(?:v?\d+|\d+(?:[a-z]{1,2}|[KMGT][Bi]?)|(?:\d+[hms])+)$/,
  // true, Blue, eth0, /var/log, db01prod
  /^(?:\/?[A-Z]?[a-z]{2,}(?:\/[a-z]+)*\/?\d*|[a-z][a-z\d/]{7,})$/,
  // INFO, logLevel. Small binary numbers begin with AA.
  /^(?:(?!AA)[A-Z]+|[A-Z]?[a-z]{2,}(?:[A-Z][a-z]{2,})+)$/,
];
/** If a file has so many other binary values of the same length, one of them may look like a number or like another word by chance. */
const CHANCE = { number: 100, word: 4 };

export const isBase64 = (value: unknown): value is string =>
  typeof value === "string" && value.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(value);

/** Whether this may itself be text. The base64 of a text does not count, unless it is a number: 3600 is that of "\u07ed4". */
function mayBeText(base64: string): boolean {
  if (base64.length > LONGEST_WORD || base64.endsWith("=")) return false;
  if (NUMBER.test(base64)) return true;
  const text = textOf(atob(base64));
  return text === undefined || /[^\P{Cc}\t\r\n]/u.test(text);
}

const looksTyped = (base64: string): boolean => mayBeText(base64) && USUAL_WORDS.some((form) => form.test(base64));

/** Writes the first character of a usual word as an escape. That changes nothing for a reader of JSON, but nobody types it by mistake. */
export const markedAsBytes = (base64: string): string =>
  looksTyped(base64) ? `\\u00${base64.charCodeAt(0).toString(16)}${base64.slice(1)}` : base64;

/** Returns the words of a JSON text that `markedAsBytes` has written. */
export const markedWordsIn = (json: string): Set<string> =>
  new Set(Array.from(json.matchAll(/"\\u00[\da-f]{2}[A-Za-z\d+/]{3,63}"/g), ([word]) => JSON.parse(word)));

/**
 * Throws if an entry that would be written looks like typed text, and returns a warning if it only may be text. `hasText` says
 * whether the cluster has text for a key.
 */
export function checkWords(
  all: readonly Entry[],
  written: readonly Entry[],
  hasText: (key: string) => boolean,
): string | undefined {
  const binaries = new Map<number, number>();
  for (const { value, origin } of all) {
    if (origin !== undefined && mayBeText(value) && !looksTyped(value))
      binaries.set(value.length, (binaries.get(value.length) ?? 0) + 1);
  }
  const isChance = (word: string): boolean =>
    (binaries.get(word.length) ?? 0) >= (NUMBER.test(word) ? CHANCE.number : CHANCE.word);
  const doubtfulLines: number[] = [];
  for (const { key, value, line, origin } of written) {
    if (origin === undefined) continue;
    for (const word of (origin === "typed" ? [btoa(key), value] : [value]).filter(mayBeText)) {
      if (looksTyped(word) && (hasText(key) || !isChance(word))) {
        const message = `${explained(word, line)} For these bytes, write "${markedAsBytes(word)}".`;
        throw new QuotingError(message, mayBeTyped(line));
      }
      if (origin === "typed" || hasText(key)) doubtfulLines.push(line);
    }
  }
  const [first] = doubtfulLines;
  const more = doubtfulLines.length > 1 ? ` The file has ${doubtfulLines.length - 1} more like this.` : "";
  return first === undefined ? undefined : `${mayBeTyped(first)}${more}`;
}

const mayBeTyped = (line: number): string =>
  `This format has base64, but line ${line} may have typed text. For text, use the YAML of \`quorate dump\`.`;

const explained = (word: string, line: number): string =>
  `This format has base64, so "${word}" in line ${line} means the bytes ${visible(atob(word))}. ` +
  `For the text ${word}, write "${btoa(word)}", or use the YAML of \`quorate dump\`.`;
