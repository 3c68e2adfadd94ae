import { closeSync, openSync, readSync } from "node:fs";
import { codeOf } from "../../storage/is-error.ts";
import { decodeText } from "../platform/text-encoding.ts";
import { ConfigError } from "./flag-values.ts";

const MAX_BYTES = 4_096;

/** Returns the text of a file without the line breaks at its end. Throws a ConfigError, which never quotes the file. */
export function readSecret(flag: string, path: string): string {
  const refusal = (why: string): ConfigError => new ConfigError(`--${flag} ${path}: ${why}`);
  let bytes: Buffer;
  try {
    bytes = readStart(path);
  } catch (error) {
    throw refusal(`cannot read the file (${codeOf(error)})`);
  }
  if (bytes.length > MAX_BYTES) throw refusal(`the file has more than ${MAX_BYTES} bytes`);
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
function readStart(path: string): Buffer {
  const bytes = Buffer.alloc(MAX_BYTES + 1);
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
