/** The console's page includes this module, so it imports nothing from Node. */

const ADVICE = {
  key: 'Join the parts of a key, as in "users/ann".',
  value: "Store other values with a codec, as in db.as(json()).",
};

/** Like `Buffer.from`, but throws a TypeError for a list from plain JavaScript. `Buffer.from` would turn each item into some byte. */
export function toBytes(what: keyof typeof ADVICE, given: string | Uint8Array): Buffer {
  if (typeof given === "string") return Buffer.from(given);
  // Unlike `instanceof`, the tag also fits the objects of another context, such as that of Jest.
  const tag = Object.prototype.toString.call(given);
  if (tag === "[object Uint8Array]") return Buffer.from(given);
  const hasLength = tag !== "[object String]" && "length" in Object(given);
  const problem = `a ${what} must be a string or a Uint8Array`;
  if (Array.isArray(given))
    throw new TypeError(`${problem}, not an array. For bytes, pass Uint8Array.from(array). ${ADVICE[what]}`);
  if (hasLength || ArrayBuffer.isView(given)) throw new TypeError(`${problem}, not another object. ${ADVICE[what]}`);
  return Buffer.from(given);
}
