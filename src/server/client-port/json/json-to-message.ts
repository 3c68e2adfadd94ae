import { EMPTY, encode, MAX_DEPTH } from "../../../../proto/codec.ts";
import type { JsonField } from "../../../../proto/json-field.ts";
import { must } from "../../../../raft/assert.ts";
import { MESSAGES_PER_OPERATION, txnTooLarge } from "../../../api/txn-size.ts";
import { LARGEST_SHARES } from "../../../platform/memory/shares.ts";
import { encodedMessages, fieldsOf, type Message } from "./json-fields.ts";
import { JsonTextError } from "./json-text.ts";
import { JsonTokens, type Token } from "./json-tokens.ts";

const INT64 = { min: -(2n ** 63n), max: 2n ** 63n - 1n };
const UINT64 = { min: 0n, max: 2n ** 64n - 1n };
const RANGES: Readonly<Record<string, { readonly min: bigint; readonly max: bigint }>> = {
  int32: { min: -(2n ** 31n), max: 2n ** 31n - 1n },
  uint32: { min: 0n, max: 2n ** 32n - 1n },
  int64: INT64,
  uint64: UINT64,
};
const MAX_DIGITS = 20;
/** The value of a name that its enum does not have. Like etcd, the reader leaves it out. */
const UNKNOWN_NAME = Symbol("unknown name");

/** The fields of a message by their names in JSON, in both spellings. */
const tables = new Map<string, ReadonlyMap<string, JsonField>>();

function tableOf(name: string): ReadonlyMap<string, JsonField> {
  const known = tables.get(name);
  if (known !== undefined) return known;
  const fields = fieldsOf(name);
  const table = new Map([
    ...fields.map((field) => [field.json, field] as const),
    ...fields.map((field) => [camelOf(field.json), field] as const),
  ]);
  tables.set(name, table);
  return table;
}

function camelOf(name: string): string {
  return name.replace(/_(.?)/g, (_, next: string) => next.toUpperCase());
}

