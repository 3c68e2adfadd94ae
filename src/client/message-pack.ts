import { Packr } from "msgpackr";
import type { ValueCheck } from "./value-check.ts";
import { type ValueCodec, withCheck } from "./value-codec.ts";

/** MessagePack, which is smaller than JSON, and also has dates, maps, sets and bytes. `check` works as in `json`. */
export function messagePack<Value>(check?: ValueCheck<Value>): ValueCodec<Value> {
  const packr = new Packr({ moreTypes: true, structuredClone: false });
  const format: ValueCodec<unknown> = {
    encode: (value) => Uint8Array.from(packr.pack(value)),
    decode: (bytes) => packr.unpack(bytes),
  };
  return withCheck(format, check);
}
