/** JSON as Go's encoding/json writes etcd's messages: other names, numbers and defaults than in protobuf's JSON. */
import { decode } from "../../../../proto/codec.ts";
import type { JsonField } from "../../../../proto/json-field.ts";
import { must } from "../../../../raft/assert.ts";
import { encodedMessages, fieldsOf, type Message } from "../../../server/client-port/json/json-fields.ts";

export type JsonValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | readonly JsonValue[]
  | { readonly [name: string]: JsonValue };

/** Characters that could end a script element or a line of JavaScript. */
const ESCAPED = /[<>&\u2028\u2029]/g;

export function jsonText(value: JsonValue): string {
  if (typeof value === "bigint") return String(value);
  if (typeof value === "string") {
    return JSON.stringify(value).replace(ESCAPED, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`);
  }
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (value instanceof Uint8Array) return `"${Buffer.from(value).toString("base64")}"`;
  if (Array.isArray(value)) return `[${value.map(jsonText).join(",")}]`;
  return `{${Object.entries(value)
    .map(([name, part]) => `${JSON.stringify(name)}:${jsonText(part)}`)
    .join(",")}}`;
}

/** Converts a message. `name` is that of the message in protobuf, such as "etcdserverpb.PutResponse". */
export function messageValue(name: string, message: object): { readonly [name: string]: JsonValue } {
  const given = message as Message;
  const value: Record<string, JsonValue> = {};
  for (const field of fieldsOf(name)) {
    if (field.oneof !== undefined) {
      const chosen = given[field.oneof] as { readonly kind: string; readonly value: object } | undefined;
      // Go's structs have a field for the union itself.
      if (chosen?.kind === field.name) {
        value[capitalized(field.oneof)] = { [field.json]: fieldValue(field, chosen.value) };
      }
      continue;
    }
    const part = given[field.name];
    if (isDefault(field, part)) continue;
    value[field.json] = field.repeated
      ? (part as readonly unknown[]).map((each) => fieldValue(field, each))
      : fieldValue(field, part);
  }
  return value;
}

const capitalized = (name: string): string => name.slice(0, 1).toUpperCase() + name.slice(1);

function isDefault({ type, repeated }: JsonField, value: unknown): boolean {
  if (value === undefined) return true;
  if (repeated || type === "bytes" || type === "encoded") return (value as { readonly length: number }).length === 0;
  return value === "" || value === 0 || value === 0n || value === false;
}

function fieldValue({ type, message = "" }: JsonField, value: unknown): JsonValue {
  switch (type) {
    case "message":
      return messageValue(message, value as Message);
    case "encoded":
      return messageValue(message, decode(must(encodedMessages[message], message), value as Uint8Array) as Message);
    case "key":
      return Buffer.from(value as string, "latin1");
    default:
      return value as JsonValue;
  }
}
