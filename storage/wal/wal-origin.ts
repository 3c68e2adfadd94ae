/** Finds out whether Quorate or etcd created a log. Both write the same records. */
import type { Disk } from "../disk/disk.ts";
import { CRC, type Frame, HARD_STATE, parseFrame } from "./wal-record.ts";
import { segmentsIn, Window } from "./wal-segment.ts";

export type LogOrigin = "none" | "quorate" | "etcd";

const CHUNK_BYTES = 64 << 10;
/** The segments of both programs begin with a crc record and the metadata. */
const FIRST_RECORDS = 2;

/**
 * Reads the start of the first segment. In Quorate's segments, a crc record follows the head, and the head ends with
 * the first hard state at the latest. etcd writes a crc record only at the start of a segment. If the head cannot be
 * read, the log counts as Quorate's. Reading the whole log will then report the damage. Throws WalDamagedError if
 * segments are missing.
 */
export async function originOfLog(disk: Disk, directory: string): Promise<LogOrigin> {
  const [first] = await segmentsIn(disk, directory);
  const file = first && (await disk.open(first.path));
  if (file === undefined) return "none";
  try {
    const window = new Window(file, await file.size(), { chunkBytes: CHUNK_BYTES, keep: false });
    let offset = 0;
    let isHeadOver = false;
    for (let record = 0; ; record++) {
      const frame = await frameAt(window, offset);
      if (frame.kind === "end" && record >= FIRST_RECORDS) return "etcd";
      if (frame.kind !== "record") return "quorate";
      if (frame.type === CRC && record >= FIRST_RECORDS) return "quorate";
      if (isHeadOver) return "etcd";
      isHeadOver = frame.type === HARD_STATE;
      offset = window.start + frame.end;
    }
  } finally {
    await file.close();
  }
}

/** Parses the frame at an offset of the file. Its positions refer to `window.bytes`. */
async function frameAt(window: Window, offset: number): Promise<Frame> {
  await window.load(offset, 8);
  for (;;) {
    const frame = parseFrame(window.bytes, offset - window.start, window.length);
    if (frame.kind !== "short" || offset + frame.bytes > window.size) return frame;
    await window.load(offset, frame.bytes);
  }
}
