/** Keys and names of clients as text that cannot control a terminal. Keys have one character per byte. */

const MAX_BYTES = 1_024;
/** Follows a key that was cut. No key gives this text, because its backslash would be escaped. */
const CUT = "\\...";
const NEEDS_CARE = /[^ -[\]-~]/;
const SEQUENCE = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -[\]-~]/g;

/** Printable UTF-8 stays as it is. Other bytes and the backslash become `\xNN`. */
export function keyText(key: string): string {
  if (key.length > MAX_BYTES) return keyText(key.slice(0, MAX_BYTES)) + CUT;
  if (!NEEDS_CARE.test(key)) return key;
  return key.replace(SEQUENCE, (sequence) => {
    if (sequence.length === 1) return escaped(sequence);
    const char = Buffer.from(sequence, "latin1").toString();
    return /[\p{C}\p{Z}\ufffd]/u.test(char) ? Array.from(sequence, escaped).join("") : char;
  });
}

const escaped = (byte: string): string => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;

export const bytesOfName = (name: string): string =>
  NEEDS_CARE.test(name) ? Buffer.from(name).toString("latin1") : name;

export const nameText = (name: string): string => keyText(bytesOfName(name));

/** Reverses `keyText`. Of a long key, it returns the part that `keyText` keeps. */
export function keyOfText(text: string): string {
  return bytesOfName(text.endsWith(CUT) ? text.slice(0, -CUT.length) : text)
    .replace(/\\x([0-9a-f]{2})/gi, (_, digits: string) => String.fromCharCode(Number.parseInt(digits, 16)))
    .slice(0, MAX_BYTES);
}
