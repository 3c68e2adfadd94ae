import { EMPTY, putLatin1, putUint32LE, sizeUint, writeUint } from "../../proto/codec.ts";
import { isVisible, type KeyIndex, type SmallIndex, versionAt } from "./key-index.ts";
import {
  after,
  commonBytes,
  copy,
  HEAD_BYTES,
  headIn,
  headOf,
  keyIn,
  LOOPED_BYTES,
  MAX_KEYS,
  readInt32,
  readUint,
  SLOT_BYTES,
  StoredVersion,
  TABLE_BYTES,
} from "./leaf-block.ts";
import type { KeyVersion } from "./mvcc.ts";

/** A larger leaf is split even if it has few keys, because a change may copy the whole leaf. */
const MAX_BYTES = 64 << 10;

/** How the index of a key is stored. */
const ONLY_VERSION = 0;
const ENDED_VERSION = 1;
/** An object on the V8 heap, because the key has a history. */
const ON_HEAP = 2;

/** The varints after the kind. */
const NUMBERS = [4, 6] as const;
const HEAP_INDEX_BYTES = 2;
/** The kind, and six numbers of up to eight bytes each. */
const MAX_INDEX_BYTES = 1 + 6 * 8;

type HeapIndex = KeyIndex | undefined;
const NONE: HeapIndex[] = [];

/** A leaf is built here before it gets memory of the right size. */
const scratch: Buffer = Buffer.allocUnsafeSlow(2 * MAX_BYTES);
/** The last encoded index. */
const encoded = Buffer.allocUnsafeSlow(MAX_INDEX_BYTES);
/**
 * Up to MAX_KEYS keys in ascending order, each with its index. They are stored in one block of memory outside the V8 heap,
 * in which a key takes a third of the space and costs the garbage collector nothing.
 *
 * The block begins with the position of each entry and the common prefix of all keys. An entry consists of the length of the
 * key without this prefix, the key without the prefix, and its index. New entries are added at the end. What they replace is
 * unused until the block is written again.
 */
export class PackedLeaf {
  next: PackedLeaf | undefined;
  /** The number of keys. */
  count = 0;
  #prefixBytes = 0;
  #bytes: Buffer = EMPTY;
  #end = TABLE_BYTES;
  /** Undefined is a free place. */
  #onHeap: HeapIndex[] = NONE;
  /** The number of keys whose index is not an ONLY_VERSION. */
  #others = 0;
  /** No ONLY_VERSION has a higher revision. */
  #newest = 0;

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
      if (found === head) {
        const difference = this.#compare(middle, key);
        if (difference === 0) return middle;
        if (difference < 0) low = middle + 1;
        else high = middle;
      } else if (found < head) {
        low = middle + 1;
      } else {
        high = middle;
      }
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

  /** All keys begin with the same bytes, at least so many. */
  get prefixBytes(): number {
    return this.#prefixBytes;
  }

