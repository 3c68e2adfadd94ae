import { assert } from "../../raft/assert.ts";
import { isLive, type KeyIndex, latestRevision } from "./key-index.ts";
import { commonBytes, MAX_KEYS } from "./leaf-block.ts";
import type { CountSlice, KeyVersion } from "./mvcc.ts";
import { PackedLeaf } from "./packed-leaf.ts";
import { addToTotals, adoptChildren, type InnerTotals } from "./subtree-totals.ts";

/** A node with fewer entries is merged with a neighbour or gets some of its entries. */
const MIN = MAX_KEYS / 4;

interface Inner extends InnerTotals {
  /** The routing keys. Their indexes are unused. */
  readonly keys: PackedLeaf;
  readonly children: Node[];
}

/** So many lists of the same keys can be in progress at different revisions. This limits the memory of `pastCounts`. */
const PAST_COUNTS = 64;

const UNUSED: KeyIndex = { main: 0, sub: 0, createRevision: 0, version: 0 };

type Node = PackedLeaf | Inner;

/** The new node that a split created. It contains everything from `key` on. */
interface Split {
  readonly key: string;
  readonly right: Node;
}

/**
 * A B+tree that maps latin1 keys to their revisions. All keys are in the leaves, which are linked in ascending order. Inner
 * nodes only contain routing keys, in the same form: `keys[i]` is <= every key below `children[i + 1]` and > every key below
 * `children[i]`. A routing key may no longer be in the tree. Each node has the totals of its keys (subtree-totals.ts).
 *
 * The tree must not change during a visit.
 */
export class KeyTree {
  #root: Node = new PackedLeaf();
  /** Set by #leafOf: the length of a prefix that the key shares with all keys that can be in its leaf. */
  #known = 0;

