/**
 * Reads a log. Every record of every segment is checked, in bounded memory. wal-tail.ts describes the possible ends of
 * the last segment, and how to distinguish a torn write from damage.
 *
 * - Each file begins with a crc record that continues the checksum of the previous file, and with the metadata, which
 *   is the same in all files.
 * - The index of an entry follows the previous one. Otherwise the entry replaces an existing one and all after it,
 *   which must not be committed. Its term is not below that of the entry before it.
 * - The term and the commit index of the hard state never decrease.
 *
 * These checks also detect a record whose type was changed.
 */
import { DecodeError, decode } from "../../proto/codec.ts";
import { Metadata } from "../../proto/generated/etcdserverpb.ts";
import * as raftpb from "../../proto/generated/raftpb.ts";
import * as walpb from "../../proto/generated/walpb.ts";
import { must } from "../../raft/assert.ts";
import { ENTRY_CONF_CHANGE, type Entry, type EntryType, entryBytes, type HardState } from "../../raft/types.ts";
import type { LogPoint, WalMetadata } from "./wal.ts";
import { type Place, WalIndex } from "./wal-index.ts";
import { CRC, ENTRY, type Frame, HARD_STATE, METADATA, parseFrame, type RecordFrame, SNAPSHOT } from "./wal-record.ts";
import { entryFault, hardStateFault, placeFault } from "./wal-rules.ts";
import { damaged, endOfContent, type Reads, type SegmentName, Window } from "./wal-segment.ts";
import { checksum, expectedAt, judgeTail, mendRecord, SECTOR_BYTES, type Tail } from "./wal-tail.ts";

const CHUNK_BYTES = 1 << 20;
/** The default of `WalOptions.loadedBytes`. */
const LOADED_BYTES = 1 << 20;

export interface LogContent {
  readonly metadata: WalMetadata;
  readonly metadataBytes: Buffer;
  readonly hardState: HardState;
  readonly start: LogPoint;
  readonly index: WalIndex;
  /** The term is unknown if the log was cut here. */
  readonly before: { readonly index: number; readonly term: number | undefined };
  /** The entries after `before` that the replay has kept. */
  readonly entries: readonly Entry[];
  readonly snapshots: readonly LogPoint[];
}

export interface SegmentEnd {
  /** The segment in which the log restarted after the newest snapshot of another member. */
  readonly startSegment: number;
  /** The position of the next record, and the rolling checksum before it. */
  readonly offset: number;
  readonly crc: number;
  /** Whether the last record is a settled mark. */
  readonly marked: boolean;
  /** The size of a torn write at `offset`. */
  readonly tornBytes: number;
  /** Bytes that a torn write lost and that follow from the rest of it. They must be written again. */
  readonly mends: readonly { readonly offset: number; readonly bytes: Buffer }[];
}

export type EntryFilter = (entry: raftpb.Entry) => boolean;

/** Returns a filter that accepts entries until they take `maxBytes` of memory, and then only membership changes. */
export function firstBytes(maxBytes = LOADED_BYTES): EntryFilter {
  let bytes = 0;
  return (entry) => {
    bytes += entryBytes(entry);
    return bytes <= maxBytes || entry.type === ENTRY_CONF_CHANGE;
  };
}

/** Collects the content of all segments of a log. */
export class Replay {
  readonly #keepAfter: number;
  readonly #isKept: EntryFilter;
  #metadataBytes: Buffer | undefined;
  #metadata: WalMetadata = { nodeID: 0n, clusterID: 0n };
  #hardState: HardState = { term: 0, vote: 0n, commit: 0 };
  #start: LogPoint = { index: 0, term: 0 };
  #startSegment = 0;
  #index: WalIndex | undefined;
  #entries: Entry[] = [];
  readonly #snapshots: LogPoint[] = [];
  /** The rolling checksum. Undefined until the first file provides its start. */
  #crc: number | undefined;

  /** Entries after `keepAfter` are kept in memory if `isKept` returns true. */
  constructor(keepAfter: number, isKept: EntryFilter = () => true) {
    this.#keepAfter = keepAfter;
    this.#isKept = isKept;
  }

  /** The newest snapshot of another member. */
  get start(): LogPoint {
    return this.#start;
  }

  /** For a log that was read without an error. */
  checkedContent(): LogContent {
    return must(this.content(), "a replayed log without metadata");
  }

