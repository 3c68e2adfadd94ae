/**
 * The log that a member writes.
 *
 * Only one write and one sync are in flight at a time. Batches that arrive meanwhile are written together afterwards
 * (group commit without a timer). A write goes to a single segment, after all existing data. Nothing is overwritten.
 *
 * A segment belongs to the log when its name is on disk. It gets its name after its head was synced: a crc record, the
 * metadata, the current hard state, and a settled mark (wal-tail.ts). All earlier segments are synced by then. So a
 * crash can only tear the end of the last segment.
 */
import { posix } from "node:path";
import { encode } from "../../proto/codec.ts";
import { Metadata } from "../../proto/generated/etcdserverpb.ts";
import * as walpb from "../../proto/generated/walpb.ts";
import { assert } from "../../raft/assert.ts";
import type { HardState } from "../../raft/types.ts";
import { type Disk, type DiskFile, type WriteRepeater, writeOnce } from "../disk/disk.ts";
import type { LogPoint, Wal, WalBatch, WalEntries, WalMetadata, WalOptions, WalReplay } from "./wal.ts";
import { Backlog } from "./wal-backlog.ts";
import { batchBound, checkBatch, needsSync, writeBatch } from "./wal-batch.ts";
import { WalIndex } from "./wal-index.ts";
import { matchWithStore, replaySegments } from "./wal-look.ts";
import { WalReader } from "./wal-reader.ts";
import { CRC_FRAME_BYTES, RecordWriter } from "./wal-record.ts";
import { firstBytes, type LogContent, Replay, type SegmentEnd } from "./wal-replay.ts";
import {
  fittingBytes,
  PREPARED_NAME,
  type PreparedSegment,
  prepareSegment,
  type SegmentName,
  segmentPath,
  segmentsAmong,
} from "./wal-segment.ts";

/** Size of the batches that are written together. A single batch may be larger. */
const MAX_WRITE_BYTES = 4 << 20;
const ZEROS = Buffer.alloc(64 * 1024);
/** If preparing the next segment fails, it is retried after this fraction of a segment was written. */
const RETRY_PARTS = 16;

/**
 * The `first` batch is durable together with the log: after a crash, either the whole batch exists or no log does. If the
 * batch has a snapshot, the log starts after it.
 */
export async function createWal(
  disk: Disk,
  directory: string,
  metadata: WalMetadata,
  first: WalBatch,
  options: WalOptions,
): Promise<Wal> {
  assert(segmentsAmong(directory, await disk.list(directory)).length === 0, `there is a WAL in ${directory}`);
  const index = new WalIndex(first.snapshot?.index ?? 0, first.snapshot?.term ?? 0);
  const { hardState } = checkBatch(first, NO_HARD_STATE, 1, 0);
  const path = segmentPath(directory, 0, 0);
  const metadataBytes = encode(Metadata, metadata);

  const writer = new RecordWriter(0);
  writer.seed();
  writer.metadata(metadataBytes);
  writer.snapshot(encode(walpb.Snapshot, walpb.Snapshot.create()));
  writeBatch(writer, first, index, 0, 0);
  writer.seed();

  await disk.makeDirectory(directory);
  const { file, bytes } = await prepareSegment(disk, directory, options.segmentBytes);
  try {
    await file.write(writer.bytes, 0);
    await file.sync();
    await disk.rename(posix.join(directory, PREPARED_NAME), path);
    await disk.syncDirectory(directory);
  } catch (error) {
    await Promise.allSettled([file.close()]);
    throw error;
  }

  const segments = [{ sequence: 0, index: 0, path }];
  const end = { file, bytes, offset: writer.length, headEnd: writer.length, crc: writer.crc, startSegment: 0 };
  return new Log(disk, directory, options, { metadata, metadataBytes, hardState, index, segments, ...end });
}

/**
 * Returns undefined if there is no log in the directory. `keepAfter` is the last entry that the state store has applied,
 * or {0,0}. Later entries are in the result. Throws WalDamagedError if the log is damaged, ends before this entry,
 * starts after it, or has another entry at its index.
 */
export async function openWal(
  disk: Disk,
  directory: string,
  keepAfter: LogPoint,
  options: WalOptions,
): Promise<WalReplay | undefined> {
  const names = await disk.list(directory);
  const segments = segmentsAmong(directory, names);
  if (segments.length === 0) return undefined;

  const replay = new Replay(keepAfter.index, firstBytes(options.loadedBytes));
  const { file, size, end } = await replaySegments(disk, segments, replay, options);
  try {
    const content = replay.checkedContent();
    const replayed = matchWithStore(directory, content, keepAfter, end.tornBytes);
    const bytes = Math.max(
      Math.min(size, options.segmentBytes),
      await fittingBytes(disk, directory, options.segmentBytes),
    );
    const offset = await mendEnd(disk, directory, names, file, size, end, { ...options, segmentBytes: bytes });
    const state = {
      ...content,
      segments,
      file,
      bytes,
      offset,
      headEnd: 0,
      crc: end.crc,
      startSegment: end.startSegment,
    };
    const backlog = await Backlog.open(disk, segments, content, end);
    return { ...replayed, entries: backlog.entries, wal: new Log(disk, directory, options, { ...state, backlog }) };
  } catch (error) {
    await Promise.allSettled([file.close()]);
    throw error;
  }
}

