import { IntervalTree } from "./interval-tree.ts";

/** Greater than every key, because keys are latin1 strings. */
export const END_OF_KEYS = "\u0100";

/** The keys of a watcher: the single key `start` if `end` is undefined, otherwise start <= key < end. */
export interface KeyRange {
  readonly start: string;
  readonly end: string | undefined;
}

/** Converts the key and range_end of a watch request. Returns undefined if the range is empty. */
export function watchedRange(key: string, rangeEnd: string): KeyRange | undefined {
  const start = key === "" ? "\0" : key;
  if (rangeEnd === "") return { start, end: undefined };
  if (rangeEnd === "\0") return { start, end: END_OF_KEYS };
  return start < rangeEnd ? { start, end: rangeEnd } : undefined;
}

export function contains({ start, end }: KeyRange, key: string): boolean {
  return end === undefined ? key === start : start <= key && key < end;
}

export function rangeEndOf({ end }: KeyRange): string {
  return end === undefined ? "" : end === END_OF_KEYS ? "\0" : end;
}

/**
 * Finds the watchers of a key. Watchers of a single key are found with one Map lookup, regardless of the number of
 * watchers of other keys. Watchers of ranges are in an interval tree.
 */
export class RangeSet<T extends { readonly range: KeyRange }> {
  readonly #exact = new Map<string, Set<T>>();
  readonly #ranges = new IntervalTree<T>();

  add(member: T): void {
    const { start, end } = member.range;
    if (end !== undefined) {
      this.#ranges.add(start, end, member);
      return;
    }
    const members = this.#exact.get(start);
    if (members === undefined) this.#exact.set(start, new Set([member]));
    else members.add(member);
  }

  delete(member: T): void {
    const { start, end } = member.range;
    if (end !== undefined) {
      this.#ranges.delete(start, end, member);
      return;
    }
    const members = this.#exact.get(start);
    if (members === undefined) return;
    members.delete(member);
    if (members.size === 0) this.#exact.delete(start);
  }

  /** Visits every member that watches the key, once. The visitor must not change the set. */
  visit(key: string, visitor: (member: T) => void): void {
    this.visitGroups(key, (members) => {
      for (const member of members) visitor(member);
    });
  }

  /**
   * A group has all members with the same range. It stays the same object until it is empty. Stops and returns false if the
   * visitor returns false.
   */
  visitGroups(key: string, visitor: (group: ReadonlySet<T>) => unknown): boolean {
    const members = this.#exact.get(key);
    if (members !== undefined && visitor(members) === false) return false;
    return this.#ranges.visit(key, visitor);
  }

  /** Counts the members that watch the key. Stops counting when there are more than `most`. */
  count(key: string, most: number): number {
    let count = 0;
    this.visitGroups(key, ({ size }) => {
      count += size;
      return count <= most;
    });
    return count;
  }

  groupOf({ start, end }: KeyRange): ReadonlySet<T> | undefined {
    return end === undefined ? this.#exact.get(start) : this.#ranges.groupOf(start, end);
  }
}
