import type { Mvcc } from "../../../../storage/mvcc/mvcc.ts";
import { errors } from "../../../api/errors.ts";
import { hexId } from "../../../api/ids.ts";
import type { Limits } from "../../config/limits.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { withTimeout } from "../../replication/timers.ts";
import type { Defragmenter } from "./defragmenter.ts";
import type { DiskQuota } from "./disk-quota.ts";
import type { HistoryLimit } from "./history-limit.ts";
import type { MemoryQuota } from "./memory-quota.ts";
import type { NospaceAlarm } from "./nospace-alarm.ts";

export interface QuotaDeps extends Pick<Replicator, "env" | "scope" | "log" | "memberId"> {
  readonly disk: Pick<DiskQuota, "sharedBytes" | "disarmBytes" | "isLimitedByDisk" | "isExhausted" | "update">;
  readonly alarm: NospaceAlarm;
  readonly memory: MemoryQuota;
  /** Size of the store. Includes applied changes that are not flushed. */
  readonly knownBytes: () => number;
  /** Size of the proposals that are not applied. */
  readonly pendingBytes: () => number;
  /** Resolves when the applied changes are flushed. They are compressed then, so `knownBytes` may be lower. */
  readonly flushed: () => Promise<unknown>;
  /** Resolves when this member has applied all entries that the cluster has committed before the call. */
  readonly caughtUp: () => Promise<void>;
  /** `pendingCompaction` is defined while compacted revisions are being removed. */
  readonly history: Pick<Mvcc, "currentRevision" | "compactRevision" | "pendingCompaction">;
  readonly historyLimit: Pick<HistoryLimit, "makeRoom" | "explain">;
  readonly defragmenter: Pick<Defragmenter, "consider" | "reclaim" | "obstacle">;
  readonly requestTimeoutMs: number;
  readonly limits: Limits;
}

/** After a flush that left the store full, the shortest time until the next one. */
const REMEASURE_MS = 500;
/** Space is freed again if another compaction arrives or a removal ends meanwhile, but only this often: they may never stop. */
const FREE_ROUNDS = 3;
/** A member that others keep filling raises the alarm after this many compactions of its own. A client's write waits for its timeout. */
const COMPACT_ROUNDS = 10;
/** The response to an applied command waits at most this long for a member that frees space. */
const RESPONSE_WAIT_MS = 1_000;
/** A member that cannot catch up raises the alarm at this multiple of its memory quota. It must stop at twice the quota. */
const BEHIND_MEMORY_SHARE = 1.5;
/** A member that waits for a removal lets its store take this much of the reserve on its disk. */
const OVERDRAFT_BYTES = 16 << 20;
/** Interval at which the wait for a removal checks its limits. */
const REMOVAL_CHECK_MS = 20;

/**
 * Enforces the quotas of this member's store, on disk (N-11, N-12, disk-quota.ts) and in memory (memory-quota.ts).
 *
 * The disk quota counts the files of the store, except those that wait for deletion, and the applied changes that are not
 * flushed. For a new request, it also counts the proposals that are not applied.
 *
 * The alarm NOSPACE stops the writes of the whole cluster, unless it is that of a replica. So a member that seems to be full first
 * does what it can:
 *
 * 1. It flushes the store, because the changes that are not flushed count uncompressed. Then it measures the disk again.
 * 2. It catches up with the cluster, because the entries that it has not applied may contain compactions.
 * 3. It waits until the compacted revisions are removed. On a small disk, it also waits for a backup or a hash that blocks step 4.
 * 4. It reclaims their disk space.
 * 5. With --auto-compaction-before-quota, it compacts the oldest history, and continues with step 2.
 *
 * Its clients wait meanwhile. The other members are not affected. A full disk can block each of these steps, so no client waits
 * while `disk.isExhausted` is true.
 */
