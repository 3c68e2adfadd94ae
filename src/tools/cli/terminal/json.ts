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
  | Iterable<JsonValue>
  | { readonly [name: string]: JsonValue };

/** Characters that could end a script element or a line of JavaScript. */
const ESCAPED = /[<>&\u2028\u2029]/g;

export function jsonText(value: JsonValue): string {
  let text = "";
  writeJson(value, (part) => {
    text += part;
  });
  return text;
}

/** Passes the text on in small parts, so that a long list is never in memory as a whole. */
export function writeJson(value: JsonValue, write: (part: string) => void): void {
  if (typeof value === "string") write(JSON.stringify(value).replace(ESCAPED, escapeOf));
  else if (typeof value === "bigint" || Number.isFinite(value)) write(`${value}`);
  else if (typeof value !== "object" || value === null) write(JSON.stringify(value));
  else if (value instanceof Uint8Array)
    write(`"${(Buffer.isBuffer(value) ? value : Buffer.from(value)).toString("base64")}"`);
  else if (Symbol.iterator in value) {
    let before = "[";
    for (const item of value) {
      write(before);
      writeJson(item, write);
      before = ",";
    }
    write(before === "[" ? "[]" : "]");
  } else {
    let before = "{";
    for (const name in value) {
      write(before + labelOf(name));
      writeJson(value[name] as JsonValue, write);
      before = ",";
    }
    write(before === "{" ? "{}" : "}");
  }
}

const escapeOf = (char: string): string => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;

/** The items of a list have the same few names. */
const labels = new Map<string, string>();

function labelOf(name: string): string {
  let label = labels.get(name);
  if (label === undefined) {
    label = `${JSON.stringify(name)}:`;
    labels.set(name, label);
  }
  return label;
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
    value[field.json] = field.repeated ? fieldValues(field, part as readonly unknown[]) : fieldValue(field, part);
  }
  return value;
}

const capitalized = (name: string): string => name.slice(0, 1).toUpperCase() + name.slice(1);

function isDefault({ type, repeated }: JsonField, value: unknown): boolean {
  if (value === undefined) return true;
  if (repeated || type === "bytes" || type === "encoded") return (value as { readonly length: number }).length === 0;
  return value === "" || value === 0 || value === 0n || value === false;
}

/** Converts each item only when it is written. */
function fieldValues(field: JsonField, items: readonly unknown[]): Iterable<JsonValue> {
  return {
    *[Symbol.iterator]() {
      for (const item of items) yield fieldValue(field, item);
    },
  };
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
