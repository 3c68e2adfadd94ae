/**
 * What a start of etcd 3.5 reads, with its checks: the newest raft snapshot that the log refers to, the database, and the
 * log from that snapshot on.
 */

import { posix } from "node:path";
import { decode } from "../../../../proto/codec.ts";
import * as raftpb from "../../../../proto/generated/raftpb.ts";
import * as walpb from "../../../../proto/generated/walpb.ts";
import { readSnapFile, snapFilesIn } from "../../../../src/server/datadir/etcd/etcd-snap-files.ts";
import { pointOfFile } from "../../../../src/server/datadir/files/store-file.ts";
import { openBolt } from "../../../../storage/bbolt/reader.ts";
import type { MemoryDisk } from "../../../../storage/disk/memory-disk.ts";
import type { LogPoint } from "../../../../storage/wal/wal.ts";
import { ENTRY, HARD_STATE, parseFrame, SNAPSHOT } from "../../../../storage/wal/wal-record.ts";

export interface EtcdStart {
  readonly applied: number;
  readonly term: number;
  readonly vote: bigint;
  readonly last: number;
  /** The revisions in the database. */
  readonly revisions: number;
}

/** Throws if etcd would not start, or would start without its data. */
export async function startEtcd(disk: MemoryDisk, memberDir: string): Promise<EtcdStart> {
  const walDir = `${memberDir}/wal`;
  const file = await disk.open(`${memberDir}/snap/db`);
  if (file === undefined) throw new Error("there is no database");
  const bolt = await openBolt(file);
  const { index: applied } = await pointOfFile(bolt);
  const revisions = (await bolt.range("key", "", undefined, 1e6)).length;

  const names = (await disk.list(walDir)).filter((name) => name.endsWith(".wal"));
  const all = readRecords(disk, walDir, names);
  const commit = all.hardState.commit;
  const recorded = all.snapshots.filter(({ index }) => index <= commit);
  const start = await newestSnapshot(disk, `${memberDir}/snap`, recorded);
  if (applied < start.index) throw new Error(`the database is at ${applied}, and the snapshot at ${start.index}`);

  const from = names.findLastIndex((name) => Number.parseInt(name.slice(17, 33), 16) <= start.index);
  if (from < 0) throw new Error(`no segment for the snapshot at ${start.index}`);
  const { hardState, snapshots, entries } = readRecords(disk, walDir, names.slice(from), start.index);
  if (!snapshots.some(({ index, term }) => index === start.index && term === start.term)) {
    throw new Error("the record of the snapshot is not in its segment");
  }
  const last = start.index + entries.length;
  if (hardState.commit > last) throw new Error(`a commit of ${hardState.commit} in a log that ends at ${last}`);
  return { applied, term: hardState.term, vote: hardState.vote, last, revisions };
}

async function newestSnapshot(disk: MemoryDisk, snapDir: string, recorded: readonly LogPoint[]): Promise<LogPoint> {
  for (const path of await snapFilesIn(disk, snapDir)) {
    const snapshot = await readSnapFile(disk, path);
    const record = recorded.find(({ index, term }) => index === snapshot?.index && term === snapshot.term);
    if (record !== undefined) return record;
  }
  throw new Error("the log refers to no snapshot that is there");
}

/** Later entries replace earlier ones, and there must be no gap. */
function readRecords(disk: MemoryDisk, walDir: string, names: readonly string[], after = Number.POSITIVE_INFINITY) {
  let hardState = raftpb.HardState.create();
  const snapshots: LogPoint[] = [];
  const entries: raftpb.Entry[] = [];
  for (const name of names) {
    const bytes = disk.peek(posix.join(walDir, name));
    for (let at = 0; at < bytes.length; ) {
      const frame = parseFrame(bytes, at, bytes.length);
      if (frame.kind === "end") break;
      if (frame.kind !== "record") throw new Error(`${name} has a ${frame.kind} frame at ${at}`);
      const data = bytes.subarray(frame.dataStart, frame.dataEnd);
      at = frame.end;
      if (frame.type === HARD_STATE) hardState = decode(raftpb.HardState, data);
      if (frame.type === SNAPSHOT) snapshots.push(decode(walpb.Snapshot, data));
      if (frame.type !== ENTRY) continue;
      const entry = decode(raftpb.Entry, data);
      if (entry.index <= after) continue;
      if (entry.index > after + entries.length + 1) throw new Error(`entry ${entry.index} follows a gap`);
      entries.splice(entry.index - after - 1, Number.POSITIVE_INFINITY, entry);
    }
  }
  return { hardState, snapshots, entries };
}
