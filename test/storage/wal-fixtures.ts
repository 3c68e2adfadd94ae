import type { Entry, HardState } from "../../raft/types.ts";
import type { Disk } from "../../storage/disk/disk.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import type { LogPoint, Wal, WalBatch, WalOptions, WalReplay } from "../../storage/wal/wal.ts";
import { createWal, openWal } from "../../storage/wal/wal-log.ts";
import { parseFrame, type RecordFrame } from "../../storage/wal/wal-record.ts";
import { createRandom } from "../support/random.ts";

export const METADATA = { nodeID: 0x1122334455667788n, clusterID: 0xcdf818194e3a8c32n };
export const WAL = "/data/member/wal";
export const FIRST_SEGMENT = `${WAL}/0000000000000000-0000000000000000.wal`;
export const SMALL: WalOptions = { segmentBytes: 4096 };

/** The first records of a log of etcd 3.5.30 with one member, after `put a b`. */
export const BY_ETCD = Buffer.from(
  `0400000000000084 0804100000000000
   1f00000000000081 080110a4cd85fc0b1a1508eef9b680c8e185940610e387bcb2dbf2a5deba0100
   0e00000000000082 080510dea8dae5081a04080010000000
   7200000000000086 0802108c99e7ce081a6808011001180122600800100018eef9b680c8e185940622507b226964223a34343336323939303537353134323432
   33382c227065657255524c73223a5b22687474703a2f2f3132372e302e302e313a3332333830225d2c226e616d65223a2264656661756c74227d000000000000
   1000000000000000 0803 1090d8f6cc021a06080110001801
   1000000000000000 0802 10ffeeebaa0d1a06080010021802
   1800000000000000 0803 10d8c09c960c1a0e080210eef9b680c8e18594061802`.replaceAll(/\s/g, ""),
  "hex",
);

export function entry(index: number, term: number, data: Uint8Array | string): Entry {
  return { type: 0, term, index, data: Buffer.from(data) };
}

/** Returns entries with different data. */
export function entries(from: number, count: number, term: number, bytes = 20): Entry[] {
  return Array.from({ length: count }, (_, i) =>
    entry(from + i, term, Buffer.alloc(bytes, `entry ${from + i} of term ${term};`)),
  );
}

export function batch(list: readonly Entry[], hardState?: HardState, mustSync = true): WalBatch {
  return { entries: list, hardState, mustSync };
}

export function state(term: number, commit: number, vote = 0n): HardState {
  return { term, vote, commit };
}

export const NOTHING_APPLIED = { index: 0, term: 0 };

type LoadedReplay = Omit<WalReplay, "entries"> & { readonly entries: readonly Entry[] };

/** Reads the entries in parts, as for a long log. */
export async function open(
  disk: Disk,
  options: WalOptions = SMALL,
  keepAfter: LogPoint = NOTHING_APPLIED,
): Promise<LoadedReplay> {
  const replay = await openWal(disk, WAL, keepAfter, { loadedBytes: 0, ...options });
  if (replay === undefined) throw new Error("no WAL");
  return { ...replay, entries: [...replay.entries] };
}

/** Opens the log after a power failure that loses all unsynced data. */
export function openAfterCrash(disk: MemoryDisk, applied: LogPoint = NOTHING_APPLIED): Promise<LoadedReplay> {
  const survivor = disk.crash(() => 0);
  return open(survivor, SMALL, applied);
}

export const FIRST = batch(entries(1, 1, 1), state(1, 1));

/** Creates a log on a new disk. */
export async function newLog(first = FIRST, options = SMALL): Promise<{ disk: MemoryDisk; wal: Wal }> {
  const disk = new MemoryDisk();
  return { disk, wal: await createWal(disk, WAL, METADATA, first, options) };
}

/** Creates a log with `count` committed entries. All but the first have `bytes` of data. */
export async function logOf(count: number, bytes: number): ReturnType<typeof newLog> {
  const { disk, wal } = await newLog();
  for (let i = 2; i <= count; i++) await wal.append(batch(entries(i, 1, 1, bytes), state(1, i)));
  return { disk, wal };
}

export async function segmentPaths(disk: Disk): Promise<string[]> {
  return (await disk.list(WAL)).filter((name) => name.endsWith(".wal")).map((name) => `${WAL}/${name}`);
}

export function indexesOf(list: readonly Entry[] | undefined): number[] | undefined {
  return list?.map(({ index }) => index);
}

/** The numbers from `first` to `last`. */
export function range(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}

/** The content of the log in a form that is easy to compare. */
export function summary(replay: Pick<WalReplay, "hardState" | "entries">): unknown {
  const { term, vote, commit } = replay.hardState;
  return {
    hardState: `${term} ${vote} ${commit}`,
    entries: Array.from(replay.entries, (e) => `${e.index}@${e.term} ${e.type} ${Buffer.from(e.data).toString("hex")}`),
  };
}

/** A seeded generator of integers from 0 to n. */
export function chooser(seed: number): (n: number) => number {
  const random = createRandom(seed);
  return (n) => random.below(n + 1);
}

export type LogRecord = Entry | HardState | { readonly snapshot: LogPoint };

export function recordsOf({ snapshot, entries, hardState }: WalBatch): LogRecord[] {
  return [
    ...(snapshot === undefined ? [] : [{ snapshot }]),
    ...entries,
    ...(hardState === undefined ? [] : [hardState]),
  ];
}

/** The content that a log must have after some records. */
export class Model {
  start: LogPoint = NOTHING_APPLIED;
  entries: Entry[] = [];
  hardState: HardState = state(0, 0);

  constructor(records: readonly LogRecord[] = []) {
    for (const record of records) this.apply(record);
  }

  apply(record: LogRecord): void {
    if ("snapshot" in record) {
      this.start = record.snapshot;
      this.entries = [];
    } else if ("index" in record) {
      this.entries.length = record.index - 1 - this.start.index;
      this.entries.push(record);
    } else {
      this.hardState = record;
    }
  }

  /** Leaves out the entries up to `applied`. */
  summary(applied = 0): unknown {
    const { term } = this.entries.at(-1) ?? this.start;
    const hardState = term > this.hardState.term ? state(term, this.hardState.commit) : this.hardState;
    return summary({ entries: this.entries.filter(({ index }) => index > applied), hardState });
  }
}

/** The records at the start of a segment. */
export function framesIn(bytes: Buffer): (RecordFrame & { readonly start: number })[] {
  const frames = [];
  for (let start = 0; ; ) {
    const frame = parseFrame(bytes, start, bytes.length);
    if (frame.kind !== "record") return frames;
    frames.push({ ...frame, start });
    start = frame.end;
  }
}
