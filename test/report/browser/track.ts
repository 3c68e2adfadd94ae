import type { Interval } from "../model.ts";

/** Returns the first position below `length` for which `isReached` holds. It must hold for all later ones. */
export function firstWhere(length: number, isReached: (position: number) => boolean): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isReached(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** Intervals, ordered so that those in a window are found without looking at all. */
export class Track<Item extends Interval> {
  readonly #items: readonly Item[];
  /** The latest end of the items up to each position. */
  readonly #ends: readonly number[];

  constructor(items: readonly Item[]) {
    this.#items = items.toSorted((a, b) => a.from - b.from);
    let end = -Infinity;
    this.#ends = this.#items.map(({ until }) => {
      end = Math.max(end, until);
      return end;
    });
  }

  within({ from, until }: Interval): Item[] {
    const items = this.#items;
    const first = firstWhere(items.length, (position) => (this.#ends[position] as number) >= from);
    const last = firstWhere(items.length, (position) => (items[position] as Item).from > until);
    return items.slice(first, last).filter((item) => item.until >= from);
  }
}

export function tracksBy<Item extends Interval>(
  items: readonly Item[],
  nameOf: (item: Item) => string,
): Map<string, Track<Item>> {
  const groups = new Map<string, Item[]>();
  for (const item of items) {
    const group = groups.get(nameOf(item));
    if (group === undefined) groups.set(nameOf(item), [item]);
    else group.push(item);
  }
  const names = [...groups.keys()].sort(new Intl.Collator("en", { numeric: true }).compare);
  return new Map(names.map((name) => [name, new Track(groups.get(name) ?? [])]));
}
