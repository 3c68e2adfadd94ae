/** The growth of the current keys of one prefix since its tally began. Bytes are those of the stored pairs. */
export class Tally {
  readonly prefix: string;
  /** The tally of the longest other prefix that this one begins with. */
  readonly outer: Tally | undefined;
  /** As of the current revision. */
  keys = 0;
  bytes = 0;
  /** What the open change adds. */
  openKeys = 0;
  openBytes = 0;
  isOpen = false;

  constructor(prefix: string, outer: Tally | undefined) {
    this.prefix = prefix;
    this.outer = outer;
  }
}

/** Follows the changes of the keys below some prefixes, which may be nested. */
export class PrefixTallies {
  /** In ascending order of their prefixes. */
  readonly all: readonly Tally[];
  readonly #open: Tally[] = [];

  constructor(prefixes: readonly string[]) {
    const all: Tally[] = [];
    for (const prefix of prefixes.toSorted()) all.push(new Tally(prefix, innermostOf(all.at(-1), prefix)));
    this.all = all;
  }

  /** Returns the tally of the longest prefix of the key. `outer` leads to the others. */
  of(key: string): Tally | undefined {
    const { all } = this;
    let low = 0;
    for (let high = all.length; low < high; ) {
      const middle = (low + high) >>> 1;
      if ((all[middle] as Tally).prefix <= key) low = middle + 1;
      else high = middle;
    }
    return low === 0 ? undefined : innermostOf(all[low - 1], key);
  }

  add(innermost: Tally, keys: number, bytes: number): void {
    for (let tally: Tally | undefined = innermost; tally !== undefined; tally = tally.outer) {
      if (!tally.isOpen) this.#open.push(tally);
      tally.isOpen = true;
      tally.openKeys += keys;
      tally.openBytes += bytes;
    }
  }

  endChange(): void {
    for (let tally = this.#open.pop(); tally !== undefined; tally = this.#open.pop()) {
      tally.keys += tally.openKeys;
      tally.bytes += tally.openBytes;
      tally.openKeys = 0;
      tally.openBytes = 0;
      tally.isOpen = false;
    }
  }
}

/** `before` has the last prefix that is not above the key. That prefix begins with every prefix of the key. */
function innermostOf(before: Tally | undefined, key: string): Tally | undefined {
  let tally = before;
  while (tally !== undefined && !key.startsWith(tally.prefix)) tally = tally.outer;
  return tally;
}
