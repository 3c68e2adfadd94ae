export const BOOLEAN = 0x01;
export const INTEGER = 0x02;
export const BIT_STRING = 0x03;
export const OCTET_STRING = 0x04;
export const OBJECT_ID = 0x06;
export const UTC_TIME = 0x17;
export const GENERALIZED_TIME = 0x18;
export const SEQUENCE = 0x30;

/** Reads the elements of a DER value in their order. */
export class DerReader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  /** The type of the next element. 0 at the end. */
  get tag(): number {
    return this.#bytes[this.#at] ?? 0;
  }

  /** Returns the content of the next element. Throws if its type is not `tag`. */
  bytes(tag: number): Buffer {
    if (this.tag !== tag) throw new Error(`it is damaged: type ${this.tag} at the place of type ${tag}`);
    const first = this.#bytes[this.#at + 1] ?? 0;
    const extra = first < 0x80 ? 0 : first & 0x7f;
    const start = this.#at + 2 + extra;
    if (first === 0x80 || extra > 4 || start > this.#bytes.length)
      throw new Error("it is damaged: an element without a length");
    const length = extra === 0 ? first : this.#bytes.readUIntBE(this.#at + 2, extra);
    if (start + length > this.#bytes.length) throw new Error("it is incomplete");
    this.#at = start + length;
    return this.#bytes.subarray(start, this.#at);
  }

  enter(tag: number): DerReader {
    return new DerReader(this.bytes(tag));
  }

  skip(tag = this.tag): void {
    this.bytes(tag);
  }
}

/** Reads an object identifier, in hexadecimal. */
export function idIn(reader: DerReader): string {
  return reader.bytes(OBJECT_ID).toString("hex");
}

/** Reads an integer that is left out if there is no limit. */
export function limitIn(reader: DerReader | undefined, tag: number): number {
  if (reader?.tag !== tag) return Number.POSITIVE_INFINITY;
  const bytes = reader.bytes(tag);
  return bytes.readIntBE(0, bytes.length);
}
