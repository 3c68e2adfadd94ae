import type { Backend } from "../../../../storage/backend.ts";
import type { Disk } from "../../../../storage/disk/disk.ts";
import type { Wal } from "../../../../storage/wal/wal.ts";
import type { ArchiveConfig } from "../../config/archive.ts";
import type { Timeline } from "../../datadir/timeline/timeline-file.ts";
import type { KnownPeers } from "../../replication/known-peers.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Databases } from "../../replication/snapshots/databases.ts";
import type { Archive } from "../archive.ts";
import type { Overview } from "../overview.ts";
import type { Problems } from "./problems.ts";
import type { State } from "./state.ts";

/** What a member needs to replay its archive beside its own state. */
export interface ReplayBudget {
  readonly openBackend: (path: string) => Promise<Backend>;
  readonly freeBytes: (directory: string) => Promise<number>;
  readonly hasMemory: () => boolean;
}

export interface ArchiverDeps {
  readonly archive: Archive;
  readonly settings: ArchiveConfig;
  readonly peers: KnownPeers;
  readonly disk: Disk;
  readonly wal: Pick<Wal, "read" | "firstIndex" | "segmentCount">;
  readonly databases: Pick<Databases, "open">;
  readonly replayBudget: ReplayBudget | undefined;
  /** The part of the memory quota that the member's own state leaves. */
  readonly freeHeapBytes: () => number;
  /** Gets each overview before the member declares its timeline in use. Throws if the member stops instead. */
  readonly stopIfOutdated?: ((overview: Overview, timelineId: string) => void) | undefined;
  readonly isCorrupt: () => boolean;
  readonly timeline: () => Timeline | undefined;
  /** Resolves when a new cluster has its timeline id and its root user. */
  readonly ready: Promise<void>;
}

/** What the files of this folder share. */
export interface Context extends ArchiverDeps {
  readonly replicator: Replicator;
  /** Aborted when the member stops. That also ends all calls of `archive`. */
  readonly signal: AbortSignal;
  readonly state: State;
  readonly problems: Problems;
  /** See `Seal.writer` and `Seal.keys`. */
  readonly writer: string;
  readonly keys: string;
}
