import { AlarmType } from "../../../proto/generated/etcdserverpb.ts";
import { hashCompaction, hashKv, hashStore } from "../../../storage/mvcc-walk.ts";
import { type Config, requestTimeoutMs } from "../../config/config.ts";
import type { NospaceNote } from "../../datadir/nospace-note.ts";
import type { Distribution } from "../../platform/distribution.ts";
import type { Env } from "../../platform/env.ts";
import type { Logger } from "../../platform/log.ts";
import type { Part } from "../../replica/part.ts";
import type { Replica } from "../../replica/replica.ts";
import { Databases } from "../../replica/snapshots/databases.ts";
import { AutoCompaction } from "./auto-compaction.ts";
import { Compactor } from "./compactor.ts";
import { CorruptionAlarm } from "./corruption-alarm.ts";
import { CorruptionCheck } from "./corruption-check.ts";
import { Defragmenter } from "./defragmenter.ts";
import { KvHashes } from "./kv-hashes.ts";
import { MemoryQuota } from "./memory-quota.ts";
import { NospaceAlarm } from "./nospace-alarm.ts";
import { Quota } from "./quota.ts";
import { positionOf } from "./store-comparison.ts";

export interface UpkeepDeps {
  readonly env: Env;
  /** The clock of automatic compaction. */
  readonly clock: Env;
  readonly log: Logger;
  /** Heap limit of this process. */
  readonly heapBytes: number;
  readonly nospaceNote: NospaceNote;
  readonly onFatal: (error: unknown) => void;
}

/** Maintains the store: quotas, compaction, comparison with other members, and backups. */
export class Upkeep implements Part {
  readonly corruptionAlarm: CorruptionAlarm;
  readonly defragmenter: Defragmenter;
  readonly hashes: KvHashes;
  readonly databases: Databases;
  readonly #replica: Replica;
  readonly #memory: MemoryQuota;
  readonly #quota: Quota;
  readonly #compactor: Compactor;
  readonly #autoCompaction: AutoCompaction;
  readonly #corruptionCheck: CorruptionCheck;
  readonly #holdApplyShare: number;
  #compactRevision: number;

