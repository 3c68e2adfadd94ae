import * as v from "valibot";
import { majority } from "../../../../raft/quorum.ts";
import { hexId } from "../../../api/ids.ts";
import { count, objectOf, parseAs } from "../../../platform/schemas.ts";
import type { Limits } from "../../config/limits.ts";
import { answerIn, type Outcome, type Question } from "../../peer/question.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { StoreCapacity } from "./store-capacity.ts";

export interface CapacityAnswer {
  readonly member: string;
  /** The size of the store that fits on the disk. Absent if that is unknown. */
  readonly bytes?: number | undefined;
}

const answerSchema = objectOf<CapacityAnswer>({ member: v.string(), bytes: v.optional(count) });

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
 */
export class DiskQuota {
  readonly #deps: DiskQuotaDeps;
  readonly #configuredBytes: number;
  readonly #capacity = new StoreCapacity();
  /** The capacities of the voters that have answered the latest question. Infinity for a voter that cannot say. */
  readonly #answers = new Map<bigint, number>();
  readonly #asking = new Map<bigint, Promise<void>>();
  #measuring: Promise<void> | undefined;
  #updatedStoreBytes = 0;
  #sharedCapacity = Number.POSITIVE_INFINITY;
  #logged = { isLimited: false, isOverfull: false, hasFailed: false };

  constructor(deps: DiskQuotaDeps) {
    this.#deps = deps;
    this.#configuredBytes = deps.configuredBytes ?? Number.POSITIVE_INFINITY;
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

  /** Measures first, because the member that asks may share this disk, and fill it fast. */
  async answer(): Promise<CapacityAnswer> {
    if (this.#isMeasured) await this.#measure();
    const { bytes } = this.#capacity;
    return { member: hexId(this.#deps.memberId), ...(bytes <= Number.MAX_SAFE_INTEGER && { bytes }) };
  }

  start(): void {
    if (!this.#isMeasured) return;
    void this.update();
    this.#deps.scope.every(this.#deps.limits.quotaCheckMs, () => void this.update());
  }

  /** Called after every applied entry. */
  applied(): void {
    if (this.#isMeasured && this.#deps.storeBytes() >= this.#updatedStoreBytes + MEASURE_STEP_BYTES) void this.update();
  }

  /** Resolves when `sharedBytes` is up to date. Concurrent callers share each step. A slow voter delays no other step. */
  async update(): Promise<void> {
    const { scope, storeBytes, onMeasured } = this.#deps;
    if (!this.#isMeasured) return;
    this.#updatedStoreBytes = storeBytes();
    await this.#measure();
    const fitsTwice = this.#capacity.bytes / 2 >= this.#configuredBytes;
    if (!fitsTwice) await Promise.all(this.#otherVoters.map((id) => this.#ask(id)));
    else this.#answers.clear();
    if (scope.hasEnded) return;
    this.#giveWayIfFull();
    onMeasured();
  }

  get #isMeasured(): boolean {
    return this.#deps.freeBytes !== undefined && this.#deps.configuredBytes !== undefined;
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
