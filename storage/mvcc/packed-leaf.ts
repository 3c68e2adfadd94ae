import { EMPTY, putLatin1, putUint32LE, sizeUint, writeUint } from "../../proto/codec.ts";
import { copy, LOOPED_BYTES } from "../short-copy.ts";
import { isLive, isVisible, type KeyIndex, latestRevision, type OnlyVersion, versionAt } from "./key-index.ts";
import {
  commonBytes,
  HEAD_BYTES,
  headIn,
  headOf,
  keyIn,
  MAX_KEYS,
  readInt32,
  readUint,
  SLOT_BYTES,
  StoredVersion,
  skipUint,
  TABLE_BYTES,
} from "./leaf-block.ts";
import type { KeyVersion } from "./mvcc.ts";
import type { SubtreeTotals } from "./subtree-totals.ts";

/** A larger leaf is split even if it has few keys, because a change may copy the whole leaf. */
const MAX_BYTES = 64 << 10;

/** The first byte of a stored index. Four varints follow: main, the age (main - createRevision), version and sub. */
const PACKED = 0;
/** The key has a history or a tombstone. One byte follows: the position of its index in `#onHeap`. */
const ON_HEAP = 1;
const HEAP_INDEX_BYTES = 2;

/** Shared by all leaves without an index on the heap. */
const NONE: (KeyIndex | undefined)[] = [];
/** A block is built here before it gets memory of the right size. */
const scratch: Buffer = Buffer.allocUnsafeSlow(2 * MAX_BYTES);

/**
 * Up to MAX_KEYS keys in ascending order, each with its index. They are stored in one block of memory outside the V8 heap,
 * in which a key takes a third of the space and costs the garbage collector nothing.
 *
 *   block: a table of slots (leaf-block.ts), the common prefix of all keys, entries
 *   entry: the length of the key without the prefix, the key without the prefix, the index
 *
 * New entries are appended. The space of removed entries is unused until the block is rebuilt.
 *
 * Functions that make or redistribute leaves set `live` and `changedAt`. For a change of one key, the tree does that, because
 * the old index may have been changed in place.
 */
export class PackedLeaf implements SubtreeTotals {
  parent: SubtreeTotals | undefined;
  next: PackedLeaf | undefined;
  /** The number of keys. */
  count = 0;
  live = 0;
  changedAt = 0;
  #prefixBytes = 0;
  #bytes: Buffer = EMPTY;
  #end = TABLE_BYTES;
  /** Unused positions are undefined. */
  #onHeap = NONE;
  #heapCount = 0;

  /** The keys must ascend. Returns undefined if they are too long for one leaf. */
  static of(keys: readonly string[], indexes: readonly KeyIndex[]): PackedLeaf | undefined {
    if (keys.reduce((sum, key) => sum + key.length, 0) > MAX_BYTES / 2) return undefined;
    const leaf = new PackedLeaf();
    const first = keys[0] as string;
    leaf.#prefixBytes = commonBytes(first, keys.at(-1) as string);
    leaf.#bytes = scratch;
    leaf.#end = putLatin1(first.slice(0, leaf.#prefixBytes), scratch, TABLE_BYTES);
    for (let at = 0; at < keys.length; at++) leaf.#addEntry(at, keys[at] as string, indexes[at] as KeyIndex);
    leaf.#moveToNewBlock(0);
    leaf.#setTotals(Math.max(...indexes.map(latestRevision)));
    return leaf;
  }

  /**
   * Returns the position of the key. If it does not exist, returns -1 - p, where p is the position it would get. All keys of
   * the leaf are known to begin with the first `known` bytes of the key, so they are not compared.
   */
  find(key: string, known = 0): number {
    const toPrefix = this.#comparePrefix(key, known);
    if (toPrefix !== 0) return toPrefix < 0 ? -1 : -1 - this.count;
    const bytes = this.#bytes;
    const head = headOf(key, this.#prefixBytes);
    let low = 0;
    let high = this.count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const found = readInt32(bytes, SLOT_BYTES * middle + HEAD_BYTES);
      const difference = found === head ? this.#compare(middle, key) : found < head ? -1 : 1;
      if (difference === 0) return middle;
      if (difference < 0) low = middle + 1;
      else high = middle;
    }
    return -1 - low;
  }

