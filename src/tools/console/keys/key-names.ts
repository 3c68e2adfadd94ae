import { afterPrefix, OPEN } from "../../../client/key-range.ts";

const BLOCK_KEYS = 256;
/** The table of offsets and the objects of a block. */
const BLOCK_OVERHEAD = 4 * BLOCK_KEYS + 400;

/** Sorted keys, one after the other in a buffer. */
class Block {
  /** No key of the block is smaller, and all keys of the block before are. */
  readonly floor: string;
  bytes: Buffer;
  /** Key `i` is between offsets `i` and `i + 1`. */
  readonly offsets = new Uint32Array(BLOCK_KEYS + 1);
  count = 0;

  constructor(floor: string, capacity: number) {
    this.floor = floor;
    this.bytes = Buffer.allocUnsafeSlow(capacity);
  }

  get memory(): number {
    return this.bytes.length + this.floor.length + BLOCK_OVERHEAD;
  }

  offset(at: number): number {
    return this.offsets[at] as number;
  }

  key(at: number): string {
    return this.bytes.toString("latin1", this.offset(at), this.offset(at + 1));
  }

  /** The number of smaller keys. */
  rank(key: string): number {
    // Keys are loaded in ascending order.
    if (this.count === 0 || this.key(this.count - 1) < key) return this.count;
    return firstWhere(this.count, (at) => this.key(at) >= key);
  }

  insert(at: number, key: string): void {
    const [start, end] = [this.offset(at), this.offset(this.count)];
    if (end + key.length > this.bytes.length) {
      const larger = Buffer.allocUnsafeSlow(Math.ceil(1.25 * (end + key.length)));
      this.bytes.copy(larger, 0, 0, end);
      this.bytes = larger;
    }
    this.bytes.copyWithin(start + key.length, start, end);
    this.bytes.write(key, start, "latin1");
    for (let i = this.count++; i >= at; i--) this.offsets[i + 1] = this.offset(i) + key.length;
  }

  remove(at: number): void {
    const length = this.offset(at + 1) - this.offset(at);
    this.bytes.copyWithin(this.offset(at), this.offset(at + 1), this.offset(this.count));
    for (let i = at + 1; i < this.count; i++) this.offsets[i] = this.offset(i + 1) - length;
    this.count--;
  }

  part(floor: string, from: number, to: number): Block {
    const start = this.offset(from);
    const part = new Block(floor, this.offset(to) - start);
    this.bytes.copy(part.bytes, 0, start, this.offset(to));
    for (let i = from; i <= to; i++) part.offsets[i - from] = this.offset(i) - start;
    part.count = to - from;
    return part;
  }
}

/** A sorted set of keys outside the JavaScript heap. A key takes about 12 bytes more than its length. */
export class KeyNames {
  readonly #blocks = [new Block("", 0)];
  /** The number of keys before each block. Undefined after a change. */
  #ranks: number[] | undefined;
  size = 0;
  /** The number of additions and deletions so far. */
  changes = 0;
  /** In bytes. */
  memory = BLOCK_OVERHEAD;

  add(key: string): void {
    const position = this.#positionOf(key);
    const block = this.#blocks[position] as Block;
    const at = block.rank(key);
    if (at < block.count && block.key(at) === key) return;
    this.memory -= block.memory;
    block.insert(at, key);
    if (block.count < BLOCK_KEYS) this.memory += block.memory;
    else {
      const half = BLOCK_KEYS / 2;
      const halves = [block.part(block.floor, 0, half), block.part(block.key(half), half, BLOCK_KEYS)];
      this.#blocks.splice(position, 1, ...halves);
      for (const { memory } of halves) this.memory += memory;
    }
    this.size++;
    this.changes++;
    this.#ranks = undefined;
  }

  delete(key: string): void {
    const position = this.#positionOf(key);
    const block = this.#blocks[position] as Block;
    const at = block.rank(key);
    if (at === block.count || block.key(at) !== key) return;
    block.remove(at);
    if (block.count === 0 && position > 0) {
      this.#blocks.splice(position, 1);
      this.memory -= block.memory;
    }
    this.size--;
    this.changes++;
    this.#ranks = undefined;
  }

  /** The number of smaller keys. */
  rank(key: string): number {
    const position = this.#positionOf(key);
    return (this.#blockRanks()[position] as number) + (this.#blocks[position] as Block).rank(key);
  }

  /** The number of keys that are smaller than the prefix or begin with it. */
  rankAfter(prefix: string): number {
    const end = afterPrefix(prefix);
    return end === OPEN ? this.size : this.rank(end);
  }

  /** `rank` must be less than the size. */
  at(rank: number): string {
    const ranks = this.#blockRanks();
    const position = firstWhere(ranks.length, (at) => (ranks[at] as number) > rank) - 1;
    return (this.#blocks[position] as Block).key(rank - (ranks[position] as number));
  }

  /** Calls `found` with the rank of each key that contains a match, in order. The pattern needs the flag `g`. */
  search(pattern: RegExp, found: (rank: number) => void): void {
    let before = 0;
    for (const block of this.#blocks) {
      const text = block.bytes.toString("latin1", 0, block.offset(block.count));
      pattern.lastIndex = 0;
      for (let at = 0, match = pattern.exec(text); match !== null; match = pattern.exec(text)) {
        while (block.offset(at + 1) <= match.index) at++;
        const isInOneKey = pattern.lastIndex <= block.offset(at + 1);
        if (isInOneKey) found(before + at);
        pattern.lastIndex = isInOneKey ? block.offset(at + 1) : match.index + 1;
      }
      before += block.count;
    }
  }

  #positionOf(key: string): number {
    return firstWhere(this.#blocks.length, (at) => (this.#blocks[at] as Block).floor > key) - 1;
  }

  #blockRanks(): readonly number[] {
    let sum = 0;
    this.#ranks ??= this.#blocks.map(({ count }) => {
      sum += count;
      return sum - count;
    });
    return this.#ranks;
  }
}

/** A binary search. Returns `length` if the condition holds nowhere. */
function firstWhere(length: number, holds: (at: number) => boolean): number {
  let [low, high] = [0, length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