  get(key: string): KeyIndex | undefined {
    const leaf = this.#leafOf(key);
    const at = leaf.find(key, this.#known);
    return at < 0 ? undefined : leaf.indexAt(at);
  }

  /**
   * Replaces the index of the key by the result of `update`, and returns it. Whether the key exists at a readable revision may
   * only change through a new revision that creates or deletes it.
   */
  update(key: string, update: (before: KeyIndex | undefined) => KeyIndex): KeyIndex {
    const leaf = this.#leafOf(key);
    const at = leaf.find(key, this.#known);
    if (at >= 0) {
      const before = leaf.indexAt(at);
      const wasLive = isLive(before);
      const index = update(before);
      leaf.replace(at, index);
      if (isLive(index) !== wasLive) addToTotals(leaf, 0, wasLive ? -1 : 1, latestRevision(index));
      return index;
    }
    const index = update(undefined);
    noteKey(leaf, 1, index);
    if (leaf.isFull) this.#insertWithSplit(key, index);
    else leaf.insert(-1 - at, key, index, this.#known);
    return index;
  }

  /** Adds up to MAX_KEYS ascending keys that are above all others. No key may have been deleted. If they can, they get a new leaf. */
  append(keys: readonly string[], indexes: readonly KeyIndex[]): void {
    const right = keys.length < 2 * MIN ? undefined : PackedLeaf.of(keys, indexes);
    if (right === undefined) {
      for (const [i, key] of keys.entries()) this.update(key, () => indexes[i] as KeyIndex);
    } else if (entries(this.#root) === 0) {
      this.#root = right;
    } else {
      const split = appendLeaf(this.#root, right);
      if (split !== undefined) this.#root = parentOf(this.#root, split);
    }
  }

  #insertWithSplit(key: string, index: KeyIndex): void {
    const split = insert(this.#root, key, index);
    if (split !== undefined) this.#root = parentOf(this.#root, split);
  }

  delete(key: string): boolean {
    if (!remove(this.#root, key)) return false;
    const root = this.#root;
    if (!(root instanceof PackedLeaf) && root.children.length === 1) {
      this.#root = root.children[0] as Node;
      this.#root.parent = undefined;
    }
    return true;
  }

  /**
   * Visits the keys with from <= key < to in ascending order, until the visitor returns false. `to` undefined means no
   * upper bound. The entry is only valid during the call.
   */
  visit(from: string, to: string | undefined, visitor: (entry: TreeEntry) => boolean): void {
    const entry = new TreeEntry();
    let leaf: PackedLeaf | undefined = this.#leafOf(from);
    let first = leaf.lowerBound(from);
    while (leaf !== undefined) {
      const end: number = to === undefined ? leaf.count : Math.max(first, leaf.lowerBound(to));
      entry.leaf = leaf;
      for (entry.at = first; entry.at < end; entry.at++) if (!visitor(entry)) return;
      if (end < leaf.count) return;
      leaf = leaf.next;
      first = 0;
    }
  }

  /** The same in descending order. */
  visitBackwards(from: string, to: string | undefined, visitor: (entry: TreeEntry) => boolean): void {
    const entry = new TreeEntry();
    const descend = (node: Node): boolean => {
      if (node instanceof PackedLeaf) {
        const first = node.lowerBound(from);
        entry.leaf = node;
        entry.at = to === undefined ? node.count : node.lowerBound(to);
        while (--entry.at >= first) if (!visitor(entry)) return false;
        return true;
      }
      const first = childFor(node.keys, from);
      let at = to === undefined ? node.children.length - 1 : childFor(node.keys, to);
      for (; at >= first; at--) if (!descend(node.children[at] as Node)) return false;
      return true;
    };
    descend(this.#root);
  }

  /**
   * Counts the keys with from <= key < to that exist at the revision. It looks at single keys only in the two outer leaves, and
   * in leaves where a key was created or deleted after the revision. A later count at that revision only does so near its bounds.
   * It stops after `maxKeys` of those, and returns the key with which to continue. It finishes a parent of leaves that is
   * wholly in the range.
   */
  countVisible(from: string, to: string | undefined, revision: number, maxKeys: number): CountSlice {
    let count = 0;
    let seen = 0;
    const countLeaf = (leaf: Node): number | undefined => {
      if (!(leaf instanceof PackedLeaf) || leaf.changedAt <= revision) return knownCount(leaf, revision);
      seen += leaf.count;
      return leaf.countVisible(0, leaf.count, revision);
    };
    const next = cover(this.#root, from, to, {
      isSpent: () => seen >= maxKeys,
      takesWhole(node) {
        const whole = knownCount(node, revision) ?? sumOfChildren(node, revision, countLeaf);
        count += whole ?? 0;
        return whole !== undefined;
      },
      acceptPart(leaf, first, end) {
        if (leaf.changedAt <= revision && leaf.live === leaf.count) {
          count += end - first;
          return undefined;
        }
        const until = Math.min(end, first + maxKeys - seen);
        count += leaf.countVisible(first, until, revision);
        seen += until - first;
        return until < end ? leaf.keyAt(until) : undefined;
      },
    });
    return { count, seen, next };
  }

  /** Counts all keys with from <= key < to, including deleted ones, in logarithmic time. */
  countAll(from: string, to: string | undefined): number {
    let count = 0;
    cover(this.#root, from, to, {
      isSpent: () => false,
      takesWhole(node) {
        count += node.count;
        return true;
      },
      acceptPart(_, first, end) {
        count += end - first;
        return undefined;
      },
    });
    return count;
  }

  #leafOf(key: string): PackedLeaf {
    let node = this.#root;
    let known = 0;
    while (!(node instanceof PackedLeaf)) {
      const { keys, children }: Inner = node;
      const at = childFor(keys, key, known);
      // The child only has keys between two routing keys.
      if (at > 0 && at < keys.count) known = keys.prefixBytes;
      node = children[at] as Node;
    }
    this.#known = known;
    return node;
  }
}

/** A key of the tree during a visit. The properties are read from the tree when they are used. */
class TreeEntry {
  leaf = new PackedLeaf();
  at = 0;

  get key(): string {
    return this.leaf.keyAt(this.at);
  }

  get index(): KeyIndex {
    return this.leaf.indexAt(this.at);
  }

  /** The result stays valid after the visit. */
  versionAt(revision: number): KeyVersion | undefined {
    return this.leaf.versionAt(this.at, revision);
  }
}

interface Coverer {
  /** Whether to stop before the next node. */
  isSpent(): boolean;
  /** Is offered a node whose keys are all in the range. Returns false to get its children or its keys instead. */
  takesWhole(node: Node): boolean;
  /** Gets the keys `first` to `end` - 1 of a leaf. Returns a key to stop before it. */
  acceptPart(leaf: PackedLeaf, first: number, end: number): string | undefined;
}

/**
 * Passes a range on in ascending order, as few large nodes. An undefined bound is outside the node. If it stops early, it returns
 * the key with which to continue.
 */
function cover(node: Node, from: string | undefined, to: string | undefined, coverer: Coverer): string | undefined {
  if (from === undefined && to === undefined && coverer.takesWhole(node)) return undefined;
  if (node instanceof PackedLeaf) {
    const first = from === undefined ? 0 : node.lowerBound(from);
    return coverer.acceptPart(node, first, to === undefined ? node.count : Math.max(first, node.lowerBound(to)));
  }
  const found = from === undefined ? -1 : node.keys.find(from);
  const first = found < 0 ? -1 - found : found + 1;
  // A range that begins with a routing key, as after a stop, has the whole child.
  const firstFrom = found < 0 ? from : undefined;
  const last = to === undefined ? node.children.length - 1 : childFor(node.keys, to);
  for (let at = first; at <= last; at++) {
    if (at > first && coverer.isSpent()) return node.keys.keyAt(at - 1);
    const child = node.children[at] as Node;
    const next = cover(child, at === first ? firstFrom : undefined, at === last ? to : undefined, coverer);
    if (next !== undefined) return next;
  }
  return undefined;
}

/** Returns the number of keys of a node at the revision, if that needs no look at single keys. */
function knownCount(node: Node, revision: number): number | undefined {
  if (node.changedAt <= revision) return node.live;
  if (node instanceof PackedLeaf) return undefined;
  return node.pastCounts?.get(revision) ?? sumOfChildren(node, revision, knownCount);
}

/** If `countOf` has a result for all children, returns their sum and keeps it in `pastCounts`. */
function sumOfChildren(node: Node, revision: number, countOf: typeof knownCount): number | undefined {
  if (node instanceof PackedLeaf) return undefined;
  let sum = 0;
  for (const child of node.children) {
    const count = countOf(child, revision);
    if (count === undefined) return undefined;
    sum += count;
  }
  node.pastCounts ??= new Map();
  const [oldest] = node.pastCounts.keys();
  if (node.pastCounts.size === PAST_COUNTS) node.pastCounts.delete(oldest as number);
  node.pastCounts.set(revision, sum);
  return sum;
}

/** Updates the totals for a key that the leaf is about to get (1) or to lose (-1). The leaf keeps its own `count`. */
function noteKey(leaf: PackedLeaf, count: 1 | -1, index: KeyIndex): void {
  const live = isLive(index) ? count : 0;
  leaf.live += live;
  if (count > 0) leaf.changedAt = Math.max(leaf.changedAt, latestRevision(index));
  addToTotals(leaf.parent, count, live, leaf.changedAt);
}

function newInner(keys: PackedLeaf, children: Node[]): Inner {
  const inner: Inner = { keys, children, parent: undefined, count: 0, live: 0, changedAt: 0, pastCounts: undefined };
  adoptChildren(inner);
  return inner;
}

function parentOf(left: Node, { key, right }: Split): Inner {
  const keys = new PackedLeaf();
  keys.insert(0, key, UNUSED);
  return newInner(keys, [left, right]);
}

/** Returns the position of the child to which `key` belongs: after every routing key <= `key`. */
function childFor(keys: PackedLeaf, key: string, known = 0): number {
  const at = keys.find(key, known);
  return at < 0 ? -1 - at : at + 1;
}

/** The caller knows that the tree does not contain the key. */
function insert(node: Node, key: string, index: KeyIndex): Split | undefined {
  if (node instanceof PackedLeaf) {
    const { isFull } = node;
    const at = node.lowerBound(key);
    node.insert(at, key, index);
    return isFull ? splitLeaf(node, at) : undefined;
  }
  const at = childFor(node.keys, key);
  const split = insert(node.children[at] as Node, key, index);
  return split && addChild(node, at, split);
}

function appendLeaf(node: Node, right: PackedLeaf): Split | undefined {
  if (node instanceof PackedLeaf) {
    node.next = right;
    addToTotals(node.parent, right.count, right.live, right.changedAt);
    return { key: keyBetween(node, right), right };
  }
  const at = node.children.length - 1;
  const split = appendLeaf(node.children[at] as Node, right);
  return split && addChild(node, at, split);
}

/** The child `at` was split. */
function addChild(node: Inner, at: number, split: Split): Split | undefined {
  node.keys.insert(at, split.key, UNUSED);
  node.children.splice(at + 1, 0, split.right);
  split.right.parent = node;
  return node.children.length > MAX_KEYS ? splitInner(node) : undefined;
}

/**
 * If the new entry is the last one, the left leaf stays almost full. So keys that are inserted in ascending order fill
 * the leaves.
 */
function splitLeaf(leaf: PackedLeaf, insertedAt: number): Split {
  const isAppended = leaf.next === undefined && insertedAt === leaf.count - 1;
  const half = leaf.count >>> 1;
  const right = leaf.split(isAppended ? Math.max(half, leaf.count - MIN) : half, isAppended);
  return { key: keyBetween(leaf, right), right };
}

/** Returns a routing key between two leaves. It is as short as possible, so that inner nodes are small. */
function keyBetween(left: PackedLeaf, right: PackedLeaf): string {
  const last = left.keyAt(left.count - 1);
  const first = right.keyAt(0);
  assert(last < first, "the leaves of an index do not ascend");
  return first.slice(0, commonBytes(last, first) + 1);
}

function splitInner(inner: Inner): Split {
  const at = inner.children.length >>> 1;
  const keys = inner.keys.split(at, false);
  const key = inner.keys.keyAt(at - 1);
  inner.keys.remove(at - 1);
  const right = newInner(keys, inner.children.splice(at));
  adoptChildren(inner);
  return { key, right };
}

function remove(node: Node, key: string): boolean {
  if (node instanceof PackedLeaf) {
    const at = node.find(key);
    if (at < 0) return false;
    noteKey(node, -1, node.indexAt(at));
    node.remove(at);
    return true;
  }
  const at = childFor(node.keys, key);
  const child = node.children[at] as Node;
  if (!remove(child, key)) return false;
  if (entries(child) < MIN && node.children.length > 1) rebalance(node, at === 0 ? 0 : at - 1);
  return true;
}

function entries(node: Node): number {
  return node instanceof PackedLeaf ? node.count : node.children.length;
}

/** Merges the children `at` and `at + 1`, or distributes their entries evenly if they do not fit into one node. */
function rebalance(parent: Inner, at: number): void {
  const left = parent.children[at] as Node;
  const right = parent.children[at + 1] as Node;
  let split: Split | undefined;
  if (left instanceof PackedLeaf && right instanceof PackedLeaf) {
    if (left.hasRoomFor(right)) {
      left.join(right);
    } else if (left.count + right.count > MAX_KEYS) {
      const replacement = left.share(right);
      split = { key: keyBetween(left, replacement), right: replacement };
    } else if (left.count === 0 || right.count === 0) {
      left.join(right);
    } else {
      // The keys are few, but too long for one leaf.
      return;
    }
  } else if (!(left instanceof PackedLeaf) && !(right instanceof PackedLeaf)) {
    split = rebalanceInner(left, right, parent.keys.keyAt(at));
    adoptChildren(left);
    if (split !== undefined) adoptChildren(right);
  }
  parent.keys.remove(at);
  if (split === undefined) {
    parent.children.splice(at + 1, 1);
  } else {
    parent.keys.insert(at, split.key, UNUSED);
    parent.children[at + 1] = split.right;
    split.right.parent = parent;
  }
}

/** `key` is the routing key between both. */
function rebalanceInner(left: Inner, right: Inner, key: string): Split | undefined {
  if (left.children.length + right.children.length <= MAX_KEYS) {
    left.keys.insert(left.keys.count, key, UNUSED);
    left.keys.join(right.keys);
    left.children.push(...right.children);
    return undefined;
  }
  // Move children one by one: there is no room for all keys in one node.
  let between = key;
  while (left.children.length < right.children.length) {
    left.keys.insert(left.keys.count, between, UNUSED);
    left.children.push(right.children.shift() as Node);
    between = right.keys.keyAt(0);
    right.keys.remove(0);
  }
  while (left.children.length > right.children.length + 1) {
    right.keys.insert(0, between, UNUSED);
    right.children.unshift(left.children.pop() as Node);
    between = left.keys.keyAt(left.keys.count - 1);
    left.keys.remove(left.keys.count - 1);
  }
  return { key: between, right };
}
