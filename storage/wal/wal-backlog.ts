/**
 * The entries that a log has after the state store when it is opened. If they are many, they stay on the disk, and are read in parts.
 *
 * These reads are synchronous, like those of the state store, so that Raft can use the entries as if they were in memory. Records are
 * never overwritten, so appends to the log do not change the list.
 */
import { must } from "../../raft/assert.ts";
import { ENTRY_CONF_CHANGE, type Entry, type EntryList, entryBytes, lazyEntries } from "../../raft/types.ts";
import type { Disk, DiskFile } from "../disk/disk.ts";
import { EntryCursor } from "./wal-cursor.ts";
import { lastUpTo, type Place } from "./wal-index.ts";
import type { LogContent, SegmentEnd } from "./wal-replay.ts";
import { asDamage, damaged, openSegment, type SegmentName } from "./wal-segment.ts";

const CHUNK_BYTES = 64 << 10;
/** Raft reads a megabyte of entries again when they are applied. It also reads at the end of the log, and for its followers. */
const CACHED_BYTES = 3 << 20;

/** The entries from one point of the log's index up to the next. */
interface Part {
  readonly place: Place;
  readonly index: number;
  readonly until: number;
}

interface OpenSegment extends Pick<SegmentEnd, "mends"> {
  readonly path: string;
  readonly file: DiskFile;
  readonly size: number;
}

export class Backlog {
  readonly entries: EntryList;
  readonly #parts: Part[] = [];
  readonly #segments = new Map<number, OpenSegment>();
  /** The part that was read last is first. */
  #cached: (Part & { readonly entries: readonly Entry[]; readonly bytes: number })[] = [];

  /** `content` must have kept all membership changes. */
  static async open(disk: Disk, names: readonly SegmentName[], content: LogContent, end: SegmentEnd): Promise<Backlog> {
    const self = new Backlog(content);
    const needed = new Set(self.#parts.map(({ place }) => place.segment));
    const files: DiskFile[] = [];
    try {
      for (const name of names.filter(({ sequence }) => needed.has(sequence))) {
        const file = await openSegment(disk, name);
        files.push(file);
        const mends = name === names.at(-1) ? end.mends : [];
        self.#segments.set(name.sequence, { path: name.path, file, size: await file.size(), mends });
      }
    } catch (error) {
      await Promise.allSettled(files.map((file) => file.close()));
      throw error;
    }
    return self;
  }

  private constructor({ before, index, entries }: LogContent) {
    const length = index.last - before.index;
    if (entries.length >= length) {
      this.entries = entries;
      return;
    }
    for (let next = before.index + 1; next <= index.last; ) {
      const { place, from, until } = index.find(next);
      this.#parts.push({ place, index: from, until });
      next = until;
    }
    const confChanges = entries.filter(({ type }) => type === ENTRY_CONF_CHANGE);
    this.entries = { ...lazyEntries(length, (offset) => this.#entryAt(before.index + 1 + offset)), confChanges };
  }

  /** Closes the file of a segment that will be removed. */
  async forget(sequence: number): Promise<void> {
    const segment = this.#segments.get(sequence);
    this.#segments.delete(sequence);
    this.#cached = [];
    await segment?.file.close();
  }

  async close(): Promise<void> {
    await Promise.all([...this.#segments.keys()].map((sequence) => this.forget(sequence)));
  }

  #entryAt(index: number): Entry {
    for (const part of this.#cached) {
      if (index >= part.index && index < part.until) return part.entries[index - part.index] as Entry;
    }
    const part = this.#parts[lastUpTo(this.#parts, index)] as Part;
    const entries = this.#read(part);
    let room = CACHED_BYTES;
    const kept = this.#cached.filter(({ bytes }) => {
      room -= bytes;
      return room >= 0;
    });
    const bytes = entries.reduce((sum, entry) => sum + entryBytes(entry), CHUNK_BYTES);
    this.#cached = [{ ...part, entries, bytes }, ...kept];
    return entries[index - part.index] as Entry;
  }

  #read({ place, index, until }: Part): Entry[] {
    const segment = must(this.#segments.get(place.segment), `the segment of entry ${index} is open`);
    const cursor = new EntryCursor(segment.path, place, index);
    const entries: Entry[] = [];
    let window = readChunk(segment, cursor.offset, 0);
    while (cursor.index < until) {
      const next = cursor.next(window);
      if (typeof next === "number") window = readChunk(segment, cursor.offset, next);
      else entries.push(next);
    }
    return entries;
  }
}

function readChunk({ path, file, size, mends }: OpenSegment, start: number, minBytes: number) {
  const bytes = Buffer.allocUnsafeSlow(Math.min(Math.max(minBytes, CHUNK_BYTES), size - start));
  let length: number;
  try {
    length = file.readNow(bytes, start);
  } catch (error) {
    return asDamage(path, start)(error);
  }
  if (length < bytes.length) throw damaged(path, start + length, undefined, "the file has become shorter");
  // A command that only reads has not written the bytes that a torn write has lost.
  for (const mend of mends) {
    const at = mend.offset - start;
    if (at < length) mend.bytes.subarray(Math.max(-at, 0)).copy(bytes, Math.max(at, 0));
  }
  return { bytes, start, length, size };
}
