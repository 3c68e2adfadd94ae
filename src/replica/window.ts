/** Entries are counted in groups, so that one trim drops many of them. */
const GROUP_ENTRIES = 256;

/**
 * Decides which applied entries stay in memory, where followers can get them without a read of the disk. These are the
 * newest entries, at most `maxEntries` with at most `maxBytes` of data.
 */
export function createWindow(maxEntries: number, maxBytes: number) {
  /** Oldest first. The newest group still grows. */
  const groups: { last: number; bytes: number; count: number }[] = [];
  let totalBytes = 0;
  let totalEntries = 0;
  return {
    applied(index: number, bytes: number): void {
      const open = groups.at(-1);
      if (open === undefined || open.count >= GROUP_ENTRIES || open.bytes >= maxBytes / 8) {
        groups.push({ last: index, bytes, count: 1 });
      } else {
        open.last = index;
        open.bytes += bytes;
        open.count++;
      }
      totalBytes += bytes;
      totalEntries++;
    },
    /** Returns the index up to which Raft may drop entries from memory. Undefined if there is nothing new to drop. */
    trimTo(): number | undefined {
      let trim: number | undefined;
      while (groups.length > 1 && (totalEntries > maxEntries || totalBytes > maxBytes)) {
        const oldest = groups.shift();
        if (oldest === undefined) break;
        totalBytes -= oldest.bytes;
        totalEntries -= oldest.count;
        trim = oldest.last;
      }
      return trim;
    },
  };
}
