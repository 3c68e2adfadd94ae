/** Sends the segment files of a store to another store as they are, so that neither encodes each row again. See README.md. */
import type { ReceivedFile, RowSource, StoredFiles } from "../backend.ts";
import type { ChunkReader } from "../chunk-reader.ts";
import { crc32c } from "../crc32c.ts";
import { successor } from "../schema.ts";
import { foreignValuesOf } from "./block.ts";
import { DamageError } from "./errors.ts";
import { type RowIndex, RowSet } from "./row-index.ts";
import type { Segment, SegmentState, Segments } from "./segment.ts";
import { MAX_RECEIVED_BYTES } from "./segment-file.ts";
import type { SegmentSet } from "./segment-set.ts";

const COUNT_BYTES = 4;
/** The size of a file, its checksum, and that of the bits of its dropped rows. */
const HEAD_BYTES = 12;
/** The receiver keeps each file open. A store of 32 GiB has fewer than 100, and the rows of further ones are sent as rows. */
export const MAX_FILES = 256;
/** A file of this size is synced while the next one arrives. */
const EARLY_SYNC_BYTES = 8 << 20;
const SKIPPED_BYTES = 1 << 20;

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
    .map(({ segment, dropped, rows: inState }) => {
      // The file may have further rows, of an unfinished entry.
      const rows = Math.min(inState, segment.file.rows);
      return { segment, dropped, rows, ...segment.file.extentOf(rows) };
    });
  const last = files.at(-1);
  if (last === undefined) return undefined;
  const next = successor(last.segment.index.key(last.rows - 1));
  const after = (received: readonly ReceivedFile[]): StoredFiles => {
    const sent = files.map((file) => ({ ...file, from: keptBytes(file.segment, file.bytes, received) }));
    const sizes = sent.map(({ bytes, rows, from }) => (from > 0 ? 2 : 1) * HEAD_BYTES + bytes - from + bitBytes(rows));
    return {
      after,
      without: (rows) => keysFrom(rows, next),
      bytes: sizes.reduce((sum, size) => sum + size, COUNT_BYTES),
      rowBytes: files.reduce((sum, { segment }) => sum + segment.size * (1 - segment.droppedShare), 0),
      async *chunks() {
        try {
          yield numbers(files.length);
          for (const { segment, dropped, rows, bytes, checksum, from } of sent) {
            const bits = Buffer.concat([dropped.bits], bitBytes(rows));
            if (from > 0) yield numbers(0, segment.file.id, from);
            yield numbers(bytes, checksum, crc32c(bits));
            yield* segment.file.blocks(from, bytes);
            yield bits;
          }
        } catch (error) {
          throw onError(error);
        }
      },
    };
  };
  return after([]);
}

/** The same rows, except those of the bucket `key` below `first`. */
function keysFrom(rows: RowSource, first: string): RowSource {
  const { keySizes } = rows;
  const atLeastFirst = (from: string): string => (from < first ? first : from);
  return {
    range: (bucket, from, to, limit) => rows.range(bucket, bucket === "key" ? atLeastFirst(from) : from, to, limit),
    keySizes: keySizes && ((from) => keySizes(atLeastFirst(from))),
  };
}

/** How much of the first `bytes` of a segment the receiver has. */
function keptBytes({ file }: Segment, bytes: number, received: readonly ReceivedFile[]): number {
  const kept = received.find(({ id }) => id === file.id);
  return kept !== undefined && kept.bytes <= bytes && file.checksumAt(kept.bytes) === kept.checksum ? kept.bytes : 0;
}

/**
 * Adds the files in `input` to an empty list of segments. The next commit makes them durable. Rejects with DamageError or DecodeError if
 * no store could have written them, and with the errors of `onValue`, which gets the value of each row. The segments are then
 * `interrupted`.
 */
