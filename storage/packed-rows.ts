/**
 * Ascending rows in one buffer, each key followed by its value. HashKV covers just these bytes, and a leaf of a bbolt
 * file contains them, so neither needs an object for each row.
 */
export class PackedRows {
  readonly bytes: Buffer;
  /** The size of the key and of the value of each row. There is at least one row. */
  readonly sizes: readonly number[];

  constructor(bytes: Buffer, sizes: readonly number[]) {
    this.bytes = bytes;
    this.sizes = sizes;
  }

  get length(): number {
    return this.sizes.length / 2;
  }

  get firstKey(): string {
    return this.bytes.toString("latin1", 0, this.sizes[0]);
  }

  get lastKey(): string {
    const end = this.bytes.length - (this.sizes.at(-1) as number);
    return this.bytes.toString("latin1", end - (this.sizes.at(-2) as number), end);
  }

  *[Symbol.iterator](): Generator<readonly [key: string, value: Uint8Array], void, undefined> {
    const { bytes, sizes } = this;
    for (let i = 0, at = 0; i < sizes.length; i += 2) {
      const valueAt = at + (sizes[i] as number);
      const end = valueAt + (sizes[i + 1] as number);
      yield [bytes.toString("latin1", at, valueAt), bytes.subarray(valueAt, end)];
      at = end;
    }
  }
}
