/**
 * Repairs the log of a stopped member. It keeps its ids, term, vote and last entry, or nothing is changed.
 *
 * 1. wal-scan.ts finds the intact records, wal-survey.ts what they show, and wal-plan.ts replacements for the lost ones.
 * 2. Each damaged segment is written to a new file. If records are lost, so are all later segments, because their checksums change.
 * 3. The new log is read as at a start.
 * 4. The file `repairing` is created. This is the decision: no member starts with this log until a repair has done step 5.
 * 5. The former files move aside, the new ones get their names, and `repairing` is removed.
 */
import { posix } from "node:path";
import { decode, encode } from "../../proto/codec.ts";
import { Metadata } from "../../proto/generated/etcdserverpb.ts";
import * as raftpb from "../../proto/generated/raftpb.ts";
import * as walpb from "../../proto/generated/walpb.ts";
import type { Disk, DiskFile } from "../disk/disk.ts";
import { type LogPoint, WalDamagedError, type WalMetadata } from "./wal.ts";
import type { WalIndex } from "./wal-index.ts";
import { mismatchOf, replaySegments } from "./wal-look.ts";
import { type Patch, planPatches } from "./wal-plan.ts";
import { CRC, CRC_FRAME_BYTES, HARD_STATE, METADATA, RecordWriter } from "./wal-record.ts";
import { Replay } from "./wal-replay.ts";
import { repairedAmong } from "./wal-salvage.ts";
import { type FoundRecord, Scan } from "./wal-scan.ts";
import { REPAIRED_SUFFIX, REPAIRING_NAME, type SegmentName, segmentsIn, WHAT_TO_DO } from "./wal-segment.ts";
import { digestAfter, type FetchEntries, Refusal, type Survey, surveyLog } from "./wal-survey.ts";

const WRITE_BYTES = 1 << 20;

export interface WalRepairOptions {
  /** The last entry of the state store. The log restarts after a lost entry up to this one if no peer has it. */
  readonly applied: LogPoint | undefined;
  readonly fetch: FetchEntries;
  /** Returns an existing directory on the disk of the log, for the former files. */
  readonly aside: () => Promise<string>;
  /** Used only if no segment has the ids any more. */
  readonly metadata?: WalMetadata | undefined;
}

/** `lacks`: a repair may succeed when more peers answer. `hopeless`: no peer can tell what the log had. */
export type WalRepair =
  | { readonly kind: "intact" }
  | { readonly kind: "repaired" | "lacks" | "hopeless"; readonly text: string };

/** The caller must hold the lock of the log. Rejects if `fetch` or a write fails, and can then be called again. */
export async function repairWal(disk: Disk, directory: string, options: WalRepairOptions): Promise<WalRepair> {
  let asidePath: Promise<string> | undefined;
  const aside = (): Promise<string> => (asidePath ??= options.aside());
  const wasInterrupted = (await disk.list(directory)).includes(REPAIRING_NAME);
  if (wasInterrupted) await swap(disk, directory, await aside());
  await removeRepaired(disk, directory);
  let text: string | undefined;
  try {
    text = await prepare(disk, directory, options);
    if (text === undefined) {
      return wasInterrupted ? { kind: "repaired", text: "finished an interrupted repair" } : { kind: "intact" };
    }
    await aside();
    await disk.syncDirectory(directory);
    await (await disk.create(posix.join(directory, REPAIRING_NAME))).close();
  } catch (error) {
    await removeRepaired(disk, directory);
    if (error instanceof Refusal) return { kind: error.kind, text: error.message };
    if (error instanceof WalDamagedError)
      return { kind: "hopeless", text: error.message.replace(`. ${WHAT_TO_DO}`, "") };
    throw error;
  }
  await swap(disk, directory, await aside());
  return { kind: "repaired", text };
}

