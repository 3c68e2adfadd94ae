import type { Status } from "../../raft/raft.ts";
import type { PeerTraffic } from "../peer/transport.ts";
import type { Replica } from "../replica/replica.ts";
import type { Upkeep } from "./upkeep/upkeep.ts";
import type { Watches } from "./watches.ts";

/** The state of a running member in numbers. What has happened since the start is in the `Observer`. */
export interface Measurements {
  readonly isLeader: boolean;
  readonly isFitToLead: boolean;
  readonly raft: Status;
  readonly pendingProposals: number;
  /** Changes that are applied and not yet in the state store, in bytes. */
  readonly stagedBytes: number;
  readonly hasOpenSnapshots: boolean;
  readonly log: { readonly firstIndex: number; readonly lastIndex: number; readonly files: number };
  readonly watch: {
    readonly streams: number;
    readonly watchers: number;
    readonly unsynced: number;
    readonly queuedEvents: number;
    readonly sentEvents: number;
  };
  /** The estimated heap that the keys and leases take, and the limit above which writes are refused. */
  readonly stateHeapBytes: number;
  readonly stateHeapQuotaBytes: number;
  readonly peers: readonly PeerMeasurements[];
}

export interface PeerMeasurements {
  readonly id: bigint;
  readonly isActive: boolean;
  readonly traffic: PeerTraffic;
}

export function measure(replica: Replica, { hub }: Watches, { stateQuotaBytes }: Upkeep): Measurements {
  const { machine, backend, log, proposals } = replica;
  return {
    isLeader: replica.isLeader,
    isFitToLead: replica.strain.isFit,
    raft: replica.status(),
    pendingProposals: proposals.waitingCount,
    stagedBytes: backend.stagedBytes,
    hasOpenSnapshots: backend.hasSnapshots,
    log: { firstIndex: log.firstIndex, lastIndex: log.lastIndex, files: log.segmentCount },
    watch: {
      streams: hub.streamCount,
      watchers: hub.watcherCount,
      unsynced: hub.unsyncedCount,
      queuedEvents: hub.queuedEvents,
      sentEvents: hub.takenEvents,
    },
    stateHeapBytes: machine.mvcc.heapBytes + machine.leases.heapBytes,
    stateHeapQuotaBytes: stateQuotaBytes,
    peers: peersOf(replica),
  };
}

function peersOf({ machine, memberId, transport }: Replica): readonly PeerMeasurements[] {
  const peers: PeerMeasurements[] = [];
  for (const { id } of machine.cluster.members()) {
    const traffic = id === memberId ? undefined : transport.traffic(id);
    if (traffic !== undefined) peers.push({ id, isActive: transport.activeSince(id) !== undefined, traffic });
  }
  return peers;
}
