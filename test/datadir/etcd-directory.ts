/** Data directories of etcd on a simulated disk, and what a start of Quorate needs to adopt them. */
import { encode } from "../../proto/codec.ts";
import { ConfChange, Snapshot } from "../../proto/generated/raftpb.ts";
import * as snappb from "../../proto/generated/snappb.ts";
import type { Entry } from "../../raft/types.ts";
import { type Config, parseConfig } from "../../src/config/config.ts";
import { type BootDeps, bootstrap } from "../../src/datadir/bootstrap.ts";
import { clusterAfter, NO_CLUSTER } from "../../src/datadir/etcd/adopted-cluster.ts";
import { v2StoreJson } from "../../src/datadir/etcd/v2-store.ts";
import type { MemberData } from "../../src/datadir/member-data.ts";
import { PeerCallError } from "../../src/peer/transport.ts";
import { encodeCommand } from "../../src/state/entry.ts";
import { crc32c } from "../../storage/crc32c.ts";
import type { DiskUsage } from "../../storage/disk/disk-usage.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import {
  AUTH_ENABLED,
  CLUSTER_VERSION,
  CONSISTENT_INDEX,
  DOWNGRADE,
  encodeUint64,
  memberKey,
  TERM,
} from "../../storage/schema.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import { type MemberRecord, memberJson } from "../../storage/stored-json.ts";
import type { LogPoint } from "../../storage/wal/wal.ts";
import { FakeEnv } from "../platform/fake-env.ts";
import { type Row, sourceOf, writtenFile } from "../storage/bolt-files.ts";
import { type EtcdRecord, writeEtcdLog } from "../storage/etcd-log.ts";

export const SNAP_DIR = "/a/member/snap";
export const WAL_DIR = "/a/member/wal";

export const member = (id: bigint, isLearner = false): MemberRecord => ({
  id,
  name: `m${id}`,
  peerURLs: [`http://${id}`],
  clientURLs: [],
  isLearner,
});

export function addition(index: number, added: MemberRecord): Entry {
  return confChange(index, added.isLearner ? 3 : 0, added.id, memberJson(added));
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
      .filter((each) => each.isLearner === isLearner)
      .map(({ id }) => id);
  const confState = {
    voters: idsOf(false),
    learners: idsOf(true),
    votersOutgoing: [],
    learnersNext: [],
    autoLeave: false,
  };
  const data = encode(Snapshot, {
    data: Buffer.from(v2StoreJson(cluster, point.index)),
    metadata: { ...point, confState },
  });
  const hex = (value: number): string => value.toString(16).padStart(16, "0");
  const file = encode(snappb.Snapshot, { crc: crc32c(data), data });
  await writeFile(disk, `${SNAP_DIR}/${hex(point.term)}-${hex(point.index)}.snap`, file);
}

export async function writeLog(
  disk: MemoryDisk,
  segments: readonly (readonly EtcdRecord[])[],
  purged = 0,
): Promise<void> {
  await writeEtcdLog(disk, WAL_DIR, segments, purged);
}

async function writeFile(disk: MemoryDisk, path: string, bytes: Buffer): Promise<void> {
  await disk.makeDirectory(SNAP_DIR);
  const file = await disk.create(path);
  await file.write(bytes, 0);
  await file.sync();
  await file.close();
  await disk.syncDirectory(SNAP_DIR);
}

export function configWith(...flags: string[]): Config {
  const parsed = parseConfig(["--data-dir=/a", "--name=a", "--wal-segment-bytes=8192", ...flags], {}, () => "");
  if (parsed.kind !== "run") throw new Error(`parsed as ${parsed.kind}`);
  return parsed.config;
}

export const IDLE: DiskUsage = { lockedAmong: async () => undefined, freeBytes: async () => Number.MAX_SAFE_INTEGER };

/** A machine on which Quorate is started. */
export class Machine {
  readonly disk: MemoryDisk;
  usage = IDLE;
  askPeer: BootDeps["askPeer"] = async () => {
    throw new PeerCallError("nobody there", false);
  };

  constructor(disk = new MemoryDisk()) {
    this.disk = disk;
  }

  /** The machine after a power failure. `choose` is passed to MemoryDisk.crash. */
  crash(choose: (n: number) => number): Machine {
    return new Machine(this.disk.crash(choose));
  }

  async start(...flags: string[]): Promise<MemberData> {
    const ignore = (): void => undefined;
    return await bootstrap(configWith(...flags), {
      env: new FakeEnv(),
      disk: this.disk,
      log: { debug: ignore, info: ignore, warn: ignore, error: ignore },
      openBackend: (path) => openMemoryStore({ disk: this.disk, directory: path }),
      askPeer: this.askPeer,
      resolveHost: async (host) => host,
      adoption: { usage: this.usage, now: () => 0, checkAddresses: async () => undefined },
    });
  }
}

export async function close({ wal, backend, unlock }: MemberData): Promise<void> {
  await wal.close();
  await backend.close();
  await unlock();
}
