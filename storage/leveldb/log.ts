/** The format of LevelDB's logs and MANIFEST files (doc/log_format.md of LevelDB). */
import { crc32c } from "../crc32c.ts";
import { masked } from "./tables.ts";

const LOG_BLOCK_BYTES = 32_768;
const LOG_HEADER_BYTES = 7;
const [ZERO, FULL, FIRST, LAST] = [0, 1, 2, 4] as const;

/**
 * Returns the offset of the first record that is damaged and not just torn. A batch is synced before the next one is
 * written. So an invalid record that is followed by the start of another batch was complete before. The last batch of
 * the newest log may be torn. This is not a loss, because the write was not reported as durable.
 */
export function damageOfLog(bytes: Buffer, isNewest: boolean): number | undefined {
  let bad: number | undefined;
  for (let at = 0; at < bytes.length; ) {
    const left = LOG_BLOCK_BYTES - (at % LOG_BLOCK_BYTES);
    if (left < LOG_HEADER_BYTES) {
      at += left;
      continue;
    }
    const end = recordEnd(bytes, at, left);
    if (end === undefined) {
      bad ??= at;
      // Search for the next record byte by byte, up to the end of the block. A record always starts there.
      at = nextRecord(bytes, at + 1, at + left);
      continue;
    }
    const type = bytes[at + 6];
    if (bad !== undefined && (type === FULL || type === FIRST)) return bad;
    at = end;
  }
  return isNewest ? undefined : bad;
}

/** Returns the complete records of an undamaged log, and the position after them. The record there is torn. */
export function logRecords(bytes: Buffer): {
  readonly records: { readonly offset: number; readonly data: Buffer }[];
  readonly end: number;
} {
  const records: { readonly offset: number; readonly data: Buffer }[] = [];
  let parts: Buffer[] = [];
  let offset = 0;
  let whole = 0;
  for (let at = 0; at < bytes.length; ) {
    const left = LOG_BLOCK_BYTES - (at % LOG_BLOCK_BYTES);
    if (left < LOG_HEADER_BYTES) {
      at += left;
      continue;
    }
    const end = recordEnd(bytes, at, left);
    if (end === undefined) break;
    const type = bytes[at + 6];
    if (type === FULL || type === FIRST) {
      parts = [];
      offset = at;
    }
    parts.push(bytes.subarray(at + LOG_HEADER_BYTES, end));
    at = end;
    if (type !== FULL && type !== LAST) continue;
    records.push({ offset, data: Buffer.concat(parts) });
    whole = end;
  }
  return { records, end: whole };
}

/**
 * Returns the end of the record at this position if it is valid. `left` is the number of bytes up to the end of the
 * block.
 */
function recordEnd(bytes: Buffer, at: number, left: number): number | undefined {
  if (at + LOG_HEADER_BYTES > bytes.length) return undefined;
  const length = bytes.readUInt16LE(at + 4);
  const type = bytes[at + 6] ?? 0;
  const end = at + LOG_HEADER_BYTES + length;
  if (type === ZERO || type > LAST || LOG_HEADER_BYTES + length > left || end > bytes.length) return undefined;
  return masked(crc32c(bytes.subarray(at + 6, end))) === bytes.readUInt32LE(at) ? end : undefined;
}

function nextRecord(bytes: Buffer, from: number, blockEnd: number): number {
  for (let at = from; at < blockEnd - LOG_HEADER_BYTES && at < bytes.length; at++) {
    if (recordEnd(bytes, at, blockEnd - at) !== undefined) return at;
  }
  return blockEnd;
}
