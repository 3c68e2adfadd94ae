import { AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import type { BackendSize } from "../../../../storage/backend.ts";
import { hashCompaction, hashKv, hashStore } from "../../../../storage/mvcc-walk.ts";
import { hexId } from "../../../api/ids.ts";
import type { Env } from "../../../platform/env.ts";
import type { Distribution } from "../../../platform/metrics/distribution.ts";
import { requestTimeoutMs } from "../../config/config.ts";
import type { NospaceNote } from "../../datadir/files/markers.ts";
import { ask } from "../../peer/question.ts";
import type { Part } from "../../replication/part.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { Databases } from "../../replication/snapshots/databases.ts";
import { alarmProposal } from "../../state/alarms.ts";
import type { Command } from "../../state/command.ts";
import { AutoCompaction } from "./auto-compaction.ts";
import { Compactor } from "./compactor.ts";
import { CorruptionAlarm } from "./corruption-alarm.ts";
import { CorruptionCheck } from "./corruption-check.ts";
import { Defragmenter } from "./defragmenter.ts";
import { CAPACITY, DiskQuota } from "./disk-quota.ts";
import { HistoryLimit } from "./history-limit.ts";
import { KvHashes } from "./kv-hashes.ts";
import { MemoryQuota } from "./memory-quota.ts";
import { NospaceAlarm } from "./nospace-alarm.ts";
import { Quota } from "./quota.ts";
import { positionOf } from "./store-comparison.ts";

export interface UpkeepDeps {
  /** The clock of automatic compaction. */
  readonly clock: Env;
  /** Heap limit of this process. */
  readonly heapBytes: number;
  readonly nospaceNote: NospaceNote;
  /** On the disk of the store. Undefined if the disk cannot be measured. */
  readonly freeBytes: (() => Promise<number>) | undefined;
  readonly transferLeadership: (to: bigint) => Promise<void>;
  readonly onFatal: (error: unknown) => void;
}

/** Maintains the store: quotas, compaction, comparison with other members, and backups. */
export class Upkeep implements Part {
  readonly corruptionAlarm: CorruptionAlarm;
  readonly defragmenter: Defragmenter;
  readonly hashes: KvHashes;
  readonly databases: Databases;
  readonly disk: DiskQuota;
  readonly memory: MemoryQuota;
  readonly historyLimit: HistoryLimit;
  readonly quota: Quota;
  readonly corruptionCheck: CorruptionCheck;
  readonly #replicator: Replicator;
  readonly #nospaceAlarm: NospaceAlarm;
  readonly #compactor: Compactor;
  readonly #autoCompaction: AutoCompaction;
  #compactRevision: number;
  #transferTerm = 0;

  constructor(replicator: Replicator, deps: UpkeepDeps) {
    const { clock, heapBytes, nospaceNote, onFatal } = deps;
    const { config, log, memberId, machine, backend, proposals } = replicator;
    const { mvcc, alarms, leases } = machine;
    const common = commonDeps(replicator);
    this.#replicator = replicator;
    this.#compactRevision = mvcc.compactRevision;
    this.corruptionAlarm = new CorruptionAlarm(log, memberId, alarms);
    this.databases = new Databases({ ...common, machine });
    this.hashes = createHashes(replicator);
    this.disk = this.#createDiskQuota(deps);
    this.defragmenter = createDefragmenter(replicator, this.disk, () => this.#compactor.finished());
    this.#compactor = this.#createCompactor(onFatal);
    const stateBytes = (): number => mvcc.heapBytes + leases.heapBytes + machine.auth.heapBytes;
    const knownBytes = (): number => backend.inUseBytes + backend.stagedBytes;
    this.memory = new MemoryQuota(heapBytes, { stateBytes, pendingBytes: () => proposals.heapBytes });
    this.#nospaceAlarm = new NospaceAlarm({ ...common, note: nospaceNote, autoDisarm: config.autoDisarmNospace });
    this.historyLimit = this.#createHistoryLimit(knownBytes, stateBytes);
    this.quota = new Quota({
      ...common,
      alarm: this.#nospaceAlarm,
      disk: this.disk,
      memory: this.memory,
      knownBytes,
      pendingBytes: () => proposals.bytes + proposals.copiedBytes,
      history: mvcc,
      historyLimit: this.historyLimit,
      defragmenter: this.defragmenter,
    });
    this.#autoCompaction = new AutoCompaction({
      ...common,
      env: clock,
      scope: replicator.scope.child(clock),
      config: config.autoCompaction,
      currentRevision: () => mvcc.currentRevision,
      compactRevision: () => mvcc.compactRevision,
    });
    this.corruptionCheck = new CorruptionCheck({
      ...common,
      electionMs: replicator.electionMs,
      position: () => positionOf(machine),
      finishedCompaction: () =>
        mvcc.compactRevision > 0 && mvcc.pendingCompaction === undefined ? mvcc.compactRevision : undefined,
      hashKv: (revision, isFresh) => this.hashes.ask(revision, isFresh),
      storedHashes: () => this.hashes.stored,
      checkMs: config.corruptCheckMs,
      compactionCheckMs: config.compactHashCheckMs,
    });
  }

  #createDiskQuota({ freeBytes, transferLeadership }: UpkeepDeps): DiskQuota {
    const replicator = this.#replicator;
    return new DiskQuota({
      ...commonDeps(replicator),
      configuredBytes: replicator.config.quotaBytes,
      storeBytes: () => replicator.backend.inUseBytes,
      freeBytes: freeBytes && (async () => withRetiredSegments(await freeBytes(), replicator.backend.size())),
      waitsForRoom: () => replicator.isDiskFull,
      hasProposals: () => replicator.proposals.bytes > 0,
      voters: () => replicator.machine.confState.voters,
      askCapacity: (id) => ask(replicator, id, CAPACITY),
      onFull: (withRoom) => this.#leaveLeadershipTo(withRoom, transferLeadership),
      onMeasured: () => {
        this.quota.observe();
        this.historyLimit.observe();
      },
    });
  }

  /** A member whose disk will soon be full should not lead. A transfer pauses the writes, so a term has only one attempt. */
  #leaveLeadershipTo(others: readonly bigint[], transfer: UpkeepDeps["transferLeadership"]): void {
    const { log, fitness, isLeader } = this.#replicator;
    fitness.markUnfit();
    if (!isLeader) return;
    const { term, progress } = this.#replicator.status();
    const [successor] = progress.filter(({ id }) => others.includes(id)).sort((a, b) => b.match - a.match);
    if (successor === undefined || term === this.#transferTerm) return;
    this.#transferTerm = term;
    log.warn({ to: hexId(successor.id) }, "handing leadership over because the disk is nearly full");
    void transfer(successor.id);
  }

  #createHistoryLimit(knownBytes: () => number, stateBytes: () => number): HistoryLimit {
    const { config, memberId, machine, backend } = this.#replicator;
    return new HistoryLimit({
      ...commonDeps(this.#replicator),
      isEnabled: config.compactsBeforeQuota,
      quotaBytes: (quota) => (quota === "disk" ? this.disk.sharedBytes : this.memory.quotaBytes),
      twiceFittingBytes: () => this.disk.twiceFittingBytes,
      isLimitedByDisk: () => this.disk.isLimitedByDisk,
      usedBytes: (quota) => (quota === "disk" ? knownBytes() : stateBytes()),
      droppedBytes: () => backend.droppedBytes,
      mvcc: machine.mvcc,
      mayCompact: () =>
        machine.cluster.member(memberId)?.role !== "replica" && !machine.alarms.isActive(AlarmType.CORRUPT, memberId),
      hasOwnAlarm: () => this.#nospaceAlarm.mayClearOwn,
      isRemoving: () => this.#compactor.isRemoving,
    });
  }

  #createCompactor(onFatal: UpkeepDeps["onFatal"]): Compactor {
    const { config, env, scope, log, observer, machine } = this.#replicator;
    return new Compactor({
      env,
      scope,
      mvcc: machine.mvcc,
      batchKeys: config.compactionBatchKeys,
      pauseMs: config.compactionPauseMs,
      storeHash: (target, previous) => this.hashes.store(target, previous),
      onStaged: (ms) => {
        observer.compactionSlices.observe(ms);
        this.#replicator.staged();
      },
      onFinished: (revision, ms) => {
        observer.compactions.observe(ms);
        observer.compactedAt = env.wallClock();
        log.info({ "compact-revision": revision, took: `${Math.round(ms)}ms` }, "finished scheduled compaction");
        this.defragmenter.consider();
      },
      onFatal,
    });
  }

  start(): void {
    this.#compactor.resume();
    this.disk.start();
    this.defragmenter.consider();
    this.quota.observe();
    this.historyLimit.observe();
    this.#autoCompaction.start();
    this.corruptionCheck.start();
  }

  applied(): void {
    const { compactRevision } = this.#replicator.machine.mvcc;
    if (compactRevision !== this.#compactRevision) {
      this.#compactor.accepted(compactRevision, this.#compactRevision);
      this.#compactRevision = compactRevision;
    }
    this.disk.applied();
    this.memory.check();
    this.corruptionAlarm.applied();
    this.quota.observe();
    this.historyLimit.observe();
  }

  ticked(): void {
    this.disk.ticked();
    this.quota.ticked();
  }

  /** A member that catches up applies entries faster than it removes their history, which would exhaust its heap. */
  get holdsApply(): boolean {
    return this.#compactor.isRemoving && this.memory.share > this.#replicator.config.limits.holdApplyShare;
  }

  async stop(): Promise<void> {
    await Promise.all([
      this.#nospaceAlarm.settled(),
      this.hashes.settled(),
      this.databases.stop(),
      this.#compactor.stop(),
    ]);
  }

  /** Stops the removal of compacted revisions, which continues after the next start. */
  stopCompacting(): void {
    // Not awaited, because the compactor may wait for a hash. The end of the scope aborts that hash.
    void this.#compactor.stop();
  }

  /** Whether a command of this cost may be proposed at once. */
  hasRoom(costBytes: number): boolean {
    return costBytes === 0 || this.quota.hasRoom(costBytes);
  }

  /** Called before the caller of an applied command gets its response. Rejects if the store is full. */
  acceptance(costBytes: number): Promise<void> | undefined {
    return costBytes === 0 || this.quota.isWithin ? undefined : this.quota.applied();
  }

  /**
   * Resolves when compactions have removed their rows from the disk. If the store is full, also waits until new writes
   * can use their space.
   */
  async compacted(): Promise<void> {
    await this.#compactor.finished();
    await this.#replicator.flushed();
    if (!this.quota.isWithin) await this.defragmenter.idle();
  }
}

