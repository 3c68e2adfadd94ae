/** Data directories of etcd on a simulated disk. */
import { encode } from "../../../proto/codec.ts";
import { Request } from "../../../proto/generated/etcdserverpb.ts";
import { ConfChange } from "../../../proto/generated/raftpb.ts";
import type { Entry } from "../../../raft/types.ts";
import { clusterAfter, NO_CLUSTER } from "../../../src/server/datadir/etcd/adopted-cluster.ts";
import { snapFileBytes, snapFileName } from "../../../src/server/datadir/etcd/etcd-snap-files.ts";
import { encodeCommand } from "../../../src/server/state/entry.ts";
import type { MemoryDisk } from "../../../storage/disk/memory-disk.ts";
import {
  AUTH_ENABLED,
  CLUSTER_VERSION,
  CONSISTENT_INDEX,
  DOWNGRADE,
  encodeUint64,
  memberKey,
  TERM,
} from "../../../storage/schema.ts";
import { type MemberRecord, memberJson } from "../../../storage/stored-json.ts";
import type { LogPoint } from "../../../storage/wal/wal.ts";
import { writeEtcdLog } from "../../storage/etcd-log.ts";
import type { LogRecord } from "../../storage/wal-fixtures.ts";
import { type Row, sourceOf, writtenFile } from "../../support/bolt-files.ts";
import { writeFile } from "./machine.ts";

export { release as close } from "../../../src/server/datadir/start/member-data.ts";
export { configWith, Machine } from "./machine.ts";

export const SNAP_DIR = "/a/member/snap";
export const WAL_DIR = "/a/member/wal";

export const member = (id: bigint, isLearner = false): MemberRecord => ({
  id,
  name: `m${id}`,
  peerURLs: [`http://${id}`],
  clientURLs: [],
  role: isLearner ? "learner" : "voter",
});

export function addition(index: number, added: MemberRecord): Entry {
  return confChange(
    index,
    added.role === "replica" ? 50_000 : added.role !== "voter" ? 3 : 0,
    added.id,
    memberJson(added),
  );
}

export function promotion(index: number, id: bigint): Entry {
  return confChange(index, 0, id, `{"id":${id},"peerURLs":null,"isPromote":true}`);
}

export function removal(index: number, id: bigint): Entry {
  return confChange(index, 1, id, "");
}

export function versionChange(index: number, ver: string): Entry {
  const data = encodeCommand({ clusterVersionSet: { ver } }, BigInt(index), 1_000);
  if (data === undefined) throw new Error("too long");
  return { type: 0, term: 2, index, data };
}

export function v2Request(index: number, method: string, path: string, fields: Partial<Request> = {}): Entry {
  return { type: 0, term: 2, index, data: encode(Request, Request.create({ ID: 1n, method, path, ...fields })) };
}

function confChange(index: number, type: number, nodeId: bigint, context: string): Entry {
  const data = encode(ConfChange, ConfChange.create({ type, nodeId, context: Buffer.from(context) }));
  return { type: 1, term: 2, index, data };
}

export interface DatabaseContent {
  readonly applied: LogPoint;
  readonly members?: readonly MemberRecord[];
  readonly version?: string;
  readonly downgrade?: string;
  readonly isAuthEnabled?: boolean;
  readonly rows?: Readonly<Record<string, readonly Row[]>>;
}

export async function writeDatabase(disk: MemoryDisk, name: string, content: DatabaseContent): Promise<void> {
  const { applied, members = [], version, downgrade, isAuthEnabled = false, rows } = content;
  const bytes = await writtenFile(
    sourceOf({
      ...rows,
      auth: [[AUTH_ENABLED, Buffer.of(isAuthEnabled ? 1 : 0)]],
      cluster: [
        ...(version === undefined ? [] : [[CLUSTER_VERSION, Buffer.from(version)] as const]),
        ...(downgrade === undefined ? [] : [[DOWNGRADE, Buffer.from(downgrade)] as const]),
      ],
      members: members.map((each) => [memberKey(each.id), Buffer.from(memberJson(each))] as const),
      meta: [
        [CONSISTENT_INDEX, encodeUint64(applied.index)],
        [TERM, encodeUint64(applied.term)],
      ],
    }),
  );
  await writeFile(disk, `${SNAP_DIR}/${name}`, bytes);
}

/** Writes the snapshot file of etcd at this point, with the members and the version after `entries`. */
export async function writeSnapshot(disk: MemoryDisk, point: LogPoint, entries: readonly Entry[]): Promise<void> {
  const cluster = clusterAfter(NO_CLUSTER, entries, 1);
  const idsOf = (isLearner: boolean): bigint[] =>
    cluster
      .members()
      .filter((each) => (each.role === "learner") === isLearner)
      .map(({ id }) => id);
  const metadata = { ...point, confState: { voters: idsOf(false), learners: idsOf(true) } };
  await writeFile(disk, `${SNAP_DIR}/${snapFileName(point)}`, snapFileBytes(cluster, metadata));
}

export function writeLog(disk: MemoryDisk, segments: readonly (readonly LogRecord[])[], purged = 0): Promise<void> {
  return writeEtcdLog(disk, WAL_DIR, segments, purged);
}
