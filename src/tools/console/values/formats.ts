/** Recognizes the format of a value, and decodes the formats that the page does not know. */
import { isUtf8 } from "node:buffer";
import { parseAllDocuments } from "yaml";
import { DecodeError } from "../../../../proto/codec.ts";
import { isKubernetes, kubernetesText } from "./kubernetes.ts";
import { messagePackText } from "./message-pack.ts";

export type Format = "text" | "json" | "yaml" | "messagePack" | "kubernetes" | "hex";

/** `problem` says why the value is not in the format. */
export type Decoded = { readonly text: string } | { readonly problem: string };

/** The parser blocks the command, and its time grows with the square of the number of keys. */
const MAX_YAML_BYTES = 64 * 1024;
const YAML_START = /^\ufeff?(---|- |["']?[\w./-]+["']?:(\s|$))/;

export function decoded(bytes: Buffer, format: "messagePack" | "kubernetes"): Decoded {
  try {
    return { text: format === "kubernetes" ? kubernetesText(bytes) : messagePackText(bytes) };
  } catch (error) {
    if (error instanceof DecodeError) return { problem: error.message };
    throw error;
  }
}

/** Returns the first mistake in YAML. Large values are not checked. Aliases are never expanded. */
export function yamlProblem(bytes: Buffer): string | undefined {
  if (bytes.length > MAX_YAML_BYTES) return undefined;
  const [error] = parseAllDocuments(bytes.toString(), { logLevel: "silent" }).flatMap(({ errors }) => errors);
  return error?.message.replace(/:?\n.*/s, "");
}

/** Looks only at the outline of JSON and YAML, so that a document with a mistake keeps its format. */
export function formatOf(bytes: Buffer): Format {
  if (isKubernetes(bytes)) return "kubernetes";
  if (!isUtf8(bytes)) {
    const first = bytes[0] as number;
    const isContainer = (first >= 0x80 && first < 0xa0) || (first >= 0xdc && first <= 0xdf);
    return isContainer && "text" in decoded(bytes, "messagePack") ? "messagePack" : "hex";
  }
  const head = bytes.subarray(0, 4_096);
  const controls = head.filter((byte) => byte < 0x09 || (byte > 0x0d && byte < 0x20)).length;
  if (controls > head.length / 3) return "hex";
  const text = head.toString();
  if (/^\s*(\{\s*["}]|\[\s*([-\d"[\]{]|true|false|null))/.test(text)) return "json";
  const lines = text.split("\n").filter((line) => !/^\s*(#|$)/.test(line));
  return lines.length > 1 && YAML_START.test(lines[0] as string) ? "yaml" : "text";
}
