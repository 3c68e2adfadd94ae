/** Finds damage in the log of a running member, before a start depends on it. */
import type { Disk } from "../disk/disk.ts";
import { type Wal, WalDamagedError } from "./wal.ts";
import { CRC, parseFrame, typeByContent } from "./wal-record.ts";
import { describe } from "./wal-replay.ts";
import { asDamage, damaged, reportingDamage, Window } from "./wal-segment.ts";
import { checksum } from "./wal-tail.ts";

const PIECE_BYTES = 1 << 20;

/**
 * Reads all files from the disk itself, and checks the records that were written before the first step. Yields the size of each
 * piece. Throws WalDamagedError.
 */
export async function* scrubWal(disk: Disk, wal: Pick<Wal, "written">): AsyncGenerator<number, void> {
  const { paths, end } = wal.written;
  let crc: number | undefined;
  for (const path of paths) {
    try {
      crc = yield* scrubSegment(disk, path, crc, path === paths.at(-1) ? end : undefined);
    } catch (error) {
      if (!(error instanceof WalDamagedError) || wal.written.paths.includes(path)) throw error;
      // A cut has removed the file.
      crc = undefined;
    }
  }
}

/** Returns the rolling checksum after the segment. Writes may be in progress from `end` on. */
async function* scrubSegment(
  disk: Disk,
  path: string,
  crcBefore: number | undefined,
  end: number | undefined,
): AsyncGenerator<number, number | undefined> {
  const file = await disk.openUncached(path).catch(asDamage(path, 0));
  if (file === undefined) throw damaged(path, 0, undefined, "the file has vanished");
  try {
    const size = await file.size();
    const window = new Window(reportingDamage(file, path), size, { chunkBytes: PIECE_BYTES, keep: false });
    let crc = crcBefore;
    let offset = 0;
    let reported = 0;
    while (offset !== end) {
      const { bytes } = window;
      const frame = parseFrame(bytes, offset - window.start, window.length);
      if (frame.kind === "short" && offset + frame.bytes <= size) {
        if (offset > reported) yield offset - reported;
        reported = offset;
        await window.load(offset, frame.bytes);
        continue;
      }
      if (end === undefined && offset > 0 && (frame.kind === "end" || frame.kind === "short")) break;
      if (frame.kind === "record" && frame.type === CRC) crc ??= frame.crc;
      if (frame.kind !== "record" || checksum(bytes, frame, crc ?? 0) !== frame.crc) {
        throw damaged(path, offset, undefined, describe(bytes, frame, crc ?? 0));
      }
      if (typeByContent(bytes, frame, offset) !== frame.type) {
        throw damaged(path, offset, undefined, `the record's content is not of type ${frame.type}`);
      }
      crc = frame.crc;
      offset = window.start + frame.end;
    }
    yield offset - reported;
    // A start also reads the unused space.
    for (let at = offset; at < size; at += PIECE_BYTES) {
      await window.load(at, PIECE_BYTES);
      const unused = window.bytes.subarray(at - window.start, window.length).subarray(0, PIECE_BYTES);
      if (end === undefined && !unused.equals(Buffer.alloc(unused.length))) {
        throw damaged(path, offset, undefined, "content follows the last whole record");
      }
      yield unused.length;
    }
    return crc;
  } finally {
    await file.close();
  }
}
