import { DecodeError } from "../../../../proto/codec.ts";
import { hexText, Outline, quotedText, timeText } from "./outline.ts";

const TIMESTAMP = -1;

/**
 * Prints MessagePack in the style of JSON. A library would return objects, which lose the order and the types of keys,
 * repeated keys, and the difference between 1 and 1.0. Throws a DecodeError.
 */
export function messagePackText(bytes: Buffer): string {
  const out = new Outline();
  let at = 0;
  const read = (length: number): Buffer => {
    if (at + length > bytes.length) throw new DecodeError("it ends in the middle of an item");
    at += length;
    return bytes.subarray(at - length, at);
  };
  const size = (width: number): number => read(width).readUIntBE(0, width);
  const integer = (width: number): bigint => BigInt(`0x${read(width).toString("hex")}`);

  function scalar(type: number): string {
    if (type < 0x80) return String(type);
    if (type >= 0xe0) return String(type - 0x100);
    if (type < 0xc0) return quotedText(read(type - 0xa0));
    if (type === 0xc0) return "null";
    if (type === 0xc1) throw new DecodeError(`byte ${at - 1} is c1, which MessagePack never uses`);
    if (type <= 0xc3) return String(type === 0xc3);
    if (type <= 0xc6) return hexText(read(size(1 << (type - 0xc4))));
    if (type <= 0xc9) return extension(size(1 << (type - 0xc7)));
    if (type <= 0xcb) return floatText(type === 0xca ? read(4).readFloatBE() : read(8).readDoubleBE());
    if (type <= 0xcf) return String(integer(1 << (type - 0xcc)));
    if (type <= 0xd3) return String(BigInt.asIntN(8 << (type - 0xd0), integer(1 << (type - 0xd0))));
    if (type <= 0xd8) return extension(1 << (type - 0xd4));
    return quotedText(read(size(1 << (type - 0xd9))));
  }

  function extension(length: number): string {
    const type = read(1).readInt8();
    if (type === TIMESTAMP && length === 4) return `<time ${timeText(integer(4))}>`;
    if (type === TIMESTAMP && length === 8) {
      const both = integer(8);
      return `<time ${timeText(BigInt.asUintN(34, both), Number(both >> 34n))}>`;
    }
    if (type === TIMESTAMP && length === 12) {
      const nanoseconds = size(4);
      return `<time ${timeText(read(8).readBigInt64BE(), nanoseconds)}>`;
    }
    return `<extension ${type} ${read(length).toString("hex")}>`;
  }

  function item(depth: number): void {
    const type = size(1);
    const isShort = type >= 0x80 && type < 0xa0;
    if (!isShort && (type < 0xdc || type > 0xdf)) {
      out.add(scalar(type));
      return;
    }
    const isMap = isShort ? type < 0x90 : type >= 0xde;
    const count = isShort ? type & 0x0f : size(type % 2 === 0 ? 2 : 4);
    out.add(isMap ? "{" : "[");
    for (let index = 0; index < count; index++) {
      if (index > 0) out.add(",");
      out.line(depth + 1, "");
      item(depth + 1);
      if (!isMap) continue;
      out.add(": ");
      item(depth + 1);
    }
    if (count > 0) out.line(depth, "");
    out.add(isMap ? "}" : "]");
  }

  item(0);
  if (at < bytes.length) throw new DecodeError(`its first item ends after ${at} of ${bytes.length} bytes`);
  return out.text;
}

const floatText = (value: number): string => (Object.is(value, -0) ? "-0.0" : String(value).replace(/^-?\d+$/, "$&.0"));