  constructor(config: Config, replica: Replica, deps: UpkeepDeps) {
    const { memberId, machine, proposals } = replica;
    const { mvcc, alarms, leases } = machine;
    this.#replica = replica;
    this.#holdApplyShare = config.limits.holdApplyShare;
    this.#compactRevision = mvcc.compactRevision;
    this.corruptionAlarm = new CorruptionAlarm(deps.log, memberId, alarms);
    this.databases = createDatabases(config, replica, deps);
    this.hashes = createHashes(config, replica, deps);
    this.defragmenter = createDefragmenter(config, replica, deps, () => this.#compactor.finished());
    this.#compactor = createCompactor(config, replica, deps, this.hashes, () => this.defragmenter.consider());
    this.#memory = new MemoryQuota(deps.heapBytes, {
      stateBytes: () => mvcc.heapBytes + leases.heapBytes,
      pendingBytes: () => proposals.heapBytes,
    });
    this.#quota = createQuota(config, replica, deps, this.#memory, this.defragmenter);
    this.#autoCompaction = createAutoCompaction(config, replica, deps);
    this.#corruptionCheck = createCorruptionCheck(config, replica, deps, this.hashes);
  }

  start(): void {
    this.#compactor.resume();
    this.defragmenter.consider();
    for (const duty of [this.#quota, this.#autoCompaction, this.#corruptionCheck]) duty.start();
  }

  applied(): void {
    const { compactRevision } = this.#replica.machine.mvcc;
    if (compactRevision !== this.#compactRevision) {
      this.#compactor.accepted(compactRevision, this.#compactRevision);
      this.#compactRevision = compactRevision;
    }
    this.#memory.check();
    this.corruptionAlarm.applied();
    this.#quota.observe();
  }

  /** A member that catches up applies entries faster than it removes their history, which would exhaust its heap. */
  get holdsApply(): boolean {
    return this.#compactor.isRemoving && this.#memory.share > this.#holdApplyShare;
  }

  async stop(): Promise<void> {
    for (const duty of [this.#autoCompaction, this.#corruptionCheck, this.defragmenter]) duty.stop();
    await Promise.all([this.#quota.stop(), this.hashes.stop(), this.databases.stop(), this.#compactor.stop()]);
  }

  /** Rejects if the store of this member differs from those of the others. */
  async checkOwnStore(): Promise<void> {
    await this.#corruptionCheck.checkOwnStore();
  }

  /** Stops the removal of compacted revisions, which continues after the next start. */
  stopCompacting(): void {
    // Not awaited, because the compactor may wait for a hash. `stop` ends that.
    void this.#compactor.stop();
  }

  /** The reason for a NOSPACE alarm caused by memory. The member's status reports it as an error. */
  get memoryShortage(): string | undefined {
    return this.#quota.memoryShortage;
  }

  /** See MemoryQuota.quotaBytes. */
  get stateQuotaBytes(): number {
    return this.#memory.quotaBytes;
  }

  /** Whether a command of this cost may be proposed at once. */
  hasRoom(costBytes: number): boolean {
    return costBytes === 0 || this.#quota.hasRoom(costBytes);
  }

  /** See Quota.admit. */
  admit(costBytes: number, since: number): Promise<void> {
    return this.#quota.admit(costBytes, since);
  }

  /** Called before the caller of an applied command gets its response. Rejects if the store is full. */
  acceptance(costBytes: number): Promise<void> | undefined {
    return costBytes === 0 || this.#quota.isWithin ? undefined : this.#quota.applied();
  }

  /**
   * Resolves when compactions have removed their rows from the disk. If the store is full, also waits until new writes
   * can use their space.
   */
  async compacted(): Promise<void> {
    await this.#compactor.finished();
    await this.#replica.flushed();
    if (!this.#quota.isWithin) await this.defragmenter.idle();
  }
}

function createDatabases({ limits }: Config, { backend, observer }: Replica, { env }: UpkeepDeps): Databases {
  return new Databases(backend, limits.openDatabases, () => {
    const openedAt = env.now();
    return () => observer.storeSnapshots.observe((env.now() - openedAt) / 1_000);
  });
}

function createHashes({ limits }: Config, { machine, backend, observer }: Replica, { env }: UpkeepDeps): KvHashes {
  const { mvcc } = machine;
  const timed = async (times: Distribution, hash: () => Promise<number>): Promise<number> => {
    const startedAt = env.now();
    const result = await hash();
    times.observe((env.now() - startedAt) / 1_000);
    return result;
  };
  return new KvHashes({
    mvcc,
    hash: (revision, compactRevision, signal) =>
      timed(observer.revisionHashes, () => hashKv(backend, mvcc, revision, compactRevision, signal)),
    hashCompaction: (target, previous, signal) => hashCompaction(backend, mvcc, target, previous, signal),
    hashStore: async (signal) => {
      const rows = backend.snapshot();
      return await timed(observer.storeHashes, () => hashStore(rows, signal)).finally(() => rows.close());
    },
    maxPending: limits.pendingHashes,
  });
}

function createDefragmenter(
  { quotaBytes }: Config,
  replica: Replica,
  { env, log }: UpkeepDeps,
  removed: () => Promise<void>,
): Defragmenter {
  const { machine, backend, observer } = replica;
  return new Defragmenter({
    env,
    log,
    quotaBytes,
    size: () => backend.size(),
    droppedBytes: () => backend.droppedBytes,
    isNospace: () => machine.alarms.isActive(AlarmType.NOSPACE),
    removed,
    compact: async (minShare) => {
      const startedAt = env.now();
      observer.runningDefragmentations++;
      try {
        await backend.compact({ minShare, flushed: () => replica.flushed() });
        observer.defragmentations.observe((env.now() - startedAt) / 1_000);
      } finally {
        observer.runningDefragmentations--;
      }
    },
  });
}

function createCompactor(
  config: Config,
  replica: Replica,
  { env, log, onFatal }: UpkeepDeps,
  hashes: KvHashes,
  finished: () => void,
): Compactor {
  const { observer } = replica;
  return new Compactor({
    env,
    mvcc: replica.machine.mvcc,
    batchKeys: config.compactionBatchKeys,
    pauseMs: config.compactionPauseMs,
    storeHash: (target, previous) => hashes.store(target, previous),
    onStaged: (ms) => {
      observer.compactionSlices.observe(ms);
      replica.staged();
    },
    onFinished: (revision, ms) => {
      observer.compactions.observe(ms);
      observer.compactedAt = env.wallClock();
      log.info({ "compact-revision": revision, took: `${Math.round(ms)}ms` }, "finished scheduled compaction");
      finished();
    },
    onFatal,
  });
}

function createQuota(
  config: Config,
  replica: Replica,
  { env, log, nospaceNote }: UpkeepDeps,
  memory: MemoryQuota,
  defragmenter: Defragmenter,
): Quota {
  const { memberId, machine, backend, proposals } = replica;
  const alarm = new NospaceAlarm({
    log,
    memberId,
    alarms: machine.alarms,
    note: nospaceNote,
    propose: (command) => replica.propose(command),
    autoDisarm: config.autoDisarmNospace,
    isMember: (id) => machine.cluster.member(id) !== undefined,
    isRemoved: (id) => machine.cluster.isRemoved(id),
  });
  return new Quota({
    env,
    log,
    memberId,
    quotaBytes: config.quotaBytes,
    alarm,
    memory,
    knownBytes: () => backend.inUseBytes + backend.stagedBytes,
    pendingBytes: () => proposals.bytes,
    flushed: () => replica.flushed(),
    caughtUp: () => replica.reads.sharedBarrier(),
    history: machine.mvcc,
    defragmenter,
    requestTimeoutMs: requestTimeoutMs(config),
    limits: config.limits,
  });
}

function createAutoCompaction(config: Config, replica: Replica, { clock, log }: UpkeepDeps): AutoCompaction {
  const { mvcc } = replica.machine;
  return new AutoCompaction({
    env: clock,
    log,
    config: config.autoCompaction,
    isLeader: () => replica.isLeader,
    currentRevision: () => mvcc.currentRevision,
    compactRevision: () => mvcc.compactRevision,
    propose: (command) => replica.propose(command),
  });
}

function createCorruptionCheck(
  config: Config,
  replica: Replica,
  { env, log }: UpkeepDeps,
  hashes: KvHashes,
): CorruptionCheck {
  const { memberId, machine, transport } = replica;
  return new CorruptionCheck({
    env,
    log,
    memberId,
    cluster: machine.cluster,
    alarms: machine.alarms,
    transport,
    isLeader: () => replica.isLeader,
    position: () => positionOf(machine),
    finishedCompaction: () => {
      const { compactRevision, pendingCompaction } = machine.mvcc;
      return compactRevision > 0 && pendingCompaction === undefined ? compactRevision : undefined;
    },
    hashKv: (revision, isFresh) => hashes.ask(revision, isFresh),
    storedHashes: () => hashes.stored,
    propose: (command) => replica.propose(command),
    checkMs: config.corruptCheckMs,
    compactionCheckMs: config.compactHashCheckMs,
    requestTimeoutMs: requestTimeoutMs(config),
    limits: config.limits,
  });
}
