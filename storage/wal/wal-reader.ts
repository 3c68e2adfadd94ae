import { assert } from "../../raft/assert.ts";
import { type Entry, entryBytes } from "../../raft/types.ts";
import type { Disk, DiskFile } from "../disk/disk.ts";
import type { WalEntries } from "./wal.ts";
import { EntryCursor } from "./wal-cursor.ts";
import type { WalIndex } from "./wal-index.ts";
import { openSegment, reportingDamage, type SegmentName, Window } from "./wal-segment.ts";

const CHUNK_BYTES = 128 * 1024;
const MAX_OPEN_FILES = 4;

/** Reads committed entries from the segments while others are appended. Only one read runs at a time. */
export class WalReader {
  readonly #disk: Disk;
  readonly #index: WalIndex;
  readonly #segment: (sequence: number) => SegmentName | undefined;
  /** The least recently used file is first. */
  readonly #files = new Map<number, DiskFile>();
  #reading: Promise<unknown> = Promise.resolve();
  #closed = false;

  constructor(disk: Disk, index: WalIndex, segment: (sequence: number) => SegmentName | undefined) {
    this.#disk = disk;
    this.#index = index;
    this.#segment = segment;
  }

  /**
   * Returns as many of the entries as fit into `maxBytes`, but at least one, and the term of the entry before them.
   * Returns undefined if the first entry or that term is not available.
   */
  read(from: number, through: number, maxBytes: number): Promise<WalEntries | undefined> {
    return this.between(async () => {
      if (from < this.#index.firstReadable || from > this.#index.last) return undefined;
      const prevTerm = this.#index.termAt(from - 1);
      assert(prevTerm !== undefined, `no term for entry ${from - 1}`);
      try {
        return { prevTerm, entries: await this.#read(from, through, maxBytes) };
      } finally {
        // An answer to a peer may still read while the member stops. Nobody else would close its files.
        if (this.#closed) await this.#closeFiles();
      }
    });
  }

  /** Calls `work` when no read is running. */
  between<T>(work: () => T | Promise<T>): Promise<T> {
    const result = this.#reading.then(work);
    this.#reading = result.catch(() => undefined);
    return result;
  }

  /** Closes the file of a segment that will be removed. Must be called within `between`. */
  async forget(sequence: number): Promise<void> {
    const file = this.#files.get(sequence);
    this.#files.delete(sequence);
    await file?.close();
  }

  close(): Promise<void> {
    this.#closed = true;
    return this.between(() => this.#closeFiles());
  }

  async #closeFiles(): Promise<void> {
    for (const file of this.#files.values()) await file.close();
    this.#files.clear();
  }

  async #read(from: number, through: number, maxBytes: number): Promise<readonly Entry[]> {
    const entries: Entry[] = [];
    let room = maxBytes;
    while (from + entries.length <= through) {
      const next = from + entries.length;
      const { place, from: pointIndex, until } = this.#index.find(next);
      const stop = Math.min(until - 1, through);
      const segment = this.#segment(place.segment);
      if (segment === undefined) throw new Error(`no segment ${place.segment} for entry ${next}`);
      const file = await this.#open(segment);
      const window = new Window(reportingDamage(file, segment.path), await file.size(), {
        chunkBytes: CHUNK_BYTES,
        keep: true,
      });
      const cursor = new EntryCursor(segment.path, place, pointIndex);
      while (cursor.index <= stop) {
        const entry = cursor.next(window);
        if (typeof entry === "number") {
          await window.load(cursor.offset, entry);
          continue;
        }
        if (entry.term !== this.#index.termAt(entry.index)) throw cursor.misplaced(entry, entry.index);
        if (entry.index < next) continue;
        if (entries.length > 0 && entryBytes(entry) > room) return entries;
        room -= entryBytes(entry);
        entries.push(entry);
      }
    }
    return entries;
  }

  async #open(segment: SegmentName): Promise<DiskFile> {
    const { sequence } = segment;
    const file = this.#files.get(sequence) ?? (await openSegment(this.#disk, segment));
    this.#files.delete(sequence);
    this.#files.set(sequence, file);
    for (const [oldest, unused] of this.#files) {
      if (this.#files.size <= MAX_OPEN_FILES) break;
      this.#files.delete(oldest);
      await unused.close();
    }
    return file;
  }
}
