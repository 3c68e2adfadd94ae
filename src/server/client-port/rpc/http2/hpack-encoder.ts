import { ENTRY_OVERHEAD_BYTES, STATIC_TABLE } from "./hpack-tables.ts";
import { INITIAL } from "./protocol.ts";

export interface Field {
  readonly name: string;
  /** Each char is one byte. */
  readonly value: string;
  /** Adds the field to the dynamic table. From then on it takes one byte. */
  readonly indexed: boolean;
}

/** An encoded block. If it is stable, the same fields have the same encoding until the dynamic table changes. */
export interface EncodedBlock {
  readonly bytes: Buffer;
  readonly isStable: boolean;
}

interface Entry {
  readonly name: string;
  readonly value: string;
}

const staticNames: ReadonlyMap<string, number> = new Map(
  STATIC_TABLE.map(([name], at) => [name, at + 1] as const).reverse(),
);
const staticFields: ReadonlyMap<string, number> = new Map(
  STATIC_TABLE.map(([name, value], at) => [`${name}\0${value}`, at + 1] as const).reverse(),
);

/**
 * An encoder for header blocks (RFC 7541) with few different fields. Fields are added to the dynamic table while it has
 * room, and are not evicted for newer ones. Strings are not compressed.
 */
export class HpackEncoder {
  /** Newest first. */
  #entries: Entry[] = [];
  #size = 0;
  #maxSize: number = INITIAL.headerTableBytes;
  /** The smallest table size since the last block. It must be sent before the current size (§4.2). */
  #smallestSize: number | undefined;
  /** The maximum size that was last sent to the client's decoder. */
  #toldSize: number = INITIAL.headerTableBytes;

  /** Applies the client's SETTINGS_HEADER_TABLE_SIZE. */
  setMaxSize(peerSize: number): void {
    const size = Math.min(peerSize, INITIAL.headerTableBytes);
    this.#smallestSize = Math.min(size, this.#smallestSize ?? this.#maxSize);
    this.#maxSize = size;
    while (this.#size > size) {
      const oldest = this.#entries.pop();
      if (oldest === undefined) throw new Error("the size of an empty table is not 0");
      this.#size -= sizeOf(oldest);
    }
  }

  encode(fields: readonly Field[]): EncodedBlock {
    const out: number[] = [];
    let isStable = !this.#tellSize(out);
    for (const { name, value, indexed } of fields) {
      const index = this.#indexOf(name, value);
      if (index !== undefined) {
        writeInteger(out, 0x80, 0x7f, index);
        continue;
      }
      const nameIndex = staticNames.get(name) ?? 0;
      const isRemembered = indexed && this.#remember({ name, value });
      if (isRemembered) writeInteger(out, 0x40, 0x3f, nameIndex);
      else writeInteger(out, 0x00, 0x0f, nameIndex);
      if (isRemembered) isStable = false;
      if (nameIndex === 0) writeString(out, name);
      writeString(out, value);
    }
    return { bytes: Buffer.from(out), isStable };
  }

  #tellSize(out: number[]): boolean {
    const smallest = this.#smallestSize;
    this.#smallestSize = undefined;
    if (smallest === undefined || (smallest >= this.#toldSize && this.#maxSize === this.#toldSize)) return false;
    if (smallest < this.#maxSize && smallest < this.#toldSize) writeInteger(out, 0x20, 0x1f, smallest);
    writeInteger(out, 0x20, 0x1f, this.#maxSize);
    this.#toldSize = this.#maxSize;
    return true;
  }

  #indexOf(name: string, value: string): number | undefined {
    const fixed = staticFields.get(`${name}\0${value}`);
    if (fixed !== undefined) return fixed;
    const age = this.#entries.findIndex((entry) => entry.name === name && entry.value === value);
    return age < 0 ? undefined : STATIC_TABLE.length + 1 + age;
  }

  #remember(entry: Entry): boolean {
    const size = sizeOf(entry);
    if (this.#size + size > this.#maxSize) return false;
    this.#entries.unshift(entry);
    this.#size += size;
    return true;
  }
}

function sizeOf({ name, value }: Entry): number {
  return name.length + value.length + ENTRY_OVERHEAD_BYTES;
}

/** §5.1. In `mask`, all bits of the prefix are set. */
function writeInteger(out: number[], pattern: number, mask: number, value: number): void {
  if (value < mask) {
    out.push(pattern | value);
    return;
  }
  out.push(pattern | mask);
  let rest = value - mask;
  while (rest >= 0x80) {
    out.push((rest & 0x7f) | 0x80);
    rest >>>= 7;
  }
  out.push(rest);
}

function writeString(out: number[], text: string): void {
  writeInteger(out, 0x00, 0x7f, text.length);
  for (let at = 0; at < text.length; at++) out.push(text.charCodeAt(at) & 0xff);
}
