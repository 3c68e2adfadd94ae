import { assert } from "../../raft/assert.ts";
import { BoltError, ELEMENT_BYTES, HEADER_BYTES, MAX_KEY_BYTES, MAX_VALUE_BYTES } from "./format.ts";
import type { Branch, KeyedPage } from "./node.ts";

/** The page size of the files that Quorate writes on all machines. etcd's files have it on most machines. */
export const PAGE_BYTES = 4096;

export type TreePage = LeafPage | Branch;

export interface LeafPage extends KeyedPage {
  readonly kind: "leaf";
  readonly values: readonly Uint8Array[];
}

export interface TreePlan {
  /** 0 if the bucket has no rows. It has no page then. */
  readonly root: number;
  /** The first page after the tree. */
  readonly end: number;
  readonly rows: number;
  /** A hash of the sizes of all keys and values. */
  readonly sizesHash: number;
}

const FNV_PRIME = 0x0100_0193;
/** A leaf is complete if at most this fraction of its pages is unused. */
const SPARE = 1 / 8;

/**
 * After a delete, bbolt looks for a sibling of the changed node and panics if there is none. So each branch needs at
 * least two children.
 */
const MIN_CHILDREN = 2;

/**
 * Assigns the rows of a bucket to pages. The rows are added in ascending order. A page is emitted with its number as
 * soon as later rows cannot change it. Children are emitted before their parent, so only one leaf and one branch per
 * level are kept in memory. The result only depends on the sizes of keys and values.
 *
 * A leaf gets overflow pages if too much space would be wasted otherwise. This happens with large rows.
 */
export class TreeLayout {
  readonly #bucket: string;
  readonly #emit: (page: TreePage) => void;
  #leaf: OpenLeaf = openLeaf();
  /** The first element contains the parents of leaves. */
  readonly #branches: OpenBranch[] = [];
  #lastKey = "";
  /** The first page that is not assigned yet. */
  #end: number;
  #rows = 0;
  #sizesHash = 0;

  /** The tree gets the pages from `start` on. */
  constructor(bucket: string, start: number, emit: (page: TreePage) => void = () => undefined) {
    this.#bucket = bucket;
    this.#end = start;
    this.#emit = emit;
  }

  /** Keys must ascend. Throws BoltError if bbolt does not support the size of the key or value. */
  add(key: string, value: Uint8Array): void {
    checkSizes(this.#bucket, key, value);
    assert(key > this.#lastKey, `the rows of bucket ${this.#bucket} do not ascend`);
    this.#lastKey = key;
    const bytes = ELEMENT_BYTES + key.length + value.length;
    if (isFull(this.#leaf, bytes)) this.#closeLeaf();
    const leaf = this.#leaf;
    leaf.keys.push(key);
    leaf.values.push(value);
    leaf.bytes += bytes;
    this.#rows++;
    this.#sizesHash = Math.imul(Math.imul(this.#sizesHash ^ key.length, FNV_PRIME) ^ value.length, FNV_PRIME);
  }

  finish(): TreePlan {
    const root = this.#closeAll();
    return { root, end: this.#end, rows: this.#rows, sizesHash: this.#sizesHash };
  }

  /** Returns the root page, or 0 if there were no rows. */
  #closeAll(): number {
    if (this.#leaf.keys.length > 0) this.#closeLeaf();
    for (let level = 0; level < this.#branches.length; level++) {
      const branch = this.#branches[level] as OpenBranch;
      if (level === this.#branches.length - 1) {
        return branch.children.length === 1 ? (branch.children[0] as number) : this.#closeBranch(branch);
      }
      this.#addChild(level + 1, branch.keys[0] as string, this.#closeBranch(branch));
    }
    return 0;
  }

  #closeLeaf(): void {
    const { keys, values, bytes } = this.#leaf;
    this.#leaf = openLeaf();
    const pages = pagesOf(bytes);
    const id = this.#end;
    this.#end += pages;
    this.#emit({ kind: "leaf", id, pages, keys, values });
    this.#addChild(0, keys[0] as string, id);
  }

  #addChild(level: number, key: string, child: number): void {
    const branch = this.#branches[level] ?? { keys: [], children: [], bytes: HEADER_BYTES };
    const bytes = ELEMENT_BYTES + key.length;
    if (branch.children.length > MIN_CHILDREN && branch.bytes + bytes > PAGE_BYTES) {
      // Move the last child to the new branch. The new child may be the last one, and a branch needs two children.
      const movedKey = branch.keys.pop() as string;
      const moved = branch.children.pop() as number;
      branch.bytes -= ELEMENT_BYTES + movedKey.length;
      this.#branches[level] = {
        keys: [movedKey, key],
        children: [moved, child],
        bytes: HEADER_BYTES + ELEMENT_BYTES + movedKey.length + bytes,
      };
      this.#addChild(level + 1, branch.keys[0] as string, this.#closeBranch(branch));
      return;
    }
    branch.keys.push(key);
    branch.children.push(child);
    branch.bytes += bytes;
    this.#branches[level] = branch;
  }

  #closeBranch({ keys, children, bytes }: OpenBranch): number {
    assert(children.length >= MIN_CHILDREN, "a branch with a single child was laid out");
    const pages = pagesOf(bytes);
    const id = this.#end;
    this.#end += pages;
    this.#emit({ kind: "branch", id, pages, keys, children });
    return id;
  }
}

interface OpenLeaf {
  readonly keys: string[];
  readonly values: Uint8Array[];
  bytes: number;
}

interface OpenBranch {
  readonly keys: string[];
  readonly children: number[];
  bytes: number;
}

function openLeaf(): OpenLeaf {
  return { keys: [], values: [], bytes: HEADER_BYTES };
}

function isFull(leaf: OpenLeaf, moreBytes: number): boolean {
  if (leaf.keys.length === 0) return false;
  const available = pagesOf(leaf.bytes) * PAGE_BYTES;
  return leaf.bytes + moreBytes > available && available - leaf.bytes <= available * SPARE;
}

function pagesOf(bytes: number): number {
  return Math.ceil(bytes / PAGE_BYTES);
}

function checkSizes(bucket: string, key: string, value: Uint8Array): void {
  if (key.length === 0 || key.length > MAX_KEY_BYTES) {
    throw new BoltError(
      `bucket ${bucket} has a key of ${key.length} bytes, and a bbolt file takes 1 to ${MAX_KEY_BYTES}: delete it first`,
    );
  }
  if (value.length > MAX_VALUE_BYTES) {
    throw new BoltError(
      `bucket ${bucket} has a value of ${value.length} bytes, and a bbolt file takes ${MAX_VALUE_BYTES}: delete it first`,
    );
  }
}
