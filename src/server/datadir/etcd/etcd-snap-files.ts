/**
 * The snapshot files of an etcd, in `member/snap`:
 *
 * - `TERM-INDEX.snap` has the members of the cluster at that entry. etcd writes one for each of its snapshots.
 * - `INDEX.snap.db` is the database that belongs to a snapshot of another member. etcd renames it to `db` soon after it
 *   was received. If it was killed before that, the file is still there.
 */
import { posix } from "node:path";
import { DecodeError, decode, encode } from "../../../../proto/codec.ts";
import * as raftpb from "../../../../proto/generated/raftpb.ts";
import * as snappb from "../../../../proto/generated/snappb.ts";
import type { ConfState, SnapshotMetadata } from "../../../../raft/types.ts";
import { crc32c } from "../../../../storage/crc32c.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import { hex16, readWholeFile } from "../../../../storage/disk/files.ts";
import type { LogPoint } from "../../../../storage/wal/wal.ts";
import { lookAtWal } from "../../../../storage/wal/wal-look.ts";
import type { Cluster } from "../../state/machine.ts";
import { v2StoreJson } from "./v2-store.ts";

export interface EtcdSnapshot extends LogPoint {
  readonly confState: ConfState;
  /** The v2 store as JSON (v2-store.ts). */
  readonly data: string;
}

/** Returns the paths of the snapshot files, newest first. */
export async function snapFilesIn(disk: Disk, directory: string): Promise<readonly string[]> {
  const names = (await disk.list(directory)).filter((name) => /^[0-9a-f]{16}-[0-9a-f]{16}\.snap$/.test(name));
  return names.reverse().map((name) => posix.join(directory, name));
}

/** Returns undefined if the file is damaged or incomplete. etcd then uses the one before it, too. */
export async function readSnapFile(disk: Disk, path: string): Promise<EtcdSnapshot | undefined> {
  const bytes = await readWholeFile(disk, path);
  if (bytes === undefined) return undefined;
  try {
    const frame = decode(snappb.Snapshot, bytes);
    if (frame.data.length === 0 || crc32c(frame.data) !== frame.crc) return undefined;
    const { data, metadata } = decode(raftpb.Snapshot, frame.data);
    if (metadata === undefined) return undefined;
    const { index, term, confState } = metadata;
    const { voters = [], learners = [] } = confState ?? {};
    return { index, term, confState: { voters, learners }, data: Buffer.from(data).toString("utf8") };
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return undefined;
  }
}

/** Returns the newest snapshot file to which the log refers. etcd ignores the others, too. */
export async function newestSnapshot(disk: Disk, walDir: string, snapDir: string): Promise<EtcdSnapshot | undefined> {
  const files = await snapFilesIn(disk, snapDir);
  if (files.length === 0) return undefined;
  const points = (await lookAtWal(disk, walDir, Number.POSITIVE_INFINITY))?.content?.snapshots ?? [];
  for (const path of files) {
    const snapshot = await readSnapFile(disk, path);
    if (points.some(({ index, term }) => index === snapshot?.index && term === snapshot.term)) return snapshot;
  }
  return undefined;
}

export function snapFileName({ term, index }: LogPoint): string {
  return `${hex16(term)}-${hex16(index)}.snap`;
}

/** etcd 3.5 and 3.6 read this file before the database, and 3.7 ignores it. `cluster` is the membership at that entry. */
export function snapFileBytes(cluster: Cluster, { index, term, confState }: SnapshotMetadata): Buffer {
  const metadata = raftpb.SnapshotMetadata.create({ index, term, confState: raftpb.ConfState.create(confState) });
  const data = encode(raftpb.Snapshot, { metadata, data: Buffer.from(v2StoreJson(cluster, index)) });
  return encode(snappb.Snapshot, { crc: crc32c(data), data });
}
