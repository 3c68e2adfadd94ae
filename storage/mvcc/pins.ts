import { assert } from "../../raft/assert.ts";

interface Pin {
  readonly revision: number;
  readonly onCompacted: (() => void) | undefined;
  /** The position in the heap. */
  at: number;
}

/** The revisions that reads have pinned. They are in a binary heap, because each slice of a compaction asks for the oldest. */
export class Pins {
  readonly #heap: Pin[] = [];

  get oldest(): number | undefined {
    return this.#heap[0]?.revision;
  }

  /** Notifies the reads for which a compaction to `target` has to wait. */
  notifyBelow(target: number): void {
    for (const pin of this.#heap.filter(({ revision }) => revision < target)) pin.onCompacted?.();
  }

  add(revision: number, onCompacted?: () => void): { release(): void } {
    const pin = { revision, onCompacted, at: this.#heap.length };
    this.#heap.push(pin);
    this.#raise(pin);
    return { release: () => this.#remove(pin) };
  }

  #remove(pin: Pin): void {
    assert(this.#heap[pin.at] === pin, "a pin was released twice");
    const last = this.#heap.at(-1) as Pin;
    this.#swap(pin, last);
    this.#heap.pop();
    if (last === pin) return;
    this.#raise(last);
    this.#lower(last);
  }

  #raise(pin: Pin): void {
    while (pin.at > 0) {
      const parent = this.#heap[(pin.at - 1) >>> 1] as Pin;
      if (parent.revision <= pin.revision) return;
      this.#swap(pin, parent);
    }
  }

  #lower(pin: Pin): void {
    while (2 * pin.at + 1 < this.#heap.length) {
      const left = this.#heap[2 * pin.at + 1] as Pin;
      const right = this.#heap[2 * pin.at + 2] ?? left;
      const child = right.revision < left.revision ? right : left;
      if (pin.revision <= child.revision) return;
      this.#swap(pin, child);
    }
  }

  #swap(a: Pin, b: Pin): void {
    [a.at, b.at] = [b.at, a.at];
    this.#heap[a.at] = a;
    this.#heap[b.at] = b;
  }
}
