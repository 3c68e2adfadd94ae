import * as v from "valibot";
import { majority } from "../../../../raft/quorum.ts";
import { hexId } from "../../../api/ids.ts";
import { count, objectOf, parseAs } from "../../../platform/schemas.ts";
import type { Limits } from "../../config/limits.ts";
import { answerIn, type Outcome, type Question } from "../../peer/question.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { LASTING_MS, StoreCapacity } from "./store-capacity.ts";

export interface CapacityAnswer {
  readonly member: string;
  /** The size of the store that fits on the disk. Absent if that is unknown. */
  readonly bytes?: number | undefined;
  /** See DiskQuota.isFull. */
  readonly isFull?: boolean | undefined;
}

const answerSchema = objectOf<CapacityAnswer>({
  member: v.string(),
  bytes: v.optional(count),
  isFull: v.optional(v.boolean()),
});

/** Members of etcd do not have this route. */
export const CAPACITY: Question<CapacityAnswer> = {
  method: "GET",
  path: "/quorate/capacity",
  // Writes may wait for this answer.
  timeoutMs: (electionMs) => electionMs,
  limits: { maxResponseBytes: 1 << 10 },
  read: ({ body }) => parseAs(answerSchema, body),
  authorOf: ({ member }) => member,
};

export interface DiskQuotaDeps extends Pick<Replicator, "env" | "scope" | "log" | "memberId"> {
  /** --quota-backend-bytes. Undefined: no limit, whatever the disk has. */
  readonly configuredBytes: number | undefined;
  /** The files of the store. */
  readonly storeBytes: () => number;
  /** Undefined if the disk cannot be measured. */
  readonly freeBytes: (() => Promise<number>) | undefined;
  /** Whether a write of the log or of the store waits for room. */
  readonly waitsForRoom: () => boolean;
  /** Whether this member has proposals that are not applied. */
  readonly hasProposals: () => boolean;
  readonly voters: () => readonly bigint[];
  readonly askCapacity: (id: bigint) => Promise<Outcome<CapacityAnswer>>;
  /** Called repeatedly while the disk of this member is full, and these voters have room. */
  readonly onFull: (withRoom: readonly bigint[]) => void;
  readonly onMeasured: () => void;
  readonly limits: Limits;
}

/** The disk is also measured whenever the store has grown by this much. */
const MEASURE_STEP_BYTES = 4 << 20;
/** Stores and logs of different members differ a little. A disk has room if this much more fits on it. */
const ROOM_BYTES = 32 << 20;

/**
 * Knows how large the store can grow on this disk, and decides whether this disk may affect the cluster.
 *
 * The alarm NOSPACE and a compaction affect all members. So a disk causes them only if no majority of the voters has room, by their
 * own word (`sharedBytes`). Any other member with a full disk hands over the leadership, and waits for room.
 *
 * A full disk can block the flush before the alarm, and the entry of the alarm itself. So each member also refuses writes without
 * an alarm while no majority can write (`isExhausted`).
 */
export class DiskQuota {
  readonly #deps: DiskQuotaDeps;
  readonly #configuredBytes: number;
  readonly #capacity = new StoreCapacity();
  /** The capacities of the voters that have answered the latest question. Infinity for a voter that cannot say. */
  readonly #answers = new Map<bigint, number>();
  /** The voters whose latest answer says that they are full. */
  readonly #fullVoters = new Set<bigint>();
  readonly #asking = new Map<bigint, Promise<void>>();
  #measuring: Promise<void> | undefined;
  #updatedStoreBytes = 0;
  #sharedCapacity = Number.POSITIVE_INFINITY;
  /** When the disk last had room. */
  #roomAt: number;
  /** When this member last applied an entry, or had no proposals. */
  #progressAt: number;
  #hasApplied = false;
  #isExhausted = false;
  #logged = { isLimited: false, isOverfull: false, hasFailed: false };

  constructor(deps: DiskQuotaDeps) {
    this.#deps = deps;
    this.#configuredBytes = deps.configuredBytes ?? Number.POSITIVE_INFINITY;
    this.#roomAt = deps.env.now();
    this.#progressAt = deps.env.now();
  }

