/** A defragmentation leaves 16 MiB for flushes, and the log needs its next two files, which are small on a full disk. */
const SPARE_BYTES = 24 << 20;
/** A defragmentation copies one segment at a time. That is this size, or up to this share of a large store. */
const SEGMENT = { bytes: 16 << 20, share: 1 / 16 };
/** Another program may fill the disk only for a moment. A compaction cannot be undone, and an alarm fails writes. */
export const LASTING_MS = 10_000;
/** A write also takes space in the log, and in the files of other members on the same disk. */
const BYTES_PER_STORED_BYTE = 8;

/**
 * The size to which the store can grow on its disk: its present size plus the free space, less a reserve.
 *
 * The capacity rises at once. It falls at once as far as the growth of the store can explain that, and further only if the
 * space stays away.
 */
export class StoreCapacity {
  #bytes = Number.POSITIVE_INFINITY;
  #storeBytes = 0;
  #mostFreeBytes = 0;
  #recent: { readonly at: number; readonly bytes: number }[] = [];

  /** At least 1. Infinity until the free space is known. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether the last measurement has found no more free space than the reserve, however briefly. */
  get isInReserve(): boolean {
    return (this.#recent.at(-1)?.bytes ?? Number.POSITIVE_INFINITY) <= this.#storeBytes;
  }

  record(at: number, storeBytes: number, freeBytes: number): void {
    if (!Number.isFinite(freeBytes)) return;
    this.#mostFreeBytes = Math.max(this.#mostFreeBytes, freeBytes);
    // Some file systems always report 0.
    if (this.#mostFreeBytes === 0) return;
    const measured = Math.max(1, Math.floor(storeBytes + freeBytes - this.#reserveFor(storeBytes)));
    const explained = this.#bytes - BYTES_PER_STORED_BYTE * Math.max(0, storeBytes - this.#storeBytes);
    this.#storeBytes = storeBytes;
    this.#recent.push({ at, bytes: measured });
    // The newest of the expired measurements stays, because it held until the next one.
    while ((this.#recent[1]?.at ?? at) <= at - LASTING_MS) this.#recent.shift();
    const lasting = this.#recent.reduce((most, { bytes }) => Math.max(most, bytes), 0);
    this.#bytes = Math.max(measured, Math.min(explained, lasting));
  }

  /** A large store that starts on a nearly full disk gets a smaller reserve, so that it can use the room that it has. */
  #reserveFor(storeBytes: number): number {
    const least = SPARE_BYTES + Math.min(storeBytes, SEGMENT.bytes);
    return Math.max(least, Math.min(least + SEGMENT.share * storeBytes, this.#mostFreeBytes / 2));
  }
}
