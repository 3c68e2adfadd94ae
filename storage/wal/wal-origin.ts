/** Finds out whether Quorate or etcd created a log. Both write the same records. */
import type { Disk } from "../disk/disk.ts";
import { isUnreadable } from "../disk/unreadable.ts";
import { CRC, HARD_STATE } from "./wal-record.ts";
import { asDamage, segmentsIn, Window } from "./wal-segment.ts";

export type LogOrigin = "none" | "quorate" | "etcd";

const CHUNK_BYTES = 4096;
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
  const file = first && (await disk.open(first.path).catch(asDamage(first.path, 0)));
  if (file === undefined) return "none";
  try {
    const window = new Window(file, await file.size(), { chunkBytes: CHUNK_BYTES, keep: false });
    let offset = 0;
    let isHeadOver = false;
    for (let record = 0; ; record++) {
      const frame = await window.frameAt(offset);
      if (frame.kind === "end" && record >= FIRST_RECORDS) return "etcd";
      if (frame.kind !== "record") return "quorate";
      if (frame.type === CRC && record >= FIRST_RECORDS) return "quorate";
      if (isHeadOver) return "etcd";
      isHeadOver = frame.type === HARD_STATE;
      offset = window.start + frame.end;
    }
  } catch (error) {
    if (isUnreadable(error)) return "quorate";
    throw error;
  } finally {
    await file.close();
  }
}