  /** Whether it must be split after the next insert. */
  get isFull(): boolean {
    return this.count >= MAX_KEYS || (this.#end >= MAX_BYTES && this.count > 1);
  }

  /** Whether both leaves fit into one. */
  hasRoomFor(right: PackedLeaf): boolean {
    return this.count + right.count <= MAX_KEYS && this.#end + right.#end <= MAX_BYTES;
  }

  /** Returns the position of the first key >= `key`, or `count` if there is none. */
  lowerBound(key: string): number {
    const at = this.find(key);
    return at < 0 ? -1 - at : at;
  }

  /** The length of a prefix that all keys share. They may share a longer one. */
  get prefixBytes(): number {
    return this.#prefixBytes;
  }

  keyAt(at: number): string {
    return keyIn(this.#bytes, this.#position(at), this.#prefixBytes);
  }

  versionAt(at: number, revision: number): KeyVersion | undefined {
    const bytes = this.#bytes;
    const position = this.#position(at);
    const kindAt = indexStart(bytes, position);
    if (bytes[kindAt] === ON_HEAP) {
      const found = versionAt(this.#heapIndex(kindAt), "", revision);
      if (found === undefined) return undefined;
      const { mod, createRevision, version } = found;
      return new StoredVersion(mod.main, mod.sub, createRevision, version, bytes, position, this.#prefixBytes);
    }
    const { main, sub, createRevision, version } = unpack(bytes, kindAt + 1);
    if (main > revision) return undefined;
    return new StoredVersion(main, sub, createRevision, version, bytes, position, this.#prefixBytes);
  }

  indexAt(at: number): KeyIndex {
    const kindAt = this.#indexStart(at);
    return this.#bytes[kindAt] === ON_HEAP ? this.#heapIndex(kindAt) : unpack(this.#bytes, kindAt + 1);
  }

  /** Counts the keys from `from` to `to` - 1 that exist at the revision. */
  countVisible(from: number, to: number, revision: number): number {
    let count = 0;
    for (let at = from; at < to; at++) {
      const kindAt = this.#indexStart(at);
      const isPacked = this.#bytes[kindAt] === PACKED;
      if (isPacked ? readUint(this.#bytes, kindAt + 1) <= revision : isVisible(this.#heapIndex(kindAt), revision))
        count++;
    }
    return count;
  }

  /** `at` is the position that the key gets. It must not exist. */
  insert(at: number, key: string, index: KeyIndex, known = 0): void {
    const isOutside = this.#comparePrefix(key, known) !== 0;
    const neededBytes = sizeUint(key.length) + key.length + sizeOfIndex(index);
    if (isOutside || this.#end + neededBytes > this.#bytes.length) {
      const first = at === 0 ? key : this.keyAt(0);
      const last = at === this.count ? key : this.keyAt(this.count - 1);
      this.#rebuild([{ leaf: this, from: 0, to: this.count }], first.slice(0, commonBytes(first, last)), neededBytes);
    }
    this.#bytes.copyWithin(SLOT_BYTES * (at + 1), SLOT_BYTES * at, SLOT_BYTES * this.count);
    this.#addEntry(at, key, index);
  }

  /** The slot `at` must be free, and the block must have room. */
  #addEntry(at: number, key: string, index: KeyIndex): void {
    const bytes = this.#bytes;
    const start = this.#end;
    const prefixBytes = this.#prefixBytes;
    const rest = prefixBytes === 0 ? key : key.slice(prefixBytes);
    const kindAt = putLatin1(rest, bytes, writeUint(rest.length, bytes, start));
    this.count++;
    putUint32LE(start, bytes, SLOT_BYTES * at);
    putUint32LE(headOf(key, prefixBytes), bytes, SLOT_BYTES * at + HEAD_BYTES);
    this.#end = this.#writeIndex(kindAt, index);
  }

  replace(at: number, index: KeyIndex): void {
    const kindAt = this.#indexStart(at);
    if (this.#bytes[kindAt] === ON_HEAP && !isPackable(index)) {
      // The usual put of an existing key. The block does not change.
      this.#onHeap[this.#bytes[kindAt + 1] as number] = index;
    } else if (kindAt + sizeOfIndex(index) <= indexEnd(this.#bytes, kindAt)) {
      this.#releaseIndex(kindAt);
      this.#writeIndex(kindAt, index);
    } else {
      this.#replaceEntry(at, kindAt - this.#position(at), index);
    }
  }

  /** Appends a new entry for a key whose index has grown. `keyBytes` is the size of the entry without its index. */
  #replaceEntry(at: number, keyBytes: number, index: KeyIndex): void {
    const neededBytes = keyBytes + sizeOfIndex(index);
    if (this.#end + neededBytes > this.#bytes.length) {
      const prefix = this.keyAt(at).slice(0, this.#prefixBytes);
      this.#rebuild([{ leaf: this, from: 0, to: this.count }], prefix, neededBytes);
    }
    const start = this.#position(at);
    this.#releaseIndex(start + keyBytes);
    putUint32LE(this.#end, this.#bytes, SLOT_BYTES * at);
    this.#end = this.#writeIndex(copy(this.#bytes, start, keyBytes, this.#bytes, this.#end), index);
  }

  remove(at: number): void {
    this.#releaseIndex(this.#indexStart(at));
    this.#bytes.copyWithin(SLOT_BYTES * at, SLOT_BYTES * (at + 1), SLOT_BYTES * this.count);
    if (--this.count === 0) this.#assign(new PackedLeaf());
  }

  /** Moves all keys from `at` on to a new leaf, and returns it. `isFinal` means that this one will probably not grow. */
  split(at: number, isFinal: boolean): PackedLeaf {
    const right = new PackedLeaf();
    right.#fillWith([{ leaf: this, from: at, to: this.count }]);
    right.next = this.next;
    this.#fillWith([{ leaf: this, from: 0, to: at }], isFinal);
    this.next = right;
    return right;
  }

  /** Adds all keys of the next leaf, which must fit unless one of both is empty. */
  join(right: PackedLeaf): void {
    if (this.count === 0) {
      this.#assign(right);
      this.#setTotals(right.changedAt);
    } else if (right.count > 0) {
      this.#fillWith([
        { leaf: this, from: 0, to: this.count },
        { leaf: right, from: 0, to: right.count },
      ]);
    }
    this.next = right.next;
  }

  /** Distributes the keys of this leaf and the next one evenly. Returns what replaces the next one. */
  share(right: PackedLeaf): PackedLeaf {
    const half = (this.count + right.count) >>> 1;
    const moved = Math.max(0, half - this.count);
    const replacement = new PackedLeaf();
    replacement.#fillWith([
      { leaf: this, from: Math.min(half, this.count), to: this.count },
      { leaf: right, from: moved, to: right.count },
    ]);
    this.#fillWith([
      { leaf: this, from: 0, to: Math.min(half, this.count) },
      { leaf: right, from: 0, to: moved },
    ]);
    replacement.next = right.next;
    this.next = replacement;
    return replacement;
  }

  /** Replaces the content by these entries. `isFinal` leaves no room for more. */
  #fillWith(parts: readonly Part[], isFinal = false): void {
    const filled = parts.filter(({ from, to }) => from < to);
    const [first, last] = [filled[0], filled.at(-1)];
    const firstKey = first?.leaf.keyAt(first.from) ?? "";
    const lastKey = last?.leaf.keyAt(last.to - 1) ?? "";
    this.#rebuild(filled, firstKey.slice(0, commonBytes(firstKey, lastKey)), isFinal ? undefined : 0);
    this.#setTotals(filled.reduce((latest, { leaf }) => Math.max(latest, leaf.changedAt), 0));
  }

  #setTotals(changedAt: number): void {
    this.changedAt = changedAt;
    this.live = this.count;
    // A packed index is always live.
    for (const index of this.#onHeap) if (index !== undefined && !isLive(index)) this.live--;
  }

  /**
   * Replaces the block by one with these entries, whose keys must begin with `prefix`. It has room for an entry of
   * `neededBytes`, and for more entries up to MAX_KEYS. Undefined means no room.
   */
  #rebuild(parts: readonly Part[], prefix: string, neededBytes: number | undefined): void {
    let maxBytes = TABLE_BYTES + prefix.length;
    for (const { leaf, from, to } of parts) maxBytes += leaf.#end + (to - from) * (leaf.#prefixBytes + 4);
    const built = new PackedLeaf();
    // Memory for very long keys is not kept.
    built.#bytes = maxBytes <= scratch.length ? scratch : Buffer.allocUnsafeSlow(maxBytes);
    built.#prefixBytes = prefix.length;
    built.#end = putLatin1(prefix, built.#bytes, TABLE_BYTES);
    for (const { leaf, from, to } of parts) {
      for (let at = from; at < to; at++) built.#appendEntryOf(leaf, at);
    }
    built.#moveToNewBlock(neededBytes === undefined ? 0 : neededBytes + built.#expectedGrowth());
    this.#assign(built);
  }