export class Quota {
  readonly #deps: QuotaDeps;
  /** Each function fails one call of `waitForRoom`. */
  readonly #refusals = new Set<(error: unknown) => void>();
  #flushing: Promise<unknown> | undefined;
  #fullUntil = 0;
  /** An alarm that a single large request has caused stays for one interval, so that its client can see it. */
  #clearFrom = 0;
  /** Ends after REMOVAL_CHECK_MS. All callers that wait for a removal share it. */
  #pause: Promise<void> | undefined;
  /** Since when this member is above its quota and cannot catch up. */
  #behindSince: number | undefined;
  /** Whether a check in the background runs, or the pause after one. */
  #isChecking = false;

  constructor(deps: QuotaDeps) {
    this.#deps = deps;
  }

  get #quotaBytes(): number {
    return this.#deps.disk.sharedBytes;
  }

  /** Whether a command of this cost may be proposed without a flush first. */
  hasRoom(costBytes: number): boolean {
    return !this.#deps.disk.isExhausted && this.#fits(costBytes);
  }

  #fits(costBytes: number): boolean {
    const { knownBytes, pendingBytes, memory } = this.#deps;
    return memory.hasRoom && knownBytes() + pendingBytes() + costBytes < this.#quotaBytes;
  }

  /**
   * Called if `hasRoom` is false. Resolves when it has been true. This reserves nothing, and concurrent callers share each
   * measurement, so the caller must check `hasRoom` again. Rejects with noSpace if the member is full, and with timeout if it is
   * still freeing space after the time that a request may take, counted from `since`.
   */
  waitForRoom(costBytes: number, since = this.#deps.env.now()): Promise<void> {
    if (this.#deps.disk.isExhausted) return Promise.reject(errors.noSpace);
    return new Promise((resolve, reject) => {
      this.#refusals.add(reject);
      this.#waitUntil(since + this.#deps.requestTimeoutMs, () => this.#fits(costBytes), costBytes)
        .then(resolve, reject)
        .finally(() => this.#refusals.delete(reject));
    });
  }

  /** Called once per heartbeat interval. */
  ticked(): void {
    if (!this.#deps.disk.isExhausted) return;
    for (const refuse of this.#refusals) refuse(errors.noSpace);
    this.#refusals.clear();
  }

  #waitUntil(deadline: number, fits: () => boolean, costBytes = 0): Promise<void> {
    const { env } = this.#deps;
    return withTimeout(
      env,
      this.#makeRoom(fits, deadline, costBytes),
      Math.max(0, deadline - env.now()),
      errors.timeout,
    );
  }

  async #makeRoom(fits: () => boolean, deadline: number, costBytes: number): Promise<void> {
    if (await this.#fitsFlushed(fits)) return;
    // With an alarm, the command would be refused anyway.
    if (!this.#deps.alarm.isActive) {
      if (await this.#fitsCompacted(fits, deadline, costBytes)) return;
      await this.#raise();
    }
    throw errors.noSpace;
  }

  /** Whether the store is within its quotas as far as is known without a flush. */
  get isWithin(): boolean {
    const { knownBytes, memory } = this.#deps;
    return memory.isWithin && knownBytes() < this.#quotaBytes;
  }

  /**
   * Called after a command of a local caller was applied while `isWithin` was false. Rejects with noSpace if the member is
   * full, although the command took effect, as in etcd. This does not change the replicated state, because members may
   * differ in size.
   */
  async applied(): Promise<void> {
    try {
      await this.#waitUntil(this.#deps.env.now() + RESPONSE_WAIT_MS, () => this.isWithin);
    } catch (error) {
      // The command has succeeded if the check cannot decide. `observe` repeats the check and logs its errors.
      if (error === errors.noSpace) throw error;
    }
  }

  /** Called at the start and after every applied entry, also without a local caller, because every member checks its own store. */
  observe(): void {
    const { alarm, log, limits } = this.#deps;
    alarm.applied();
    if (this.#behindSince !== undefined && this.isWithin) this.#behindSince = undefined;
    if (this.#isChecking || this.#deps.scope.hasEnded || (this.isWithin && !alarm.isActive && !alarm.hasUnusedNote))
      return;
    this.#isChecking = true;
    const again = (): void => {
      this.#isChecking = false;
      this.observe();
    };
    this.#check()
      .catch((error: unknown) => {
        if (!this.#deps.scope.hasEnded && error !== errors.stopped) {
          log.warn({ error: String(error) }, "could not check the quota; trying again");
        }
      })
      .then(() => this.#deps.scope.after(limits.quotaCheckMs, again));
  }

  /** The reason for this member's own alarm, if that is a lack of memory that persists. */
  get memoryShortage(): string | undefined {
    const { alarm, memory, limits } = this.#deps;
    return alarm.isOwnActive && memory.share >= limits.disarmShare ? memory.explanation : undefined;
  }

  /** Alarms are only cleared after catching up, because an old entry can contain an alarm that was cleared long ago. */
  async #check(): Promise<void> {
    const { alarm, caughtUp } = this.#deps;
    const isWithin = (): boolean => this.isWithin;
    if (alarm.isOwnActive) await this.#clearIfRoom();
    else if (!isWithin() && !(await this.#fitsFlushed(isWithin)) && !(await this.#isFreedInTime())) await this.#raise();
    this.#behindSince = undefined;
    if (alarm.orphans.length === 0 && !alarm.hasUnusedNote) return;
    await caughtUp();
    // While the store is full, a proposal of the alarm that has timed out may still be committed.
    if (alarm.hasUnusedNote && this.isWithin) await alarm.note(false);
    await alarm.clearOrphans();
  }

  /** A member that never catches up must not grow without a limit, so its timeouts are only tolerated for a while. */
  async #isFreedInTime(): Promise<boolean> {
    const { env, limits, memory, history } = this.#deps;
    try {
      return await this.#fitsCompacted(() => this.isWithin, Number.POSITIVE_INFINITY, 0);
    } catch (error) {
      if (error !== errors.timeout) throw error;
      this.#behindSince ??= env.now();
      const isHeapAtRisk = memory.share >= BEHIND_MEMORY_SHARE && history.pendingCompaction === undefined;
      if (isHeapAtRisk || env.now() >= this.#behindSince + limits.freeWaitMs) return false;
      throw error;
    }
  }

  async #clearIfRoom(): Promise<void> {
    const { log, memberId, disk, alarm, memory, knownBytes, defragmenter, caughtUp, limits } = this.#deps;
    const hasRoom = (): boolean => memory.share < limits.disarmShare && knownBytes() < disk.disarmBytes;
    defragmenter.consider();
    if (!alarm.mayClearOwn || !hasRoom() || this.#deps.env.now() < this.#clearFrom) return;
    await caughtUp();
    // A member that has just started knows neither its own disk nor those of the others.
    await disk.update();
    if (!alarm.mayClearOwn || !hasRoom()) return;
    log.info(
      { "local-member-id": hexId(memberId), "quota-bytes": disk.sharedBytes, "store-bytes": knownBytes() },
      "the store has room again; clearing the alarm NOSPACE",
    );
    await alarm.clearOwn();
  }

  /** Step 1. */
  async #fitsFlushed(fits: () => boolean): Promise<boolean> {
    const { env, disk, flushed } = this.#deps;
    if (disk.sharedBytes === Number.POSITIVE_INFINITY || env.now() < this.#fullUntil) return fits();
    this.#flushing ??= flushed().finally(() => {
      this.#flushing = undefined;
    });
    await this.#flushing;
    if (disk.isLimitedByDisk && !fits()) await disk.update();
    if (fits()) return true;
    this.#fullUntil = env.now() + REMEASURE_MS;
    return false;
  }

  /** Steps 2 to 5. Other writes may take the freed space first, so the steps are repeated while the store changes. */
  async #fitsCompacted(fits: () => boolean, callerDeadline: number, costBytes: number): Promise<boolean> {
    const { env, history, historyLimit, pendingBytes } = this.#deps;
    for (let round = 0; round < COMPACT_ROUNDS || Number.isFinite(callerDeadline); round++) {
      const { currentRevision, compactRevision } = history;
      if (await this.#fitsFreed(fits, callerDeadline)) return true;
      const canHelp = await historyLimit.makeRoom(costBytes);
      const hasChanged = history.currentRevision !== currentRevision || history.compactRevision !== compactRevision;
      if (!canHelp || (!hasChanged && pendingBytes() === 0)) break;
      if (env.now() >= callerDeadline) throw errors.timeout;
    }
    return fits();
  }

  /** Steps 2 to 4. Concurrent callers share each step. */
  async #fitsFreed(fits: () => boolean, callerDeadline: number): Promise<boolean> {
    const { caughtUp, history, memory, disk, defragmenter } = this.#deps;
    for (let round = 0; round < FREE_ROUNDS; round++) {
      await caughtUp();
      const isRemoved = await this.#removed(fits, callerDeadline);
      if (fits()) return true;
      const { compactRevision } = history;
      if (memory.hasRoom) await defragmenter.reclaim();
      if (this.#deps.scope.hasEnded) throw errors.stopped;
      this.#fullUntil = 0;
      if (await this.#fitsFlushed(fits)) return true;
      // Clients have written meanwhile, and their next compaction may be committed already.
      await caughtUp();
      const hasRemovalEnded = !isRemoved && history.pendingCompaction === undefined;
      const wasBlocked = isRemoved && disk.isLimitedByDisk && defragmenter.obstacle !== undefined;
      const hasMoreToFree = hasRemovalEnded || wasBlocked || history.compactRevision !== compactRevision;
      if (!hasMoreToFree) break;
    }
    // Pending proposals count for more than they take, and the last catch-up may have applied them.
    return fits();
  }

  /**
   * Step 3. Gives up and returns false if the removal takes too long, for example behind a slow backup. Also gives up if
   * members with higher quotas fill this member meanwhile. Ends early if there is room for another reason.
   */
  async #removed(fits: () => boolean, callerDeadline: number): Promise<boolean> {
    const { env, history, knownBytes, memory, disk, defragmenter, limits } = this.#deps;
    const deadline = env.now() + limits.freeWaitMs;
    // The size is an estimate, whose error grows with the store.
    const maxBytes = disk.isLimitedByDisk
      ? this.#quotaBytes + OVERDRAFT_BYTES
      : 2 * Math.max(knownBytes(), this.#quotaBytes);
    const maxShare = memory.share + limits.freeGrowthShare;
    const isBlocked = (): boolean => disk.isLimitedByDisk && defragmenter.obstacle === "snapshot";
    while ((history.pendingCompaction !== undefined || isBlocked()) && !fits()) {
      if (this.#deps.scope.hasEnded) throw errors.stopped;
      if (env.now() >= callerDeadline) throw errors.timeout;
      if (env.now() >= deadline || knownBytes() > maxBytes || memory.share > maxShare) return false;
      this.#pause ??= this.#deps.scope.sleep(REMOVAL_CHECK_MS).then(() => {
        this.#pause = undefined;
      });
      await this.#pause;
    }
    return true;
  }

  #raise(): Promise<void> {
    const { log, memberId, disk, knownBytes, memory, alarm, historyLimit } = this.#deps;
    const member = { "local-member-id": hexId(memberId) };
    return alarm.raise(() => {
      this.#clearFrom = this.#deps.env.now() + this.#deps.limits.quotaCheckMs;
      if (memory.hasRoom) {
        log.warn(
          { ...member, "quota-bytes": disk.sharedBytes, "store-bytes": knownBytes(), ...historyLimit.explain("disk") },
          "the store has reached its quota; raising the alarm NOSPACE",
        );
      } else
        log.warn({ ...member, ...historyLimit.explain("memory") }, `${memory.explanation}; raising the alarm NOSPACE`);
    });
  }
}
