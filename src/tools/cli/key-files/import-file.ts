/** Reads a file for `quorate apply` or for the console's import. The console's page runs this file too. */
import { sizeText } from "../terminal/size-text.ts";
import { type ImportFile, lineBreaksIn } from "./file-content.ts";
import { isJsonExport, readJsonExport } from "./json-import.ts";
import { readYamlFile } from "./yaml-import.ts";

/** Browsers and Node cannot have much longer strings. */
export const LARGEST_FILE_BYTES = 500_000_000;

export function refuseLargeFile(bytes: number): void {
  if (bytes <= LARGEST_FILE_BYTES) return;
  throw new Error(`The file is larger than ${sizeText(LARGEST_FILE_BYTES)}. Use a file for each of several prefixes.`);
}

/** Throws an error that names the first mistake and its line. `prefix` has one character for each byte. */
export function readImportFile(
  bytes: Uint8Array,
  prefix: string,
  onProgress?: (done: number, total: number) => void,
): ImportFile {
  const text = textIn(bytes);
  if (text.trim() === "") throw new Error('The file is empty. It needs a line such as "color: blue" for each key.');
  return isJsonExport(text) ? readJsonExport(text, prefix) : readYamlFile(text, prefix, onProgress);
}

function textIn(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    const [sound = ""] = new TextDecoder(encoding).decode(bytes).split("\ufffd", 1);
    const line = lineBreaksIn(sound) + 1;
    throw new Error(`Line ${line} is not valid ${encoding.toUpperCase()}. Save the file in UTF-8.`);
  }
}

/** PowerShell writes the output of a program in UTF-16. */
function encodingOf([first, second]: Uint8Array): string {
  if ((first === 0xff && second === 0xfe) || second === 0) return "utf-16le";
  return (first === 0xfe && second === 0xff) || first === 0 ? "utf-16be" : "utf-8";
}
