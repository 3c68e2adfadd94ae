/** The console's page includes this module, so it imports nothing from Node. */
import { warnOnce } from "./warn-once.ts";

const ADVICE = {
  key: 'Join the parts of a key, as in "users/ann".',
  value: "Store other values with a codec, as in db.as(json()).",
};

const isByte = (item: unknown): boolean => typeof item === "number" && item === (item & 0xff);

/** Like `Buffer.from`, which plain JavaScript can also give a list. It would turn each item that is no byte into another byte. */
export function toBytes(what: keyof typeof ADVICE, given: string | Uint8Array): Buffer {
  if (typeof given === "string") return Buffer.from(given);
  // Unlike `instanceof`, the tag also fits the objects of another context, such as that of Jest.
  const tag = Object.prototype.toString.call(given);
  if (tag === "[object Uint8Array]") return Buffer.from(given);
  const hasLength = tag !== "[object String]" && "length" in Object(given);
  const problem = `a ${what} must be a string or a Uint8Array`;
  if (Array.isArray(given) || (ArrayBuffer.isView(given) && hasLength)) {
    if (!Array.from<unknown>(given).every(isByte)) throw new TypeError(`${problem}, not an array. ${ADVICE[what]}`);
    warnOnce(`the client uses an array of numbers as the bytes of a ${what}`, ADVICE[what], "QUORATE_ARRAY_AS_BYTES");
  } else if (hasLength || ArrayBuffer.isView(given)) {
    throw new TypeError(`${problem}, not another object. ${ADVICE[what]}`);
  }
  return Buffer.from(given);
}
