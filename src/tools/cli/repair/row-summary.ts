/** Computes hashes and counts from the rows of a state that no member has opened. The results are those of etcdutl 3.6. */

import type { Bucket, RowSource } from "../../../../storage/backend.ts";
import { crc32c } from "../../../../storage/crc32c.ts";
import { createHashKv } from "../../../../storage/mvcc/hash.ts";
import { startRestore } from "../../../../storage/mvcc-walk.ts";
import { slices } from "../../../../storage/row-slices.ts";
import { mainOf, revisionKey, STORAGE_VERSION } from "../../../../storage/schema.ts";
import type { KvHash } from "../../../server/member/upkeep/kv-hashes.ts";
import { RestoreError } from "../../../server/recovery/restore/new-member.ts";
import type { StoppedDeps } from "../data/stopped-member.ts";

const SLICE_ROWS = 1_000;

/** Returns what a member answers to HashKV. Revision 0 is the latest one. Throws RestoreError if there is no such revision. */
export async function hashOfKeys(rows: RowSource, asked: number, deps: StoppedDeps): Promise<KvHash> {
  const index = await startRestore(rows);
  await walk(rows, "key", undefined, "reading the keys", deps, (key, value) => index.row(key, value));
  const { mvcc } = index.finish();
  const { currentRevision, compactRevision } = mvcc;
  const hashRevision = asked === 0 ? currentRevision : asked;
  const available = `the data has revisions ${Math.max(1, compactRevision)} to ${currentRevision}`;
  if (hashRevision < compactRevision) {
    throw new RestoreError(`mvcc: required revision has been compacted: ${available}`);
  }
  if (hashRevision > currentRevision) {
    throw new RestoreError(`mvcc: required revision is a future revision: ${available}`);
  }
  const hash = createHashKv(mvcc, hashRevision, compactRevision);
  await walk(rows, "key", revisionKey(hashRevision + 1, 0), "hashing the keys", deps, (key, value) =>
    hash.row(key, value),
  );
  return { hash: hash.sum(), hashRevision, compactRevision };
}

export interface RowStatus {
  /** The checksum of all rows in all buckets. */
  readonly hash: number;
  /** The revision of the last change that is stored. 0 if there is none. */
  readonly revision: number;
  readonly keys: number;
  /** The version of the storage format. Empty in data of etcd 3.5. */
  readonly version: string;
}

/** `buckets` are the names of all buckets, in ascending order. */
export async function statusOfRows(rows: RowSource, buckets: readonly string[], deps: StoppedDeps): Promise<RowStatus> {
  const index = await startRestore(rows);
  let hash = 0;
  let revision = 0;
  let version = "";
  for (const bucket of buckets) {
    hash = crc32c(Buffer.from(bucket, "latin1"), hash);
    // etcd's databases may have further buckets.
    await walk(rows, bucket as Bucket, undefined, "hashing the rows", deps, (key, value) => {
      hash = crc32c(value, crc32c(Buffer.from(key, "latin1"), hash));
      if (bucket === "key") {
        index.row(key, value);
        revision = mainOf(key);
      }
      if (bucket === "meta" && key === STORAGE_VERSION) version = Buffer.from(value).toString("utf8");
    });
  }
  return { hash, revision, keys: index.finish().mvcc.keyCount, version };
}

async function walk(
  rows: RowSource,
  bucket: Bucket,
  to: string | undefined,
  task: string,
  { progress, signal }: StoppedDeps,
  onRow: (key: string, value: Uint8Array) => void,
): Promise<void> {
  let done = 0;
  for await (const slice of slices(rows, bucket, to, SLICE_ROWS)) {
    signal.throwIfAborted();
    for (const [key, value] of slice) {
      onRow(key, value);
      done += key.length + value.length;
    }
    progress.at(task, done);
  }
}
