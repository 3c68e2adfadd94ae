import { encode } from "../../proto/codec.ts";
import { Metadata } from "../../proto/generated/etcdserverpb.ts";
import * as walpb from "../../proto/generated/walpb.ts";
import type { HardState } from "../../raft/types.ts";
import type { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import type { WalMetadata } from "../../storage/wal/wal.ts";
import { RecordWriter } from "../../storage/wal/wal-record.ts";
import { segmentPath } from "../../storage/wal/wal-segment.ts";
import { type LogRecord, METADATA } from "./wal-fixtures.ts";

/**
 * Writes a log as etcd does. Each list of records is a segment. The first segments are left out if `purged` is set, as
 * etcd deletes them. The files have no space after their records.
 */
export async function writeEtcdLog(
  disk: MemoryDisk,
  directory: string,
  segments: readonly (readonly LogRecord[])[],
  purged = 0,
  metadata: WalMetadata = METADATA,
): Promise<void> {
  await disk.makeDirectory(directory);
  const writer = new RecordWriter(0);
  let hardState: HardState | undefined;
  let last = 0;
  for (const [sequence, records] of segments.entries()) {
    const path = segmentPath(directory, sequence, sequence === 0 ? 0 : last + 1);
    writer.start();
    writer.seed();
    writer.metadata(encode(Metadata, metadata));
    if (sequence === 0) writer.snapshot(encode(walpb.Snapshot, walpb.Snapshot.create()));
    if (hardState !== undefined) writer.hardState(hardState);
    for (const record of records) {
      if ("snapshot" in record) {
        writer.snapshot(encode(walpb.Snapshot, walpb.Snapshot.create(record.snapshot)));
        last = Math.max(last, record.snapshot.index);
      } else if ("index" in record) {
        writer.entry(record);
        last = record.index;
      } else {
        writer.hardState(record);
        hardState = record;
      }
    }
    if (sequence < purged) continue;
    const file = await disk.create(path);
    await file.write(writer.bytes, 0);
    await file.sync();
    await file.close();
  }
  await disk.syncDirectory(directory);
}
