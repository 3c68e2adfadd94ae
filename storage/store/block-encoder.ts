import { compress } from "../snappy.ts";
import { encodeBlock } from "./block.ts";
import type { RowIndex } from "./row-index.ts";

/** After this many incompressible blocks, only one in this many is tried. That saves a third of the time of a write. */
const UNCOMPRESSED_RUN = 16;
/** A large block is judged by a sample of this size from its middle. */
const SAMPLE_BYTES = 16 << 10;
const SAMPLED_FROM_BYTES = 4 * SAMPLE_BYTES;

interface EncoderSettings {
  /** See `encodeBlock`. With 0, every block is tried. */
  readonly minSaving: number;
}

/** Encodes the blocks of one file, and avoids compressing values that are probably incompressible. */
export class BlockEncoder {
  readonly #settings: EncoderSettings;
  readonly #index: RowIndex;
  /** The number of blocks since the last compressed one. */
  #uncompressed = 0;

  constructor(settings: EncoderSettings, index: RowIndex) {
    this.#settings = settings;
    this.#index = index;
  }

  /** See `encodeBlock`. */
  encode(out: Buffer, values: Buffer, from: number, to: number): Buffer {
    const minSaving = this.#isWorthTrying(values) ? this.#settings.minSaving : 1;
    const block = encodeBlock(out, values, this.#index, from, to, minSaving);
    this.#uncompressed = block.length > values.length ? this.#uncompressed + 1 : 0;
    return block;
  }

  #isWorthTrying(values: Buffer): boolean {
    if (this.#settings.minSaving === 0 || this.#uncompressed % UNCOMPRESSED_RUN === 0) return true;
    if (values.length < SAMPLED_FROM_BYTES) return this.#uncompressed < UNCOMPRESSED_RUN;
    const middle = values.length >>> 1;
    return compress(values.subarray(middle, middle + SAMPLE_BYTES)).length < SAMPLE_BYTES;
  }
}
