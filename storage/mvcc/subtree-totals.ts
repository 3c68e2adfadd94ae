/** What each node of a KeyTree knows about the keys below it, so that a count need not visit them. */
export interface SubtreeTotals {
  parent: SubtreeTotals | undefined;
  /** All keys, including deleted ones that have not been compacted. */
  count: number;
  /** The keys whose latest revision is a put. */
  live: number;
  /**
   * No key was created or deleted after this revision, so `live` is the count at every later one. It may be higher than
   * necessary. Overwriting a key does not raise it.
   */
  changedAt: number;
}

export interface InnerTotals extends SubtreeTotals {
  readonly children: readonly SubtreeTotals[];
  /**
   * The number of keys at some revisions before `changedAt`. Each page of a list counts the rest of its range, which would take
   * quadratic time without these. They stay true while keys are put, deleted and compacted, but not when keys move to another node.
   */
  pastCounts: Map<number, number> | undefined;
}

/** Adds to the totals of a node and of all nodes above it. */
export function addToTotals(first: SubtreeTotals | undefined, count: number, live: number, changedAt: number): void {
  for (let node = first; node !== undefined; node = node.parent) {
    node.count += count;
    node.live += live;
    if (changedAt > node.changedAt) node.changedAt = changedAt;
  }
}

/** Makes the node the parent of its children, and computes its totals from theirs. */
export function adoptChildren(node: InnerTotals): void {
  node.pastCounts = undefined;
  node.count = 0;
  node.live = 0;
  node.changedAt = 0;
  for (const child of node.children) {
    child.parent = node;
    node.count += child.count;
    node.live += child.live;
    node.changedAt = Math.max(node.changedAt, child.changedAt);
  }
}
