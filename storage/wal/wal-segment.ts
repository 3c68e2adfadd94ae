import { posix } from "node:path";
import type { Disk, DiskFile, ReadableFile } from "../disk/disk.ts";
import { hex16 } from "../disk/files.ts";
import { isUnreadable } from "../disk/unreadable.ts";
import { codeOf } from "../is-error.ts";
import { WalDamagedError } from "./wal.ts";
import { type Frame, parseFrame } from "./wal-record.ts";

/** A file of the log. `index` is the index of the next entry at the time when the file was created. */
export interface SegmentName {
  readonly sequence: number;
  readonly index: number;
  readonly path: string;
}

/** The name of the next segment until it is used. After a crash, such a file is deleted. */
export const PREPARED_NAME = "0.tmp";
/** A repaired segment has this suffix until it replaces the damaged one. */
export const REPAIRED_SUFFIX = ".new";
/** This file exists while repaired segments replace the damaged ones. All of them are on disk by then. */
export const REPAIRING_NAME = "repairing";

export function segmentPath(directory: string, sequence: number, index: number): string {
  return posix.join(directory, `${hex16(sequence)}-${hex16(index)}.wal`);
}

/** The five segments that a log keeps by default, and the next one, then take about a quarter of the space that the store leaves. */
const FREE_SHARE = 1 / 16;
/** Holds two requests of the largest default size. */
const SMALL_SEGMENT_BYTES = 4 << 20;

/** The size of a new segment. It is less than `mostBytes` if the disk has little free space. */
export async function fittingBytes(disk: Disk, directory: string, mostBytes: number): Promise<number> {
  // Without a measurement, the allocation shows whether the full size fits.
  const free = (await disk.freeBytes?.(directory).catch(() => undefined)) ?? Number.POSITIVE_INFINITY;
  const wholeMib = Math.floor((free * FREE_SHARE) / 2 ** 20) * 2 ** 20;
  return Math.min(mostBytes, Math.max(SMALL_SEGMENT_BYTES, wholeMib));
}

export interface PreparedSegment {
  readonly file: DiskFile;
  readonly bytes: number;
}

/** Creates a segment without its final name, filled with zeros. After an error, the file is removed if possible. */
export async function prepareSegment(disk: Disk, directory: string, mostBytes: number): Promise<PreparedSegment> {
  const path = posix.join(directory, PREPARED_NAME);
  if ((await disk.list(directory)).includes(PREPARED_NAME)) await disk.remove(path);
  const bytes = await fittingBytes(disk, directory, mostBytes);
  const file = await disk.create(path);
  try {
    await file.allocate(bytes);
    return { file, bytes };
  } catch (error) {
    // Report the first error. If the file could not be removed, the next attempt or the next start does it.
    await Promise.allSettled([file.close(), disk.remove(path)]);
    throw error;
  }
}

export async function openSegment(disk: Disk, segment: SegmentName): Promise<DiskFile> {
  const file = await disk.open(segment.path).catch(asDamage(segment.path, 0));
  if (file === undefined) throw damaged(segment.path, 0, undefined, "the file has vanished");
  return file;
}

/** Returns a handler for the error of a read, which throws WalDamagedError if the disk has lost the data. */
export function asDamage(path: string, offset: number): (error: unknown) => never {
  return (error) => {
    if (!isUnreadable(error)) throw error;
    throw damaged(path, offset, undefined, `a read from there on failed with ${codeOf(error)}`, error);
  };
}

/** Returns the file with reads that throw WalDamagedError if the disk has lost the data. */
export function reportingDamage(file: ReadableFile, path: string): Reads {
  return {
    read: (into, position) => file.read(into, position).catch(asDamage(path, position)),
    readUncached: (into, position) => readOnce(file, into, position).catch(asDamage(path, position)),
  };
}

export type Reads = Pick<DiskFile, "read" | "readUncached">;

/** For bytes that are not needed again. Filling the page cache with them can take several times as long as reading them. */
function readOnce(file: Reads, into: Uint8Array, position: number): Promise<number> {
  return file.readUncached?.(into, position) ?? file.read(into, position);
}

export async function segmentsIn(disk: Disk, directory: string): Promise<SegmentName[]> {
  return segmentsAmong(directory, await disk.list(directory));
}

/** Like `segmentsAmong`, but without its checks. */
export function namedSegments(directory: string, names: readonly string[]): SegmentName[] {
  const segments: SegmentName[] = [];
  for (const name of names) {
    const parts = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/.exec(name);
    if (parts === null) continue;
    const sequence = Number.parseInt(parts[1] as string, 16);
    const index = Number.parseInt(parts[2] as string, 16);
    const path = posix.join(directory, name);
    segments.push({ sequence, index, path });
  }
  return segments.sort((a, b) => a.sequence - b.sequence);
}

