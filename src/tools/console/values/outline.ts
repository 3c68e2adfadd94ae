import { isUtf8 } from "node:buffer";
import { DecodeError } from "../../../../proto/codec.ts";

/** Limits the stack of the decoders, and the width of the indentation. */
export const MAX_DEPTH = 64;
const MAX_CHARACTERS = 4_000_000;

/** The text of a decoded value, in indented lines. */
export class Outline {
  text = "";

  /** Begins a line. Throws if the value is too deep or too large to be shown. */
  line(depth: number, text: string): void {
    if (depth > MAX_DEPTH) throw new DecodeError(`it has more than ${MAX_DEPTH} levels`);
    this.add(`${this.text === "" ? "" : "\n"}${"  ".repeat(depth)}${text}`);
  }

  add(text: string): void {
    this.text += text;
    if (this.text.length > MAX_CHARACTERS) throw new DecodeError("it has more than 4 million characters when decoded");
  }
}

export const hexText = (bytes: Buffer): string => `<hex ${bytes.toString("hex")}>`;

export const quotedText = (bytes: Buffer): string =>
  isUtf8(bytes) ? JSON.stringify(bytes.toString()) : hexText(bytes);

export function timeText(seconds: bigint, nanoseconds = 0): string {
  const date = new Date(Number(seconds) * 1_000);
  const fraction = nanoseconds === 0 ? "" : `.${String(nanoseconds).padStart(9, "0")}`;
  return Number.isNaN(date.getTime()) ? `${seconds}${fraction} s` : date.toISOString().replace(".000", fraction);
}
