/** The content of a file of keys, in either format. */

/** The key has one character for each byte. The value is in base64. */
export interface ImportedPair {
  readonly key: string;
  readonly value: string;
}

export interface Entry extends ImportedPair {
  readonly line: number;
  /** The key had a lease when it was exported. */
  readonly wasLeased: boolean;
  /** Set if the file has base64, which someone may have mistaken for text. Exports have revisions, and typed entries have none. */
  readonly origin: "exported" | "typed" | undefined;
}

export interface ImportFile {
  /** Their keys include the prefix. */
  readonly entries: readonly Entry[];
  /** Set if the file says that it has only a part of the keys. */
  readonly incomplete: string | undefined;
  /** No entry has the field "value", as after `get --keys-only`. */
  readonly lacksValues: boolean;
}

/** Is called while a file is read, and may throw to stop that. */
export type OnProgress = (progress: {
  /** The number of characters that have been read. */
  readonly done: number;
  readonly keys: number;
  /** An estimate of the strings of these keys, and of what the reader needs for its next step. */
  readonly heapBytes: number;
}) => void;

/** A mistake whose message quotes the file, which may contain secrets. */
export class QuotingError extends Error {
  /** The message for a log. */
  readonly withoutQuote: string;

  constructor(message: string, withoutQuote: string) {
    super(message);
    this.withoutQuote = withoutQuote;
  }
}

/** `mistake` is a result of `jsonMistake`, which quotes the file in backticks. */
export function invalidJson(mistake: string): Error {
  const message = `The file is not valid JSON: ${mistake}.`;
  return mistake.includes("`") ? new QuotingError(message, message.replace(/`.*`/s, "other text")) : new Error(message);
}

/** The limits of the flat map. */
export const YAML_LIMITS = { characters: 32_000_000, lines: 2_000_000, keys: 300_000 };

export function lineBreaksIn(text: string): number {
  let count = 0;
  for (let at = text.indexOf("\n"); at !== -1; at = text.indexOf("\n", at + 1)) count++;
  return count;
}
