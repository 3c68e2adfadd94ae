import type { Env, Timer } from "../env.ts";
import type { Logger } from "../logging/log.ts";
import { QuietLog } from "../logging/quiet-log.ts";
import { mib } from "../process/heap-limit.ts";

/** The shares of the limit from which each step applies. The rest is for the kernel, and for the time between two checks. */
const STEPS = [
  { from: 0.75, action: "drops its caches" },
  { from: 0.8, action: "slows down large requests" },
  { from: 0.9, action: "refuses large requests" },
] as const;
/** A step ends this far below its start. */
const RELIEF = 0.03;
/** The next check comes before a process that grows at this rate reaches the first step. */
const GROWTH_BYTES_PER_MS = 1 << 20;
const MIN_CHECK_MS = 5;
const MAX_CHECK_MS = 1_000;
/** A collection that has not helped is repeated after this growth, as a share of the limit, or after a pause. */
const REGROWTH = 0.04;
/**
 * The same for a full collection, which counts only the growth that remains after a young collection. It blocks the member for
 * tenths of a second, so a leader that repeats it too often delays every request.
 */
const FULL_REGROWTH = 0.08;
/** The pause is this many times as long as the collection. */
const PAUSE_FACTOR = 20;
const SLOW_SHARE = 1 / 4;

export interface ProcessMemory {
  residentBytes(): number;
  /** Frees the garbage among young objects or among all, and returns free memory to the system. */
  collect(objects: "young" | "all"): void;
}

/**
 * Keeps a process below its memory limit. V8 does not know that limit, and lets dead buffers pile up. So garbage is collected
 * first, and only the memory that remains leads to the steps.
 */
export class MemoryPressure {
  readonly limitBytes: number;
  /** The number of steps that apply. */
  level = 0;
  collections = 0;
  refusals = 0;
  #timer: Timer | undefined;
  #check: (() => void) | undefined;

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  get isRefusing(): boolean {
    return this.level >= 3;
  }

  /** The part of a share that may be used now. Only for limits at which requests wait. */
  allowed(shareBytes: number): number {
    return this.level >= 2 ? shareBytes * SLOW_SHARE : shareBytes;
  }

  /** Without this call, the level stays 0. `onCheck` learns whether caches may stay. */
  watch(
    memory: ProcessMemory,
    env: Env,
    logger: Logger,
    onCheck: (keepsCaches: boolean, residentBytes: number) => void,
  ): void {
    const log = new QuietLog(env, logger);
    const { limitBytes } = this;
    const tightBytes = STEPS[0].from * limitBytes;
    let again = { atBytes: 0, atMs: 0 };
    let fullAgain = again;
    const isReached = ({ atBytes, atMs }: typeof again, bytes: number) => bytes >= atBytes || env.now() >= atMs;
    const needsFull = (bytes: number): boolean => {
      const isNear = ({ from }: { from: number }) => bytes > (from - REGROWTH) * limitBytes;
      return isNear(STEPS[2]) || (isNear(STEPS[0]) && isReached(fullAgain, bytes));
    };
    const reclaim = (): number => {
      const startedAt = env.now();
      this.collections++;
      memory.collect("young");
      const isFull = needsFull(memory.residentBytes());
      if (isFull) memory.collect("all");
      const bytes = memory.residentBytes();
      const atMs = env.now() + PAUSE_FACTOR * (env.now() - startedAt);
      if (isFull) fullAgain = { atBytes: bytes + FULL_REGROWTH * limitBytes, atMs };
      again = { atBytes: bytes + REGROWTH * limitBytes, atMs: Math.max(atMs, fullAgain.atMs) };
      return bytes;
    };
    const check = (): void => {
      let bytes = memory.residentBytes();
      const isDue = (bytes >= tightBytes || this.level > 0) && isReached(again, bytes);
      if (isDue) bytes = reclaim();
      const steps = STEPS.filter(({ from }, i) => bytes >= (i < this.level ? from - RELIEF : from) * limitBytes);
      if (isDue && steps.length > this.level) {
        const fields = { "used-mib": mib(bytes), "limit-mib": mib(limitBytes) };
        log.warn(fields, `memory is short: this member ${steps.at(-1)?.action}`);
      }
      if (isDue || steps.length < this.level) this.level = steps.length;
      onCheck(this.level === 0, bytes);
      const ms = Math.ceil((tightBytes - bytes) / GROWTH_BYTES_PER_MS);
      this.#timer = env.setTimer(check, Math.min(MAX_CHECK_MS, Math.max(MIN_CHECK_MS, ms)));
    };
    this.#check = check;
    check();
  }

  /** For work that allocates faster than GROWTH_BYTES_PER_MS. */
  readonly checkNow = (): void => {
    this.#timer?.cancel();
    this.#check?.();
  };

  stop(): void {
    this.#check = undefined;
    this.#timer?.cancel();
  }
}
