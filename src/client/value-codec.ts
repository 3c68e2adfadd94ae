/** Converts values between the form that a program uses and the bytes that a cluster stores. */
export interface ValueCodec<Value> {
  encode(value: Value): Uint8Array;
  /** May throw an error if the bytes are no such value. */
  decode(bytes: Uint8Array): Value;
}

/** Text in UTF-8. */
export const text: ValueCodec<string> = {
  encode: (value) => Buffer.from(value),
  decode: (bytes) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString(),
};

/** Bytes, which are stored as they are. */
export const bytes: ValueCodec<Uint8Array> = {
  encode: (value) => value,
  // The bytes of a response share memory with the others of it.
  decode: (value) => Uint8Array.from(value),
};

/**
 * Stores values as JSON. Pass `check`, such as a schema library's parser, to validate each parsed value. It must return
 * the value or throw.
 */
export function json<Value>(check?: (parsed: unknown) => Value): ValueCodec<Value> {
  return {
    encode: (value) => {
      const written: string | undefined = JSON.stringify(value);
      if (written === undefined) throw new TypeError("the value has no JSON form");
      return Buffer.from(written);
    },
    decode: (value) => {
      const parsed: unknown = JSON.parse(text.decode(value));
      return check === undefined ? (parsed as Value) : check(parsed);
    },
  };
}