/** Makes the end of a log that was read without an error ready for new records. Returns the offset of the next record. */
async function mendEnd(
  disk: Disk,
  directory: string,
  names: readonly string[],
  file: DiskFile,
  size: number,
  end: SegmentEnd,
  options: WalOptions,
): Promise<number> {
  await repair(file, size, end, options.segmentBytes);
  if (names.includes(PREPARED_NAME)) await disk.remove(posix.join(directory, PREPARED_NAME));
  // The process that created these names may have been killed before it synced them.
  await disk.syncDirectory(directory);
  await disk.syncDirectory(posix.dirname(directory));
  let offset = end.offset;
  if (!end.marked) {
    // The mark may only be written now, because it says that everything before it is on disk.
    const writer = new RecordWriter(end.crc);
    writer.seed();
    await file.write(writer.bytes, offset);
    await file.sync();
    offset += writer.length;
  }
  return offset;
}

/** Overwrites a torn write with zeros and syncs them, before anything is written there. */
async function repair(file: DiskFile, size: number, end: SegmentEnd, segmentBytes: number): Promise<void> {
  for (const mend of end.mends) await file.write(mend.bytes, mend.offset);
  const tornEnd = end.offset + end.tornBytes;
  for (let at = end.offset; at < tornEnd; at += ZEROS.length) {
    await file.write(ZEROS.subarray(0, Math.min(ZEROS.length, tornEnd - at)), at);
  }
  // The process that wrote the records may have been killed before its sync.
  await file.sync();
  if (size < segmentBytes) await file.allocate(segmentBytes);
}

interface Tail {
  readonly segment: SegmentName;
  readonly file: DiskFile;
  /** The allocated size. */
  readonly bytes: number;
  /** The position of the next record. */
  offset: number;
  /** The end of the head. A segment without other records is not followed by a new one. */
  readonly headEnd: number;
  /** Whether everything before `offset` is on disk. */
  synced: boolean;
  /** Whether the last record is a settled mark. */
  marked: boolean;
}

/** A log whose last segment is synced, and ends with a settled mark. */
interface LogState
  extends Pick<Tail, "file" | "bytes" | "offset" | "headEnd">,
    Pick<LogContent, "metadata" | "metadataBytes" | "hardState" | "index"> {
  readonly segments: readonly SegmentName[];
  readonly startSegment: number;
  readonly crc: number;
  readonly backlog?: Backlog;
}

interface Waiting {
  readonly batch: WalBatch;
  readonly bytes: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

class Log implements Wal {
  readonly metadata: WalMetadata;
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #options: WalOptions;
  readonly #repeatWrite: WriteRepeater;
  readonly #metadataBytes: Buffer;
  readonly #index: WalIndex;
  readonly #reader: WalReader;
  readonly #backlog: Backlog | undefined;
  readonly #writer: RecordWriter;
  readonly #segments: SegmentName[];
  /** The segment with the newest snapshot after which the log restarts. Earlier segments are no longer needed. */
  #startSegment: number;
  #hardState: HardState;
  #tail: Tail;
  /** The next segment. Undefined if there is none, or if it could not be created. */
  #prepared: Promise<PreparedSegment> | undefined;
  /** The next segment is prepared when the current one reaches this size. */
  #prepareFrom: number;
  #queue: Waiting[] = [];
  /** The first index, last index and hard state after all waiting batches. */
  #first: number;
  #appended: number;
  #promised: HardState;
  #durable: number;
  #draining: Promise<void> | undefined;
  #failure: { readonly error: unknown } | undefined;
  #closed = false;

  constructor(disk: Disk, directory: string, options: WalOptions, state: LogState) {
    const { segments, file, bytes, offset, headEnd } = state;
    this.metadata = state.metadata;
    this.#disk = disk;
    this.#directory = directory;
    this.#options = options;
    this.#repeatWrite = options.repeatWrite ?? writeOnce;
    this.#metadataBytes = state.metadataBytes;
    this.#hardState = state.hardState;
    this.#index = state.index;
    this.#tail = { segment: segments.at(-1) as SegmentName, file, bytes, offset, headEnd, synced: true, marked: true };
    this.#segments = [...segments];
    this.#startSegment = state.startSegment;
    this.#backlog = state.backlog;
    this.#writer = new RecordWriter(state.crc);
    this.#reader = new WalReader(disk, state.index, (sequence) => this.#segments.find((s) => s.sequence === sequence));
    this.#prepareFrom = bytes / 2;
    this.#first = state.index.first;
    this.#appended = state.index.last;
    this.#promised = state.hardState;
    this.#durable = state.index.last;
  }

