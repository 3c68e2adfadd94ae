/** Reads a file for `quorate apply` or for the console's import. The console's page runs this file too. */
import { decodeText } from "../../../platform/text-encoding.ts";
import { sizeText } from "../terminal/size-text.ts";
import type { ImportFile, OnProgress } from "./file-content.ts";
import { isJsonExport, readJsonExport } from "./json-import.ts";
import { readYamlFile } from "./yaml-import.ts";

/** Browsers and Node cannot have much longer strings. */
export const LARGEST_FILE_BYTES = 500_000_000;

export function refuseLargeFile(bytes: number): void {
  if (bytes <= LARGEST_FILE_BYTES) return;
  throw new Error(`The file is larger than ${sizeText(LARGEST_FILE_BYTES)}. Use a file for each of several prefixes.`);
}

/** Throws an error that names the first mistake and its line. `prefix` has one character for each byte. */
export function readImportFile(bytes: Uint8Array, prefix: string): ImportFile {
  return readImportText(decodeText(bytes), prefix);
}

export function readImportText(text: string, prefix: string, onProgress?: OnProgress): ImportFile {
  if (text.trim() === "") throw new Error('The file is empty. It needs a line such as "color: blue" for each key.');
  return isJsonExport(text) ? readJsonExport(text, prefix, onProgress) : readYamlFile(text, prefix, onProgress);
}
