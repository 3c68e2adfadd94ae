/**
 * Primitives for the generated JSON encoders. They write protobuf's JSON format as etcd does: names as in the .proto files,
 * 64-bit numbers as strings, bytes in base64, and no fields with their default values.
 */

/**
 * Yields the fields of a message in pieces, so that a long list need not be in memory as one string. A message may come in
 * several parts, which share `object`. A list may continue in the next part.
 */
export type JsonEncoder<Message> = (part: Message, object: JsonObject) => Generator<string>;

/** Returns the punctuation between the values of one object. Each `name` has its quotes and its colon. */
export class JsonObject {
  #isEmpty = true;
  /** The name of the list that is not closed yet. */
  #list: string | undefined;

  /** Returns the text before the value of a field. */
  field(name: string): string {
    const before = this.#isEmpty ? "{" : this.#list === undefined ? "," : "],";
    this.#isEmpty = false;
    this.#list = undefined;
    return before + name;
  }

  /** Returns the text before an element of a list. */
  element(name: string): string {
    if (name === this.#list) return ",";
    const before = this.field(name);
    this.#list = name;
    return `${before}[`;
  }

  end(): string {
    return this.#isEmpty ? "{}" : this.#list === undefined ? "}" : "]}";
  }
}

/** Yields the text of a whole message. */
export function* piecesOf<Message>(encoder: JsonEncoder<Message>, message: Message): Generator<string> {
  const object = new JsonObject();
  yield* encoder(message, object);
  yield object.end();
}

export function base64Of(bytes: Uint8Array): string {
  const buffer = bytes instanceof Buffer ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return buffer.toString("base64");
}
