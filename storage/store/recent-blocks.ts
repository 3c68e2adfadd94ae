const BLOCKS = 8;
/** Enough for every block of several rows that a member writes. */
const MEMORY_BYTES = 64 << 10;
const NO_VALUES: Buffer = Buffer.alloc(0);

/** The decoded values of the rows `firstRow` to `endRow` - 1 of a file. */
export class RecentBlock {
  /** Files are numbered from 1. */
  file = 0;
  block = 0;
  firstRow = 0;
  endRow = 0;
  values = NO_VALUES;
  #memory: Buffer | undefined;

  /** Returns room for the stored block. The values of a block without compression stay there. */
  room(bytes: number): Buffer {
    if (bytes > MEMORY_BYTES) return Buffer.allocUnsafeSlow(bytes);
    this.#memory ??= Buffer.allocUnsafeSlow(MEMORY_BYTES);
    return this.#memory.subarray(0, bytes);
  }
}

/**
 * The blocks that were read last, because the next row is often in one of them. A single block is not enough: a watch with
 * previous values alternates between an event and an older row, and each would replace the block of the other.
 */
export class RecentBlocks {
  /** The block that was used last comes first. */
  readonly #blocks = Array.from({ length: BLOCKS }, () => new RecentBlock());

  find(file: number, row: number): RecentBlock | undefined {
    for (let at = 0; at < BLOCKS; at++) {
      const block = this.#blocks[at] as RecentBlock;
      if (block.file === file && row >= block.firstRow && row < block.endRow) return this.#moveToFront(at);
    }
    return undefined;
  }

  /** Empties a block, which the caller fills. A large block is always replaced first, so at most one stays in memory. */
  vacate(): RecentBlock {
    const large = this.#blocks.findIndex(({ values }) => values.length > MEMORY_BYTES);
    const block = this.#moveToFront(large < 0 ? BLOCKS - 1 : large);
    block.file = 0;
    block.values = NO_VALUES;
    return block;
  }

  #moveToFront(from: number): RecentBlock {
    const blocks = this.#blocks;
    const block = blocks[from] as RecentBlock;
    for (let at = from; at > 0; at--) blocks[at] = blocks[at - 1] as RecentBlock;
    blocks[0] = block;
    return block;
  }
}
