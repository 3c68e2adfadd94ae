import { decode } from "../../../../proto/codec.ts";
import type { JsonField } from "../../../../proto/json-field.ts";
import { must } from "../../../../raft/assert.ts";
import { encodedMessages, fieldsOf, type Message } from "./json-fields.ts";

/**
 * Converts a message to protobuf's JSON format as etcd writes it: names as in the .proto files, 64-bit numbers as strings,
 * bytes in base64, no fields with their default values. Yields the text in pieces, so that a long list need not be in memory
 * as one string.
 */
export function* jsonOf(name: string, message: Message): Generator<string> {
  const parts = new JsonParts(name);
  yield* parts.add(message);
  yield parts.end();
}

/** Like `jsonOf`, for a message whose fields come in several parts, in order. A list may continue in the next part. */
export class JsonParts {
  readonly #name: string;
  #last: JsonField | undefined;

  constructor(name: string) {
    this.#name = name;
  }

  *add(part: Message): Generator<string> {
    for (const field of fieldsOf(this.#name)) {
      const value = givenValue(field, part);
      if (isDefault(field, value)) continue;
      for (const element of field.repeated ? (value as readonly unknown[]) : [value]) {
        yield field === this.#last ? "," : this.#begin(field);
        yield* elementOf(field, element);
      }
    }
  }

  #begin(field: JsonField): string {
    const before = this.#last === undefined ? "{" : this.#last.repeated ? "]," : ",";
    this.#last = field;
    return `${before}${JSON.stringify(field.json)}:${field.repeated ? "[" : ""}`;
  }

  end(): string {
    return this.#last === undefined ? "{}" : this.#last.repeated ? "]}" : "}";
  }
}

function* elementOf(field: JsonField, value: unknown): Generator<string> {
  const { type, message = "" } = field;
  if (type === "message") yield* jsonOf(message, value as Message);
  else if (type === "encoded") {
    yield* jsonOf(message, decode(must(encodedMessages[message], message), value as Uint8Array) as Message);
  } else yield JSON.stringify(scalarOf(field, value));
}

function givenValue({ name, oneof }: JsonField, message: Message): unknown {
  if (oneof === undefined) return message[name];
  const chosen = message[oneof] as { readonly kind: string; readonly value: unknown } | undefined;
  return chosen?.kind === name ? chosen.value : undefined;
}

/** A field of a union is written even if it has its default value: it tells which one was chosen. */
function isDefault({ type, repeated, oneof }: JsonField, value: unknown): boolean {
  if (value === undefined) return true;
  if (oneof !== undefined) return false;
  if (repeated || type === "bytes" || type === "encoded") return (value as { readonly length: number }).length === 0;
  return value === "" || value === 0 || value === 0n || value === false;
}

function scalarOf({ type, values }: JsonField, value: unknown): unknown {
  switch (type) {
    case "int64":
    case "uint64":
      return String(value);
    case "key":
      return Buffer.from(value as string, "latin1").toString("base64");
    case "bytes":
      return Buffer.from(value as Uint8Array).toString("base64");
    case "enum":
      return Object.entries(values ?? {}).find(([, number]) => number === value)?.[0] ?? value;
    default:
      return value;
  }
}