export async function receiveFiles(
  input: ChunkReader,
  { segments, interrupted }: Pick<SegmentSet, "segments" | "interrupted">,
  onValue: (value: Uint8Array) => void,
): Promise<void> {
  const count = (await exactly(input, COUNT_BYTES)).readUInt32LE(0);
  if (count > MAX_FILES) throw new DamageError(`it has ${count} segments, and the limit is ${MAX_FILES}`);
  // Attempts that continue nothing must not pile up files.
  const longest = interrupted.toSorted((a, b) => b.file.bytes - a.file.bytes);
  const useful = longest.filter(
    ({ file }, i) => file.bytes > 0 && longest.findIndex((other) => other.file.id === file.id) === i,
  );
  useful.splice(MAX_FILES);
  for (const { file } of take(interrupted, (segment) => !useful.includes(segment))) await file.remove();
  const drops: [Segment, RowSet][] = [];
  let syncing = Promise.resolve();
  try {
    for (let number = 0; number < count; number++) {
      const [segment, dropped] = await receiveFile(input, segments, interrupted, onValue);
      drops.push([segment, dropped]);
      // No later file can continue these, and the disk may need their room.
      for (const { file } of take(interrupted, (other) => !follows(other, segment))) await file.remove();
      if (segment.file.bytes < EARLY_SYNC_BYTES) continue;
      await syncing;
      syncing = segment.file.sync();
      // The next `await syncing` reports an error.
      syncing.catch(() => undefined);
    }
  } catch (error) {
    interrupted.push(...segments.all.splice(0));
    // A failed sync comes first, because nothing may be continued after it.
    await syncing;
    throw error;
  }
  await syncing;
  // Only now, because the next sender may have dropped fewer. The last byte may have bits of rows that it had only in memory.
  for (const [segment, dropped] of drops) dropped.visit((row) => row < segment.index.count && segment.drop(row));
}

async function receiveFile(
  input: ChunkReader,
  segments: Segments,
  interrupted: Segment[],
  onValue: (value: Uint8Array) => void,
): Promise<[Segment, dropped: RowSet]> {
  const before = segments.all.at(-1);
  let head = await exactly(input, HEAD_BYTES);
  const [id, from] = [head.readUInt32LE(4), head.readUInt32LE(0) === 0 ? head.readUInt32LE(8) : 0];
  const kept = interrupted.find(({ file }) => from > 0 && file.id === id && file.bytes >= from);
  if (from > 0 && kept === undefined) throw new DamageError("it continues a segment that this member does not have");
  const segment = segments.add(take(interrupted, (other) => other === kept)[0]);
  const { index, file } = segment;
  if (from > 0) head = await exactly(input, HEAD_BYTES);
  // These blocks arrived after the sender had asked.
  for (let left = file.bytes - from; left > 0; left -= SKIPPED_BYTES)
    await exactly(input, Math.min(left, SKIPPED_BYTES));
  await segment.receive(input, head.readUInt32LE(0), head.readUInt32LE(4), (block, firstRow) => {
    const values = checkedValues(block, index, firstRow);
    const rows = values && index.split(values, firstRow, index.count);
    for (const row of rows ?? []) onValue(row);
    return rows;
  });
  if (index.count === 0) throw new DamageError(`${file.name} is empty`);
  if (before !== undefined && !follows(segment, before)) {
    throw new DamageError(`${file.name} does not follow ${before.file.name}`);
  }
  const bits = await exactly(input, bitBytes(index.count));
  if (crc32c(bits) !== head.readUInt32LE(8)) throw new DamageError(`the dropped rows of ${file.name} are damaged`);
  return [segment, new RowSet(bits)];
}

function follows({ index }: Segment, before: Segment): boolean {
  return index.count > 0 && before.index.compare(before.index.count - 1, index.main(0), index.change(0)) < 0;
}

/** Removes the matching segments from the list, and returns them. */
function take(list: Segment[], matches: (segment: Segment) => boolean): Segment[] {
  const taken = list.filter(matches);
  for (const segment of taken) list.splice(list.indexOf(segment), 1);
  return taken;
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
