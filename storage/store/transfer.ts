/** Sends the segment files of a store to another store as they are, so that neither encodes each row again. See README.md. */
import type { StoredFiles } from "../backend.ts";
import type { ChunkReader } from "../chunk-reader.ts";
import { crc32c } from "../crc32c.ts";
import { successor } from "../schema.ts";
import { foreignValuesOf } from "./block.ts";
import { DamageError } from "./errors.ts";
import { type RowIndex, RowSet } from "./row-index.ts";
import type { Segment, SegmentState, Segments } from "./segment.ts";
import { MAX_RECEIVED_BYTES } from "./segment-file.ts";

const COUNT_BYTES = 4;
/** The size of a file, its checksum, and that of the bits of its dropped rows. */
const HEAD_BYTES = 12;
/** The receiver keeps each file open. A store of 32 GiB has fewer than 100, and the rows of further ones are sent as rows. */
const MAX_FILES = 256;

/**
 * Returns what is in the files of these segments now, up to the first row that is only in memory, and before the first segment
 * that is damaged or has a value that is too large for a receiver. The states must be the current ones, and the caller must retain the segments.
 * An error of a read passes through `onError`.
 */
export function filesOf(states: readonly SegmentState[], onError: (error: unknown) => Error): StoredFiles | undefined {
  const unwritten = states.findIndex(({ segment, rows }) => segment.file.rows < rows);
  const unfit = states.findIndex(({ segment }) => segment.isDamaged || segment.index.longest > MAX_RECEIVED_BYTES / 2);
  const files = states
    .slice(0, Math.min(MAX_FILES, unwritten < 0 ? MAX_FILES : unwritten + 1, unfit < 0 ? MAX_FILES : unfit))
    .filter(({ segment }) => segment.file.rows > 0)
    .map(({ segment, dropped }) => {
      const { rows, bytes, checksum } = segment.file;
      return { segment, dropped, rows, bytes, checksum };
    });
  const last = files.at(-1);
  if (last === undefined) return undefined;
  const next = successor(last.segment.index.key(last.rows - 1));
  return {
    without: (rows) => ({
      range: (bucket, from, to, limit) => rows.range(bucket, bucket === "key" && from < next ? next : from, to, limit),
    }),
    bytes: files.reduce((sum, { bytes, rows }) => sum + HEAD_BYTES + bytes + bitBytes(rows), COUNT_BYTES),
    rowBytes: files.reduce((sum, { segment }) => sum + segment.size * (1 - segment.droppedShare), 0),
    async *chunks() {
      try {
        yield numbers(files.length);
        for (const { segment, dropped, rows, bytes, checksum } of files) {
          const bits = Buffer.concat([dropped.bits], bitBytes(rows));
          yield numbers(bytes, checksum, crc32c(bits));
          yield* segment.file.blocks(bytes);
          yield bits;
        }
      } catch (error) {
        throw onError(error);
      }
    },
  };
}

/**
 * Adds the files in `input` to an empty list of segments. The next commit makes them durable. Rejects with DamageError or DecodeError if
 * no store could have written them, and with the errors of `onValue`, which gets the value of each row.
 */
export async function receiveFiles(
  input: ChunkReader,
  segments: Segments,
  onValue: (value: Uint8Array) => void,
): Promise<void> {
  const count = (await exactly(input, COUNT_BYTES)).readUInt32LE(0);
  if (count > MAX_FILES) throw new DamageError(`it has ${count} segments, and the limit is ${MAX_FILES}`);
  let before: Segment | undefined;
  for (let number = 0; number < count; number++) {
    const head = await exactly(input, HEAD_BYTES);
    const segment = segments.add();
    const { index, file } = segment;
    await segment.receive(input, head.readUInt32LE(0), head.readUInt32LE(4), (block, from) => {
      const values = checkedValues(block, index, from);
      if (values === undefined) return false;
      const base = index.start(from);
      for (let row = from; row < index.count; row++) {
        onValue(values.subarray(index.start(row) - base, index.start(row + 1) - base));
      }
      return true;
    });
    if (index.count === 0) throw new DamageError(`${file.name} is empty`);
    if (before !== undefined && before.index.compare(before.index.count - 1, index.main(0), index.change(0)) >= 0) {
      throw new DamageError(`${file.name} does not follow ${before.file.name}`);
    }
    const bits = await exactly(input, bitBytes(index.count));
    if (crc32c(bits) !== head.readUInt32LE(8)) throw new DamageError(`the dropped rows of ${file.name} are damaged`);
    // The last byte may have bits of rows that the sender had only in memory.
    new RowSet(bits).visit((row) => row < index.count && segment.drop(row));
    before = segment;
  }
}

/** Returns the values of the last block of `index`, which begins with the row `from`. Undefined if the block is invalid. */
function checkedValues(block: Buffer, index: RowIndex, from: number): Buffer | undefined {
  if (from === index.count || !Number.isSafeInteger(index.main(index.count - 1))) return undefined;
  for (let row = from; row < index.count; row++) {
    if (row > 0 && index.compare(row - 1, index.main(row), index.change(row)) >= 0) return undefined;
  }
  const valueBytes = index.valueBytes - index.start(from);
  return valueBytes > MAX_RECEIVED_BYTES ? undefined : foreignValuesOf(block, valueBytes);
}

function bitBytes(rows: number): number {
  return Math.ceil(rows / 8);
}

function numbers(...values: number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length);
  for (const [i, value] of values.entries()) bytes.writeUInt32LE(value, 4 * i);
  return bytes;
}

async function exactly(input: ChunkReader, size: number): Promise<Buffer> {
  const bytes = Buffer.alloc(size);
  if ((await input.read(bytes)) < size) throw new DamageError("it ends within its segments");
  return bytes;
}
