/**
 * Prepares the disks of first members whose state does not begin at an empty store.
 *
 * - `restored`: by `quorate restore`.
 * - `adopted`: by `etcdutl snapshot restore`, and then adopted. In half of the plans, nothing in the log shows that the data
 *   came from elsewhere, as if the database had been replaced by hand.
 * - `forced`: adopted as one of three members, and then forced with its revision kept, because the checkers follow the original puts.
 */
import { encode } from "../../proto/codec.ts";
import { KeyValue } from "../../proto/generated/mvccpb.ts";
import { clusterIdOf } from "../../src/api/ids.ts";
import { createProgress } from "../../src/platform/logging/progress.ts";
import { clusterAfter, NO_CLUSTER } from "../../src/server/datadir/etcd/adopted-cluster.ts";
import { initialStartOf } from "../../src/server/datadir/start/initial-members.ts";
import { forceNewCluster } from "../../src/server/recovery/force/force-new-cluster.ts";
import { makeMember } from "../../src/server/recovery/restore/new-member.ts";
import { MemoryDisk } from "../../storage/disk/memory-disk.ts";
import { revisionKey } from "../../storage/schema.ts";
import { openMemoryStore } from "../../storage/store/memory-store.ts";
import { close, configWith, Machine, WAL_DIR, writeDatabase, writeSnapshot } from "../server/datadir/etcd-directory.ts";
import { writeEtcdLog } from "../storage/etcd-log.ts";
import { TOKEN } from "./cluster.ts";
import type { PutRequest } from "./history.ts";
import { put } from "./plain-requests.ts";
import { Random } from "./random.ts";
import { peerUrl } from "./sim-network.ts";
import type { Plan } from "./swarm.ts";

/** The members that a forced cluster has lost. No machine has these numbers. */
const LOST = [101, 102];

/** The puts that have led to the original data, one for each revision from 2 on. */
export function originalPuts({ origin, workload }: Plan): PutRequest[] {
  return Array.from({ length: origin === "empty" ? 0 : workload.keys }, (_, i) => put(`k${i}`, `original ${i}`));
}

export async function prepareInitialMembers(plan: Plan): Promise<MemoryDisk[]> {
  const prepared: MemoryDisk[] = [];
  if (plan.origin === "empty") return prepared;
  for (let number = 1; number <= plan.members; number++) prepared.push(await prepare(plan, number));
  return prepared;
}

async function prepare(plan: Plan, number: number): Promise<MemoryDisk> {
  const initialMembers = [
    ...Array.from({ length: plan.members }, (_, i) => i + 1),
    ...(plan.origin === "forced" ? LOST : []),
  ];
  const flags = [
    `--name=m${number}`,
    `--initial-advertise-peer-urls=${peerUrl(number)}`,
    `--initial-cluster=${initialMembers.map((each) => `m${each}=${peerUrl(each)}`).join()}`,
    `--initial-cluster-token=${TOKEN}`,
    `--wal-segment-bytes=${plan.segmentBytes}`,
  ];
  const config = configWith(...flags);
  const disk = new MemoryDisk();
  const rows = originalPuts(plan).map(({ key, value }, i) => {
    const pair = { key, value: Buffer.from(value), createRevision: i + 2, modRevision: i + 2, version: 1 };
    return [revisionKey(i + 2, 0), Buffer.from(encode(KeyValue, KeyValue.create(pair)))] as const;
  });

  if (plan.origin === "restored") {
    const progress = createProgress(
      () => undefined,
      () => 0,
    );
    const deps = {
      disk,
      openBackend: (directory: string) => openMemoryStore({ ...plan.store, disk, directory }),
      progress,
      signal: new AbortController().signal,
    };
    await makeMember(config, deps, 0, async (backend) => {
      for (const [key, value] of rows) backend.put("key", key, value);
    });
  } else {
    const { memberId, memberIds, entries } = initialStartOf(config);
    const point = { index: entries.length, term: 1 };
    const members = clusterAfter(NO_CLUSTER, entries, 1).members();
    await writeDatabase(disk, "db", { applied: point, members, rows: { key: rows } });
    const hasSnapshot = new Random(plan.seed).split("snapshot record").chance(0.5);
    if (hasSnapshot) await writeSnapshot(disk, point, entries);
    const log = [...entries, { term: 1, vote: 0n, commit: point.index }, ...(hasSnapshot ? [{ snapshot: point }] : [])];
    await writeEtcdLog(disk, WAL_DIR, [log], 0, { nodeID: memberId, clusterID: clusterIdOf(memberIds) });
    const machine = new Machine(disk);
    let data = await machine.start(...flags, "--adopt-etcd");
    if (plan.origin === "forced") data = await forceNewCluster(config, machine.deps, data, { keepsRevision: true });
    // The checkers know only the members of the run, so the removals are applied before it.
    for (const entry of data.restored.entries) data.machine.apply(entry, () => false);
    await data.backend.flush();
    await close(data);
  }
  await disk.rename(config.dataDir, "/data");
  await disk.syncDirectory("/");
  return disk.restart();
}
