import {
  BUCKET_ELEMENT,
  damaged,
  ELEMENT_BYTES,
  HEADER_BYTES,
  MAX_KEY_BYTES,
  MAX_VALUE_BYTES,
  readUint64,
} from "./format.ts";

/**
 * A decoded branch or leaf. Everything that can be checked within one page was checked: the elements are within the
 * page and do not overlap, and the keys ascend and have valid sizes. So a node never takes more memory than its page.
 */
export type Node = Branch | Leaf;

/** A page with its overflow pages: `id` to `id + pages - 1`. A branch has the first key of each child. */
export interface KeyedPage {
  readonly id: number;
  readonly pages: number;
  readonly keys: readonly string[];
}

export interface Branch extends KeyedPage {
  readonly kind: "branch";
  readonly children: readonly number[];
}

export interface Leaf extends KeyedPage {
  readonly kind: "leaf";
  readonly spans: readonly Span[];
  /** The whole page. Undefined if it is large. The values are then read one at a time. */
  readonly bytes: Buffer | undefined;
}

/** The position of a key and its value, relative to the start of the page. The value follows the key. */
export interface Span {
  readonly keyAt: number;
  readonly keyBytes: number;
  readonly valueAt: number;
  readonly valueBytes: number;
}

export type LeafContent = "rows" | "buckets";

/** Returns the positions of all elements of a leaf. `table` is the start of the page, including all elements. */
export function leafSpans(
  table: Buffer,
  count: number,
  pageBytes: number,
  content: LeafContent,
  page: number,
): readonly Span[] {
  const flags = content === "buckets" ? BUCKET_ELEMENT : 0;
  const spans: Span[] = [];
  let end = tableBytes(count, pageBytes, page);
  for (let i = 0; i < count; i++) {
    const at = HEADER_BYTES + i * ELEMENT_BYTES;
    const found = table.readUInt32LE(at);
    if (found !== flags) throw damaged(page, `has an element ${i} with flags ${found} where ${content} belong`);
    const keyAt = at + table.readUInt32LE(at + 4);
    const keyBytes = table.readUInt32LE(at + 8);
    const valueBytes = table.readUInt32LE(at + 12);
    if (valueBytes > MAX_VALUE_BYTES) throw damaged(page, `has an element ${i} with a value of ${valueBytes} bytes`);
    const span = { keyAt, keyBytes, valueAt: keyAt + keyBytes, valueBytes };
    end = elementEnd(i, span, end, pageBytes, page);
    spans.push(span);
  }
  return spans;
}

/** `bytes` is the whole page. */
export function leafOf(bytes: Buffer, count: number, pages: number, content: LeafContent, page: number): Leaf {
  const spans = leafSpans(bytes, count, bytes.length, content, page);
  const keys = spans.map(({ keyAt, keyBytes }) => bytes.toString("latin1", keyAt, keyAt + keyBytes));
  checkAscending(keys, page);
  return { kind: "leaf", id: page, pages, keys, spans, bytes };
}

export function branchOf(bytes: Buffer, count: number, pages: number, page: number): Branch {
  if (count === 0) throw damaged(page, "is a branch without children");
  const keys: string[] = [];
  const children: number[] = [];
  let end = tableBytes(count, bytes.length, page);
  for (let i = 0; i < count; i++) {
    const at = HEADER_BYTES + i * ELEMENT_BYTES;
    const keyAt = at + bytes.readUInt32LE(at);
    const keyBytes = bytes.readUInt32LE(at + 4);
    end = elementEnd(i, { keyAt, keyBytes, valueAt: keyAt + keyBytes, valueBytes: 0 }, end, bytes.length, page);
    keys.push(bytes.toString("latin1", keyAt, keyAt + keyBytes));
    children.push(readUint64(bytes, at + 8));
  }
  checkAscending(keys, page);
  return { kind: "branch", id: page, pages, keys, children };
}

function tableBytes(count: number, pageBytes: number, page: number): number {
  const bytes = HEADER_BYTES + count * ELEMENT_BYTES;
  if (bytes > pageBytes) throw damaged(page, `has ${count} elements, which do not fit its ${pageBytes} bytes`);
  return bytes;
}

/** Checks element `i`, and returns its end. `from` is the end of the previous element. */
function elementEnd(i: number, span: Span, from: number, pageBytes: number, page: number): number {
  const { keyAt, keyBytes, valueAt, valueBytes } = span;
  if (keyBytes === 0 || keyBytes > MAX_KEY_BYTES)
    throw damaged(page, `has an element ${i} with a key of ${keyBytes} bytes`);
  if (keyAt < from) throw damaged(page, `has an element ${i} that overlaps what is before it`);
  const end = valueAt + valueBytes;
  if (end > pageBytes) throw damaged(page, `has an element ${i} that reaches beyond the page's ${pageBytes} bytes`);
  return end;
}

export function checkAscending(keys: readonly string[], page: number): void {
  for (let i = 1; i < keys.length; i++) {
    if ((keys[i] as string) <= (keys[i - 1] as string)) {
      throw damaged(page, `has keys that do not ascend, at element ${i}`);
    }
  }
}
