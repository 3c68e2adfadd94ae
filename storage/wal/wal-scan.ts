/**
 * Reads the intact records of a damaged log.
 *
 * A record is intact if its data leads from the checksum of the record before it to its own. So after a gap, the first whole
 * record only provides a checksum, and counts as lost. If the checksum from before the gap still fits, the gap had no data.
 *
 * The format does not mark where records begin. If the header of an entry is lost and its value contains records of a log, the
 * scan returns those, too, between two gaps.
 */
import { type Codec, DecodeError, decode } from "../../proto/codec.ts";
import { crc32c, oneByteApart } from "../crc32c.ts";
import type { Disk, ReadableFile } from "../disk/disk.ts";
import { isUnreadable } from "../disk/unreadable.ts";
import {
  CRC,
  CRC_FRAME_BYTES,
  ENTRY,
  HARD_STATE,
  isOneBit,
  MAX_HEADER_BYTES,
  parseFrame,
  type RecordFrame,
  sizeOfRecord,
  typeByContent,
} from "./wal-record.ts";
import { loadTail } from "./wal-replay.ts";
import { endOfContent, type Reads, type SegmentName, Window } from "./wal-segment.ts";
import { checksum, isZero, judgeTail, mendRecord, SECTOR_BYTES } from "./wal-tail.ts";

const CHUNK_BYTES = 1 << 20;
/**
 * CRC-32C locates one flipped bit, and never takes two for one. Other damage looks like one bit in 8 * length / 2^32 of all cases,
 * so the data of longer records is not corrected.
 */
const MAX_CORRECTED_BYTES = 1024;

export interface FoundRecord {
  /** A spoiled record is an entry or a hard state whose data is wrong. Nothing else is lost there. */
  readonly kind: "intact" | "spoiled";
  readonly type: number;
  readonly data: Buffer;
  /** The rolling checksum before and after the record. */
  readonly before: number;
  readonly crc: number;
  /** The offset in the file after the record. */
  readonly end: number;
}

/** A gap may have had any records. It is reported directly before the next record, which may be in a later segment. */
export type Found =
  | FoundRecord
  | { readonly kind: "gap"; readonly where: string }
  | { readonly kind: "segment"; readonly segment: SegmentName; readonly size: number };

/** What follows the last intact record: one that could be completed, no synced data, or damage (undefined). */
type Ending = FoundRecord | "torn" | "stray bit" | undefined;

/** What a scan carries from one segment to the next. */
interface Progress {
  /** The rolling checksum after the last record, if it is known. */
  crc: number | undefined;
  /** The start of a gap that is not reported yet. */
  gap: string | undefined;
}

interface OpenSegment {
  readonly path: string;
  readonly isLast: boolean;
  readonly frames: Frames;
}

export class Scan {
  /** The paths of the files with damage, including corrected damage. */
  readonly damaged = new Set<string>();
  /** Whether the log ends at the first record that looks like a torn write. If false, that is damage. */
  mayBeTorn = true;
  readonly #disk: Disk;
  readonly #segments: readonly SegmentName[];
  readonly #unreadable = new Map<string, Set<number>>();

  constructor(disk: Disk, segments: readonly SegmentName[]) {
    this.#disk = disk;
    this.#segments = segments;
  }

  async *read(): AsyncGenerator<Found, void> {
    const progress: Progress = { crc: this.#segments[0]?.sequence === 0 ? 0 : undefined, gap: undefined };
    for (const segment of this.#segments) {
      const { path } = segment;
      const isLast = segment === this.#segments.at(-1);
      const unreadable = this.#unreadable.get(path) ?? new Set();
      this.#unreadable.set(path, unreadable);
      const file = await this.#disk.openUncached(path).catch(ignoreUnreadable);
      try {
        const size = (await file?.size()) ?? 0;
        yield { kind: "segment", segment, size };
        const frames = new Frames(file, size, unreadable);
        yield* this.#recordsOf({ path, isLast, frames }, progress);
        if (unreadable.size > 0 || frames.hasWrongType) this.damaged.add(path);
      } finally {
        await file?.close();
      }
    }
    if (progress.gap !== undefined) yield { kind: "gap", where: progress.gap };
  }

  async *#recordsOf(segment: OpenSegment, progress: Progress): AsyncGenerator<Found, void> {
    const { path, frames } = segment;
    let marked = false;
    for (let offset = 0; ; ) {
      const { crc } = progress;
      let record: FoundRecord | "end" | undefined =
        (await frames.intact(offset, crc)) ?? (await this.#recoverRecord(segment, offset, crc, marked));
      if (record === undefined) {
        progress.gap ??= `offset ${offset} of ${path}`;
        record = (await frames.search(offset, crc)) ?? "end";
      }
      if (record === "end") return;
      if (progress.gap !== undefined && record.before !== crc) yield { kind: "gap", where: progress.gap };
      progress.gap = undefined;
      yield record;
      marked ||= record.type === CRC && record.end > CRC_FRAME_BYTES;
      progress.crc = record.crc;
      offset = record.end;
    }
  }

  /** Judges an offset without an intact record, and notes any damage. Returns undefined if a gap begins there. */
  async #recoverRecord(
    { path, isLast, frames }: OpenSegment,
    offset: number,
    crc: number | undefined,
    marked: boolean,
  ): Promise<FoundRecord | "end" | undefined> {
    const isAfterHead = offset > CRC_FRAME_BYTES;
    if (isAfterHead && (await frames.endsAt(offset))) return "end";
    const tail = isLast && isAfterHead && this.mayBeTorn ? await frames.tail(offset, crc ?? 0, marked) : undefined;
    if (tail === "torn") return "end";
    if (typeof tail === "object") return tail;
    this.damaged.add(path);
    if (tail === "stray bit") return "end";
    if (crc === undefined) return undefined;
    return (await frames.corrected(offset, crc)) ?? (await frames.spoiled(offset, crc, isLast));
  }
}

