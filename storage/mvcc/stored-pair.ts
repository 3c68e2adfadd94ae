import { DecodeError, decode, encode, Reader } from "../../proto/codec.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import { AssertionError } from "../../raft/assert.ts";
import type { KeyEvent, KeyVersion, Revision } from "./mvcc.ts";

/** The stored rows of a pair. The row of a put is the whole KeyValue. The row of a tombstone contains only the key. */

const KEY_TAG = 10;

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
    return encode(KeyValue, KeyValue.create({ key: this.key, modRevision: this.#main }));
  }
}

/** Returns the key of a stored row without decoding the rest. The key is the first field. */
export function storedKey(row: Uint8Array): string {
  if (row[0] !== KEY_TAG) return decodeRow(row).key;
  const reader = new Reader(row);
  reader.position = 1;
  return reader.latin1();
}

export function decodeRow(row: Uint8Array): KeyValue {
  try {
    return decode(KeyValue, row);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    throw new Error("a stored key-value pair is damaged: restore this member from a snapshot or let it join again", {
      cause: error,
    });
  }
}

/** The key is only read for the message, because that takes time. */
export function missingRow({ key, mod: { main, sub } }: Pick<KeyVersion, "key" | "mod">): never {
  throw new AssertionError(`the index has revision ${main}.${sub} of key ${JSON.stringify(key)}, the store has not`);
}
