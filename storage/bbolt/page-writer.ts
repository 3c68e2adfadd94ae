import { putLatin1, putUint32LE } from "../../proto/codec.ts";
import { assert } from "../../raft/assert.ts";
import {
  BRANCH_PAGE,
  BUCKET_BYTES,
  BUCKET_ELEMENT,
  ELEMENT_BYTES,
  HEADER_BYTES,
  LEAF_PAGE,
  writeHeader,
  writeUint64,
} from "./format.ts";
import type { Branch } from "./node.ts";
import { type LeafPage, PAGE_BYTES, type TreePage } from "./tree-layout.ts";

const CHUNK_BYTES = 256 * 1024;
/** Larger values are passed on without copying them. Smaller ones are copied once. */
const UNCOPIED_BYTES = 64 * 1024;
const MAX_PIECE_BYTES = 1024 * 1024;

/** Writes pages into chunks of at most MAX_PIECE_BYTES. */
export class PageWriter {
  #chunk: Buffer = Buffer.allocUnsafeSlow(CHUNK_BYTES);
  /** The range of #chunk that was written and not returned yet. */
  #start = 0;
  #end = 0;
  #ready: Buffer[] = [];

  page(page: TreePage): void {
    if (page.kind === "leaf") this.#leaf(page);
    else this.#branch(page);
  }

  /** Writes the leaf page with all buckets. Their names must ascend. The root of a bucket without rows is 0. */
  buckets(id: number, buckets: readonly { readonly name: string; readonly root: number }[]): void {
    const pieces = buckets.flatMap(({ name, root }) => [name, bucketValue(root)]);
    const sizes = pieces.map(({ length }) => length);
    const bytes = sizes.reduce((sum, size) => sum + size, HEADER_BYTES + buckets.length * ELEMENT_BYTES);
    assert(bytes <= PAGE_BYTES, "the names of the buckets do not fit a page");
    this.#leaf({ kind: "leaf", id, pages: 1, sizes, pieces }, BUCKET_ELEMENT);
  }

  bytes(bytes: Uint8Array): void {
    const at = this.#reserve(bytes.length);
    this.#chunk.set(bytes, at);
  }

  /** Removes and returns all full chunks, and with `isEnd` also the last one. */
  takeChunks(isEnd: boolean): readonly Buffer[] {
    if (isEnd) this.#seal();
    const ready = this.#ready;
    this.#ready = [];
    return ready;
  }

  #leaf({ id, pages, sizes, pieces }: LeafPage, flags = 0): void {
    const count = sizes.length / 2;
    const tableBytes = HEADER_BYTES + count * ELEMENT_BYTES;
    let at = this.#reserve(tableBytes);
    const table = this.#chunk;
    writeHeader(table, at, { id, flags: LEAF_PAGE, count, overflow: pages - 1 });
    at += HEADER_BYTES;
    let written = tableBytes;
    for (let i = 0; i < count; i++) {
      const keyBytes = sizes[2 * i] as number;
      const valueBytes = sizes[2 * i + 1] as number;
      putUint32LE(flags, table, at);
      putUint32LE(written - (HEADER_BYTES + i * ELEMENT_BYTES), table, at + 4);
      putUint32LE(keyBytes, table, at + 8);
      putUint32LE(valueBytes, table, at + 12);
      at += ELEMENT_BYTES;
      written += keyBytes + valueBytes;
    }
    for (const piece of pieces) {
      if (typeof piece === "string") this.#key(piece);
      else if (piece.length >= UNCOPIED_BYTES) this.#addUncopied(piece);
      else this.bytes(piece);
    }
    this.#fill(pages * PAGE_BYTES - written);
  }

  #branch({ id, pages, keys, children }: Branch): void {
    const count = keys.length;
    const tableBytes = HEADER_BYTES + count * ELEMENT_BYTES;
    let at = this.#reserve(tableBytes);
    const table = this.#chunk;
    writeHeader(table, at, { id, flags: BRANCH_PAGE, count, overflow: pages - 1 });
    at += HEADER_BYTES;
    let written = tableBytes;
    for (let i = 0; i < count; i++) {
      const keyBytes = (keys[i] as string).length;
      table.writeUInt32LE(written - (HEADER_BYTES + i * ELEMENT_BYTES), at);
      table.writeUInt32LE(keyBytes, at + 4);
      writeUint64(table, children[i] as number, at + 8);
      at += ELEMENT_BYTES;
      written += keyBytes;
    }
    for (const key of keys) this.#key(key);
    this.#fill(pages * PAGE_BYTES - written);
  }

  #key(key: string): void {
    const at = this.#reserve(key.length);
    putLatin1(key, this.#chunk, at);
  }

  #fill(zeros: number): void {
    assert(zeros >= 0 && zeros < PAGE_BYTES, "a page has another size than it was laid out for");
    const at = this.#reserve(zeros);
    this.#chunk.fill(0, at, at + zeros);
  }

  /** Reserves space in #chunk and returns its position. The caller must write all of it. */
  #reserve(bytes: number): number {
    assert(bytes <= CHUNK_BYTES, "a piece does not fit a chunk");
    if (this.#end + bytes > this.#chunk.length) {
      this.#seal();
      this.#chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES);
      this.#start = 0;
      this.#end = 0;
    }
    const at = this.#end;
    this.#end += bytes;
    return at;
  }

  #addUncopied(value: Uint8Array): void {
    this.#seal();
    for (let at = 0; at < value.length; at += MAX_PIECE_BYTES) {
      const length = Math.min(MAX_PIECE_BYTES, value.length - at);
      this.#ready.push(Buffer.from(value.buffer, value.byteOffset + at, length));
    }
  }

  #seal(): void {
    if (this.#end > this.#start) this.#ready.push(this.#chunk.subarray(this.#start, this.#end));
    this.#start = this.#end;
  }
}

function bucketValue(root: number): Buffer {
  const value = Buffer.alloc(root === 0 ? BUCKET_BYTES + HEADER_BYTES : BUCKET_BYTES);
  writeUint64(value, root, 0);
  if (root === 0) writeHeader(value, BUCKET_BYTES, { id: 0, flags: LEAF_PAGE, count: 0, overflow: 0 });
  return value;
}