/** Returns undefined if the record is not intact, of another type, or cannot be decoded. */
export function contentOf<T>(found: Found, type: number, codec: Codec<T>): T | undefined {
  if (found.kind !== "intact" || found.type !== type) return undefined;
  try {
    return decode(codec, found.data);
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}

/** The ways to get a record from one file. `crc` is always the rolling checksum before `offset`. */
class Frames implements Reads {
  hasWrongType = false;
  readonly #file: ReadableFile | undefined;
  readonly #size: number;
  /** The offsets of the sectors whose read has failed. */
  readonly #unreadable: Set<number>;
  readonly #window: Window;
  #contentEnd: number | undefined;

  constructor(file: ReadableFile | undefined, size: number, unreadable: Set<number>) {
    this.#file = file;
    this.#size = size;
    this.#unreadable = unreadable;
    this.#window = new Window(this, size, { chunkBytes: CHUNK_BYTES, keep: true });
  }

  /** Returns zeros for unreadable sectors. A disk may take seconds for each, so a known one is not read again. */
  async read(into: Uint8Array, position: number): Promise<number> {
    const end = Math.min(position + into.length, this.#size);
    const attempt = async (from: number, to: number): Promise<boolean> =>
      this.#isReadable(from, to) &&
      (await this.#file?.read(into.subarray(from - position, to - position), from).catch(ignoreUnreadable)) ===
        to - from;
    if (end === position || (await attempt(position, end))) return end - position;
    for (let sector = sectorOf(position); sector < end; sector += SECTOR_BYTES) {
      const [from, to] = [Math.max(sector, position), Math.min(sector + SECTOR_BYTES, end)];
      if (await attempt(from, to)) continue;
      this.#unreadable.add(sector);
      into.fill(0, from - position, to - position);
    }
    return end - position;
  }

  /** Without `crc`, only a crc record that the next record confirms is intact. */
  async intact(offset: number, crc: number | undefined): Promise<FoundRecord | undefined> {
    const frame = await this.#window.frameAt(offset);
    if (frame.kind !== "record") return undefined;
    const { bytes, start } = this.#window;
    if (crc === undefined && !(frame.type === CRC && (await this.intact(start + frame.end, frame.crc))))
      return undefined;
    return this.#checked(bytes, frame, start, offset, crc ?? frame.crc);
  }

  async endsAt(offset: number): Promise<boolean> {
    return (await this.#endOfContent(offset)) === offset && this.#isReadable(offset, offset + 8);
  }

  /** Judges the end of the last segment as a start does. */
  async tail(offset: number, crc: number, marked: boolean): Promise<Ending> {
    const contentEnd = await this.#endOfContent(offset);
    if (!this.#isReadable(offset, contentEnd + SECTOR_BYTES)) return undefined;
    const tail = await loadTail(this, offset, contentEnd, this.#size, crc, marked);
    if (!this.#isReadable(offset, offset + tail.bytes.length)) return undefined;
    const mended = mendRecord(tail);
    if (mended !== undefined) return this.#parsed(mended.bytes, offset, crc);
    if (judgeTail(tail) === undefined) return "torn";
    const sector = tail.bytes.subarray(0, SECTOR_BYTES - (offset % SECTOR_BYTES));
    const set = sector.filter((byte) => byte !== 0);
    if (set.length !== 1 || !isOneBit(set[0] as number)) return undefined;
    // The length of a record can be a single bit, too.
    if (sector.length === 8 && tail.contentEnd > 8) return undefined;
    sector.fill(0);
    return judgeTail(tail) === undefined ? "stray bit" : undefined;
  }

  /** Returns the record if a single bit of it has flipped. */
  async corrected(offset: number, crc: number): Promise<FoundRecord | undefined> {
    const header = await this.#copy(offset, MAX_HEADER_BYTES);
    if (header.length < CRC_FRAME_BYTES) return undefined;
    // The size is there twice, so one of them is right.
    for (const size of new Set([sizeOfRecord(header, 8, header.length), header.readUInt32LE(0)])) {
      if (size === undefined || offset + 8 + size > this.#size) continue;
      const bytes = await this.#copy(offset, 8 + size + (-size & 7));
      const frame = parseFrame(bytes, 0, bytes.length);
      // These bytes are outside of the data, so the whole checksum confirms the correction.
      const suspects = [...header.keys()].filter((at) => frame.kind !== "record" || at < frame.dataStart);
      if (frame.kind === "malformed") suspects.push(frame.at);
      if (
        frame.kind === "record" &&
        size <= MAX_CORRECTED_BYTES &&
        !(await this.#lacksSector(offset, offset + frame.end))
      ) {
        const change = oneByteApart(frame.crc, checksum(bytes, frame, crc), frame.dataEnd - frame.dataStart);
        if (change !== undefined) suspects.push(frame.dataEnd - change.fromEnd);
      }
      for (const at of suspects) {
        const byte = bytes[at] as number;
        for (let bit = 0; bit < 8; bit++) {
          bytes[at] = byte ^ (1 << bit);
          const record = this.#parsed(bytes, offset, crc);
          if (record !== undefined && record.type === bytes[9]) return record;
        }
        bytes[at] = byte;
      }
    }
    return undefined;
  }

  /**
   * Returns the record if the damage ends within it. Unless it ends the log, the next record must confirm its checksum: a flipped
   * bit there would look like one in the next data.
   */
  async spoiled(offset: number, crc: number, isLast: boolean): Promise<FoundRecord | undefined> {
    const frame = await this.#window.frameAt(offset);
    if (frame.kind !== "record") return undefined;
    const { type } = frame;
    const data = this.#window.bytes.subarray(frame.dataStart, frame.dataEnd);
    const end = this.#window.start + frame.end;
    if (type !== ENTRY && type !== HARD_STATE) return undefined;
    if (typeByContent(this.#window.bytes, frame, offset) !== type) return undefined;
    const isAlone =
      (await this.intact(end, frame.crc)) !== undefined ||
      (isLast && (await this.endsAt(end)) && (await this.#endOfContent(offset)) > end - 8);
    return isAlone ? { kind: "spoiled", type, data, before: crc, crc: frame.crc, end } : undefined;
  }

  /** Returns the next intact record. */
  async search(offset: number, crc: number | undefined): Promise<FoundRecord | undefined> {
    const window = this.#window;
    const contentEnd = await this.#endOfContent(offset);
    for (let at = offset; at < contentEnd; ) {
      const frame = await window.frameAt(at);
      if (frame.kind === "record") {
        const end = window.start + frame.end;
        const record = (await this.intact(at, crc)) ?? (await this.intact(end, frame.crc));
        if (record !== undefined) return record;
        at = end;
      } else {
        do at += 8;
        while (window.bytes[at - window.start + 8] === 0);
      }
    }
    return undefined;
  }

  #parsed(bytes: Buffer, offset: number, crc: number): FoundRecord | undefined {
    const frame = parseFrame(bytes, 0, bytes.length);
    return frame.kind === "record" ? this.#checked(bytes, frame, offset, offset, crc) : undefined;
  }

  /** `bytes` begin at `start` of the file, and the frame at `offset`. */
  #checked(bytes: Buffer, frame: RecordFrame, start: number, offset: number, crc: number): FoundRecord | undefined {
    const data = bytes.subarray(frame.dataStart, frame.dataEnd);
    if (crc32c(data, crc) !== frame.crc) return undefined;
    const type = typeByContent(bytes, frame, offset);
    this.hasWrongType ||= type !== frame.type;
    return { kind: "intact", type, data, before: crc, crc: frame.crc, end: start + frame.end };
  }

  async #copy(offset: number, length: number): Promise<Buffer> {
    await this.#window.load(offset, length);
    return Buffer.from(this.#window.bytes.subarray(offset - this.#window.start).subarray(0, length));
  }

  async #endOfContent(offset: number): Promise<number> {
    this.#contentEnd ??= await endOfContent(this, offset, this.#size);
    return Math.max(this.#contentEnd, offset);
  }

  async #lacksSector(from: number, to: number): Promise<boolean> {
    for (let at = sectorOf(from) + SECTOR_BYTES; at < to; at += SECTOR_BYTES) {
      if (isZero(await this.#copy(at, SECTOR_BYTES), 0, SECTOR_BYTES)) return true;
    }
    return false;
  }

  #isReadable(from: number, to: number): boolean {
    for (let at = sectorOf(from); at < to; at += SECTOR_BYTES) if (this.#unreadable.has(at)) return false;
    return true;
  }
}

function sectorOf(offset: number): number {
  return offset - (offset % SECTOR_BYTES);
}

function ignoreUnreadable(error: unknown): undefined {
  if (!isUnreadable(error)) throw error;
  return undefined;
}
