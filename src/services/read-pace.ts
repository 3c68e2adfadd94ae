import type { Mvcc } from "../../storage/mvcc/mvcc.ts";
import type { CallContext } from "../api/rpc.ts";
import type { Env } from "../platform/env.ts";
import { Meter, SLICE_WORK, type Sliced } from "../state/slices.ts";

/** The part of a result that is read in one turn of the event loop. */
export interface ReadSlice {
  readonly keys: number;
  readonly bytes: number;
}

/** About 2 ms of work: to fetch, check and encode a pair takes 3 to 5 us. */
export const DEFAULT_SLICE: ReadSlice = { keys: 512, bytes: 512 << 10 };

/** The work (src/state/slices.ts) that takes about as long as fetching one key. */
const WORK_PER_KEY = 32;
/** The work of all reads that start in one turn. Further reads get SHORT_WORK, and then wait for a turn of their own. */
const TURN_WORK = 32 * SLICE_WORK;
const SHORT_WORK = 32;

/** Gives each waiting read a separate turn of the event loop, so that many reads do not block a single turn. */
export class Turns {
  readonly #env: Env;
  readonly #waiting: (() => void)[] = [];
  #isScheduled = false;
  #work = 0;

  constructor(env: Env) {
    this.#env = env;
  }

  /** The part of this work that a read may do without a turn of its own. */
  allowed(work: number): number {
    return this.#work < TURN_WORK ? work : Math.min(work, SHORT_WORK);
  }

  /** Reports what a read has done without a turn of its own. */
  worked(work: number): void {
    const before = this.#work;
    this.#work += work;
    // Small reads add up over many turns, so that they rarely cost a callback.
    if (before >= SLICE_WORK || this.#work < SLICE_WORK) return;
    this.#env.nextTurn(() => {
      this.#work = 0;
    });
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

  /** Does work in slices. The first one runs within this call. */
  async run<Result>(work: (meter: Meter) => Sliced<Result>): Promise<Result> {
    const sliceWork = this.#slice.keys * WORK_PER_KEY;
    const meter = new Meter(this.#turns.allowed(sliceWork));
    const slices = work(meter);
    let step = slices.next();
    this.#turns.worked(meter.total);
    while (!step.done) {
      await this.nextTurn();
      meter.refill(sliceWork);
      step = slices.next();
    }
    return step.value;
  }
}

/** Does the work of a call in slices. The revision that is current in the first slice stays readable until the last. */
export type RunSliced = <Result>(context: CallContext, work: (meter: Meter) => Sliced<Result>) => Promise<Result>;

export function slicedRunner(mvcc: Pick<Mvcc, "pin" | "currentRevision">, env: Env, slice = DEFAULT_SLICE): RunSliced {
  const turns = new Turns(env);
  return (context, work) => {
    const pin = mvcc.pin(mvcc.currentRevision);
    return new Pace(turns, slice, context).run(work).finally(pin.release);
  };
}
