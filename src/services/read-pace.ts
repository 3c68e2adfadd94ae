import type { CallContext } from "../api/rpc.ts";
import type { Env } from "../platform/env.ts";

/** The part of a result that is read in one turn of the event loop. */
export interface ReadSlice {
  readonly keys: number;
  readonly bytes: number;
}

/** About 2 ms of work: to fetch, check and encode a pair takes 3 to 5 us. */
export const DEFAULT_SLICE: ReadSlice = { keys: 512, bytes: 512 << 10 };

/** Gives each waiting read a separate turn of the event loop, so that many reads do not block a single turn. */
export class Turns {
  readonly #env: Env;
  readonly #waiting: (() => void)[] = [];
  #isScheduled = false;

  constructor(env: Env) {
    this.#env = env;
  }

  next(): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#schedule();
    });
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.length === 0) return;
    this.#isScheduled = true;
    this.#env.nextTurn(() => {
      this.#isScheduled = false;
      this.#waiting.shift()?.();
      this.#schedule();
    });
  }
}

/** Divides the work of one read into slices. */
export class Pace {
  readonly #turns: Turns;
  readonly #slice: ReadSlice;
  readonly #context: CallContext;
  #keysLeft: number;
  #bytesLeft: number;

  constructor(turns: Turns, slice: ReadSlice, context: CallContext) {
    this.#turns = turns;
    this.#slice = slice;
    this.#context = context;
    this.#keysLeft = slice.keys;
    this.#bytesLeft = slice.bytes;
  }

  /** Whether the current slice is used up. The read must then wait for `nextTurn`. */
  get isOver(): boolean {
    return this.#keysLeft <= 0 || this.#bytesLeft <= 0;
  }

  spent(keys: number, bytes: number): void {
    this.#keysLeft -= keys;
    this.#bytesLeft -= bytes;
  }

  get signal(): AbortSignal {
    return this.#context.signal;
  }

  /** Throws the signal's reason if the call was aborted. */
  throwIfAborted(): void {
    // Checked first because `signal` is created on first use.
    if (this.#context.aborted) this.#context.signal.throwIfAborted();
  }

  /** Waits for the next turn and starts a new slice. Rejects if the call was aborted. */
  async nextTurn(): Promise<void> {
    await this.#turns.next();
    this.throwIfAborted();
    this.#keysLeft = this.#slice.keys;
    this.#bytesLeft = this.#slice.bytes;
  }
}

/** Steps of a merge that take about as long as fetching one key. */
const MERGE_STEPS_PER_KEY = 16;

/**
 * Sorts in slices. The sort is stable. It sorts runs of `runLength` items in one step each, and then merges two runs at
 * a time.
 */
export async function sortInSlices<Item>(
  items: readonly Item[],
  order: (a: Item, b: Item) => number,
  runLength: number,
  pace: Pace,
): Promise<Item[]> {
  let from: Item[] = [];
  for (let start = 0; start < items.length; start += runLength) {
    if (pace.isOver) await pace.nextTurn();
    const run = items.slice(start, start + runLength).sort(order);
    for (const item of run) from.push(item);
    pace.spent(run.length, 0);
  }
  for (let length = runLength; length < from.length; length *= 2) {
    const to: Item[] = [];
    for (let start = 0; start < from.length; start += 2 * length) {
      const middle = Math.min(start + length, from.length);
      const end = Math.min(middle + length, from.length);
      let left = start;
      let right = middle;
      while (left < middle || right < end) {
        if (pace.isOver) await pace.nextTurn();
        const isLeft = right === end || (left < middle && order(from[left] as Item, from[right] as Item) <= 0);
        to.push(from[isLeft ? left++ : right++] as Item);
        pace.spent(1 / MERGE_STEPS_PER_KEY, 0);
      }
    }
    from = to;
  }
  return from;
}
