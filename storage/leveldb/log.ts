/** The format of LevelDB's logs and MANIFEST files (doc/log_format.md of LevelDB). */
import { crc32c } from "../crc32c.ts";
import { masked } from "./tables.ts";

const LOG_BLOCK_BYTES = 32_768;
const LOG_HEADER_BYTES = 7;
const [ZERO, FULL, FIRST, LAST] = [0, 1, 2, 4] as const;

export interface Log {
  /** The complete records before the first invalid one, and the position after them. */
  readonly records: readonly { readonly offset: number; readonly data: Buffer }[];
  readonly end: number;
  /** The offset of the first record that is damaged and not just torn. */
  readonly damage: number | undefined;
}

/**
 * A batch is synced before the next one is written. So an invalid record that is followed by the start of another batch was
 * complete before. The last batch of the newest log may be torn. This is not a loss, because it was not reported as durable.
 */
export function readLog(bytes: Buffer, isNewest = true): Log {
  const records: Log["records"][number][] = [];
  let parts: Buffer[] = [];
  let [offset, end] = [0, 0];
  let invalid: number | undefined;
  for (let at = 0; at < bytes.length; ) {
    const left = LOG_BLOCK_BYTES - (at % LOG_BLOCK_BYTES);
    const next = left < LOG_HEADER_BYTES ? undefined : recordEnd(bytes, at, left);
    if (next === undefined) {
      // The last bytes of a block are unused. After an invalid record, the next one is searched byte by byte.
      if (left >= LOG_HEADER_BYTES) invalid ??= at;
      at++;
      continue;
    }
    const type = bytes[at + 6];
    if (type === FULL || type === FIRST) {
      if (invalid !== undefined) return { records, end, damage: invalid };
      [parts, offset] = [[], at];
    }
    parts.push(bytes.subarray(at + LOG_HEADER_BYTES, next));
    at = next;
    if (invalid !== undefined || (type !== FULL && type !== LAST)) continue;
    records.push({ offset, data: Buffer.concat(parts) });
    end = next;
  }
  return { records, end, damage: isNewest ? undefined : invalid };
}

/** Returns the end of the record at `at` if it is valid. `left` is the number of bytes up to the end of the block. */
function recordEnd(bytes: Buffer, at: number, left: number): number | undefined {
  if (at + LOG_HEADER_BYTES > bytes.length) return undefined;
  const length = bytes.readUInt16LE(at + 4);
  const type = bytes[at + 6] ?? 0;
  const end = at + LOG_HEADER_BYTES + length;
  if (type === ZERO || type > LAST || LOG_HEADER_BYTES + length > left || end > bytes.length) return undefined;
  return masked(crc32c(bytes.subarray(at + 6, end))) === bytes.readUInt32LE(at) ? end : undefined;
}
