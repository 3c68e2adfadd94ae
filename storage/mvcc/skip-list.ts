/**
 * A list that grows at its newest end and shrinks at its oldest. Both take constant time, and a search takes logarithmic time.
 * Unlike an array, it is never copied.
 *
 * Each item refers to the next older one, and has one more link that skips 1, 3, 7, 15, ... items. If the two skips before a
 * new item have the same length, the new skip spans both. These are the jump pointers of a skew-binary list:
 *
 *   position   0  1  2  3  4  5  6  7  8
 *   skips to      0  1  0  3  4  3  0  7
 */
export interface Linked<Item> {
  /** One more than the position of `older`. */
  position: number;
  older: Item | undefined;
  /** May refer to an item that was removed. */
  skip: Item | undefined;
}

const REMOVED = -1;

function skipOf<Item extends Linked<Item>>({ skip }: Item): Item | undefined {
  return skip === undefined || skip.position === REMOVED ? undefined : skip;
}

/** Makes `item` the newest one of the list that ends with `older`. */
export function link<Item extends Linked<Item>>(item: Item, older: Item): void {
  const near = skipOf(older);
  const far = near && skipOf(near);
  const spansBoth = near && far && older.position - near.position === near.position - far.position;
  item.position = older.position + 1;
  item.older = older;
  item.skip = spansBoth ? far : older;
}

/** Removes the oldest item. A logarithmic number of removed items stays reachable, so the caller should empty them. */
export function unlink<Item extends Linked<Item>>(oldest: Item, next: Item): void {
  oldest.position = REMOVED;
  next.older = undefined;
  next.skip = undefined;
}

/** Returns the oldest item whose value is above `bound`, or `newest` if there is none. Newer items must not have lower values. */
export function oldestAbove<Item extends Linked<Item>>(
  newest: Item,
  value: (item: Item) => number,
  bound: number,
): Item {
  let item = newest;
  while (item.older !== undefined && value(item.older) > bound) {
    const skip = skipOf(item);
    item = skip !== undefined && value(skip) > bound ? skip : item.older;
  }
  return item;
}

const positionOf = ({ position }: Linked<unknown>): number => position;

export function oldestOf<Item extends Linked<Item>>(newest: Item): Item {
  return oldestAbove(newest, positionOf, REMOVED);
}

/** Returns the item that follows `item`. */
export function nextOf<Item extends Linked<Item>>(newest: Item, item: Item): Item | undefined {
  return item === newest ? undefined : oldestAbove(newest, positionOf, item.position);
}
