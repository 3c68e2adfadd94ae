import { must } from "../../../raft/assert.ts";

/**
 * Maps half-open intervals of keys to members, and finds the members whose interval contains a key in O(log n +
 * matches).
 *
 * An AVL tree, ordered by (start, end). Members with equal intervals share one node, so that ten thousand watchers of
 * one prefix cost one comparison. `reach` is the greatest end in the subtree of a node. A lookup skips a subtree whose
 * `reach` is not above the key.
 */
interface IntervalNode<T> {
  start: string;
  end: string;
  members: Set<T>;
  reach: string;
  height: number;
  left: IntervalNode<T> | undefined;
  right: IntervalNode<T> | undefined;
}

type Link<T> = IntervalNode<T> | undefined;

export class IntervalTree<T> {
  #root: Link<T>;

  add(start: string, end: string, member: T): void {
    this.#root = insert(this.#root, start, end, member);
  }

  /** Does nothing if the tree does not contain the member with exactly this interval. */
  delete(start: string, end: string, member: T): void {
    const node = find(this.#root, start, end);
    if (node === undefined) return;
    node.members.delete(member);
    if (node.members.size === 0) this.#root = remove(this.#root, start, end);
  }

  /**
   * Visits the members of every interval with start <= key < end. Stops and returns false if the visitor returns false. The
   * visitor must not change the tree.
   */
  visit(key: string, visitor: (members: ReadonlySet<T>) => unknown): boolean {
    return stab(this.#root, key, visitor);
  }

  groupOf(start: string, end: string): ReadonlySet<T> | undefined {
    return find(this.#root, start, end)?.members;
  }
}

function stab<T>(node: Link<T>, key: string, visitor: (members: ReadonlySet<T>) => unknown): boolean {
  if (node === undefined || node.reach <= key) return true;
  if (!stab(node.left, key, visitor)) return false;
  if (node.start > key) return true;
  if (key < node.end && visitor(node.members) === false) return false;
  return stab(node.right, key, visitor);
}

/** Negative if (start, end) sorts before the interval of the node, 0 if they are equal. */
function compare<T>(start: string, end: string, node: IntervalNode<T>): number {
  if (start !== node.start) return start < node.start ? -1 : 1;
  if (end !== node.end) return end < node.end ? -1 : 1;
  return 0;
}

function find<T>(root: Link<T>, start: string, end: string): Link<T> {
  let node = root;
  while (node !== undefined) {
    const order = compare(start, end, node);
    if (order === 0) return node;
    node = order < 0 ? node.left : node.right;
  }
  return undefined;
}

function insert<T>(node: Link<T>, start: string, end: string, member: T): IntervalNode<T> {
  if (node === undefined) {
    return { start, end, members: new Set([member]), reach: end, height: 1, left: undefined, right: undefined };
  }
  const order = compare(start, end, node);
  if (order === 0) {
    node.members.add(member);
    return node;
  }
  if (order < 0) node.left = insert(node.left, start, end, member);
  else node.right = insert(node.right, start, end, member);
  return balance(node);
}

function remove<T>(node: Link<T>, start: string, end: string): Link<T> {
  if (node === undefined) return undefined;
  const order = compare(start, end, node);
  if (order < 0) node.left = remove(node.left, start, end);
  else if (order > 0) node.right = remove(node.right, start, end);
  else {
    if (node.left === undefined) return node.right;
    if (node.right === undefined) return node.left;
    // Move the content of the successor into this node, and remove the node of the successor.
    let successor = node.right;
    while (successor.left !== undefined) successor = successor.left;
    node.start = successor.start;
    node.end = successor.end;
    node.members = successor.members;
    node.right = remove(node.right, successor.start, successor.end);
  }
  return balance(node);
}

function height<T>(node: Link<T>): number {
  return node === undefined ? 0 : node.height;
}

function refresh<T>(node: IntervalNode<T>): void {
  node.height = 1 + Math.max(height(node.left), height(node.right));
  node.reach = node.end;
  if (node.left !== undefined && node.left.reach > node.reach) node.reach = node.left.reach;
  if (node.right !== undefined && node.right.reach > node.reach) node.reach = node.right.reach;
}

function balance<T>(node: IntervalNode<T>): IntervalNode<T> {
  const lean = height(node.left) - height(node.right);
  if (lean > 1 && node.left !== undefined) {
    if (height(node.left.left) < height(node.left.right)) node.left = rotateLeft(node.left);
    return rotateRight(node);
  }
  if (lean < -1 && node.right !== undefined) {
    if (height(node.right.right) < height(node.right.left)) node.right = rotateRight(node.right);
    return rotateLeft(node);
  }
  refresh(node);
  return node;
}

function rotateLeft<T>(node: IntervalNode<T>): IntervalNode<T> {
  const top = must(node.right, "a left rotation has a right child");
  node.right = top.left;
  top.left = node;
  refresh(node);
  refresh(top);
  return top;
}

function rotateRight<T>(node: IntervalNode<T>): IntervalNode<T> {
  const top = must(node.left, "a right rotation has a left child");
  node.left = top.right;
  top.right = node;
  refresh(node);
  refresh(top);
  return top;
}