  /** Copies an entry of another leaf, whose prefix may be longer or shorter. */
  #appendEntryOf(source: PackedLeaf, at: number): void {
    const from = source.#bytes;
    const to = this.#bytes;
    const position = source.#position(at);
    const restBytes = readUint(from, position);
    const restAt = skipUint(from, position);
    const sourceKindAt = restAt + restBytes;
    // Bytes of the key move from the prefix into the entry, or the other way.
    const added = Math.max(0, source.#prefixBytes - this.#prefixBytes);
    const dropped = Math.max(0, this.#prefixBytes - source.#prefixBytes);
    const keyAt = writeUint(added + restBytes - dropped, to, this.#end);
    const kindAt = keyAt + added + restBytes - dropped;
    const slot = SLOT_BYTES * this.count++;
    putUint32LE(this.#end, to, slot);
    copy(from, TABLE_BYTES + this.#prefixBytes, added, to, keyAt);
    this.#end = copy(from, restAt + dropped, indexEnd(from, sourceKindAt) - restAt - dropped, to, keyAt + added);
    putUint32LE(headIn(to, keyAt, kindAt), to, slot + HEAD_BYTES);
    if (to[kindAt] === ON_HEAP) to[kindAt + 1] = this.#addToHeap(source.#heapIndex(sourceKindAt), this.#heapCount);
  }

  /** The space for entries of the average size until the leaf is full. */
  #expectedGrowth(): number {
    const entryBytes = Math.ceil((this.#end - TABLE_BYTES - this.#prefixBytes) / Math.max(1, this.count));
    return Math.min((MAX_KEYS - this.count) * entryBytes, Math.max(0, MAX_BYTES - this.#end));
  }

  #moveToNewBlock(freeBytes: number): void {
    const block = Buffer.allocUnsafeSlow(this.#end + freeBytes);
    this.#bytes.copy(block, 0, 0, this.#end);
    this.#bytes = block;
  }

  /** Adopts the content of a leaf that is not used any more. */
  #assign(other: PackedLeaf): void {
    this.count = other.count;
    this.#prefixBytes = other.#prefixBytes;
    this.#bytes = other.#bytes;
    this.#end = other.#end;
    this.#onHeap = other.#onHeap;
    this.#heapCount = other.#heapCount;
  }

  /** Returns the position after the index. */
  #writeIndex(kindAt: number, index: KeyIndex): number {
    const bytes = this.#bytes;
    if (!isPackable(index)) {
      const unused = this.#onHeap.indexOf(undefined);
      bytes[kindAt] = ON_HEAP;
      bytes[kindAt + 1] = this.#addToHeap(index, unused < 0 ? this.#heapCount : unused);
      return kindAt + HEAP_INDEX_BYTES;
    }
    const { main, sub, createRevision, version } = index;
    bytes[kindAt] = PACKED;
    const versionAt = writeUint(main - createRevision, bytes, writeUint(main, bytes, kindAt + 1));
    return writeUint(sub, bytes, writeUint(version, bytes, versionAt));
  }

  #addToHeap(index: KeyIndex, position: number): number {
    if (this.#onHeap === NONE) this.#onHeap = [];
    this.#onHeap[position] = index;
    this.#heapCount++;
    return position;
  }

  #heapIndex(kindAt: number): KeyIndex {
    return this.#onHeap[this.#bytes[kindAt + 1] as number] as KeyIndex;
  }

  #releaseIndex(kindAt: number): void {
    if (this.#bytes[kindAt] !== ON_HEAP) return;
    this.#onHeap[this.#bytes[kindAt + 1] as number] = undefined;
    this.#heapCount--;
  }

  /** Returns 0 if the key begins with the common prefix. Otherwise it is below all keys (-1) or above all (1). */
  #comparePrefix(key: string, known: number): number {
    const bytes = this.#bytes;
    const prefixBytes = this.#prefixBytes;
    const end = key.length < prefixBytes ? key.length : prefixBytes;
    for (let i = known; i < end; i++) {
      const difference = key.charCodeAt(i) - (bytes[TABLE_BYTES + i] as number);
      if (difference !== 0) return difference < 0 ? -1 : 1;
    }
    return key.length < prefixBytes ? -1 : 0;
  }

  /** Like `a - b`. The key must begin with the common prefix. */
  #compare(at: number, key: string): number {
    const bytes = this.#bytes;
    const position = this.#position(at);
    const restBytes = readUint(bytes, position);
    const start = skipUint(bytes, position);
    const from = this.#prefixBytes;
    const soughtBytes = key.length - from;
    const end = restBytes < soughtBytes ? restBytes : soughtBytes;
    if (end > LOOPED_BYTES) {
      const rest = bytes.toString("latin1", start, start + Math.min(restBytes, end + 1));
      const sought = key.slice(from);
      return rest < sought ? -1 : rest > sought ? 1 : 0;
    }
    for (let i = 0; i < end; i++) {
      const difference = (bytes[start + i] as number) - key.charCodeAt(from + i);
      if (difference !== 0) return difference;
    }
    return restBytes - soughtBytes;
  }

  #position(at: number): number {
    return readInt32(this.#bytes, SLOT_BYTES * at);
  }

  #indexStart(at: number): number {
    return indexStart(this.#bytes, this.#position(at));
  }
}

/** The entries `from` to `to` - 1 of a leaf. */
interface Part {
  readonly leaf: PackedLeaf;
  readonly from: number;
  readonly to: number;
}

function indexStart(bytes: Buffer, position: number): number {
  return skipUint(bytes, position) + readUint(bytes, position);
}

function isPackable(index: KeyIndex): index is OnlyVersion {
  if (index.revisions !== undefined || index.endMain !== undefined) return false;
  // Damaged rows of an etcd can contain any numbers.
  const { main, createRevision, version } = index;
  return createRevision >= 0 && createRevision <= main && version >= 0 && version <= Number.MAX_SAFE_INTEGER;
}

function sizeOfIndex(index: KeyIndex): number {
  if (!isPackable(index)) return HEAP_INDEX_BYTES;
  const { main, sub, createRevision, version } = index;
  return 1 + sizeUint(main) + sizeUint(main - createRevision) + sizeUint(version) + sizeUint(sub);
}

function unpack(bytes: Buffer, mainAt: number): OnlyVersion {
  const main = readUint(bytes, mainAt);
  const ageAt = skipUint(bytes, mainAt);
  const versionAt = skipUint(bytes, ageAt);
  const sub = readUint(bytes, skipUint(bytes, versionAt));
  return { main, sub, createRevision: main - readUint(bytes, ageAt), version: readUint(bytes, versionAt) };
}

/** Returns the position after the index that begins at `kindAt`. */
function indexEnd(bytes: Buffer, kindAt: number): number {
  if (bytes[kindAt] === ON_HEAP) return kindAt + HEAP_INDEX_BYTES;
  let at = kindAt + 1;
  for (let varints = 4; varints > 0; at++) if ((bytes[at] as number) < 0x80) varints--;
  return at;
}
