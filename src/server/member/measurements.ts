import type { Archiver } from "../archive/member/archiver.ts";
import { openGaps } from "../config/protection.ts";
import type { PeerTraffic } from "../peer/transport.ts";
import type { Replicator } from "../replication/replicator.ts";
import type { TimelineKeeper } from "./timeline/timeline-keeper.ts";
import type { Upkeep } from "./upkeep/upkeep.ts";
import type { Watches } from "./watches.ts";

/** The state of a running member in numbers. What has happened since the start is in the `Observer`. */
export type Measurements = Readonly<ReturnType<typeof measure>>;

export interface PeerMeasurements {
  readonly id: bigint;
  readonly isActive: boolean;
  readonly traffic: PeerTraffic;
}

export function measure(
  replicator: Replicator,
  { hub }: Watches,
  { memory, historyLimit }: Upkeep,
  timeline: TimelineKeeper,
  archiver?: Archiver,
) {
  const { machine, backend, wal, proposals } = replicator;
  return {
    isLeader: replicator.isLeader,
    isFitToLead: replicator.fitness.isFit,
    leaderPriority: replicator.config.leaderPriority,
    raft: replicator.status(),
    pendingProposals: proposals.waitingCount,
    /** Changes that are applied and not yet in the state store. */
    stagedBytes: backend.stagedBytes,
    hasOpenSnapshots: backend.hasSnapshots,
    log: { firstIndex: wal.firstIndex, lastIndex: wal.lastIndex, files: wal.segmentCount },
    watch: {
      streams: hub.streamCount,
      watchers: hub.watcherCount,
      unsynced: hub.unsyncedCount,
      queuedEvents: hub.queuedEvents,
      sentEvents: hub.takenEvents,
    },
    /** The estimated heap of the keys, leases, users and roles, and the limit above which writes are refused. */
    stateHeapBytes: machine.mvcc.heapBytes + machine.leases.heapBytes + machine.auth.heapBytes,
    stateHeapQuotaBytes: memory.quotaBytes,
    /** Only known near a quota. */
    historyShares: historyLimit.shares,
    ...(archiver && { archive: archiver.status }),
    missingProtections: openGaps(replicator.config.protectionGaps, machine.auth.isEnabled),
    peers: peersOf(replicator),
    /** That of this member, and then those of the peers that have another one. */
    histories: [{ id: replicator.memberId, ...timeline.summary }, ...timeline.others.list()],
    leftBehindReplicas: timeline.leftBehind.names(),
  };
}

function peersOf({ machine, memberId, transport }: Replicator): readonly PeerMeasurements[] {
  const peers: PeerMeasurements[] = [];
  for (const { id } of machine.cluster.members()) {
    const traffic = id === memberId ? undefined : transport.traffic(id);
    if (traffic !== undefined) peers.push({ id, isActive: transport.activeSince(id) !== undefined, traffic });
  }
  return peers;
}
