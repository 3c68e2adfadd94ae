/** The streams of one connection by their ids, which are the odd numbers. */

/** A power of two. More than the usual number of open streams. */
const SLOTS = 1_024;

export class OpenStreams<S extends { readonly id: number }> {
  /** Streams by the last bits of their ids. Most calls end long before another id needs their element. */
  readonly #slots: (S | undefined)[] = Array.from({ length: SLOTS }, () => undefined);
  /** Streams whose element was in use when they started. */
  readonly #others = new Map<number, S>();

  get(id: number): S | undefined {
    const stream = this.#slots[slotOf(id)];
    if (stream !== undefined && stream.id === id) return stream;
    return this.#others.size === 0 ? undefined : this.#others.get(id);
  }

  /** `stream` must have a new id. */
  add(stream: S): void {
    const slot = slotOf(stream.id);
    if (this.#slots[slot] === undefined) this.#slots[slot] = stream;
    else this.#others.set(stream.id, stream);
  }

  /** Returns false if there is no such stream. */
  delete(id: number): boolean {
    const slot = slotOf(id);
    if (this.#slots[slot]?.id !== id) return this.#others.delete(id);
    this.#slots[slot] = undefined;
    return true;
  }

  /** Returns a copy, in the order of their starts. */
  all(): S[] {
    const near = this.#slots.filter((stream) => stream !== undefined);
    return [...near, ...this.#others.values()].sort((a, b) => a.id - b.id);
  }
}

function slotOf(id: number): number {
  return (id >>> 1) & (SLOTS - 1);
}