/** Returns the segments among the names of a directory, in ascending order. Ignores other files. */
export function segmentsAmong(directory: string, names: readonly string[]): SegmentName[] {
  if (names.includes(REPAIRING_NAME)) {
    throw new WalDamagedError(
      `A repair of the log in ${directory} was interrupted. Finish it: quorate heal, with the flags of this member`,
    );
  }
  const segments = namedSegments(directory, names);
  for (const [i, segment] of segments.entries()) {
    if (!Number.isSafeInteger(segment.sequence) || !Number.isSafeInteger(segment.index)) {
      throw new WalDamagedError(`WAL segment ${segment.path} has a name out of range. ${WHAT_TO_DO}`);
    }
    const before = segments[i - 1];
    if (before !== undefined && segment.sequence !== before.sequence + 1) {
      throw new WalDamagedError(
        `WAL segments are missing or duplicated between ${before.path} and ${segment.path}. ${WHAT_TO_DO}`,
      );
    }
  }
  return segments;
}

export const WHAT_TO_DO =
  "The log was not changed. This member must not continue with a damaged log, because it would forget entries or votes that " +
  "other members rely on. Get new data from the other members (quorate heal, with the flags of this member), " +
  "restore its original files, or replace the member (etcdctl member " +
  "remove ID, etcdctl member add NAME, and a start with an empty data directory). The cluster works without this member as " +
  "long as a majority of its members runs.";

/** For an intact log that does not belong to the state store. */
export function foreign(directory: string, { what, isStoreLost }: Mismatch): WalDamagedError {
  const whatToDo = isStoreLost
    ? "The log is intact. Its first entries were removed because a state store already had them: restore that store, or get " +
      "the state from another running member (quorate heal, with the flags of this member)"
    : `Start this member with its own log (--wal-dir). ${WHAT_TO_DO}`;
  return new WalDamagedError(
    `The state store and the log in ${directory} do not belong together: ${what}. ${whatToDo}`,
  );
}

/** Why a log does not belong to the state store. */
export interface Mismatch {
  readonly what: string;
  /** Whether the state store is missing or too old, while the log is intact. */
  readonly isStoreLost: boolean;
}

/** `record` is the number of the record in the file, starting at 0. */
export function damaged(
  path: string,
  offset: number,
  record: number | undefined,
  what: string,
  cause?: unknown,
): WalDamagedError {
  const where = record === undefined ? `offset ${offset}` : `offset ${offset} (record ${record})`;
  return new WalDamagedError(
    `WAL segment ${path} is damaged at ${where}: ${what}. ${WHAT_TO_DO}`,
    cause === undefined ? undefined : { cause },
  );
}

/** A part of a file that moves forward during reading. */
export class Window {
  readonly #file: Reads;
  readonly #chunkBytes: number;
  readonly #keep: boolean;
  readonly size: number;
  bytes: Buffer = Buffer.alloc(0);
  /** The offset of `bytes[0]` in the file. */
  start = 0;
  /** The number of valid bytes in `bytes`. */
  length = 0;

  /** With `keep`, views of the bytes stay valid after the window has moved. */
  constructor(file: Reads, size: number, options: { readonly chunkBytes: number; readonly keep: boolean }) {
    this.#file = file;
    this.size = size;
    this.#chunkBytes = options.chunkBytes;
    this.#keep = options.keep;
  }

  /** Loads at least `bytes` bytes from `offset` on, or all up to the end of the file. */
  async load(offset: number, bytes: number): Promise<void> {
    const wanted = Math.min(bytes, this.size - offset);
    if (offset >= this.start && offset + wanted <= this.start + this.length) return;
    const length = Math.min(Math.max(bytes, this.#chunkBytes), this.size - offset);
    if (this.#keep || this.bytes.length < length) this.bytes = Buffer.allocUnsafeSlow(length);
    this.start = offset;
    this.length = await this.#file.read(this.bytes.subarray(0, length), offset);
    if (this.length < length) throw new Error(`a file of ${this.size} bytes ended at ${offset + this.length}`);
  }

  /** Parses the frame at an offset of the file. Its positions refer to `bytes`. */
  async frameAt(offset: number): Promise<Frame> {
    await this.load(offset, 8);
    for (;;) {
      const frame = parseFrame(this.bytes, offset - this.start, this.length);
      if (frame.kind !== "short" || offset + frame.bytes > this.size) return frame;
      await this.load(offset, frame.bytes);
    }
  }
}

/** Returns the position after the last byte that is not zero, or `start` if there is none after it. */
export async function endOfContent(file: Reads, start: number, size: number): Promise<number> {
  const buffer = Buffer.allocUnsafeSlow(Math.min(1 << 20, Math.max(size - start, 0)));
  const zeros = Buffer.alloc(buffer.length);
  let end = start;
  for (let at = start; at < size; at += buffer.length) {
    const length = await readOnce(file, buffer.subarray(0, Math.min(buffer.length, size - at)), at);
    if (length === 0) break;
    if (buffer.compare(zeros, 0, length, 0, length) === 0) continue;
    let last = length - 1;
    while (buffer[last] === 0) last--;
    end = at + last + 1;
  }
  return end;
}