/** Steps 1 to 3. Returns what was repaired, or undefined if the log is intact. */
async function prepare(disk: Disk, directory: string, options: WalRepairOptions): Promise<string | undefined> {
  const { applied, fetch } = options;
  const segments = await segmentsIn(disk, directory);
  if (segments[0] === undefined) throw new Refusal("hopeless", `there is no log in ${directory}`);
  const scan = new Scan(disk, segments);
  let survey = await surveyLog(scan, fetch);
  if (applied !== undefined && (survey.stretches.at(-1)?.log?.last ?? 0) < applied.index) {
    // An applied entry was synced, even if its remains look like a torn write.
    scan.mayBeTorn = false;
    survey = await surveyLog(scan, fetch);
  }
  if (scan.damaged.size === 0) {
    await check(disk, segments, applied);
    return undefined;
  }
  const metadata = survey.metadata ?? (options.metadata && encode(Metadata, options.metadata));
  if (metadata === undefined) throw new Refusal("hopeless", `no file in ${directory} has the ids of the member`);
  if (survey.voteLostAt !== undefined) {
    throw new Refusal("hopeless", `the last term and vote may have been at ${survey.voteLostAt}`);
  }
  const patches = await planPatches(survey.stretches, segments[0].index, applied, fetch);
  const index = await check(disk, await new Rewrite(disk, { scan, survey, patches, metadata }).run(), applied);
  const end = survey.stretches.at(-1)?.log;
  if (end !== undefined && (index.last !== end.last || index.termAt(end.last) !== end.termAt(end.last))) {
    throw new Refusal("hopeless", `the intact records in ${directory} do not lead to the last entry, ${end.last}`);
  }
  const copied = [...patches.values()].reduce((sum, { entries }) => sum + entries.length, survey.copies.size);
  return `repaired ${[...scan.damaged].join(", ")}; entries from other members: ${copied}; the log begins at entry ${index.first}`;
}

/** The results of step 1. */
interface Findings {
  readonly scan: Scan;
  readonly survey: Survey;
  readonly patches: ReadonlyMap<number, Patch>;
  readonly metadata: Uint8Array;
}

/** Step 2. */
class Rewrite {
  readonly #disk: Disk;
  readonly #findings: Findings;
  /** Undefined in a segment that stays as it is. */
  #output: Output | undefined;
  #crc: number;
  #commit = 0;
  /** `Patch.keepFrom` for the current stretch. */
  #keepFrom = 0;

  constructor(disk: Disk, findings: Findings) {
    this.#disk = disk;
    this.#findings = findings;
    this.#crc = findings.survey.seed;
  }