/** What several components need of the replicator. */
function commonDeps(replicator: Replicator) {
  const { config, env, log, observer, memberId, machine, backend, transport } = replicator;
  return {
    env,
    scope: replicator.scope,
    log,
    observer,
    memberId,
    backend,
    transport,
    alarms: machine.alarms,
    cluster: machine.cluster,
    limits: config.limits,
    requestTimeoutMs: requestTimeoutMs(config),
    isLeader: () => replicator.isLeader,
    flushed: () => replicator.flushed(),
    caughtUp: () => replicator.reads.sharedBarrier(),
    propose: (command: Command) =>
      replicator.propose(command.alarm ? { alarm: alarmProposal(command.alarm, machine.cluster) } : command),
  };
}

function createHashes({ config, env, scope, machine, backend, observer }: Replicator): KvHashes {
  const { mvcc } = machine;
  const timed = async (times: Distribution, hash: () => Promise<number>): Promise<number> => {
    const startedAt = env.now();
    const result = await hash();
    times.observe((env.now() - startedAt) / 1_000);
    return result;
  };
  return new KvHashes({
    scope,
    mvcc,
    hash: (revision, compactRevision, signal) =>
      timed(observer.revisionHashes, () => hashKv(backend, mvcc, revision, compactRevision, signal)),
    hashCompaction: (target, previous, signal) => hashCompaction(backend, mvcc, target, previous, signal),
    hashStore: async (signal) => {
      const rows = backend.snapshot();
      return await timed(observer.storeHashes, () => hashStore(rows, signal)).finally(() => rows.close());
    },
    maxPending: config.limits.pendingHashes,
  });
}

function createDefragmenter(replicator: Replicator, disk: DiskQuota, removed: () => Promise<void>): Defragmenter {
  const { env, machine, backend, observer } = replicator;
  return new Defragmenter({
    ...commonDeps(replicator),
    quotaBytes: () => disk.bytes,
    size: () => backend.size(),
    hasSnapshots: () => backend.hasSnapshots,
    droppedBytes: () => backend.droppedBytes,
    isNospace: () => machine.alarms.isActive(AlarmType.NOSPACE, replicator.memberId),
    removed,
    defragment: async (minShare) => {
      const startedAt = env.now();
      observer.runningDefragmentations++;
      try {
        await backend.defragment({ minShare, flushed: () => replicator.flushed() });
        observer.defragmentations.observe((env.now() - startedAt) / 1_000);
      } finally {
        observer.runningDefragmentations--;
      }
    },
  });
}

/** The segments that a backup or a hash still reads are free afterwards, so they must not cause a compaction or an alarm. */
function withRetiredSegments(freeBytes: number, { total, inUse }: BackendSize): number {
  return freeBytes > 0 ? freeBytes + total - inUse : freeBytes;
}