  get firstIndex(): number {
    return this.#index.firstReadable;
  }

  get lastIndex(): number {
    return this.#durable;
  }

  get segmentCount(): number {
    return this.#segments.length;
  }

  get written(): Wal["written"] {
    return { paths: this.#segments.map(({ path }) => path), end: this.#tail.offset };
  }

  append(batch: WalBatch): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) throw this.#failure.error;
      assert(!this.#closed, "append to a closed log");
      const checked = checkBatch(batch, this.#promised, this.#first, this.#appended);
      this.#promised = checked.hardState;
      this.#appended = checked.last;
      if (batch.snapshot !== undefined) this.#first = batch.snapshot.index + 1;
      this.#queue.push({ batch, bytes: batchBound(batch), resolve, reject });
      this.#draining ??= this.#drain();
    });
  }

  async reserveSegment(): Promise<void> {
    await this.#prepare();
  }

  async read(from: number, through: number, maxBytes: number): Promise<WalEntries | undefined> {
    if (from < this.firstIndex) return undefined;
    assert(from <= through && through <= this.#durable, `read ${from}..${through} of a log to ${this.#durable}`);
    return await this.#reader.read(from, through, maxBytes);
  }

  async cut(through: number, keepSegments: number): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure.error;
    const count = this.#removable(through, keepSegments);
    if (count === 0) return;
    const removed = this.#segments.slice(0, count);
    const kept = this.#segments[count] as SegmentName;
    await this.#reader.between(async () => {
      // A snapshot may have replaced all entries since the check.
      const first = this.#index.firstIn(kept.sequence);
      if (first !== undefined && first > this.#index.first) this.#index.cut(first);
      this.#segments.splice(0, count);
      for (const { sequence } of removed) {
        await this.#reader.forget(sequence);
        await this.#backlog?.forget(sequence);
      }
    });
    this.#first = Math.max(this.#first, this.#index.first);
    // Sync each removal before the next one. A log with a missing segment in between would be refused.
    for (const { path } of removed) {
      await this.#disk.remove(path);
      await this.#disk.syncDirectory(this.#directory);
    }
  }

  /** Returns how many of the oldest segments have no entries after `through`. */
  #removable(through: number, keepSegments: number): number {
    let count = 0;
    for (const { sequence } of this.#segments.slice(1)) {
      if (this.#segments.length - count <= Math.max(keepSegments, 1)) break;
      // At least one entry or snapshot must remain. Otherwise the start of the log would be unknown.
      const first = this.#index.firstIn(sequence);
      const isBehindStart = sequence <= this.#startSegment;
      if (!isBehindStart && (first === undefined || first > through + 1 || first > this.#durable)) break;
      count++;
    }
    return count;
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    await this.#draining;
    const results = await Promise.allSettled([
      this.#reader.close(),
      this.#backlog?.close(),
      this.#tail.file.close(),
      this.#dropPrepared(),
    ]);
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }

  /** Never rejects. An error is passed to all callers that wait, and to all later ones. */
  async #drain(): Promise<void> {
    while (this.#queue.length > 0) {
      const group = this.#takeGroup();
      try {
        await this.#commit(group);
        for (const { resolve } of group) resolve();
      } catch (error) {
        // After a failed write or sync, the content of the disk is unknown. This process must not write again.
        this.#failure = { error };
        for (const { reject } of [...group, ...this.#queue]) reject(error);
        this.#queue = [];
      }
    }
    this.#draining = undefined;
  }

  #takeGroup(): Waiting[] {
    let bytes = 0;
    let count = 0;
    for (const waiting of this.#queue) {
      bytes += waiting.bytes;
      if (count > 0 && bytes > MAX_WRITE_BYTES) break;
      count++;
    }
    const group = this.#queue;
    this.#queue = group.splice(count);
    return group;
  }

  /** Writes the batches with one write, and syncs them if one of them needs it. */
  async #commit(group: readonly Waiting[]): Promise<void> {
    let maxBytes = 0;
    let mustSync = false;
    for (const { batch, bytes } of group) {
      maxBytes += bytes;
      mustSync ||= needsSync(batch);
    }
    if (group[0]?.batch.startsSegment || this.#needsNewSegment(maxBytes)) await this.#roll();

    const tail = this.#tail;
    let startSegment = this.#startSegment;
    this.#writer.start();
    if (tail.synced && !tail.marked && maxBytes > 0) this.#writer.seed();
    for (const { batch } of group) {
      if (batch.snapshot !== undefined) {
        await this.#restartAfter(batch.snapshot);
        startSegment = tail.segment.sequence;
      }
      this.#encode(batch);
    }

    if (this.#writer.length > 0) await this.#write(mustSync);
    if (mustSync && !tail.synced) await this.#sync();
    this.#durable = this.#index.last;
    this.#startSegment = startSegment;
    if (tail.offset > this.#prepareFrom) this.#prepare();
  }

  /** Whether records of this size, and a settled mark, do not fit into a segment that already has other records. */
  #needsNewSegment(bytes: number): boolean {
    const { offset, headEnd } = this.#tail;
    return offset + CRC_FRAME_BYTES + bytes > this.#tail.bytes && offset > headEnd;
  }

  async #restartAfter({ index, term }: LogPoint): Promise<void> {
    await this.#reader.between(() => this.#index.restart(index, term));
    this.#durable = index;
  }

  /** Adds the records to the writer. Entries that they replace can no longer be read. */
  #encode(batch: WalBatch): void {
    const first = batch.entries[0];
    if (first !== undefined) this.#durable = Math.min(this.#durable, first.index - 1);
    writeBatch(this.#writer, batch, this.#index, this.#tail.segment.sequence, this.#tail.offset);
    this.#hardState = batch.hardState ?? this.#hardState;
  }

  /** Writes the records of the writer. If possible, the same system call syncs them. */
  async #write(mustSync: boolean): Promise<void> {
    const writer = this.#writer;
    const { file, offset, synced } = this.#tail;
    // A batch that is larger than a segment makes the file longer.
    const inOneGo = mustSync && synced && offset + writer.length <= this.#tail.bytes;
    if (inOneGo) {
      const onSynced = this.#options.onSync?.();
      await file.writeSynced(writer.bytes, offset);
      onSynced?.();
    } else {
      await this.#repeatWrite(() => file.write(writer.bytes, offset));
    }
    this.#options.onWrite?.(writer.length);
    this.#tail.offset = offset + writer.length;
    this.#tail.synced = inOneGo;
    this.#tail.marked = false;
  }

  async #sync(): Promise<void> {
    const onSynced = this.#options.onSync?.();
    await this.#tail.file.sync();
    onSynced?.();
    this.#tail.synced = true;
  }

  /** Continues in a new segment. */
  async #roll(): Promise<void> {
    if (!this.#tail.synced) await this.#sync();
    // An early attempt may have failed because the disk was full for a moment.
    const early = await this.#prepared?.catch(() => undefined);
    const { file, bytes } = early ?? (await this.#repeatWrite(() => this.#prepare()));
    const writer = this.#writer;
    writer.start();
    writer.seed();
    writer.metadata(this.#metadataBytes);
    if (this.#hardState.term > 0) writer.hardState(this.#hardState);
    writer.seed();
    await file.write(writer.bytes, 0);
    await file.sync();
    const sequence = this.#tail.segment.sequence + 1;
    const index = this.#index.last + 1;
    const path = segmentPath(this.#directory, sequence, index);
    await this.#disk.rename(posix.join(this.#directory, PREPARED_NAME), path);
    await this.#disk.syncDirectory(this.#directory);
    this.#prepared = undefined;
    this.#prepareFrom = bytes / 2;
    const full = this.#tail.file;
    const segment = { sequence, index, path };
    this.#segments.push(segment);
    this.#tail = { segment, file, bytes, offset: writer.length, headEnd: writer.length, synced: true, marked: true };
    await full.close();
  }

  /** Creates the next segment early, so that no append has to wait until it is filled with zeros. */
  #prepare(): Promise<PreparedSegment> {
    if (this.#prepared !== undefined) return this.#prepared;
    const preparing = prepareSegment(this.#disk, this.#directory, this.#options.segmentBytes);
    this.#prepared = preparing;
    preparing.catch(() => {
      // This error needs no report. The current segment still has space. If the segment cannot be created when it is
      // needed, the append waits or fails.
      this.#prepared = undefined;
      this.#prepareFrom = this.#tail.offset + this.#tail.bytes / RETRY_PARTS;
    });
    return preparing;
  }

  async #dropPrepared(): Promise<void> {
    const prepared = await this.#prepared?.catch(() => undefined);
    if (prepared === undefined) return;
    await prepared.file.close();
    if (this.#failure === undefined) await this.#disk.remove(posix.join(this.#directory, PREPARED_NAME));
  }
}

const NO_HARD_STATE: HardState = { term: 0, vote: 0n, commit: 0 };
