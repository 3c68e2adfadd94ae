import { DecodeError, decode, encode, Reader, Slabs } from "../../proto/codec.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import { AssertionError } from "../../raft/assert.ts";
import type { KeyEvent, KeyVersion, Revision } from "./mvcc.ts";

/** The stored rows of a pair. The row of a put is the whole KeyValue. The row of a tombstone contains only the key. */

const [KEY_TAG, CREATE_TAG, MOD_TAG, VERSION_TAG, VALUE_TAG, LEASE_TAG] = [10, 16, 24, 32, 42, 48];
const deleteSlabs = new Slabs();

/**
 * The event of a delete. Its pair is encoded when it is read, because one request may delete a million keys, and most
 * of these events are never read.
 */
export class DeleteEvent implements KeyEvent {
  readonly key: string;
  readonly #main: number;
  readonly #sub: number;

  constructor(key: string, main: number, sub: number) {
    this.key = key;
    this.#main = main;
    this.#sub = sub;
  }

  get type(): "delete" {
    return "delete";
  }

  get revision(): Revision {
    return { main: this.#main, sub: this.#sub };
  }

  get kv(): Uint8Array {
    return encode(KeyValue, KeyValue.create({ key: this.key, modRevision: this.#main }), deleteSlabs);
  }
}

/** Returns the key of a stored row without decoding the rest. The key is the first field. */
export function storedKey(row: Uint8Array, from = 0, to = row.length): string {
  if (from === to || row[from] !== KEY_TAG) return decodeRow(row.subarray(from, to)).key;
  const reader = new Reader(row, to);
  reader.position = from + 1;
  return reader.latin1();
}

/** The fields of a row that the index needs. The key is the bytes from `keyAt` to `keyEnd` - 1. */
export interface IndexedFields {
  keyAt: number;
  keyEnd: number;
  createRevision: number;
  version: number;
  lease: bigint;
}

/** Checks as much as `decodeRow`, in a third of the time, because it creates neither the key nor the value. */
export function indexedFields(row: Uint8Array, from = 0, to = row.length): IndexedFields {
  const fields = { keyAt: 0, keyEnd: 0, createRevision: 0, version: 0, lease: 0n };
  const reader = new Reader(row, to);
  reader.position = from;
  try {
    while (reader.position < reader.end) {
      const tag = reader.tag(reader.end);
      if (tag === KEY_TAG) {
        fields.keyEnd = reader.limit();
        fields.keyAt = reader.position;
        reader.position = fields.keyEnd;
      } else if (tag === CREATE_TAG) fields.createRevision = reader.int64();
      else if (tag === VERSION_TAG) fields.version = reader.int64();
      else if (tag === LEASE_TAG) fields.lease = reader.int64Bits();
      else if (tag === MOD_TAG || tag === VALUE_TAG || tag >>> 3 > LEASE_TAG >>> 3) reader.skip(tag);
      else throw new DecodeError(`proto: wrong wireType = ${tag & 7} for field ${tag >>> 3}`);
    }
  } catch (error) {
    throw asDamage(error);
  }
  return fields;
}

/** Where the value is in a row, with its tag. Empty if the row has none, or is damaged: the rest then fails like the whole row. */
export function valueFieldOf(row: Uint8Array): { readonly from: number; readonly to: number } {
  const reader = new Reader(row);
  try {
    for (let from = 0; from < reader.end; from = reader.position) {
      const tag = reader.tag(reader.end);
      reader.skip(tag);
      if (tag === VALUE_TAG) return { from, to: reader.position };
    }
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
  }
  return { from: 0, to: 0 };
}

export function decodeRow(row: Uint8Array): KeyValue {
  try {
    return decode(KeyValue, row);
  } catch (error) {
    throw asDamage(error);
  }
}

function asDamage(cause: unknown): unknown {
  if (!(cause instanceof DecodeError)) return cause;
  return new Error("a stored key-value pair is damaged: restore this member from a snapshot or let it join again", {
    cause,
  });
}

/** Gets the version instead of its key, because the key is decoded when it is read. */
export function missingRow({ key, mod: { main, sub } }: Pick<KeyVersion, "key" | "mod">): never {
  throw new AssertionError(`the index has revision ${main}.${sub} of key ${JSON.stringify(key)}, the store has not`);
}
