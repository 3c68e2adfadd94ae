const SLAB_BYTES = 32 << 10;
/** The number of slots is the largest size of the cache divided by this. */
const BYTES_PER_SLOT = 1 << 10;
/** A slot has the revision and the change of a row, the number of its slab, and its start and end in it. */
const SLOT_NUMBERS = 5;
const ENLARGED_MS = 60_000;

/**
 * Copies of the rows that were read last. A row has a single possible slot, and its value is in a slab that many rows share.
 * So the cache has no objects for the garbage collector to trace. When it is full, the oldest slab is removed.
 */
export class RowCache {
  readonly #usualBytes: number;
  readonly #enlargedBytes: number;
  readonly #slots: Float64Array;
  readonly #slotMask: number;
  /** By their numbers, which ascend from 1. */
  readonly #slabs = new Map<number, Buffer>();
  #newest = 0;
  #slab = Buffer.alloc(0);
  #used = 0;
  #bytes = 0;
  #isKept = true;
  /** Defined while the cache is enlarged. */
  #timer: NodeJS.Timeout | undefined;

  constructor(usualBytes: number, enlargedBytes: number) {
    this.#usualBytes = usualBytes;
    this.#enlargedBytes = Math.max(usualBytes, enlargedBytes);
    this.#slotMask = (1 << (32 - Math.clz32(Math.max(0, this.#enlargedBytes / BYTES_PER_SLOT - 1)))) - 1;
    this.#slots = new Float64Array(SLOT_NUMBERS * (this.#slotMask + 1));
  }

  get(main: number, change: number): Buffer | undefined {
    const slots = this.#slots;
    const at = this.#slotOf(main, change);
    if (slots[at] !== main || slots[at + 1] !== change) return undefined;
    return this.#slabs.get(slots[at + 2] as number)?.subarray(slots[at + 3], slots[at + 4]);
  }

  /** Returns the copy, which never changes. */
  add(main: number, change: number, value: Buffer): Buffer {
    if (this.#used + value.length > this.#slab.length) this.#addSlab(value.length);
    const start = this.#used;
    this.#slab.set(value, start);
    this.#used += value.length;
    const slots = this.#slots;
    const at = this.#slotOf(main, change);
    slots[at] = main;
    slots[at + 1] = change;
    slots[at + 2] = this.#newest;
    slots[at + 3] = start;
    slots[at + 4] = this.#used;
    return this.#slab.subarray(start, this.#used);
  }

  delete(main: number, change: number): void {
    const at = this.#slotOf(main, change);
    if (this.#slots[at] === main) this.#slots[at + 2] = 0;
  }

  /** Consecutive revisions have consecutive slots, and the changes of one revision are spread. */
  #slotOf(main: number, change: number): number {
    return SLOT_NUMBERS * ((main + Math.imul(change, 20_251)) & this.#slotMask);
  }

  #addSlab(neededBytes: number): void {
    this.#slab = Buffer.allocUnsafeSlow(neededBytes > SLAB_BYTES / 4 ? neededBytes : SLAB_BYTES);
    this.#used = 0;
    this.#slabs.set(++this.#newest, this.#slab);
    this.#bytes += this.#slab.length;
    this.#trim();
  }

  #trim(): void {
    const size = this.#timer === undefined ? this.#usualBytes : this.#enlargedBytes;
    const limit = this.#isKept ? size : 0;
    for (let oldest = this.#newest - this.#slabs.size + 1; this.#bytes > limit; oldest++) {
      this.#bytes -= (this.#slabs.get(oldest) as Buffer).length;
      this.#slabs.delete(oldest);
    }
  }

  /** Called for each large range. Programs often list the same keys several times, or several do so at the same time. */
  enlarge(): void {
    if (this.#timer !== undefined) this.#timer.refresh();
    else if (this.#enlargedBytes > this.#usualBytes) this.#timer = setTimeout(() => this.shrink(), ENLARGED_MS).unref();
  }

  /** With false, the cache is empty until the next call. */
  keep(isKept: boolean): void {
    this.#isKept = isKept;
    this.#trim();
  }

  shrink(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#trim();
  }
}