  /** Returns the files of the new log. */
  async run(): Promise<SegmentName[]> {
    const { scan, survey, patches } = this.#findings;
    const segments: SegmentName[] = [];
    const starts = new Set(survey.stretches.map(({ step }) => step));
    let digest = 0;
    let step = 0;
    try {
      for await (const found of scan.read()) {
        digest = digestAfter(digest, found);
        const patch = patches.get(++step);
        if (starts.has(step)) this.#keepFrom = patch?.keepFrom ?? 0;
        if (found.kind === "segment") {
          segments.push(await this.#beginSegment(found.segment, found.size));
          continue;
        }
        if (patch !== undefined) await this.#output?.patch(patch);
        if (found.kind === "gap") continue;
        this.#copyRecord(found, step);
        await this.#output?.flush(WRITE_BYTES);
      }
      await this.#output?.finish();
    } catch (error) {
      await Promise.allSettled([this.#output?.file.close()]);
      throw error;
    }
    if (digest !== survey.digest) throw new Refusal("lacks", "the damage of the log has changed during the repair");
    return segments;
  }

  /** Finishes the segment before it. Returns its file in the new log. */
  async #beginSegment(segment: SegmentName, size: number): Promise<SegmentName> {
    const { scan, survey, metadata } = this.#findings;
    this.#crc = (await this.#output?.finish()) ?? this.#crc;
    const isNew = scan.damaged.has(segment.path) || segment.sequence >= survey.changedFrom;
    const path = isNew ? segment.path + REPAIRED_SUFFIX : segment.path;
    this.#output = isNew ? new Output(await this.#disk.create(path), size, this.#crc, metadata) : undefined;
    return { ...segment, path };
  }

  #copyRecord(found: FoundRecord, step: number): void {
    const { survey, metadata } = this.#findings;
    const writer = this.#output?.writer;
    const isKept = step >= this.#keepFrom;
    this.#crc = found.crc;
    if (found.kind === "spoiled") {
      const copy = survey.copies.get(step);
      if (copy !== undefined && isKept) writer?.entry(copy);
    } else if (found.type === CRC) {
      if (found.end > CRC_FRAME_BYTES) writer?.seed();
    } else if (found.type === HARD_STATE) {
      this.#copyHardState(found.data);
    } else if (found.type === METADATA) {
      if (!found.data.equals(metadata)) throw new Refusal("hopeless", "the files of the log are of different members");
    } else if (isKept) {
      writer?.record(found.type, found.data);
    }
  }

  /** The commit index must not refer to entries that are left out. */
  #copyHardState(data: Buffer): void {
    const writer = this.#output?.writer;
    const state = decode(raftpb.HardState, data);
    if (Number.isFinite(this.#keepFrom)) this.#commit = state.commit;
    if (this.#commit === state.commit) writer?.record(HARD_STATE, data);
    else writer?.hardState({ ...state, commit: this.#commit });
  }
}

/** A new segment. */
class Output {
  readonly file: DiskFile;
  readonly writer: RecordWriter;
  readonly #size: number;
  #offset = 0;

  constructor(file: DiskFile, size: number, crc: number, metadata: Uint8Array) {
    this.file = file;
    this.#size = size;
    this.writer = new RecordWriter(crc);
    this.writer.seed();
    this.writer.metadata(metadata);
  }

  async patch({ snapshot, entries }: Patch): Promise<void> {
    this.writer.seed();
    if (snapshot !== undefined) this.writer.snapshot(encode(walpb.Snapshot, walpb.Snapshot.create(snapshot)));
    for (const entry of entries) {
      this.writer.entry(entry);
      await this.flush(WRITE_BYTES);
    }
  }

  async flush(minBytes: number): Promise<void> {
    if (this.writer.length < minBytes) return;
    await this.file.write(this.writer.bytes, this.#offset);
    this.#offset += this.writer.length;
    this.writer.start();
  }

  /** Returns the rolling checksum. */
  async finish(): Promise<number> {
    this.writer.seed();
    await this.flush(0);
    await this.file.allocate(this.#size);
    await this.file.close();
    return this.writer.crc;
  }
}

/** Step 3. A state store that is too old for the log is no fault of the log. */
async function check(disk: Disk, segments: readonly SegmentName[], applied: LogPoint | undefined): Promise<WalIndex> {
  const replay = new Replay(Number.POSITIVE_INFINITY);
  const { file, end } = await replaySegments(disk, segments, replay, { segmentBytes: 0 });
  await file.close();
  const { index } = replay.checkedContent();
  const mismatch = applied && mismatchOf(index, applied, end.tornBytes);
  if (mismatch?.isStoreLost === false) {
    throw new Refusal("hopeless", `the log does not belong to the state store: ${mismatch.what}`);
  }
  return index;
}

/** Step 5. */
async function swap(disk: Disk, directory: string, aside: string): Promise<void> {
  await disk.syncDirectory(directory);
  const names = await disk.list(directory);
  const taken = await disk.list(aside);
  for (const { path } of repairedAmong(directory, names)) {
    let name = posix.basename(path);
    if (names.includes(name)) {
      while (taken.includes(name)) name += "~";
      await disk.rename(path, posix.join(aside, name));
      await disk.syncDirectory(aside);
    }
    await disk.rename(path + REPAIRED_SUFFIX, path);
  }
  await disk.syncDirectory(directory);
  await disk.remove(posix.join(directory, REPAIRING_NAME));
  await disk.syncDirectory(directory);
}

/** Removes the new files of a repair that has not reached its decision. */
async function removeRepaired(disk: Disk, directory: string): Promise<void> {
  const names = await disk.list(directory);
  if (names.length === 0 || names.includes(REPAIRING_NAME)) return;
  // A killed process may have removed `repairing` without a sync.
  await disk.syncDirectory(directory);
  for (const { path } of repairedAmong(directory, names)) await disk.remove(path + REPAIRED_SUFFIX);
}
