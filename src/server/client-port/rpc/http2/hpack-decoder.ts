import { ENTRY_OVERHEAD_BYTES, STATIC_TABLE } from "./hpack-tables.ts";
import { decodedBound, decodeHuffman } from "./huffman.ts";
import { ConnectionError, ErrorCode } from "./protocol.ts";

/** Header fields: name, value, name, value, and so on. Each char is one byte. */
export type HeaderList = readonly string[];

const STATIC_ENTRIES = STATIC_TABLE.length;
/** The largest integer that is accepted (RFC 7541 §5.1). No valid length or index is larger. */
const MAX_INTEGER = 2 ** 28;

/** The buffer for decoding Huffman strings. All connections share it, because the result is copied at once. */
let scratch: Buffer = Buffer.allocUnsafeSlow(4_096);

/** A decoder for header blocks (RFC 7541). It throws only ConnectionErrors, and cannot be used after an error. */
export class HpackDecoder {
  readonly #announcedSize: number;
  /**
   * The dynamic table, as a ring buffer: entry i (0 is the newest) is at (#newest - i) & #mask. It grows with its first
   * entries, because idle connections have none.
   */
  readonly #names: string[] = [];
  readonly #values: string[] = [];
  readonly #mask: number;
  #newest = -1;
  #count = 0;
  #size = 0;
  #maxSize: number;
  #version = 0;
  // The block that is being decoded, and the position in it.
  #block: Buffer = scratch;
  #at = 0;
  #end = 0;

  /** `announcedSize` is the SETTINGS_HEADER_TABLE_SIZE that the server has sent. */
  constructor(announcedSize: number) {
    this.#announcedSize = announcedSize;
    this.#maxSize = announcedSize;
    const slots = 2 ** Math.ceil(Math.log2(Math.max(1, announcedSize / ENTRY_OVERHEAD_BYTES)));
    this.#mask = slots - 1;
  }

  /** Changes with the dynamic table. While it is the same, equal blocks have the same meaning. */
  get version(): number {
    return this.#version;
  }

  /**
   * Decodes a complete block. Returns undefined if the list is longer than `maxListBytes` (RFC 9113 §6.5.2). The
   * dynamic table is correct also in that case.
   */
  decode(block: Buffer, start: number, end: number, maxListBytes: number): HeaderList | undefined {
    this.#block = block;
    this.#at = start;
    this.#end = end;
    const list: string[] = [];
    let listBytes = 0;
    let fieldSeen = false;
    while (this.#at < end) {
      const first = block[this.#at] as number;
      if ((first & 0xe0) === 0x20) {
        // §4.2
        if (fieldSeen) throw malformed("a table size update behind a field");
        this.#resize(this.#integer(0x1f));
        continue;
      }
      fieldSeen = true;
      let name: string;
      let value: string;
      if ((first & 0x80) !== 0) {
        const index = this.#integer(0x7f);
        name = this.#nameAt(index);
        value = this.#valueAt(index);
      } else {
        const indexing = (first & 0x40) !== 0;
        const index = this.#integer(indexing ? 0x3f : 0x0f);
        name = index === 0 ? this.#string() : this.#nameAt(index);
        value = this.#string();
        if (indexing) this.#insert(name, value);
      }
      listBytes += name.length + value.length + ENTRY_OVERHEAD_BYTES;
      if (listBytes <= maxListBytes) list.push(name, value);
    }
    return listBytes <= maxListBytes ? list : undefined;
  }

  /** §5.1. In `mask`, all bits of the prefix are set. */
  #integer(mask: number): number {
    const block = this.#block;
    let value = (block[this.#at++] as number) & mask;
    if (value < mask) return value;
    for (let factor = 1; ; factor *= 128) {
      if (this.#at >= this.#end) throw malformed("an integer is cut off");
      const byte = block[this.#at++] as number;
      value += (byte & 0x7f) * factor;
      // The second condition ends an endless sequence of zeros.
      if (value > MAX_INTEGER || factor > MAX_INTEGER) throw malformed("an integer is too large");
      if (byte < 0x80) return value;
    }
  }

  /** §5.2 */
  #string(): string {
    if (this.#at >= this.#end) throw malformed("a string is cut off");
    const block = this.#block;
    const isHuffman = ((block[this.#at] as number) & 0x80) !== 0;
    const length = this.#integer(0x7f);
    const start = this.#at;
    const end = start + length;
    if (end > this.#end) throw malformed("a string is cut off");
    this.#at = end;
    if (!isHuffman) return block.toString("latin1", start, end);
    const bound = decodedBound(length);
    if (scratch.length < bound) scratch = Buffer.allocUnsafeSlow(bound);
    return scratch.toString("latin1", 0, decodeHuffman(block, start, end, scratch));
  }

  #nameAt(index: number): string {
    const fixed = STATIC_TABLE[index - 1];
    if (fixed !== undefined) return fixed[0];
    return this.#names[this.#slotOf(index)] as string;
  }

  #valueAt(index: number): string {
    const fixed = STATIC_TABLE[index - 1];
    if (fixed !== undefined) return fixed[1];
    return this.#values[this.#slotOf(index)] as string;
  }

  #slotOf(index: number): number {
    const age = index - 1 - STATIC_ENTRIES;
    if (age < 0 || age >= this.#count) throw malformed("an index is out of range");
    return (this.#newest - age) & this.#mask;
  }

  /** §4.4: an entry that is larger than the table empties it. */
  #insert(name: string, value: string): void {
    const size = name.length + value.length + ENTRY_OVERHEAD_BYTES;
    this.#version++;
    this.#evictTo(this.#maxSize - size);
    if (size > this.#maxSize) return;
    this.#newest = (this.#newest + 1) & this.#mask;
    this.#names[this.#newest] = name;
    this.#values[this.#newest] = value;
    this.#count++;
    this.#size += size;
  }

  #resize(maxSize: number): void {
    if (maxSize > this.#announcedSize) throw malformed("the table is to be larger than announced");
    this.#maxSize = maxSize;
    this.#version++;
    this.#evictTo(maxSize);
  }

  #evictTo(size: number): void {
    while (this.#size > size && this.#count > 0) {
      const oldest = (this.#newest - this.#count + 1) & this.#mask;
      this.#size -= (this.#names[oldest] as string).length + (this.#values[oldest] as string).length;
      this.#size -= ENTRY_OVERHEAD_BYTES;
      this.#names[oldest] = "";
      this.#values[oldest] = "";
      this.#count--;
    }
  }
}

function malformed(message: string): ConnectionError {
  return new ConnectionError(ErrorCode.compressionError, message);
}
