import { jsonEncoders } from "../../../../proto/generated/json-encoders.ts";
import { type JsonEncoder, JsonObject } from "../../../../proto/json-encoder.ts";
import { must } from "../../../../raft/assert.ts";
import type { Message } from "./json-fields.ts";

/** Converts a request or a response to JSON. Its fields may come in several parts, in order. */
export class JsonParts {
  readonly #encoder: JsonEncoder<Message>;
  readonly #object = new JsonObject();

  constructor(name: string) {
    this.#encoder = must(jsonEncoders[name], name) as JsonEncoder<Message>;
  }

  add(part: Message): Generator<string> {
    return this.#encoder(part, this.#object);
  }

  end(): string {
    return this.#object.end();
  }
}

/** Yields the text of a message that has one part. */
export function* jsonOf(name: string, message: Message): Generator<string> {
  const parts = new JsonParts(name);
  yield* parts.add(message);
  yield parts.end();
}
