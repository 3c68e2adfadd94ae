/** Greater than every latin1 key. */
const INFINITY_KEY = "\uffff";

/** Disjoint intervals in ascending order: starts[i] < ends[i] <= starts[i + 1]. */
interface Run {
  readonly starts: readonly string[];
  readonly ends: readonly string[];
}

/**
 * A growing set of key ranges. `has` returns whether any of them contains a key.
 *
 * The set consists of sorted runs, each more than twice as long as the next. Adding a range merges the short runs, so n
 * ranges cost O(n log n) comparisons in any order, and a lookup costs O(log^2 n). Runs are immutable, so one set can
 * add the runs of another.
 */
export class KeyIntervals {
  #runs: Run[] = [];

  /** Takes linear time if the ranges are sorted by their keys. */
  static of(ranges: readonly { readonly key: string; readonly rangeEnd: string }[]): KeyIntervals {
    const sorted = ranges
      .filter(({ key, rangeEnd }) => rangeEnd === "" || key < toOf(key, rangeEnd))
      .sort((a, b) => (a.key < b.key ? -1 : 1));
    const overlapping = {
      starts: sorted.map(({ key }) => key),
      ends: sorted.map(({ key, rangeEnd }) => toOf(key, rangeEnd)),
    };
    const { starts, ends } = merge(overlapping, { starts: [], ends: [] });
    const set = new KeyIntervals();
    // The copies have no spare capacity.
    if (starts.length > 0) set.#runs = [{ starts: starts.slice(), ends: ends.slice() }];
    return set;
  }

  get isEmpty(): boolean {
    return this.#runs.length === 0;
  }

  /** `end` has the meaning of the API: "" is the single key, "\0" has no upper bound. An empty range adds nothing. */
  add(key: string, end: string): void {
    const to = toOf(key, end);
    if (key < to) this.#push({ starts: [key], ends: [to] });
  }

  addAll(other: KeyIntervals): void {
    for (const run of other.#runs) this.#push(run);
  }

  has(key: string): boolean {
    return this.#runs.some((run) => contains(run, key));
  }

  /** The first key from `key` on that the set does not contain. If there is none, the result is greater than every key. */
  firstMissingFrom(key: string): string {
    while (this.#runs.length > 1) this.#runs.push(merge(this.#runs.pop() as Run, this.#runs.pop() as Run));
    const [run] = this.#runs;
    const end = run?.ends[indexOfStart(run, key)];
    return end !== undefined && end > key ? end : key;
  }

  #push(run: Run): void {
    let merged = run;
    for (;;) {
      const last = this.#runs.at(-1);
      if (last === undefined || last.starts.length > 2 * merged.starts.length) break;
      this.#runs.pop();
      merged = merge(last, merged);
    }
    this.#runs.push(merged);
  }
}

/** The first key after a range. */
export function toOf(key: string, end: string): string {
  return end === "" ? `${key}\0` : end === "\0" ? INFINITY_KEY : end;
}

/** Returns the first key after all that begin with the prefix. */
export function afterPrefix(prefix: string): string {
  for (let at = prefix.length - 1; at >= 0; at--) {
    const byte = prefix.charCodeAt(at);
    if (byte < 0xff) return prefix.slice(0, at) + String.fromCharCode(byte + 1);
  }
  return "\0";
}

function contains(run: Run, key: string): boolean {
  const at = indexOfStart(run, key);
  return at >= 0 && key < (run.ends[at] as string);
}

/** The index of the last interval that starts at the key or before it; -1 if there is none. */
function indexOfStart(run: Run, key: string): number {
  let low = 0;
  let high = run.starts.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((run.starts[middle] as string) <= key) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

function merge(a: Run, b: Run): Run {
  const starts: string[] = [];
  const ends: string[] = [];
  let i = 0;
  let j = 0;
  while (i < a.starts.length || j < b.starts.length) {
    const fromA = j >= b.starts.length || (i < a.starts.length && (a.starts[i] as string) <= (b.starts[j] as string));
    const start = (fromA ? a.starts[i] : b.starts[j]) as string;
    const end = (fromA ? a.ends[i++] : b.ends[j++]) as string;
    const last = ends.length - 1;
    if (last >= 0 && start <= (ends[last] as string)) {
      if (end > (ends[last] as string)) ends[last] = end;
    } else {
      starts.push(start);
      ends.push(end);
    }
  }
  return { starts, ends };
}
