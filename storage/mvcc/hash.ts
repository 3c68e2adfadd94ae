import { EMPTY, putLatin1 } from "../../proto/codec.ts";
import type { PackedRows, Stub, WholeRow } from "../backend.ts";
import { crc32c, crc32cJoined } from "../crc32c.ts";
import {
  isTombstoneKey,
  mainAt,
  mainOf,
  REVISION_KEY_BYTES,
  revisionKey,
  subAt,
  subOf,
  tombstoneKey,
} from "../schema.ts";
import type { KeyVersion, Mvcc } from "./mvcc.ts";
import { storedKey } from "./stored-pair.ts";

const STAGED_BYTES = 16 << 10;

/** The CRC-32C of keys and values. It collects them, because the native checksum is only fast for many bytes at once. */
export class RowChecksum {
  readonly #staged = Buffer.allocUnsafeSlow(STAGED_BYTES);
  #used = 0;
  #sum: number;

  constructor(seed: number) {
    this.#sum = seed;
  }

  /** With `whole`, the value is not used. */
  add(key: string, value: Uint8Array, whole?: WholeRow): void {
    if (whole !== undefined) {
      this.add(key, EMPTY);
      this.#sum = crc32cJoined(this.sum(), whole.checksum, whole.length);
      return;
    }
    const bytes = key.length + value.length;
    if (this.#used + bytes > STAGED_BYTES) this.sum();
    if (bytes > STAGED_BYTES) {
      this.#sum = crc32c(value, crc32c(Buffer.from(key, "latin1"), this.#sum));
      return;
    }
    this.#staged.set(value, putLatin1(key, this.#staged, this.#used));
    this.#used += bytes;
  }

  sum(): number {
    this.#sum = crc32c(this.#staged, this.#sum, this.#used);
    this.#used = 0;
    return this.#sum;
  }
}

/** The HashKV of an empty store: the checksum of the bucket's name. */
export const HASH_OF_NOTHING = crc32c(Buffer.from("key"));

/**
 * The HashKV of `revision`, when reads below `compactRevision` are refused. The hash reads the index at both revisions,
 * so the caller must hold a pin until the last row was added.
 */
export function createHashKv(mvcc: Mvcc, revision: number, compactRevision: number): KvHash {
  return new KvHash(mvcc, revision, compactRevision, false);
}

/**
 * A checksum of the bucket `key`. Members with the same content get the same checksum, regardless of the progress of
 * their compactions.
 *
 * Not all rows count. The keep-set contains the newest revision <= `revision` of every key that exists at
 * `revision`.
 *
 * - main > compactRevision: all rows count.
 * - main <= compactRevision: the rows of the keep-set count. If the keep-set is empty, the rows count that a compaction
 *   leaves.
 * - A tombstone at exactly compactRevision never counts.
 *
 * For the hash of a compaction (`keepsTombstones`), tombstones at exactly its target are also in the keep-set, because the compaction keeps
 * them. This only matters for whether the set is empty.
 *
 * If none of the first keys exists at `revision`, it is not known in advance whether the keep-set is empty. Then two
 * checksums are computed until the first row of the keep-set, which takes more than twice the time.
 */
export class KvHash {
  readonly #mvcc: Mvcc;
  readonly #revision: number;
  readonly #compactRevision: number;
  readonly #keepsTombstones: boolean;
  readonly #sum = new RowChecksum(HASH_OF_NOTHING);
  /** The checksum for an empty keep-set. Undefined when the keep-set is known not to be empty. */
  #sumIfNothingKept: RowChecksum | undefined = new RowChecksum(HASH_OF_NOTHING);

  constructor(mvcc: Mvcc, revision: number, compactRevision: number, keepsTombstones: boolean) {
    this.#mvcc = mvcc;
    this.#revision = revision;
    this.#compactRevision = compactRevision;
    this.#keepsTombstones = keepsTombstones;
    if (existsAmongFirst(mvcc, revision)) this.#sumIfNothingKept = undefined;
  }

  /** Rows must be added in ascending order. Rows above the revision are ignored. */
  row(rowKey: string, value: Uint8Array, whole?: WholeRow): void {
    const main = mainOf(rowKey);
    if (main > this.#revision) return;
    const isTombstone = isTombstoneKey(rowKey);
    const counts = this.#counts(main, subOf(rowKey), isTombstone, value, 0, value.length);
    if (counts) this.#sum.add(rowKey, value, whole);
    if (this.#sumIfNothingKept === undefined) return;
    if (main > this.#compactRevision) {
      this.#noteKept(rowKey, main, isTombstone, value);
      this.#sumIfNothingKept?.add(rowKey, value, whole);
    } else if (counts) {
      this.#sumIfNothingKept = undefined;
    } else if (!isTombstone && isAt(this.#mvcc.get(storedKey(value), this.#compactRevision), main, subOf(rowKey))) {
      this.#sumIfNothingKept.add(rowKey, value, whole);
    }
  }

  /** Whether a row counts if the keep-set is not empty. Its value is in `bytes` from `from` to `to` - 1. */
  #counts(main: number, sub: number, isTombstone: boolean, bytes: Uint8Array, from: number, to: number): boolean {
    if (main > this.#revision) return false;
    if (main > this.#compactRevision) return true;
    return !isTombstone && isAt(this.#mvcc.get(storedKey(bytes, from, to), this.#revision), main, sub);
  }

  /** Like `row` for each of them. Neighbours that count are added together. */
  packed(rows: PackedRows): void {
    if (this.#sumIfNothingKept !== undefined) {
      for (const [key, value] of rows) this.row(key, value);
      return;
    }
    const { bytes, sizes } = rows;
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    let start = 0;
    for (let i = 0, at = 0; i < sizes.length; i += 2) {
      const valueAt = at + (sizes[i] as number);
      const end = valueAt + (sizes[i + 1] as number);
      if (!this.#counts(mainAt(view, at), subAt(view, at), valueAt - at > REVISION_KEY_BYTES, bytes, valueAt, end)) {
        if (at > start) this.#sum.add("", bytes.subarray(start, at));
        start = end;
      }
      at = end;
    }
    this.#sum.add("", bytes.subarray(start));
  }

  stub(stub: Stub): void {
    const { main, sub, isTombstone, bytes, from, to } = stub;
    this.row(isTombstone ? tombstoneKey(main, sub) : revisionKey(main, sub), bytes.subarray(from, to), stub);
  }

  #noteKept(rowKey: string, main: number, isTombstone: boolean, value: Uint8Array): void {
    const isKept = isTombstone
      ? this.#keepsTombstones && main === this.#revision
      : isAt(this.#mvcc.get(storedKey(value), this.#revision), main, subOf(rowKey));
    if (isKept) this.#sumIfNothingKept = undefined;
  }

  sum(): number {
    return (this.#sumIfNothingKept ?? this.#sum).sum();
  }
}

/** The number of keys that are searched for one that exists. */
const FIRST_KEYS = 1_000;

function existsAmongFirst(mvcc: Mvcc, revision: number): boolean {
  let exists = false;
  const found = (): boolean => {
    exists = true;
    return false;
  };
  mvcc.visit("", "\0", revision, found, FIRST_KEYS);
  return exists;
}

function isAt(version: KeyVersion | undefined, main: number, sub: number): boolean {
  return version !== undefined && version.mod.main === main && version.mod.sub === sub;
}
