/**
 * The raft snapshot that etcd 3.5 and 3.6 read at their start, before the database. Its content is the v2 store. etcd 3.7
 * ignores the file.
 */
import { encode } from "../../../proto/codec.ts";
import { ConfState, Snapshot, SnapshotMetadata } from "../../../proto/generated/raftpb.ts";
import { Snapshot as SnapFile } from "../../../proto/generated/snappb.ts";
import type { SnapshotMetadata as Point } from "../../../raft/types.ts";
import { crc32c } from "../../../storage/crc32c.ts";
import type { Cluster } from "../../state/machine.ts";
import { v2StoreJson } from "./v2-store.ts";

export function snapFileName({ term, index }: Point): string {
  return `${hex16(term)}-${hex16(index)}.snap`;
}

/** `cluster` is the membership after the entry `point`. */
export function snapFileBytes(cluster: Cluster, { index, term, confState }: Point): Buffer {
  const metadata = SnapshotMetadata.create({ index, term, confState: ConfState.create(confState) });
  const data = encode(Snapshot, Snapshot.create({ metadata, data: Buffer.from(v2StoreJson(cluster, index)) }));
  return encode(SnapFile, SnapFile.create({ crc: crc32c(data), data }));
}

function hex16(value: number): string {
  return value.toString(16).padStart(16, "0");
}