function snakeOf(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

/** Converts valid JSON to a message as protojson does. Ignores unknown fields. Throws JsonTextError or ApiError. */
export function messageOf(name: string, text: string, txnOperations = LARGEST_SHARES.txnOperations): Message {
  return new MessageReader(new JsonTokens(text), txnOperations).message(name);
}

class MessageReader {
  readonly #tokens: JsonTokens;
  readonly #txnOperations: number;
  #depth = 0;
  #messages = 0;

  constructor(tokens: JsonTokens, txnOperations: number) {
    this.#txnOperations = txnOperations;
    this.#tokens = tokens;
  }

  message(name: string): Message {
    const first = this.#tokens.read();
    if (first.kind !== "{") throw this.#tokens.unexpected(first);
    if (++this.#depth > MAX_DEPTH) throw new JsonTextError("proto: exceeded max recursion depth");
    if (this.#messages++ > MESSAGES_PER_OPERATION * this.#txnOperations) throw txnTooLarge(this.#txnOperations);
    const message = emptyMessage(name);
    const table = tableOf(name);
    const seen = new Set<string>();
    for (let token = this.#tokens.read(); token.kind !== "}"; token = this.#tokens.read()) {
      const field = table.get(this.#tokens.stringOf(token));
      if (field === undefined) {
        this.#tokens.skip();
        continue;
      }
      if (seen.has(field.name)) throw this.#tokens.error(token.at, `duplicate field ${token.raw}`);
      seen.add(field.name);
      if (this.#tokens.peek().raw === "null") this.#tokens.read();
      else this.#field(name, message, field, token);
    }
    this.#depth--;
    return message;
  }

  #field(name: string, message: Record<string, unknown>, field: JsonField, token: Token): void {
    const { oneof } = field;
    if (oneof !== undefined && message[oneof] !== undefined) {
      const union = `${name}.${snakeOf(oneof)}`;
      throw this.#tokens.error(token.at, `error parsing ${token.raw}, oneof ${union} is already set`);
    }
    const value = field.repeated ? this.#list(field) : this.#value(field);
    if (value === UNKNOWN_NAME) return;
    if (oneof === undefined) message[field.name] = value;
    else message[oneof] = { kind: field.name, value };
  }

  #list(field: JsonField): unknown[] {
    const first = this.#tokens.read();
    if (first.kind !== "[") throw this.#tokens.unexpected(first);
    const values: unknown[] = [];
    while (this.#tokens.peek().kind !== "]") values.push(this.#value(field));
    this.#tokens.read();
    return values.filter((value) => value !== UNKNOWN_NAME);
  }

  #value(field: JsonField): unknown {
    const { type, message = "" } = field;
    if (type === "message") return this.message(message);
    if (type === "encoded") return encode(must(encodedMessages[message], message), this.message(message));
    const token = this.#tokens.read();
    const value = this.#scalar(field, token);
    if (value !== undefined) return value;
    const kind = type === "key" ? "bytes" : type;
    const text = `invalid value for ${kind} field ${camelOf(field.json)}: ${token.raw}`;
    throw this.#tokens.error(token.at, text);
  }

  /** Returns undefined if the token does not fit the field. */
  #scalar({ type, values = {}, big }: JsonField, token: Token): unknown {
    const isString = token.kind === "string";
    switch (type) {
      case "bool":
        return token.kind === "word" ? token.raw === "true" : undefined;
      case "string":
        return isString ? this.#tokens.stringOf(token) : undefined;
      case "bytes":
        return isString ? bytesOf(this.#tokens.stringOf(token)) : undefined;
      case "key":
        return isString ? bytesOf(this.#tokens.stringOf(token))?.toString("latin1") : undefined;
      case "enum": {
        if (isString) {
          const name = this.#tokens.stringOf(token);
          return Object.hasOwn(values, name) ? values[name] : UNKNOWN_NAME;
        }
        const number = token.kind === "number" ? integerOf(token.raw, "int32") : undefined;
        return number === undefined ? undefined : Number(number);
      }
      default: {
        const text = isString ? this.#tokens.stringOf(token) : token.raw;
        const integer = isString || token.kind === "number" ? integerOf(text, type) : undefined;
        if (integer === undefined || big) return integer;
        // Like the codecs, which read such numbers from gRPC requests.
        return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, Number(integer)));
      }
    }
  }
}

function emptyMessage(name: string): Record<string, unknown> {
  const message: Record<string, unknown> = {};
  for (const field of fieldsOf(name)) {
    if (field.oneof !== undefined) message[field.oneof] = undefined;
    else message[field.name] = field.repeated ? [] : zeroOf(field);
  }
  return message;
}

function zeroOf({ type, big }: JsonField): unknown {
  switch (type) {
    case "message":
      return undefined;
    case "string":
    case "key":
      return "";
    case "bytes":
    case "encoded":
      return EMPTY;
    case "bool":
      return false;
    default:
      return big ? 0n : 0;
  }
}

/** Reads a JSON number that is a whole one, such as 15, 1.50e1 or -0. Returns undefined for others. */
function integerOf(text: string, type: string): bigint | undefined {
  const match = /^(-?)(0|[1-9]\d*)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/.exec(text);
  if (match === null) return undefined;
  const [, sign, whole = "", fraction = "", exponent = "0"] = match;
  const decimals = fraction.replace(/0+$/, "");
  const digits = (whole + decimals).replace(/^0+/, "");
  const shift = Number(exponent) - decimals.length;
  if (digits === "") return 0n;
  if (digits.length + shift > MAX_DIGITS || !/^0*$/.test(shift < 0 ? digits.slice(shift) : "")) return undefined;
  const integer = BigInt(sign + (shift < 0 ? digits.slice(0, shift) : digits + "0".repeat(shift)));
  const { min, max } = must(RANGES[type], type);
  return integer < min || integer > max ? undefined : integer;
}

/** Decodes base64 in both alphabets, with or without padding. Returns undefined if it is neither. */
function bytesOf(text: string): Buffer | undefined {
  const isForUrls = /[-_]/.test(text);
  // Like Go, ignore line breaks.
  const encoded = text.replace(/[\r\n]+/g, "");
  const form = isForUrls ? /^[A-Za-z0-9_-]*(={0,2})$/ : /^[A-Za-z0-9+/]*(={0,2})$/;
  const padding = form.exec(encoded)?.[1]?.length;
  if (padding === undefined) return undefined;
  const isPadded = text.length % 4 === 0;
  const rest = encoded.length % 4;
  if (isPadded ? rest !== 0 : padding > 0 || rest === 1) return undefined;
  return Buffer.from(encoded, "base64");
}
