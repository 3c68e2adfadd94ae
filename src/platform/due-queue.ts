/** An element of a DueQueue. Only the queue writes to these properties. */
export interface Queued {
  /** When it is due. */
  at: number;
  /** Its position in the heap. */
  place: number;
}

/** Returns the element that is due first. A binary heap, so changes take O(log n). */
export class DueQueue<T extends Queued> {
  readonly #heap: T[] = [];

  get first(): T | undefined {
    return this.#heap[0];
  }

  add(element: T, at: number): void {
    element.at = at;
    this.#heap.push(element);
    this.#rise(element, this.#heap.length - 1);
  }

  move(element: T, at: number): void {
    const isLater = at > element.at;
    element.at = at;
    if (isLater) this.#sink(element, element.place);
    else this.#rise(element, element.place);
  }

  remove(element: T): void {
    const last = this.#heap.pop();
    if (last === undefined || last === element) return;
    last.place = element.place;
    this.#heap[last.place] = last;
    if (last.at > element.at) this.#sink(last, last.place);
    else this.#rise(last, last.place);
  }

  #rise(element: T, from: number): void {
    let place = from;
    while (place > 0) {
      const parentPlace = (place - 1) >>> 1;
      const parent = this.#heap[parentPlace] as T;
      if (parent.at <= element.at) break;
      this.#put(parent, place);
      place = parentPlace;
    }
    this.#put(element, place);
  }

  #sink(element: T, from: number): void {
    const { length } = this.#heap;
    let place = from;
    for (;;) {
      let childPlace = 2 * place + 1;
      if (childPlace >= length) break;
      let child = this.#heap[childPlace] as T;
      const right = this.#heap[childPlace + 1];
      if (right !== undefined && right.at < child.at) {
        child = right;
        childPlace++;
      }
      if (child.at >= element.at) break;
      this.#put(child, place);
      place = childPlace;
    }
    this.#put(element, place);
  }

  #put(element: T, place: number): void {
    this.#heap[place] = element;
    element.place = place;
  }
}
