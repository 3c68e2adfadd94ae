import type { Env } from "../../src/platform/env.ts";
import { Scheduler } from "../../src/platform/scheduling/scheduler.ts";
import type { Random } from "./random.ts";
import type { Owner, World } from "./world.ts";

/** 2026-01-01, when the wall clocks start. */
const EPOCH_MS = 1_767_225_600_000;
const LONG_ENTRY_TURN_MS = 5;

/** The clocks of one machine. */
export interface Clock {
  /** The time that one turn of its event loop takes. */
  readonly turnMs: number;
  /** The additional time because other processes use the processor. */
  starvedMs: number;
  /** The unfinished entry does not end while this is true, and takes a part of each turn. */
  isInLongEntry?: boolean;
  /** Milliseconds of this machine per simulated millisecond. */
  readonly rate: number;
  /** The error of the wall clock, which jumps can change. The monotonic clock never jumps. */
  wallOffsetMs: number;
}

export const wallClockOf = (
  { now }: Pick<World, "now">,
  { rate, wallOffsetMs }: Pick<Clock, "rate" | "wallOffsetMs">,
): number => Math.floor(EPOCH_MS + now * rate + wallOffsetMs);

/** The environment of one life of a member. After its end, no callback is called. */
export function createSimEnv(world: World, owner: Owner, clock: Clock, random: Random, turnWork?: number): Env {
  const startedAt = world.now;
  // A monotonic clock starts at any value.
  const base = random.below(1_000_000);
  const env: Omit<Env, "scheduler"> = {
    now: () => base + (world.now - startedAt) * clock.rate,
    wallClock: () => wallClockOf(world, clock),
    random: (n) => random.below(n),
    setTimer: (callback, delayMs) =>
      world.schedule(owner, Math.max(1, Math.floor(delayMs)) / clock.rate, "timer", callback),
    nextTurn: (callback) => {
      world.schedule(
        owner,
        clock.turnMs + clock.starvedMs + (clock.isInLongEntry ? LONG_ENTRY_TURN_MS : 0),
        "turn",
        callback,
      );
    },
  };
  return { ...env, scheduler: new Scheduler(env, turnWork) };
}
