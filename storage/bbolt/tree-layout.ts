import { assert, fail } from "../../raft/assert.ts";
import type { Rows } from "../backend.ts";
import type { PackedRows } from "../packed-rows.ts";
import { BoltError, ELEMENT_BYTES, HEADER_BYTES, MAX_KEY_BYTES, MAX_VALUE_BYTES } from "./format.ts";
import type { Branch, KeyedPage } from "./node.ts";

/** The page size of the files that Quorate writes on all machines. etcd's files have it on most machines. */
export const PAGE_BYTES = 4096;

export type TreePage = LeafPage | Branch;

export interface LeafPage extends Omit<KeyedPage, "keys"> {
  readonly kind: "leaf";
  /** The size of the key and of the value of each row. */
  readonly sizes: readonly number[];
  /** Together, they are each key followed by its value. */
  readonly pieces: readonly (string | Uint8Array)[];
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
 * Assigns the rows of a bucket to pages. The rows are added in ascending order. A page is complete, and gets its number, as
 * soon as later rows cannot change it. Children come before their parent, so only one leaf and one branch per
 * level are open. The result only depends on the sizes of keys and values.
 *
 * A leaf gets overflow pages if too much space would be wasted otherwise. This happens with large rows.
 */
export class TreeLayout {
  readonly #bucket: string;
  readonly #pages: TreePage[] = [];
  #leaf: OpenLeaf = openLeaf();
  /** The first element contains the parents of leaves. */
  readonly #branches: OpenBranch[] = [];
  #lastKey = "";
  /** The first page that is not assigned yet. */
  #end: number;
  #rows = 0;
  #sizesHash = 0;

  /** The tree gets the pages from `start` on. */
  constructor(bucket: string, start: number) {
    this.#bucket = bucket;
    this.#end = start;
  }

  /** Keys must ascend. Throws BoltError if bbolt does not support the size of a key or value. */
  add(rows: Rows): void {
    for (let i = 0; i < rows.length; i++) {
      const row = rows[i] as Rows[number];
      const key = row[0];
      this.#place(key.length, row[1].length);
      if (key <= this.#lastKey) fail(`the rows of bucket ${this.#bucket} do not ascend`);
      this.#lastKey = key;
      this.#leaf.firstKey ??= key;
      this.#leaf.sizes.push(key.length, row[1].length);
      this.#leaf.pieces.push(key, row[1]);
    }
  }

  /** Like `add`. A leaf gets one piece for all its rows. */
  addPacked({ bytes, sizes, firstKey, lastKey }: PackedRows): void {
    if (firstKey <= this.#lastKey) fail(`the rows of bucket ${this.#bucket} do not ascend`);
    this.#lastKey = lastKey;
    let start = 0;
    for (let i = 0, at = 0; i < sizes.length; i += 2) {
      const keyBytes = sizes[i] as number;
      const valueBytes = sizes[i + 1] as number;
      const before = this.#leaf;
      this.#place(keyBytes, valueBytes);
      if (this.#leaf !== before) {
        before.pieces.push(bytes.subarray(start, at));
        start = at;
      }
      this.#leaf.firstKey ??= bytes.toString("latin1", at, at + keyBytes);
      this.#leaf.sizes.push(keyBytes, valueBytes);
      at += keyBytes + valueBytes;
    }
    this.#leaf.pieces.push(bytes.subarray(start));
  }

  /** Takes the size of the key and of the value of each row. It leads to the same plan as `add`, but the pages lack their rows. */
  addSizes(sizes: readonly number[]): void {
    for (let i = 0; i < sizes.length; i += 2) this.#place(sizes[i] as number, sizes[i + 1] as number);
  }

  /** Removes and returns the complete pages, in their order. */
  takePages(): TreePage[] {
    return this.#pages.splice(0);
  }

  #place(keyBytes: number, valueBytes: number): void {
    checkSizes(this.#bucket, keyBytes, valueBytes);
    const bytes = ELEMENT_BYTES + keyBytes + valueBytes;
    if (isFull(this.#leaf, bytes)) this.#closeLeaf();
    this.#leaf.firstKeyBytes ||= keyBytes;
    this.#leaf.bytes += bytes;
    this.#rows++;
    this.#sizesHash = Math.imul(Math.imul(this.#sizesHash ^ keyBytes, FNV_PRIME) ^ valueBytes, FNV_PRIME);
  }

  finish(): TreePlan {
    const root = this.#closeAll();
    return { root, end: this.#end, rows: this.#rows, sizesHash: this.#sizesHash };
  }

  /** Returns the root page, or 0 if there were no rows. */
  #closeAll(): number {
    if (this.#leaf.firstKeyBytes > 0) this.#closeLeaf();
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
    const { sizes, pieces, firstKey, firstKeyBytes, bytes } = this.#leaf;
    this.#leaf = openLeaf();
    const pages = pagesOf(bytes);
    const id = this.#end;
    this.#end += pages;
    this.#pages.push({ kind: "leaf", id, pages, sizes, pieces });
    this.#addChild(0, firstKey ?? " ".repeat(firstKeyBytes), id);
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
    this.#pages.push({ kind: "branch", id, pages, keys, children });
    return id;
  }
}

interface OpenLeaf {
  readonly sizes: number[];
  readonly pieces: (string | Uint8Array)[];
  firstKey: string | undefined;
  /** 0 while it has no row. */
  firstKeyBytes: number;
  bytes: number;
}

interface OpenBranch {
  readonly keys: string[];
  readonly children: number[];
  bytes: number;
}

function openLeaf(): OpenLeaf {
  return { sizes: [], pieces: [], firstKey: undefined, firstKeyBytes: 0, bytes: HEADER_BYTES };
}

function isFull(leaf: OpenLeaf, moreBytes: number): boolean {
  if (leaf.firstKeyBytes === 0) return false;
  const available = pagesOf(leaf.bytes) * PAGE_BYTES;
  return leaf.bytes + moreBytes > available && available - leaf.bytes <= available * SPARE;
}

function pagesOf(bytes: number): number {
  return Math.ceil(bytes / PAGE_BYTES);
}

function checkSizes(bucket: string, keyBytes: number, valueBytes: number): void {
  if (keyBytes === 0 || keyBytes > MAX_KEY_BYTES) {
    throw new BoltError(
      `bucket ${bucket} has a key of ${keyBytes} bytes, and a bbolt file takes 1 to ${MAX_KEY_BYTES}: delete it first`,
    );
  }
  if (valueBytes > MAX_VALUE_BYTES) {
    throw new BoltError(
      `bucket ${bucket} has a value of ${valueBytes} bytes, and a bbolt file takes ${MAX_VALUE_BYTES}: delete it first`,
    );
  }
}
