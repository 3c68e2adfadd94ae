import { ClientVersions } from "./client-versions.ts";
import { Distribution, doubling } from "./distribution.ts";
import { Labelled } from "./labelled.ts";
import { SlowSteps } from "./slow-steps.ts";

/** The number of status codes of gRPC. */
const CODES = 17;

export class CallCounts {
  started = 0;
  received = 0;
  sent = 0;
  /** By status code. */
  readonly handled: number[] = new Array<number>(CODES).fill(0);
  /** The durations in seconds. Undefined unless they were asked for (--metrics=extensive). */
  readonly seconds: Distribution | undefined;

  constructor(hasSeconds: boolean) {
    this.seconds = hasSeconds ? new Distribution([0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]) : undefined;
  }

  ended(code: number): void {
    this.handled[code] = (this.handled[code] as number) + 1;
  }
}

/** Snapshots of the state that are sent to another member, or received from it. */
export class TransferCounts {
  running = 0;
  succeeded = 0;
  failed = 0;
  /** The durations of those that succeeded, in seconds. */
  readonly seconds = doubling(0.1, 10);
}

/** The results of one check of /livez or /readyz. */
export interface CheckCounts {
  readonly type: "livez" | "readyz";
  readonly name: string;
  succeeded: number;
  failed: number;
  /** The last result. True before the first one. */
  isPassing: boolean;
}

/**
 * Where all parts of a member report what has happened since the process started. They only increment fields, so that
 * reporting costs nothing. Readers such as /metrics look here when they are asked. What a part can tell at any time, such
 * as the size of the store, is in `Server.measure` instead.
 */
export class Observer {
  /** By the path of the gRPC method. */
  readonly calls = new Labelled(() => new CallCounts(this.hasCallSeconds));
  readonly hasCallSeconds: boolean;
  /** The messages of gRPC clients, in bytes. */
  receivedBytes = 0;
  sentBytes = 0;

  /** Requests that the member did not refuse at once. */
  readonly unaryRequests = new ClientVersions();
  readonly streamRequests = new ClientVersions();

  /** Written to the log since the start, in bytes. */
  logBytes = 0;
  /** Syncs of the log and flushes of the state store, in seconds. */
  readonly logSyncs = doubling(0.001, 14);
  readonly flushes = doubling(0.001, 14);
  /** Also those that the member starts itself. */
  readonly defragmentations = doubling(0.1, 13);
  runningDefragmentations = 0;
  /** How long snapshots of the state store were open for a backup or another member, in seconds. */
  readonly storeSnapshots = doubling(0.01, 17);

  /** When a client last got a whole backup, in milliseconds since 1970. 0 if none has. */
  backedUpAt = 0;
  /** Failed attempts to use the archive, and the gaps that this member has left in it. */
  archiveFailures = 0;
  archiveGaps = 0;

  /** Removals of compacted revisions, and their slices, which block the member. In milliseconds. */
  readonly compactions = doubling(100, 14);
  readonly compactionSlices = doubling(1, 13);
  /** When the last one ended, in milliseconds since 1970. 0 if there was none. */
  compactedAt = 0;
  /** The part of the current pass of the scrub that is done, the finished passes, and the damage that is not repaired yet. */
  scrubProgress = 0;
  scrubPasses = 0;
  damagedBlocks = 0;
  /** Hashes of the whole store, and of the keys at a revision, in seconds. */
  readonly storeHashes = doubling(0.01, 15);
  readonly revisionHashes = doubling(0.01, 15);

  /** By the id of the other member. */
  readonly sentSnapshots = new Labelled(() => new TransferCounts());
  readonly receivedSnapshots = new Labelled(() => new TransferCounts());
  /** Saving the file of a received snapshot, and the sync at its end, in seconds. */
  readonly snapshotSaves = doubling(0.1, 10);
  readonly snapshotSyncs = doubling(0.001, 14);
  /** Whether a state store is being built from a received snapshot. */
  isBuildingStore = false;

  /** Times are those of env.now(). */
  readonly steps = new SlowSteps();

  /** How long it took to apply commands, by their name, in seconds. */
  readonly applyTimes = new Labelled(() => ({ succeeded: doubling(0.0001, 20), failed: doubling(0.0001, 20) }));
  /** Writes and reads that took longer than --warning-apply-duration. */
  slowApplies = 0;
  /** Heartbeats that this member sent too late as the leader, counted for each receiver. */
  lateHeartbeats = 0;
  /** This member gave up the leadership because it was too slow. */
  resignations = 0;

  leaderChanges = 0;
  failedProposals = 0;
  failedReads = 0;
  /** Confirmations of the leadership that came too late or not at all, so that reads had to wait longer. */
  slowReadRounds = 0;

  promotions = 0;
  /** By the error. */
  readonly failedPromotions = new Labelled(() => ({ count: 0 }));

  leasesGranted = 0;
  leasesRevoked = 0;
  leasesRenewed = 0;
  leasesExpired = 0;
  readonly leaseSeconds = doubling(1, 24);

  healthyAnswers = 0;
  unhealthyAnswers = 0;
  readonly healthChecks: CheckCounts[] = [];

  constructor({ hasCallSeconds = false }: { readonly hasCallSeconds?: boolean } = {}) {
    this.hasCallSeconds = hasCallSeconds;
  }

  callsOf(path: string): CallCounts {
    return this.calls.of(path);
  }

  checkOf(type: CheckCounts["type"], name: string): CheckCounts {
    const known = this.healthChecks.find((check) => check.type === type && check.name === name);
    if (known !== undefined) return known;
    const check: CheckCounts = { type, name, succeeded: 0, failed: 0, isPassing: true };
    this.healthChecks.push(check);
    return check;
  }
}
