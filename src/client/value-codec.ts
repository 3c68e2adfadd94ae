import { types } from "node:util";
import { warnIfRejected } from "./async-callbacks.ts";
import { toBytes } from "./to-bytes.ts";
import { checkFunctionOf, type ValueCheck } from "./value-check.ts";

/** Converts values between the form that a program uses and the bytes that a cluster stores. */
export interface ValueCodec<Value> {
  encode(value: Value): Uint8Array;
  /** May throw an error if the bytes are no such value. */
  decode(bytes: Uint8Array): Value;
}

/** Text in UTF-8. */
export const text: ValueCodec<string> = {
  encode: (value) => toBytes("value", value),
  decode: (bytes) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString(),
};

/** Bytes, which are stored as they are. */
export const bytes: ValueCodec<Uint8Array> = {
  encode: (value) => (types.isUint8Array(value) ? value : toBytes("value", value)),
  // The bytes of a response share memory with the others of it.
  decode: (value) => Uint8Array.from(value),
};

const anyJson: ValueCodec<unknown> = {
  encode: (value) => {
    const written: string | undefined = JSON.stringify(value);
    if (written === undefined) throw new TypeError("the value has no JSON form");
    return Buffer.from(written);
  },
  decode: (value) => JSON.parse(text.decode(value)),
};

/**
 * Stores values as JSON. With `check`, a read returns the result of the check, and a write fails with a TypeError if the check
 * would refuse the stored value.
 */
export function json<Value>(check?: ValueCheck<Value>): ValueCodec<Value> {
  return withCheck(anyJson, check);
}

/** The format of each codec that has a check. */
const formats = new WeakMap<object, ValueCodec<unknown>>();

export function withCheck<Value>(format: ValueCodec<unknown>, check?: ValueCheck<Value>): ValueCodec<Value> {
  if (check === undefined) return { ...format } as ValueCodec<Value>;
  const checked = checkFunctionOf(check);
  const decode = (stored: Uint8Array): Value => checked(format.decode(stored));
  const encode = (value: Value): Uint8Array => {
    const stored = format.encode(value);
    try {
      // Readers get the stored form, in which a date, for example, has become a string.
      warnIfRejected("the check of a codec", decode(stored));
    } catch (cause) {
      const reason = cause instanceof Error ? cause.message : String(cause);
      throw new TypeError(`the value is not written, because its codec could not read it: ${reason}`, { cause });
    }
    return stored;
  };
  const codec = { encode, decode };
  formats.set(codec, format);
  return codec;
}

/** A schema of zod has `encode` and `decode` too, but most of them do not produce bytes. */
export function guardedCodec<Value>(codec: ValueCodec<Value>): ValueCodec<Value> {
  if (!("~standard" in codec)) return codec;
  const refuse = (): never => {
    throw new TypeError("as() takes a codec, and not a schema: pass json(schema)");
  };
  if (typeof codec.encode !== "function") refuse();
  return {
    encode(value) {
      const stored = codec.encode(value);
      return types.isUint8Array(stored) ? stored : refuse();
    },
    decode: (stored) => codec.decode(stored),
  };
}

/** A condition writes nothing, so it may name a value that the check refuses. */
export function encodeOperand<Value>(codec: ValueCodec<Value>, value: Value): Uint8Array {
  return (formats.get(codec) ?? codec).encode(value);
}
