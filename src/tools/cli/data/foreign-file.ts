/** Recognizes files that users mistake for a snapshot: compressed ones, archives and texts. */
import { quoted } from "../../../server/datadir/etcd/etcd-refusal.ts";

/** The number of bytes at the start of a file that `describeForeignFile` needs. */
export const START_BYTES = 512;
const EXCERPT_CHARACTERS = 60;

/** `starts` are the first bytes as latin1 strings. */
interface Compression {
  readonly name: string;
  readonly starts: readonly string[];
  /** Unpacks a file to its standard output. */
  readonly program: string;
  readonly ending: RegExp;
}

const COMPRESSIONS: readonly Compression[] = [
  { name: "gzip", starts: ["\x1f\x8b"], program: "gzip -dc", ending: /\.gz$/i },
  { name: "zstd", starts: ["\x28\xb5\x2f\xfd"], program: "zstd -dc", ending: /\.zstd?$/i },
  { name: "xz", starts: ["\xfd7zXZ\0"], program: "xz -dc", ending: /\.xz$/i },
  { name: "bzip2", starts: ["BZh"], program: "bzip2 -dc", ending: /\.bz2$/i },
  { name: "lz4", starts: ["\x04\x22\x4d\x18", "\x02\x21\x4c\x18"], program: "lz4 -dc", ending: /\.lz4$/i },
];
const COMPRESSED_TAR = /\.(tar\.\w+|tgz|tbz2?|txz|tzst)$/i;
const ZIP = ["PK\x03\x04", "PK\x05\x06", "PK\x07\x08"];
const TAR = { at: 257, mark: "ustar" };
const BYTE_ORDER_MARKS = ["\xff\xfe", "\xfe\xff", "\xef\xbb\xbf"];

/**
 * Returns what the file is and what to do, as the end of a sentence that begins with its path. Returns undefined if the
 * file may be a snapshot.
 */
export function describeForeignFile(start: Buffer, path: string): string | undefined {
  const bytes = start.toString("latin1");
  const begins = (marks: readonly string[]): boolean => marks.some((mark) => bytes.startsWith(mark));
  if (begins(["age-encryption.org/"]))
    return "is encrypted with age: decrypt it with `age -d -i KEY`, and unpack the result";
  const compression = COMPRESSIONS.find(({ starts }) => begins(starts));
  if (compression !== undefined) {
    const { name, program, ending } = compression;
    if (COMPRESSED_TAR.test(path)) return `is a tar archive, compressed with ${name}: ${unpacking("tar -xf", path)}`;
    const unpacked = ending.test(path) ? path.replace(ending, "") : `${path}.unpacked`;
    return `is compressed with ${name}: ${unpacking(program, path)} > ${quoted(unpacked)}`;
  }
  if (begins(ZIP)) return `is a zip archive: ${unpacking("unzip", path)}`;
  if (bytes.startsWith(TAR.mark, TAR.at)) return `is a tar archive: ${unpacking("tar -xf", path)}`;
  if (begins(BYTE_ORDER_MARKS)) {
    return (
      "was saved as text, which destroys a snapshot (PowerShell does this with >): copy the original file in binary " +
      "mode"
    );
  }
  return isText(bytes) ? textKind(bytes) : undefined;
}

function unpacking(program: string, path: string): string {
  return `unpack it first with ${program} ${quoted(path)}`;
}

/** A database begins with zeros. */
function isText(bytes: string): boolean {
  return /^[\t\n\f\r\x20-\x7e\x80-\xff]+$/.test(bytes);
}

function textKind(bytes: string): string {
  const text = Buffer.from(bytes, "latin1")
    .toString("utf8")
    .replaceAll(/[\s\p{C}]+/gu, " ")
    .trim();
  const excerpt = text.length > EXCERPT_CHARACTERS ? `${text.slice(0, EXCERPT_CHARACTERS)}...` : text;
  return (
    `is ${nameOfText(text)}, not a snapshot. If it is the error message of a server, download the snapshot again. It begins ` +
    `with: ${excerpt}`
  );
}

function nameOfText(text: string): string {
  if (/^(<!doctype html|<html)/i.test(text)) return "an HTML page";
  if (/^<[?!a-z]/i.test(text)) return "an XML document";
  return /^[{[]/.test(text) ? "JSON" : "a text";
}
