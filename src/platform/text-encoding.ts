/**
 * Decodes a text file as editors save it: UTF-8 or UTF-16, with or without a byte-order mark. Without one, the first
 * character must be ASCII, as it is in YAML. Throws an error that says where the file is not valid.
 */
export function decodeText(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    const place = encoding === "utf-8" ? `: ${firstInvalid(bytes)}` : "";
    throw new Error(`the file is not valid ${encoding.toUpperCase()}${place}; save it as UTF-8`);
  }
}

function encodingOf([first, second]: Uint8Array): "utf-8" | "utf-16le" | "utf-16be" {
  if (first === 0xff && second === 0xfe) return "utf-16le";
  if (first === 0xfe && second === 0xff) return "utf-16be";
  if (first === 0 && second !== 0) return "utf-16be";
  return second === 0 && first !== 0 ? "utf-16le" : "utf-8";
}

function firstInvalid(bytes: Uint8Array): string {
  const lines = new TextDecoder().decode(bytes).split("\n");
  const at = lines.findIndex((line) => line.includes("\ufffd"));
  return `line ${at + 1} has a character of another encoding (${lines[at]?.trim().slice(0, 60)})`;
}