  /** Undefined if not even the metadata was read. */
  content(): LogContent | undefined {
    if (this.#metadataBytes === undefined) return undefined;
    const index = this.#index ?? new WalIndex(0, 0);
    const beforeIndex = Math.max(Math.min(this.#keepAfter, index.last), index.first - 1);
    const lastTerm = index.termAt(index.last) ?? 0;
    // A torn write may have stored entries of a term without the hard state after them. The member has not voted in
    // that term and has not acknowledged the entries, because both would have waited for the sync.
    const hardState =
      lastTerm > this.#hardState.term ? { term: lastTerm, vote: 0n, commit: this.#hardState.commit } : this.#hardState;
    return {
      metadata: this.#metadata,
      metadataBytes: this.#metadataBytes,
      hardState,
      start: this.#start,
      index,
      before: { index: beforeIndex, term: index.termAt(beforeIndex) },
      entries: this.#entries,
      snapshots: this.#snapshots,
    };
  }

  /** Reads a segment to its end. Throws WalDamagedError. */
  async segment(name: SegmentName, file: Reads, size: number, isLast: boolean): Promise<SegmentEnd> {
    const window = new Window(file, size, { chunkBytes: CHUNK_BYTES, keep: false });
    const mends: { readonly offset: number; readonly bytes: Buffer }[] = [];
    let offset = 0;
    let record = 0;
    let lastType = 0;
    let marked = false;
    for (;;) {
      let bytes = window.bytes;
      const at = offset - window.start;
      let frame = parseFrame(bytes, at, window.length);
      if (frame.kind === "short" && offset + frame.bytes <= size) {
        await window.load(offset, frame.bytes);
        continue;
      }
      if (frame.kind === "record" && record === 0 && frame.type === CRC) this.#crc ??= frame.crc;
      const crc = this.#crc ?? 0;
      if (frame.kind !== "record" || checksum(bytes, frame, crc) !== frame.crc) {
        const contentEnd = await endOfContent(file, offset, size);
        const clean = contentEnd === offset && record >= 2;
        if (clean) return this.#end(offset, crc, lastType === CRC && record > 2, 0, mends);
        if (!isLast || record < 2) throw damaged(name.path, offset, record, describe(bytes, frame, crc));
        const tail = await loadTail(file, offset, contentEnd, size, crc, marked);
        const mended = mendRecord(tail);
        if (mended === undefined) {
          const reason = judgeTail(tail);
          if (reason !== undefined) throw damaged(name.path, offset, record, reason);
          return this.#end(offset, crc, lastType === CRC && record > 2, contentEnd - offset, mends);
        }
        const { start, end } = mended.replaced;
        mends.push({ offset: offset + start, bytes: mended.bytes.subarray(start, end) });
        bytes = mended.bytes;
        frame = parseFrame(bytes, 0, bytes.length);
        if (frame.kind !== "record") throw damaged(name.path, offset, record, describe(bytes, frame, crc));
      }
      const data = bytes.subarray(frame.dataStart, frame.dataEnd);
      const wrong = this.#accept(name, offset, record, frame, data);
      if (wrong !== undefined) throw damaged(name.path, offset, record, wrong);
      this.#crc = frame.crc;
      marked ||= frame.type === CRC && record > 0;
      lastType = frame.type;
      offset += frame.end - (bytes === window.bytes ? at : 0);
      record++;
    }
  }

  #end(offset: number, crc: number, marked: boolean, tornBytes: number, mends: SegmentEnd["mends"]): SegmentEnd {
    return { startSegment: this.#startSegment, offset, crc, marked, tornBytes, mends };
  }

  /** Processes a record whose checksum is correct. Returns what is wrong, or undefined. */
  #accept(name: SegmentName, offset: number, record: number, frame: RecordFrame, data: Buffer): string | undefined {
    if (record === 0 && (frame.type !== CRC || (name.sequence === 0 && frame.crc !== 0))) {
      return name.sequence === 0 ? "expected a crc record of 0" : "expected a crc record";
    }
    if (record === 1 && frame.type !== METADATA) return "expected the metadata";
    try {
      switch (frame.type) {
        case CRC:
          return undefined;
        case METADATA:
          return this.#acceptMetadata(data);
        case ENTRY:
          return this.#acceptEntry(decode(raftpb.Entry, data), { segment: name.sequence, offset, crc: this.#crc ?? 0 });
        case HARD_STATE:
          return this.#acceptHardState(decode(raftpb.HardState, data), data.length);
        case SNAPSHOT:
          return this.#acceptSnapshot(decode(walpb.Snapshot, data), name.sequence);
        default:
          return `a record of type ${frame.type}`;
      }
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      throw damaged(name.path, offset, record, `the record of type ${frame.type} cannot be decoded`, error);
    }
  }

  #acceptMetadata(data: Buffer): string | undefined {
    if (this.#metadataBytes === undefined) {
      this.#metadata = decode(Metadata, data);
      this.#metadataBytes = Buffer.from(data);
      return undefined;
    }
    return data.equals(this.#metadataBytes) ? undefined : "the metadata is not that of the record before";
  }

  #acceptEntry(entry: raftpb.Entry, place: Place): string | undefined {
    const wrong = entryFault(entry);
    if (wrong !== undefined) return wrong;
    const { term, index } = entry;
    // If the first segments were deleted, the first entry determines the start of the log. So does an entry that
    // replaces it with a lower index, as long as nothing from that index on was committed.
    this.#index ??= place.segment === 0 ? new WalIndex(0, 0) : new WalIndex(index - 1, undefined);
    if (this.#isBeginningUnknown(index)) {
      this.#index = new WalIndex(index - 1, undefined);
      this.#entries = [];
    }
    const log = this.#index;
    // A start segment (wal-start-segment.ts) repeats entries, which may be committed.
    const isRepeated = index >= log.first && log.termAt(index) === term;
    const misplaced = isRepeated ? undefined : placeFault(index, log.first, log.last, this.#hardState.commit);
    if (misplaced !== undefined) return misplaced;
    const termBefore = log.termAt(index - 1);
    if (termBefore !== undefined && term < termBefore)
      return `entry ${index} of term ${term} follows term ${termBefore}`;
    log.append(index, term, place);
    // Keep the entries before this one. The others are replaced.
    while ((this.#entries.at(-1)?.index ?? -1) >= index) this.#entries.pop();
    if (index > this.#keepAfter && this.#isKept(entry)) {
      this.#entries.push({ type: entry.type as EntryType, term, index, data: Buffer.from(entry.data) });
    }
    return undefined;
  }

  #isBeginningUnknown(index: number): boolean {
    const log = this.#index;
    return log !== undefined && log.firstReadable > log.first && index < log.first && index > this.#hardState.commit;
  }

  #acceptHardState(state: raftpb.HardState, bytes: number): string | undefined {
    if (bytes > raftpb.sizeHardState(state)) return "a hard state with more than its fields";
    const wrong = hardStateFault(this.#hardState, state, this.#index?.last);
    if (wrong !== undefined) return wrong;
    this.#hardState = { term: state.term, vote: state.vote, commit: state.commit };
    return undefined;
  }

  /**
   * The log restarts after a snapshot that another member sent, because this member never had the entries before it. etcd
   * also writes a record for each snapshot that it takes of its own state. Such a snapshot is of committed entries, and
   * the log does not restart.
   *
   * The exception is a snapshot of the bootstrap entries, which have term 1. `etcdutl snapshot restore` writes it, and its
   * state has data that the entries before it do not explain. The log restarts there, so that it is never applied to an
   * empty store.
   */
  #acceptSnapshot(snapshot: walpb.Snapshot, segment: number): string | undefined {
    const { index, term } = snapshot;
    this.#snapshots.push({ index, term });
    if (term === 1 && index === this.#index?.last && index <= this.#hardState.commit && this.#index.first === 1) {
      this.#index = new WalIndex(index, term);
      this.#entries = [];
    }
    if (index > 0 && index <= this.#hardState.commit) return undefined;
    if (index < this.#start.index) return `a snapshot at ${index} after one at ${this.#start.index}`;
    this.#start = { index, term };
    const log = this.#index;
    const known = log?.termAt(index);
    if (log === undefined || index > log.last || (known !== undefined && known !== term)) {
      this.#startSegment = segment;
      this.#index = new WalIndex(index, term);
      this.#entries = [];
    }
    return undefined;
  }
}

export async function loadTail(
  file: Reads,
  offset: number,
  contentEnd: number,
  size: number,
  crc: number,
  marked: boolean,
): Promise<Tail> {
  let length = Math.min(contentEnd + SECTOR_BYTES, size) - offset;
  for (;;) {
    const bytes = Buffer.alloc(length);
    await file.read(bytes, offset);
    const frame = parseFrame(bytes, 0, length);
    // Zeros at the end of the first unreadable record belong to it.
    if (frame.kind === "short" && offset + length < size && frame.bytes > length) {
      length = Math.min(frame.bytes, size - offset);
      continue;
    }
    return { bytes, offset, contentEnd: contentEnd - offset, fileEnd: size - offset, crc, marked };
  }
}

export function describe(bytes: Buffer, frame: Frame, crc: number): string {
  switch (frame.kind) {
    case "end":
      return "the record's length is zero";
    case "short":
      return "the file ends within the record";
    case "malformed":
      return expectedAt(bytes, frame);
    case "record":
      return `its checksum is ${frame.crc.toString(16)}, its content gives ${checksum(bytes, frame, crc).toString(16)}`;
  }
}
