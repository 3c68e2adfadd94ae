import { decode } from "../../proto/codec.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import { withJsonForm } from "./json-form.ts";
import type { KeyContext } from "./key-context.ts";
import { keyBytes, keyText } from "./key-range.ts";

/** A key with its value. */
export interface Pair<Value> {
  readonly key: string;
  readonly value: Value;
  /** The revision in which the key was created, and that of its last change. */
  readonly createRevision: number;
  readonly modRevision: number;
  /** How often the key was written since it was created. */
  readonly version: number;
  /** The lease with which the key expires. `JSON.stringify` of the pair writes it as a decimal string. */
  readonly lease?: bigint;
  /** The exact bytes of a key that is no UTF-8 text. */
  readonly keyBytes?: Uint8Array;
}

/** A pair of a response. */
export function pairOf<Value>(encoded: Uint8Array, context: KeyContext<Value>): Pair<Value> {
  const { key: stored, value, createRevision, modRevision, version, lease } = decode(KeyValue, encoded);
  const wire = context.prefix.strip(stored);
  const key = keyText(wire);
  const pair = {
    key,
    value: decodedValue(key, modRevision, value, context),
    createRevision,
    modRevision,
    version,
    ...(lease !== 0n && { lease }),
    ...(key.includes("\ufffd") && { keyBytes: keyBytes(wire) }),
  };
  return lease === 0n ? pair : withJsonForm(pair);
}

function decodedValue<Value>(key: string, modRevision: number, value: Uint8Array, context: KeyContext<Value>): Value {
  try {
    return context.codec.decode(value);
  } catch (error) {
    throw new ValueError(key, modRevision, error);
  }
}

/**
 * The codec cannot read a value that another program has written. If a watch ends with this error, open a new watch with
 * `after: watch.position` to skip that value and continue.
 */
export class ValueError extends Error {
  override readonly name = "ValueError";
  readonly key: string;
  readonly modRevision: number;

  constructor(key: string, modRevision: number, cause: unknown) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    super(`the value of ${JSON.stringify(key)} cannot be read: ${reason}`, { cause });
    this.key = key;
    this.modRevision = modRevision;
  }
}
