/**
 * The snapshot files of an etcd, in `member/snap`:
 *
 * - `TERM-INDEX.snap` has the members of the cluster at that entry. etcd writes one for each of its snapshots.
 * - `INDEX.snap.db` is the database that belongs to a snapshot of another member. etcd renames it to `db` soon after it
 *   was received. If it was killed before that, the file is still there.
 */
import { posix } from "node:path";
import { DecodeError, decode } from "../../../proto/codec.ts";
import * as raftpb from "../../../proto/generated/raftpb.ts";
import * as snappb from "../../../proto/generated/snappb.ts";
import type { ConfState } from "../../../raft/types.ts";
import { crc32c } from "../../../storage/crc32c.ts";
import type { Disk } from "../../../storage/disk/disk.ts";
import type { LogPoint } from "../../../storage/wal/wal.ts";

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
  const file = await disk.open(path);
  if (file === undefined) return undefined;
  let bytes: Buffer;
  try {
    bytes = Buffer.allocUnsafeSlow(await file.size());
    await file.read(bytes, 0);
  } finally {
    await file.close();
  }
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

/** The path of the database of a received snapshot. */
export function receivedDatabase(directory: string, { index }: LogPoint): string {
  return posix.join(directory, `${index.toString(16).padStart(16, "0")}.snap.db`);
}
