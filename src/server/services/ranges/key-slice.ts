import {
  decode,
  putLatin1,
  sizeBits,
  sizeDelimited,
  sizeInt,
  writeBits,
  writeBytes,
  writeInt,
  writeUint,
} from "../../../../proto/codec.ts";
import { RangeResponse } from "../../../../proto/generated/etcdserverpb.ts";
import type { KeyVersion } from "../../../../storage/mvcc/mvcc.ts";

/** The tags of `kvs` in a RangeResponse, and of the fields of a KeyValue. */
const KVS_TAG = 18;
const KEY_TAG = 10;
const CREATE_TAG = 16;
const MOD_TAG = 24;
const VERSION_TAG = 32;
const LEASE_TAG = 48;

/**
 * Encodes pairs without their values as a part of a RangeResponse. It copies the keys directly from the index, because a string
 * and a buffer for each key would take most of the time of a list.
 */
export class KeySlice {
  count = 0;
  /** The size of the pairs, without the tag and the length before each. */
  bytes = 0;
  #memory = Buffer.allocUnsafe(256);
  #end = 0;

  /** Returns the size of the pair. */
  add(found: KeyVersion, lease: bigint): number {
    const { createRevision, version } = found;
    const { main } = found.mod;
    const keyBytes = found.keyBytes ?? found.key.length;
    const hasLease = lease !== 0n;
    const numberBytes = sizeField(createRevision) + sizeField(main) + sizeField(version);
    const size = sizeField(keyBytes) + keyBytes + numberBytes + (hasLease ? 1 + sizeBits(lease) : 0);
    let at = this.#begin(size);
    const out = this.#memory;
    at = writeField(KEY_TAG, keyBytes, out, writeUint(size, out, at));
    at = found.copyKey?.(out, at) ?? putLatin1(found.key, out, at);
    at = writeField(CREATE_TAG, createRevision, out, at);
    at = writeField(MOD_TAG, main, out, at);
    at = writeField(VERSION_TAG, version, out, at);
    if (hasLease) {
      out[at] = LEASE_TAG;
      writeBits(lease, out, at + 1);
    }
    return size;
  }

  addEncoded(pair: Uint8Array): void {
    const at = this.#begin(pair.length);
    writeBytes(pair, this.#memory, at);
  }

  /** Returns a copy without spare room, because it may wait for a slow client. */
  encoded(): Buffer {
    const piece = Buffer.allocUnsafeSlow(this.#end);
    this.#memory.copy(piece);
    return piece;
  }

  pairs(): readonly Uint8Array[] {
    return decode(RangeResponse, this.encoded()).kvs;
  }

  /** Makes room for a pair of this size, and returns the position for its length. */
  #begin(size: number): number {
    const at = this.#end;
    this.#end += 1 + sizeDelimited(size);
    if (this.#end > this.#memory.length) {
      const larger = Buffer.allocUnsafe(this.#end + 7 * at);
      this.#memory.copy(larger);
      this.#memory = larger;
    }
    this.count++;
    this.bytes += size;
    this.#memory[at] = KVS_TAG;
    return at + 1;
  }
}

function sizeField(value: number): number {
  return value === 0 ? 0 : 1 + sizeInt(value);
}

function writeField(tag: number, value: number, out: Buffer, at: number): number {
  if (value === 0) return at;
  out[at] = tag;
  return writeInt(value, out, at + 1);
}
