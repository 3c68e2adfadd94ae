import { blockBytesAt, checksumOf } from "./block.ts";
import { entryBytesOf } from "./index-file.ts";
import { Column } from "./row-index.ts";

/** Where the blocks of a segment file are, and which rows they have. Blocks are numbered from 0, and `count` stands for the next one. */
export class BlockIndex {
  /** Depends on all blocks, so that a file of another store or of another time is not mistaken for this one. */
  checksum = 0;
  readonly #firstRows = new Column();
  readonly #offsets = new Column();
  readonly #entryOffsets = new Column();
  readonly #checksums = new Column();

  constructor() {
    this.#firstRows.push(0);
    this.#offsets.push(0);
    this.#entryOffsets.push(0);
  }

  get count(): number {
    return this.#checksums.length;
  }

  get rows(): number {
    return this.#firstRows.last;
  }

  get bytes(): number {
    return this.#offsets.last;
  }

  /** Adds the block with the header at the position `at`. Its rows end before `endRow`. */
  add(header: Buffer, endRow: number, at = 0): void {
    this.#firstRows.push(endRow);
    this.#offsets.push(this.bytes + blockBytesAt(header, at));
    this.#entryOffsets.push(this.#entryOffsets.last + entryBytesOf(header, at));
    this.#checksums.push(checksumOf(header, at));
    this.checksum = chained(this.checksum, this.#checksums.last);
  }

  firstRow(block: number): number {
    return this.#firstRows.at(block);
  }

  offset(block: number): number {
    return this.#offsets.at(block);
  }

  /** The offset of its entry in the index file. */
  entryOffset(block: number): number {
    return this.#entryOffsets.at(block);
  }

  checksumOf(block: number): number {
    return this.#checksums.at(block);
  }

  withRow(row: number): number {
    return this.#firstRows.floor(row);
  }

  /** The rows `from` to `to` - 1 of the block with this row, and its size. */
  around(row: number): { readonly from: number; readonly to: number; readonly bytes: number } {
    const block = this.withRow(row);
    return {
      from: this.firstRow(block),
      to: this.firstRow(block + 1),
      bytes: this.offset(block + 1) - this.offset(block),
    };
  }

  withOffset(offset: number): number {
    return this.#offsets.floor(offset);
  }

  /** The block after a step of about `stepBytes` from this one. A step has at least one block, and does not pass the offset `bytes`. */
  stepEnd(block: number, stepBytes: number, bytes = this.bytes): number {
    return Math.max(block + 1, this.withOffset(Math.min(bytes, this.offset(block) + stepBytes)));
  }

  /** The `checksum` that the file had at this size. Undefined if no block ends there. */
  checksumAt(bytes: number): number | undefined {
    const blocks = this.withOffset(bytes);
    let checksum = 0;
    for (let block = 0; block < blocks; block++) checksum = chained(checksum, this.checksumOf(block));
    return this.offset(blocks) === bytes ? checksum : undefined;
  }
}

export function chained(checksum: number, ofNextBlock: number): number {
  return (Math.imul(checksum, 31) + ofNextBlock) >>> 0;
}
