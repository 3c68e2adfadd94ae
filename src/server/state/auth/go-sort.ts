/**
 * Sorts as Go's sort.Sort does since Go 1.19: by pattern-defeating quicksort, which leaves elements that are equal in an
 * order that depends on all others. Members of etcd and of Quorate must agree about that order, too, where they sort what
 * they store.
 */
export function goSort<T>(list: readonly T[], isLess: (one: T, other: T) => boolean): T[] {
  const sorted = [...list];
  new Sorter(sorted, isLess).sort(0, sorted.length, bitLength(sorted.length));
  return sorted;
}

/** Up to this length, elements are inserted one by one, so equal ones keep their order. */
const MAX_INSERTION = 12;
/** From here on, misplaced elements of a list that is nearly sorted are shifted, and the pivot is chosen from nine. */
const LONG = 50;
const MAX_SHIFTED = 5;
/** Comparisons that all come out the wrong way when a pivot is chosen from nine elements in falling order. */
const ALL_WRONG = 12;

class Sorter<T> {
  readonly #list: T[];
  readonly #isLess: (one: T, other: T) => boolean;

  constructor(list: T[], isLess: (one: T, other: T) => boolean) {
    this.#list = list;
    this.#isLess = isLess;
  }

  /** Sorts [from, to). After `patience` lopsided partitions, a heap takes over. */
  sort(from: number, to: number, patience: number): void {
    let isBalanced = true;
    let wasPartitioned = true;
    while (to - from > MAX_INSERTION) {
      if (patience === 0) {
        this.#heapSort(from, to);
        return;
      }
      if (!isBalanced) {
        this.#scatter(from, to);
        patience--;
      }
      let { pivot, wrong } = this.#choosePivot(from, to);
      if (wrong === ALL_WRONG) {
        this.#reverse(from, to);
        pivot = to - 1 - (pivot - from);
        wrong = 0;
      }
      if (isBalanced && wasPartitioned && wrong === 0 && this.#shiftFew(from, to)) return;
      if (from > 0 && !this.#less(from - 1, pivot)) {
        // Nothing is smaller than the pivot: those that are equal to it are in place.
        this.#swap(from, pivot);
        from = this.#exchange(from + 1, to - 1, (i) => !this.#less(from, i)).middle;
        continue;
      }
      this.#swap(from, pivot);
      const { middle, swaps } = this.#exchange(from + 1, to - 1, (i) => this.#less(i, from));
      const place = middle - 1;
      this.#swap(place, from);
      wasPartitioned = swaps === 0;
      const [left, right] = [place - from, to - place];
      isBalanced = Math.min(left, right) >= Math.floor((to - from) / 8);
      if (left < right) {
        this.sort(from, place, patience);
        from = place + 1;
      } else {
        this.sort(place + 1, to, patience);
        to = place;
      }
    }
    for (let i = from + 1; i < to; i++) this.#sink(i, from);
  }

  #less(i: number, j: number): boolean {
    return this.#isLess(this.#list[i] as T, this.#list[j] as T);
  }

  #swap(i: number, j: number): void {
    const kept = this.#list[i] as T;
    this.#list[i] = this.#list[j] as T;
    this.#list[j] = kept;
  }

  /** Moves an element down to its place among those before it. */
  #sink(i: number, from: number): void {
    for (let j = i; j > from && this.#less(j, j - 1); j--) this.#swap(j, j - 1);
  }

  /** Exchanges elements until those that belong to the left come first. `middle` is the first of the others. */
  #exchange(i: number, j: number, belongsLeft: (at: number) => boolean): { middle: number; swaps: number } {
    for (let swaps = 0; ; swaps++) {
      while (i <= j && belongsLeft(i)) i++;
      while (i <= j && !belongsLeft(j)) j--;
      if (i > j) return { middle: i, swaps };
      this.#swap(i++, j--);
    }
  }

  /** Returns whether the range is sorted now. */
  #shiftFew(from: number, to: number): boolean {
    let i = from + 1;
    for (let shifted = 0; shifted < MAX_SHIFTED; shifted++) {
      while (i < to && !this.#less(i, i - 1)) i++;
      if (i === to) return true;
      if (to - from < LONG) return false;
      this.#swap(i, i - 1);
      if (i - from >= 2) this.#sink(i - 1, 0);
      for (let j = i + 1; j < to && this.#less(j, j - 1); j++) this.#swap(j, j - 1);
    }
    return false;
  }

  #choosePivot(from: number, to: number): { pivot: number; wrong: number } {
    let wrong = 0;
    const order = (a: number, b: number): [number, number] => {
      if (!this.#less(b, a)) return [a, b];
      wrong++;
      return [b, a];
    };
    const median = (first: number, second: number, third: number): number => {
      const [low, high] = order(first, second);
      return order(low, order(high, third)[0])[1];
    };
    const step = Math.floor((to - from) / 4);
    const spots = [from + step, from + 2 * step, from + 3 * step];
    const [i, j, k] = (to - from < LONG ? spots : spots.map((at) => median(at - 1, at, at + 1))) as [
      number,
      number,
      number,
    ];
    return { pivot: median(i, j, k), wrong };
  }

  #reverse(from: number, to: number): void {
    for (let i = from, j = to - 1; i < j; i++, j--) this.#swap(i, j);
  }

  /** Exchanges three elements in the middle with others that a fixed series of numbers names (xorshift). */
  #scatter(from: number, to: number): void {
    const length = to - from;
    const mask = (1n << BigInt(bitLength(length))) - 1n;
    const middle = from + 2 * Math.floor(length / 4);
    let random = BigInt(length);
    for (let i = middle - 1; i <= middle + 1; i++) {
      random = BigInt.asUintN(64, random ^ (random << 13n));
      random ^= random >> 7n;
      random = BigInt.asUintN(64, random ^ (random << 17n));
      const other = Number(random & mask);
      this.#swap(i, from + (other >= length ? other - length : other));
    }
  }

  #heapSort(from: number, to: number): void {
    const length = to - from;
    const siftDown = (root: number, end: number): void => {
      for (let child = 2 * root + 1; child < end; child = 2 * root + 1) {
        if (child + 1 < end && this.#less(from + child, from + child + 1)) child++;
        if (!this.#less(from + root, from + child)) return;
        this.#swap(from + root, from + child);
        root = child;
      }
    };
    for (let root = (length - 1) >> 1; root >= 0; root--) siftDown(root, length);
    for (let end = length - 1; end >= 0; end--) {
      this.#swap(from, from + end);
      siftDown(0, end);
    }
  }
}

function bitLength(n: number): number {
  return 32 - Math.clz32(n);
}
