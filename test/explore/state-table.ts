/** The states that were reached, in the order of their discovery. Each is stored whole, so that a collision cannot hide one. */
export class StateTable {
  size = 0;
  readonly #width: number;
  /** For each state: its words, and the number of the state from which it was reached. */
  readonly #rows: Int32Array;
  /** A hash table with linear probing. A slot has the number of a state plus one, or 0. */
  #slots = new Int32Array(1 << 16);

  /** The system provides the memory only when it is used. The caller must stop before `bytes` reaches `maxBytes`. */
  constructor(width: number, maxBytes: number) {
    this.#width = width;
    this.#rows = new Int32Array(Math.floor(maxBytes / 4));
  }

  /** What the table allocates in one piece when it grows. */
  get nextBytes(): number {
    return this.#slots.byteLength * 2;
  }

  read(number: number, state: Int32Array): Int32Array {
    const start = number * (this.#width + 1);
    for (let i = 0; i < this.#width; i++) state[i] = this.#rows[start + i] as number;
    return state;
  }

  parentOf(number: number): number {
    return this.#rows[number * (this.#width + 1) + this.#width] as number;
  }

  /** Does nothing if the state is known. */
  add(state: Int32Array, parent: number): void {
    const slot = this.#slotOf(state);
    if (this.#slots[slot] !== 0) return;
    const start = this.size * (this.#width + 1);
    if (start + this.#width >= this.#rows.length) throw new RangeError("the table of states is full");
    for (let i = 0; i < this.#width; i++) this.#rows[start + i] = state[i] as number;
    this.#rows[start + this.#width] = parent;
    this.#slots[slot] = ++this.size;
    if (this.size * 2 > this.#slots.length) this.#grow();
  }

  /** Returns the slot that has this state, or the free one in which it belongs. */
  #slotOf(state: Int32Array): number {
    const width = this.#width;
    const mask = this.#slots.length - 1;
    let hash = 0;
    for (let i = 0; i < width; i++) {
      hash = Math.imul(hash ^ (state[i] as number), 0x9e3779b1);
      hash ^= hash >>> 15;
    }
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const start = ((this.#slots[slot] as number) - 1) * (width + 1);
      if (start < 0) return slot;
      let same = 0;
      while (same < width && this.#rows[start + same] === state[same]) same++;
      if (same === width) return slot;
    }
  }

  #grow(): void {
    this.#slots = new Int32Array(this.#slots.length * 2);
    const state = new Int32Array(this.#width);
    for (let number = 0; number < this.size; number++) this.#slots[this.#slotOf(this.read(number, state))] = number + 1;
  }
}
