import { Packr } from "msgpackr";
import type { ValueCodec } from "./value-codec.ts";

/** MessagePack, which is smaller than JSON, and also has dates, maps, sets and bytes. */
export function messagePack<Value>(check?: (parsed: unknown) => Value): ValueCodec<Value> {
  const packr = new Packr({ moreTypes: true, structuredClone: false });
  return {
    encode: (value) => Uint8Array.from(packr.pack(value)),
    decode: (bytes) => {
      const parsed: unknown = packr.unpack(bytes);
      return check === undefined ? (parsed as Value) : check(parsed);
    },
  };
}