  /** The configured quota, or what fits on this disk if that is less. The member reports it, and defragments to stay within it. */
  get bytes(): number {
    return Math.min(this.#configuredBytes, this.#capacity.bytes);
  }

  /** The member compacts to stay below this size. At this size, it refuses writes and raises the alarm. Infinity: no limit. */
  get sharedBytes(): number {
    return Math.min(this.#configuredBytes, this.#sharedCapacity);
  }

  /** A voter that receives a snapshot has two stores until the new one is complete. So a store above this size may never catch up. */
  get twiceFittingBytes(): number {
    return this.#otherVoters.length === 0 ? Number.POSITIVE_INFINITY : this.#sharedCapacity / 2;
  }

  /** The member may clear its alarm below this size. */
  get disarmBytes(): number {
    const { disarmShare } = this.#deps.limits;
    const capacity = this.#sharedCapacity;
    // A large store may never have had a tenth of its size as free space.
    return Math.min(this.#configuredBytes * disarmShare, Math.max(capacity * disarmShare, capacity - ROOM_BYTES));
  }

  get isLimitedByDisk(): boolean {
    return this.#capacity.bytes < this.#configuredBytes;
  }

  /** Whether a write waits for room, and the lack of room has lasted. */
  get isFull(): boolean {
    return this.#deps.waitsForRoom() && this.#deps.env.now() - this.#roomAt >= LASTING_MS;
  }

  /** Whether the voters that are full, by their own word, leave no majority. */
  get isExhausted(): boolean {
    return this.#isExhausted;
  }

  /** Measures first, because the member that asks may share this disk, and fill it fast. */
  async answer(): Promise<CapacityAnswer> {
    if (this.#isMeasured) await this.#measure();
    const { bytes } = this.#capacity;
    return {
      member: hexId(this.#deps.memberId),
      ...(bytes <= Number.MAX_SAFE_INTEGER && { bytes }),
      ...(this.isFull && { isFull: true }),
    };
  }

  start(): void {
    if (!this.#isMeasured) return;
    void this.update();
    this.#deps.scope.every(this.#deps.limits.quotaCheckMs, () => void this.update());
  }

  /** Called after every applied entry. */
  applied(): void {
    this.#hasApplied = true;
    if (this.#isMeasured && this.#deps.storeBytes() >= this.#updatedStoreBytes + MEASURE_STEP_BYTES) void this.update();
  }

  /** Called once per heartbeat interval. */
  ticked(): void {
    const { env, log, memberId, waitsForRoom, hasProposals } = this.#deps;
    if (!waitsForRoom() && !this.#capacity.isInReserve) this.#roomAt = env.now();
    if (this.#hasApplied || !hasProposals()) this.#progressAt = env.now();
    this.#hasApplied = false;
    if (!this.#isMeasured) return;
    const voters = this.#deps.voters();
    const full = voters.filter((id) => (id === memberId ? this.isFull : this.#fullVoters.has(id)));
    const isExhausted = full.length > 0 && voters.length - full.length < majority(voters.length);
    if (isExhausted && !this.#isExhausted) {
      log.warn(
        { "full-members": full.map(hexId), advice: "free space on their disks, or enlarge them" },
        "no majority of the voters has room on its disks; refusing writes",
      );
    }
    this.#isExhausted = isExhausted;
  }

  /** Resolves when `sharedBytes` is up to date. Concurrent callers share each step. A slow voter delays no other step. */
  async update(): Promise<void> {
    const { scope, storeBytes, onMeasured } = this.#deps;
    if (!this.#isMeasured) return;
    this.#updatedStoreBytes = storeBytes();
    await this.#measure();
    if (this.#needsAnswers) await Promise.all(this.#otherVoters.map((id) => this.#ask(id)));
    else this.#answers.clear();
    if (scope.hasEnded) return;
    this.#giveWayIfFull();
    onMeasured();
  }

  get #isMeasured(): boolean {
    return this.#deps.freeBytes !== undefined && this.#deps.configuredBytes !== undefined;
  }

  /** A member with plenty of room asks only when its writes hang, and then for as long as a voter is full. */
  get #needsAnswers(): boolean {
    const { env, limits } = this.#deps;
    const fitsTwice = this.#capacity.bytes / 2 >= this.#configuredBytes;
    const hangs = env.now() - this.#progressAt >= limits.quotaCheckMs;
    return !fitsTwice || hangs || this.#otherVoters.some((id) => this.#fullVoters.has(id));
  }

  get #otherVoters(): bigint[] {
    return this.#deps.voters().filter((id) => id !== this.#deps.memberId);
  }

  /** The rule: the store may grow as long as it fits on this disk, or on the disks of a majority. Silence is not "full". */
  #decide(): void {
    const voters = this.#deps.voters();
    const others = this.#otherVoters.map((id) => this.#answers.get(id) ?? Number.POSITIVE_INFINITY);
    const ofMajority = others.sort((a, b) => b - a)[majority(voters.length) - 1] ?? 0;
    const isVoter = voters.includes(this.#deps.memberId);
    this.#sharedCapacity = isVoter ? Math.max(this.#capacity.bytes, ofMajority) : Number.POSITIVE_INFINITY;
  }

  #measure(): Promise<void> {
    this.#measuring ??= this.#recordFreeBytes().finally(() => {
      this.#measuring = undefined;
      this.#decide();
    });
    return this.#measuring;
  }

  async #recordFreeBytes(): Promise<void> {
    const { env, scope, log, storeBytes, freeBytes } = this.#deps;
    const before = storeBytes();
    const free = await freeBytes?.().catch((error: unknown) => {
      if (!this.#logged.hasFailed && !scope.hasEnded)
        log.warn({ error: String(error) }, "could not measure the free space of the disk");
      this.#logged.hasFailed = true;
    });
    if (free === undefined || scope.hasEnded) return;
    this.#capacity.record(env.now(), Math.min(before, storeBytes()), free);
    if (this.isLimitedByDisk && !this.#logged.isLimited) {
      const fields = { "quota-bytes": this.bytes, "quota-backend-bytes": this.#configuredBytes, "free-bytes": free };
      log.info(fields, "the free space of the disk limits the quota");
      this.#logged.isLimited = true;
    }
  }

  #ask(id: bigint): Promise<void> {
    const asking = this.#asking.get(id) ?? this.#recordAnswer(id).finally(() => this.#asking.delete(id));
    this.#asking.set(id, asking);
    return asking;
  }

  async #recordAnswer(id: bigint): Promise<void> {
    const outcome = await this.#deps.askCapacity(id);
    if (outcome.kind === "answered" || outcome.kind === "unsupported")
      this.#answers.set(id, answerIn(outcome)?.bytes ?? Number.POSITIVE_INFINITY);
    else this.#answers.delete(id);
    if (answerIn(outcome)?.isFull) this.#fullVoters.add(id);
    else this.#fullVoters.delete(id);
    this.#decide();
  }

  #giveWayIfFull(): void {
    const { log, onFull } = this.#deps;
    const storeBytes = this.#deps.storeBytes();
    if (storeBytes + ROOM_BYTES < this.#capacity.bytes) this.#logged.isOverfull = false;
    if (!this.isLimitedByDisk || storeBytes < this.#capacity.bytes) return;
    if (!this.#logged.isOverfull && storeBytes + ROOM_BYTES <= this.#sharedCapacity) {
      log.warn(
        { "quota-bytes": this.bytes, "store-bytes": storeBytes, advice: "free space on the disk, or enlarge it" },
        "the disk is nearly full; this member raises no alarm, because only a majority of the voters decides that",
      );
      this.#logged.isOverfull = true;
    }
    const withRoom = this.#otherVoters.filter((id) => (this.#answers.get(id) ?? 0) >= storeBytes + ROOM_BYTES);
    if (withRoom.length > 0) onFull(withRoom);
  }
}
