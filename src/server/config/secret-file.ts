import { closeSync, openSync, readSync } from "node:fs";
import { codeOf } from "../../../storage/is-error.ts";
import { decodeText } from "../../platform/text-encoding.ts";
import { ConfigError } from "./flag-values.ts";

/** Returns the text of a file without the line breaks at its end. Throws a ConfigError, which never quotes the file. */
export function readSecret(flag: string, path: string, maxBytes = 4_096): string {
  const refusal = (why: string): ConfigError => new ConfigError(`--${flag} ${path}: ${why}`);
  let bytes: Buffer;
  try {
    bytes = readStart(path, maxBytes);
  } catch (error) {
    throw refusal(`cannot read the file (${codeOf(error)})`);
  }
  if (bytes.length > maxBytes) throw refusal(`the file has more than ${maxBytes} bytes`);
  let text: string;
  try {
    text = decodeText(bytes).replace(/[\r\n]+$/, "");
  } catch {
    throw refusal("the file is not text: save it as UTF-8");
  }
  if (text === "") throw refusal("the file is empty");
  return text;
}

/** The path may be a pipe or a device without an end. */
function readStart(path: string, maxBytes: number): Buffer {
  const bytes = Buffer.alloc(maxBytes + 1);
  const file = openSync(path, "r");
  try {
    for (let length = 0; ; ) {
      const count = readSync(file, bytes, length, bytes.length - length, null);
      if (count === 0) return bytes.subarray(0, length);
      length += count;
    }
  } finally {
    closeSync(file);
  }
}
