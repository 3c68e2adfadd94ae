import { majority } from "../../../../raft/quorum.ts";
import { hexId } from "../../../api/ids.ts";
import { count, optional, parseAs, shape, text } from "../../../platform/json-shape.ts";
import type { Limits } from "../../config/limits.ts";
import type { Outcome, Question } from "../../peer/question.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { StoreCapacity } from "./store-capacity.ts";

export interface CapacityAnswer {
  readonly member: string;
  /** The size of the store that fits on the disk. Absent if that is unknown. */
  readonly bytes?: number | undefined;
}

const isAnswer = shape<CapacityAnswer>({ member: text, bytes: optional(count) });

/** Members of etcd and of Quorate before 0.7 do not have this route. */
export const CAPACITY: Question<CapacityAnswer> = {
  method: "GET",
  path: "/quorate/capacity",
  // Writes may wait for this answer.
  timeoutMs: (electionMs) => electionMs,
  limits: { maxResponseBytes: 1 << 10 },
  read: ({ body }) => parseAs(isAnswer, body),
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
  /** Called repeatedly while this member is full, and these voters can continue without it. */
  readonly onDispensable: (others: readonly bigint[]) => void;
  readonly onMeasured: () => void;
  readonly limits: Limits;
}

/** The disk is also measured whenever the store has grown by this much. */
const MEASURE_STEP_BYTES = 4 << 20;
/** Stores and logs of different members differ a little. A disk has room if this much more fits on it. */
const ROOM_BYTES = 32 << 20;
/** The answers of the other voters are kept up to date for this long after they were needed. */
const ASKING_MS = 10_000;

/**
 * The quota of the store: the configured one, or what fits on the disk if that is less.
 *
 * The alarm NOSPACE stops the whole cluster. So a member is held to the size of its disk only if the cluster needs that member. If
 * a majority of the voters has room without it, the member is dispensable: it raises no alarm, and runs until its disk is full.
 */
export class DiskQuota {
  readonly #deps: DiskQuotaDeps;
  readonly #configuredBytes: number;
  readonly #capacity = new StoreCapacity();
  #measuring: Promise<void> | undefined;
  #asking: Promise<void> | undefined;
  #measuredStoreBytes = 0;
  #awaitsFirstMeasurement: boolean;
  #asksUntil = Number.NEGATIVE_INFINITY;
  #isDispensable = false;
  #logged = { isLimited: false, isOverfull: false, hasFailed: false };

  constructor(deps: DiskQuotaDeps) {
    this.#deps = deps;
    this.#configuredBytes = deps.configuredBytes ?? Number.POSITIVE_INFINITY;
    this.#awaitsFirstMeasurement = this.#isMeasured;
  }

