/** Reads the entries that a damaged log still has, for a restore. It changes nothing, and keeps no entries in memory. */
import { Metadata } from "../../proto/generated/etcdserverpb.ts";
import * as raftpb from "../../proto/generated/raftpb.ts";
import * as walpb from "../../proto/generated/walpb.ts";
import type { Entry, EntryType } from "../../raft/types.ts";
import type { Disk } from "../disk/disk.ts";
import type { LogPoint } from "./wal.ts";
import { ENTRY, HARD_STATE, METADATA, SNAPSHOT } from "./wal-record.ts";
import { entryFault } from "./wal-rules.ts";
import { remainingSegments } from "./wal-salvage.ts";
import { contentOf, type Found, Scan } from "./wal-scan.ts";
import type { SegmentName } from "./wal-segment.ts";

/** Consecutive entries of one term. */
interface Run {
  readonly from: number;
  to: number;
  readonly term: number;
}

export class LogRemains {
  /** Describes the first damage in each file. */
  readonly damage: string[] = [];
  /** Whether there is damage after the last readable entry. A torn write is no damage. */
  isEndDamaged = false;
  memberId: bigint | undefined;
  clusterId: bigint | undefined;
  readonly #disk: Disk;
  readonly #segments: readonly SegmentName[];
  /** The readable entries that no later record has replaced, in ascending order. */
  readonly #runs: Run[] = [];
  /**
   * Entries that were not known to be committed when a gap began, with the term of the last. A later leader may have replaced them
   * within the gap.
   */
  readonly #unsure: Run[] = [];
  #commit = 0;
  #named = 0;

  private constructor(disk: Disk, segments: readonly SegmentName[]) {
    this.#disk = disk;
    this.#segments = segments;
  }

  /** Reads the whole log. `onRead` is called with the size of each record, and may throw. */
  static async survey(disk: Disk, directory: string, onRead: (bytes: number) => void): Promise<LogRemains> {
    const log = new LogRemains(disk, await remainingSegments(disk, directory));
    const scan = new Scan(disk, log.#segments);
    for await (const found of scan.read()) {
      if (found.kind === "intact") onRead(found.data.length);
      log.#accept(found);
    }
    log.damage.push(...[...scan.damaged].map((path) => `${path}: damaged, or the file before it is missing`));
    return log;
  }

  /** Stands for a log that must not be used. */
  static none(disk: Disk): LogRemains {
    return new LogRemains(disk, []);
  }

  get exists(): boolean {
    return this.#segments.length > 0;
  }

  /** The highest index that the log shows. That entry may be lost. */
  get lastKnown(): number {
    return Math.max(this.#last, this.#commit, this.#named);
  }

  get #last(): number {
    return this.#runs.at(-1)?.to ?? 0;
  }

  /** Whether the log has other entries than those that have led to a state at this point. */
  contradicts({ index, term }: LogPoint): boolean {
    return (this.termAt(index) ?? term) !== term || (this.termAt(index + 1) ?? term) < term;
  }

  /** The last of the consecutive readable entries after `index`, or `index` if there is none. */
  reachFrom(index: number): number {
    return this.#runs.reduce((reach, { from, to }) => (from <= reach + 1 ? Math.max(reach, to) : reach), index);
  }

  /**
   * Like `reachFrom`, but ends with the first entries that a gap may have replaced. The member once had this log. The entries after
   * the gap may continue another one.
   */
  unmixedReachFrom(index: number): number {
    return Math.min(this.reachFrom(index), this.#unsure.find(({ to }) => to > index)?.to ?? Number.POSITIVE_INFINITY);
  }

  mayBeReplaced(index: number): boolean {
    return this.#unsure.some(({ from, to }) => from <= index && index <= to);
  }

  /** Yields the readable entries after `index` in ascending order. There may be holes between them. */
  async *entriesAfter(index: number): AsyncGenerator<Entry, void, undefined> {
    if (index >= this.#last) return;
    const first = this.#segments.findLastIndex((segment) => segment.index <= index);
    let last = index;
    for await (const found of new Scan(this.#disk, this.#segments.slice(Math.max(first, 0))).read()) {
      const entry = contentOf(found, ENTRY, raftpb.Entry);
      if (entry === undefined || entry.index <= last || entry.term !== this.termAt(entry.index)) continue;
      last = entry.index;
      yield { type: entry.type as EntryType, term: entry.term, index: entry.index, data: Buffer.from(entry.data) };
    }
  }

  #accept(found: Found): void {
    const metadata = contentOf(found, METADATA, Metadata);
    this.memberId ??= metadata?.nodeID;
    this.clusterId ??= metadata?.clusterID;
    if (found.kind === "segment") this.#named = found.segment.index - 1;
    if (found.kind === "gap" || (found.kind === "spoiled" && found.type === ENTRY)) this.#acceptLoss();
    this.#commit = Math.max(this.#commit, contentOf(found, HARD_STATE, raftpb.HardState)?.commit ?? 0);
    const snapshot = contentOf(found, SNAPSHOT, walpb.Snapshot);
    if (snapshot !== undefined) this.#acceptSnapshot(snapshot);
    const entry = contentOf(found, ENTRY, raftpb.Entry);
    if (entry !== undefined && entryFault(entry) === undefined) this.#acceptEntry(entry);
  }

  #acceptLoss(): void {
    this.isEndDamaged = true;
    // The loss may hide a snapshot of the bootstrap entries.
    if (this.#runs.at(-1)?.term === 1) this.#dropFrom(0);
    const last = this.#runs.at(-1);
    if (last !== undefined && last.to > this.#commit) this.#unsure.push({ ...last, from: this.#commit + 1 });
  }

  /** wal-replay.ts explains the kinds of snapshots. */
  #acceptSnapshot({ index, term }: LogPoint): void {
    if (term === 1 && index === this.#last) this.#dropFrom(0);
    else if (index > this.#commit && this.termAt(index) !== term) this.#dropFrom(this.#commit + 1);
    this.#commit = Math.max(this.#commit, index);
  }

  #acceptEntry({ index, term }: LogPoint): void {
    const known = this.termAt(index);
    // A start segment repeats entries. A committed entry is never replaced, so such a record is part of a value (wal-scan.ts).
    if (known === term || (known !== undefined && index <= this.#commit)) return;
    this.isEndDamaged = false;
    // The entry may replace entries that the name of its file counts.
    this.#named = Math.min(this.#named, index);
    this.#dropFrom(index);
    // An entry of the same term shows that there was no later leader.
    while (this.#unsure.at(-1)?.term === term) this.#unsure.pop();
    const run = this.#runs.at(-1);
    if (run?.term === term && run.to === index - 1) run.to = index;
    else this.#runs.push({ from: index, to: index, term });
  }

  #dropFrom(index: number): void {
    while ((this.#runs.at(-1)?.from ?? -1) >= index) this.#runs.pop();
    const run = this.#runs.at(-1);
    if (run !== undefined && run.to >= index) run.to = index - 1;
  }

  /** Undefined if the entry is not readable. */
  termAt(index: number): number | undefined {
    const run = this.#runs.findLast(({ from }) => from <= index);
    return run !== undefined && index <= run.to ? run.term : undefined;
  }
}