  keyAt(at: number): string {
    return keyIn(this.#bytes, this.#position(at), this.#prefixBytes);
  }

  /** Returns the version of the key that a read as of `revision` finds. */
  versionAt(at: number, revision: number): KeyVersion | undefined {
    const bytes = this.#bytes;
    const position = this.#position(at);
    const kindAt = readUint(bytes, position) + after;
    if (bytes[kindAt] !== ONLY_VERSION) {
      const found = versionAt(this.indexAt(at), "", revision);
      if (found === undefined) return undefined;
      const { mod, createRevision, version } = found;
      return new StoredVersion(mod.main, mod.sub, createRevision, version, bytes, position, this.#prefixBytes);
    }
    const main = readUint(bytes, kindAt + 1);
    if (main > revision) return undefined;
    const createRevision = main - readUint(bytes, after);
    const version = readUint(bytes, after);
    const sub = readUint(bytes, after);
    return new StoredVersion(main, sub, createRevision, version, bytes, position, this.#prefixBytes);
  }

  indexAt(at: number): KeyIndex {
    const bytes = this.#bytes;
    const kindAt = this.#kindAt(at);
    const kind = bytes[kindAt] as number;
    if (kind === ON_HEAP) return this.#onHeap[bytes[kindAt + 1] as number] as KeyIndex;
    const main = readUint(bytes, kindAt + 1);
    const createRevision = main - readUint(bytes, after);
    const version = readUint(bytes, after);
    const sub = readUint(bytes, after);
    if (kind === ONLY_VERSION) return { main, sub, createRevision, version };
    const endMain = main + readUint(bytes, after);
    return { main, sub, createRevision, version, endMain, endSub: readUint(bytes, after) };
  }

  /** Counts the keys from `from` to `to` - 1 that exist at the revision. */
  countVisible(from: number, to: number, revision: number): number {
    if (this.#others === 0 && this.#newest <= revision) return to - from;
    let count = 0;
    for (let at = from; at < to; at++) if (isVisible(this.indexAt(at), revision)) count++;
    return count;
  }

  /** `at` is the position that the key gets. It must not exist. */
  insert(at: number, key: string, index: KeyIndex, known = 0): void {
    const isOutside = this.#comparePrefix(key, known) !== 0;
    const indexBytes = encode(index);
    const neededBytes = sizeUint(key.length) + key.length + indexBytes;
    if (isOutside || this.#end + neededBytes > this.#bytes.length) {
      const first = at === 0 ? key : this.keyAt(0);
      const last = at === this.count ? key : this.keyAt(this.count - 1);
      this.#build([{ leaf: this, from: 0, to: this.count }], first, commonBytes(first, last), neededBytes);
    }
    const bytes = this.#bytes;
    const start = this.#end;
    const prefixBytes = this.#prefixBytes;
    const rest = prefixBytes === 0 ? key : key.slice(prefixBytes);
    const kindAt = putLatin1(rest, bytes, writeUint(rest.length, bytes, start));
    bytes.copyWithin(SLOT_BYTES * (at + 1), SLOT_BYTES * at, SLOT_BYTES * this.count);
    this.count++;
    putUint32LE(start, bytes, SLOT_BYTES * at);
    putUint32LE(headOf(key, prefixBytes), bytes, SLOT_BYTES * at + HEAD_BYTES);
    this.#end = this.#putIndex(kindAt, index, indexBytes);
  }

  replace(at: number, index: KeyIndex): void {
    const bytes = this.#bytes;
    const kindAt = this.#kindAt(at);
    const kind = bytes[kindAt] as number;
    if (kind === ON_HEAP && !isSmall(index)) {
      this.#onHeap[bytes[kindAt + 1] as number] = index;
      return;
    }
    if (index.revisions === undefined && index.endMain !== undefined) {
      // Its numbers need more room. A request may delete a million keys, and their next compaction removes them.
      this.#forget(kindAt);
      bytes[kindAt] = ON_HEAP;
      bytes[kindAt + 1] = this.#keep(index);
      this.#others++;
      return;
    }
    const roomBytes = indexEnd(bytes, kindAt) - kindAt;
    const indexBytes = encode(index);
    this.#forget(kindAt);
    if (indexBytes <= roomBytes) {
      this.#putIndex(kindAt, index, indexBytes);
      return;
    }
    const start = this.#position(at);
    const keyBytes = kindAt - start;
    if (this.#end + keyBytes + indexBytes <= bytes.length) {
      bytes.copyWithin(this.#end, start, kindAt);
      putUint32LE(this.#end, bytes, SLOT_BYTES * at);
      this.#end = this.#putIndex(this.#end + keyBytes, index, indexBytes);
      return;
    }
    const key = this.keyAt(at);
    this.#drop(at);
    this.insert(at, key, index);
  }

  remove(at: number): void {
    this.#forget(this.#kindAt(at));
    this.#drop(at);
  }

  /** Moves all keys from `at` on to a new leaf, and returns it. `isFinal` means that this one will probably not grow. */
  split(at: number, isFinal: boolean): PackedLeaf {
    const right = new PackedLeaf();
    right.#take([{ leaf: this, from: at, to: this.count }]);
    right.next = this.next;
    this.#take([{ leaf: this, from: 0, to: at }], isFinal);
    this.next = right;
    return right;
  }

  /** Adds all keys of the next leaf, which must fit unless one of both is empty. */
  join(right: PackedLeaf): void {
    if (this.count === 0) {
      this.count = right.count;
      this.#prefixBytes = right.#prefixBytes;
      this.#bytes = right.#bytes;
      this.#end = right.#end;
      this.#onHeap = right.#onHeap;
      this.#others = right.#others;
      this.#newest = right.#newest;
    } else if (right.count > 0) {
      this.#take([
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
    replacement.#take([
      { leaf: this, from: Math.min(half, this.count), to: this.count },
      { leaf: right, from: moved, to: right.count },
    ]);
    this.#take([
      { leaf: this, from: 0, to: Math.min(half, this.count) },
      { leaf: right, from: 0, to: moved },
    ]);
    replacement.next = right.next;
    this.next = replacement;
    return replacement;
  }

  #take(parts: readonly Part[], isFinal = false): void {
    const filled = parts.filter(({ from, to }) => from < to);
    const [first, last] = [filled[0], filled.at(-1)];
    const firstKey = first?.leaf.keyAt(first.from) ?? "";
    const lastKey = last?.leaf.keyAt(last.to - 1) ?? "";
    this.#build(filled, firstKey, commonBytes(firstKey, lastKey), isFinal ? undefined : 0);
  }

  /**
   * Writes the block again, with room for an entry of `neededBytes` and for more entries until there are MAX_KEYS. Undefined
   * means no room. All keys must begin with the first `prefixBytes` of `first`.
   */
  #build(parts: readonly Part[], first: string, prefixBytes: number, neededBytes: number | undefined): void {
    let maxBytes = TABLE_BYTES + prefixBytes;
    for (const { leaf, from, to } of parts) maxBytes += leaf.#end + (to - from) * (leaf.#prefixBytes + 4);
    // Memory for very long keys is not kept.
    const built = maxBytes <= scratch.length ? scratch : Buffer.allocUnsafeSlow(maxBytes);
    for (let i = 0; i < prefixBytes; i++) built[TABLE_BYTES + i] = first.charCodeAt(i);
    const onHeap: HeapIndex[] = [];
    let end = TABLE_BYTES + prefixBytes;
    let count = 0;
    let others = 0;
    let newest = 0;
    for (const { leaf, from, to } of parts) {
      newest = Math.max(newest, leaf.#newest);
      const bytes = leaf.#bytes;
      /** By how much the old prefix is longer than the new one, or shorter. */
      const added = Math.max(0, leaf.#prefixBytes - prefixBytes);
      const dropped = Math.max(0, prefixBytes - leaf.#prefixBytes);
      for (let at = from; at < to; at++) {
        const slot = SLOT_BYTES * count++;
        putUint32LE(end, built, slot);
        const restBytes = readUint(bytes, leaf.#position(at));
        const restAt = after;
        end = writeUint(added + restBytes - dropped, built, end);
        const keyAt = end;
        end = copy(bytes, TABLE_BYTES + prefixBytes, added, built, end);
        const kindAt = restAt + restBytes;
        const indexAt = end + restBytes - dropped;
        end = copy(bytes, restAt + dropped, indexEnd(bytes, kindAt) - restAt - dropped, built, end);
        putUint32LE(headIn(built, keyAt, indexAt), built, slot + HEAD_BYTES);
        const kind = bytes[kindAt] as number;
        if (kind !== ONLY_VERSION) others++;
        if (kind === ON_HEAP) {
          built[indexAt + 1] = onHeap.length;
          onHeap.push(leaf.#onHeap[bytes[kindAt + 1] as number]);
        }
      }
    }
    const entryBytes = Math.ceil((end - TABLE_BYTES - prefixBytes) / Math.max(1, count));
    const later = Math.min((MAX_KEYS - count) * entryBytes, Math.max(0, MAX_BYTES - end));
    const room = neededBytes === undefined ? 0 : neededBytes + later;
    const memory = Buffer.allocUnsafeSlow(end + room);
    built.copy(memory, 0, 0, end);
    this.#bytes = memory;
    this.#end = end;
    this.#prefixBytes = prefixBytes;
    this.#onHeap = onHeap.length === 0 ? NONE : onHeap;
    this.#others = others;
    this.#newest = newest;
    this.count = count;
  }

  /** Writes the index, which was encoded last, and returns the position after it. */
  #putIndex(kindAt: number, index: KeyIndex, indexBytes: number): number {
    const bytes = this.#bytes;
    if (!isSmall(index)) {
      bytes[kindAt] = ON_HEAP;
      bytes[kindAt + 1] = this.#keep(index);
      this.#others++;
      return kindAt + HEAP_INDEX_BYTES;
    }
    for (let i = 0; i < indexBytes; i++) bytes[kindAt + i] = encoded[i] as number;
    if (index.endMain === undefined) this.#newest = Math.max(this.#newest, index.main);
    else this.#others++;
    return kindAt + indexBytes;
  }

  #keep(index: KeyIndex): number {
    if (this.#onHeap === NONE) this.#onHeap = [];
    const free = this.#onHeap.indexOf(undefined);
    const place = free < 0 ? this.#onHeap.length : free;
    this.#onHeap[place] = index;
    return place;
  }

  /** The index at this place is replaced or removed. */
  #forget(kindAt: number): void {
    const kind = this.#bytes[kindAt] as number;
    if (kind !== ONLY_VERSION) this.#others--;
    if (kind === ON_HEAP) this.#onHeap[this.#bytes[kindAt + 1] as number] = undefined;
  }

  #drop(at: number): void {
    this.#bytes.copyWithin(SLOT_BYTES * at, SLOT_BYTES * (at + 1), SLOT_BYTES * this.count);
    this.count--;
    if (this.count > 0) return;
    this.#bytes = EMPTY;
    this.#end = TABLE_BYTES;
    this.#prefixBytes = 0;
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
    const restBytes = readUint(bytes, this.#position(at));
    const start = after;
    const from = this.#prefixBytes;
    const soughtBytes = key.length - from;
    const end = restBytes < soughtBytes ? restBytes : soughtBytes;
    if (end > LOOPED_BYTES) {
      const rest = bytes.toString("latin1", start, start + restBytes);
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

  #kindAt(at: number): number {
    const restBytes = readUint(this.#bytes, this.#position(at));
    return after + restBytes;
  }
}

/** The entries `from` to `to` - 1 of a leaf. */
interface Part {
  readonly leaf: PackedLeaf;
  readonly from: number;
  readonly to: number;
}

function isSmall(index: KeyIndex): index is SmallIndex {
  if (index.revisions !== undefined) return false;
  // Damaged rows of an etcd can contain any numbers.
  return index.createRevision <= index.main && index.createRevision >= 0 && index.version >= 0;
}

/** Returns the size of the index, and writes it into `encoded` unless it stays on the heap. */
function encode(index: KeyIndex): number {
  if (!isSmall(index)) return HEAP_INDEX_BYTES;
  const { main, sub, createRevision, version, endMain } = index;
  encoded[0] = endMain === undefined ? ONLY_VERSION : ENDED_VERSION;
  let at = writeUint(main, encoded, 1);
  at = writeUint(main - createRevision, encoded, at);
  at = writeUint(version, encoded, at);
  at = writeUint(sub, encoded, at);
  return endMain === undefined ? at : writeUint(index.endSub, encoded, writeUint(endMain - main, encoded, at));
}

/** Returns the position after the index that begins at `kindAt`. */
function indexEnd(bytes: Buffer, kindAt: number): number {
  const kind = bytes[kindAt] as number;
  if (kind === ON_HEAP) return kindAt + HEAP_INDEX_BYTES;
  let at = kindAt + 1;
  for (let left = NUMBERS[kind as 0 | 1]; left > 0; at++) if ((bytes[at] as number) < 0x80) left--;
  return at;
}