  /** The member reports this quota, and compacts and defragments to stay within it. Infinity: no limit. */
  get bytes(): number {
    return Math.min(this.#configuredBytes, this.#capacity.bytes);
  }

  /** The member refuses writes and raises the alarm at this size. */
  get alarmBytes(): number {
    return this.#isDispensable ? this.#configuredBytes : this.bytes;
  }

  /** The member may clear its alarm below this size. */
  get disarmBytes(): number {
    if (this.#awaitsFirstMeasurement) return 0;
    const { disarmShare } = this.#deps.limits;
    const capacity = this.#isDispensable ? Number.POSITIVE_INFINITY : this.#capacity.bytes;
    // A large store may never have had a tenth of its size as free space.
    return Math.min(this.#configuredBytes * disarmShare, Math.max(capacity * disarmShare, capacity - ROOM_BYTES));
  }

  get isLimitedByDisk(): boolean {
    return this.#capacity.bytes < this.#configuredBytes;
  }

  answer(): CapacityAnswer {
    const { bytes } = this.#capacity;
    return { member: hexId(this.#deps.memberId), ...(bytes <= Number.MAX_SAFE_INTEGER && { bytes }) };
  }

  start(): void {
    if (!this.#isMeasured) return;
    void this.#update();
    this.#deps.scope.every(this.#deps.limits.quotaCheckMs, () => void this.#update());
  }

  /** Called after every applied entry. */
  applied(): void {
    if (!this.#isMeasured || this.#measuring !== undefined) return;
    if (this.#deps.storeBytes() >= this.#measuredStoreBytes + MEASURE_STEP_BYTES) void this.#update();
  }

  /** Called before the member concludes that it is full. Resolves when `alarmBytes` is up to date. */
  async confirm(): Promise<void> {
    if (!this.#isMeasured) return;
    this.#asksUntil = this.#deps.env.now() + ASKING_MS;
    await this.#update();
  }

  get #isMeasured(): boolean {
    return this.#deps.freeBytes !== undefined && this.#deps.configuredBytes !== undefined;
  }

  /** Concurrent callers share each step. A slow peer does not delay the measurements. */
  async #update(): Promise<void> {
    const { env, scope, storeBytes, onMeasured } = this.#deps;
    this.#measuring ??= this.#measure().finally(() => {
      this.#measuring = undefined;
    });
    await this.#measuring;
    const isShort = storeBytes() + ROOM_BYTES >= this.#capacity.bytes;
    if (this.isLimitedByDisk && (isShort || env.now() < this.#asksUntil)) {
      this.#asking ??= this.#askVoters().finally(() => {
        this.#asking = undefined;
      });
      await this.#asking;
    } else {
      this.#isDispensable = false;
      this.#logged.isOverfull = false;
    }
    if (!scope.hasEnded) onMeasured();
  }

  async #measure(): Promise<void> {
    const { env, scope, log, storeBytes, freeBytes } = this.#deps;
    const before = storeBytes();
    const free = await freeBytes?.().catch((error: unknown) => {
      if (!this.#logged.hasFailed && !scope.hasEnded)
        log.warn({ error: String(error) }, "could not measure the free space of the disk");
      this.#logged.hasFailed = true;
    });
    this.#awaitsFirstMeasurement = false;
    this.#measuredStoreBytes = storeBytes();
    if (free === undefined || scope.hasEnded) return;
    this.#capacity.record(env.now(), Math.min(before, this.#measuredStoreBytes), free);
    if (this.isLimitedByDisk && !this.#logged.isLimited) {
      const fields = { "quota-bytes": this.bytes, "quota-backend-bytes": this.#configuredBytes, "free-bytes": free };
      log.info(fields, "the free space of the disk limits the quota");
      this.#logged.isLimited = true;
    }
  }

  async #askVoters(): Promise<void> {
    const { scope, log, memberId, storeBytes, askCapacity, onDispensable } = this.#deps;
    const voters = this.#deps.voters();
    const others = voters.filter((id) => id !== memberId);
    const outcomes = await Promise.all(others.map(askCapacity));
    if (scope.hasEnded) return;
    // The size of this store is compared, because a voter that lags has a smaller one for the moment.
    const neededBytes = Math.max(storeBytes(), this.#capacity.bytes) + ROOM_BYTES;
    const withRoom = others.filter((_, i) => hasRoomFor(neededBytes, outcomes[i]));
    this.#isDispensable = withRoom.length >= majority(voters.length);
    if (!this.#isDispensable || storeBytes() < this.#capacity.bytes) return;
    if (!this.#logged.isOverfull) {
      log.warn(
        { "quota-bytes": this.bytes, "store-bytes": storeBytes(), advice: "free space on the disk, or enlarge it" },
        "the disk is nearly full; the other members have room, so this member raises no alarm, and stops when it is full",
      );
    }
    this.#logged.isOverfull = true;
    onDispensable(withRoom);
  }
}

/** A voter that runs but does not know the size of its disk continues with any store. */
function hasRoomFor(bytes: number, outcome: Outcome<CapacityAnswer> | undefined): boolean {
  if (outcome?.kind === "unsupported") return true;
  return outcome?.kind === "answered" && (outcome.answer.bytes ?? Number.POSITIVE_INFINITY) >= bytes;
}
