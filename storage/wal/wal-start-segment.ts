/**
 * Adds a segment to a log from which etcd can start: a snapshot record of the applied state, and all entries after it.
 *
 * etcd starts reading at the last segment whose name has an index up to that of its snapshot. So this segment is named
 * after the snapshot, and not after the next entry. In earlier segments, etcd would also find entries that were discarded
 * when the log restarted after a snapshot of another member.
 *
 * Quorate continues with such a log, too.
 */
import { posix } from "node:path";
import { encode } from "../../proto/codec.ts";
import * as raftpb from "../../proto/generated/raftpb.ts";
import * as walpb from "../../proto/generated/walpb.ts";
import { assert, must } from "../../raft/assert.ts";
import type { SnapshotMetadata } from "../../raft/types.ts";
import type { Disk } from "../disk/disk.ts";
import { closing } from "../disk/files.ts";
import type { WalOptions } from "./wal.ts";
import { Backlog } from "./wal-backlog.ts";
import { replaySegments } from "./wal-look.ts";
import { RecordWriter } from "./wal-record.ts";
import { firstBytes, Replay } from "./wal-replay.ts";
import { PREPARED_NAME, prepareSegment, segmentPath, segmentsIn } from "./wal-segment.ts";

/**
 * `applied` is an entry of the log, or the snapshot after which it starts. The log must be closed and without a torn
 * write. After a crash, the segment exists completely or not at all.
 */
export async function addStartSegment(
  disk: Disk,
  directory: string,
  { index, term, confState }: SnapshotMetadata,
  options: WalOptions,
): Promise<void> {
  const segments = await segmentsIn(disk, directory);
  const replay = new Replay(index, firstBytes(options.loadedBytes));
  const { file: last, end } = await replaySegments(disk, segments, replay, options);
  await last.close();
  const content = replay.checkedContent();
  const { metadataBytes, hardState, index: log } = content;
  assert(end.tornBytes === 0 && index <= log.last, `entry ${index} in a log that ends at ${log.last}`);

  const writer = new RecordWriter(end.crc);
  writer.seed();
  writer.metadata(metadataBytes);
  // Both programs treat a snapshot at or below the commit index as this member's own.
  writer.hardState({ ...hardState, commit: Math.max(hardState.commit, index) });
  const snapshot = { index, term, confState: raftpb.ConfState.create(confState) };
  writer.snapshot(encode(walpb.Snapshot, walpb.Snapshot.create(snapshot)));
  await closing(await Backlog.open(disk, segments, content, end), async ({ entries }) => {
    for (const entry of entries) writer.entry(entry);
  });
  writer.seed();

  const prepared = await prepareSegment(disk, directory, options.segmentBytes);
  await closing(prepared.file, async (file) => {
    await file.write(writer.bytes, 0);
    await file.sync();
  });
  const { sequence } = must(segments.at(-1), "the log has segments");
  await disk.rename(posix.join(directory, PREPARED_NAME), segmentPath(directory, sequence + 1, index));
  await disk.syncDirectory(directory);
}
