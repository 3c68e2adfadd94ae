import { GENERALIZED_TIME, SEQUENCE, UTC_TIME } from "./der-reader.ts";

/** Encodes one DER element. A string in `content` is hexadecimal. */
export function element(tag: number, ...content: readonly (Buffer | string)[]): Buffer {
  const bytes = Buffer.concat(content.map((part) => (typeof part === "string" ? Buffer.from(part, "hex") : part)));
  const digits: number[] = [];
  for (let rest = bytes.length; rest > 0; rest >>>= 8) digits.unshift(rest & 0xff);
  const length = bytes.length < 0x80 ? [bytes.length] : [0x80 | digits.length, ...digits];
  return Buffer.concat([Buffer.from([tag, ...length]), bytes]);
}

export function sequence(...content: readonly Buffer[]): Buffer {
  return element(SEQUENCE, ...content);
}

/** RFC 5280 demands years of two digits before 2050, and of four digits from then on. */
export function time(date: Date): Buffer {
  const text = date.toISOString().replaceAll(/[-:T]|\.\d+/g, "");
  if (date.getUTCFullYear() < 2050) return element(UTC_TIME, Buffer.from(text.slice(2)));
  return element(GENERALIZED_TIME, Buffer.from(text));
}
