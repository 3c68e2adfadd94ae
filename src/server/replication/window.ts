import { ENTRY_OVERHEAD_BYTES } from "../../../raft/types.ts";

/** Entries are counted in groups, so that one trim drops many of them. */
const GROUP_ENTRIES = 256;
const GROUP_BYTES = 256 << 10;
/**
 * Above this size, a trim drops the entries that all members have. Large entries that outlive the young generation cause
 * a full garbage collection every few dozen megabytes.
 */
const SPARE_BYTES = 1 << 20;

/**
 * Decides which applied entries stay in memory, where followers can get them without a read of the disk. These are the
 * newest entries, at most `maxEntries` in at most `maxBytes` of memory.
 */
export function createWindow(maxEntries: number, maxBytes: number) {
  /** Oldest first. The newest group still grows. */
  const groups: { last: number; bytes: number; count: number }[] = [];
  const groupBytes = Math.min(GROUP_BYTES, maxBytes / 8);
  let totalBytes = 0;
  let totalEntries = 0;
  return {
    applied(index: number, bytes: number): void {
      const open = groups.at(-1);
      if (open === undefined || open.count >= GROUP_ENTRIES || open.bytes >= groupBytes) {
        groups.push({ last: index, bytes, count: 1 });
      } else {
        open.last = index;
        open.bytes += bytes;
        open.count++;
      }
      totalBytes += bytes;
      totalEntries++;
    },
    /**
     * Returns the index up to which Raft may drop entries from memory. Undefined if there is nothing new to drop. All
     * members have the entries up to `replicated`.
     */
    trimTo(replicated: number): number | undefined {
      let trim: number | undefined;
      for (let oldest = groups[0]; oldest !== undefined && groups.length > 1; oldest = groups[0]) {
        const isSpare = totalBytes > SPARE_BYTES && oldest.last <= replicated;
        const memoryBytes = totalBytes + totalEntries * ENTRY_OVERHEAD_BYTES;
        if (!isSpare && totalEntries <= maxEntries && memoryBytes <= maxBytes) break;
        groups.shift();
        totalBytes -= oldest.bytes;
        totalEntries -= oldest.count;
        trim = oldest.last;
      }
      return trim;
    },
  };
}
