import { Meter, SLICE_WORK, type Sliced } from "./meter.ts";
import type { Lane } from "./scheduler.ts";

/** A job may do this much at once even if its lane has no room, so that the smallest requests never wait. */
const SHORT_WORK = 128;

interface Call {
  readonly aborted: boolean;
  readonly signal: AbortSignal;
}

/** The work that a new job may do before it has to wait. */
export function firstSliceWork(lane: Lane, sliceWork: number): number {
  return lane.hasRoom ? sliceWork : Math.min(sliceWork, SHORT_WORK);
}

/** For work in steps of a fixed size. Resolves when the lane has room for a slice, and pays for that slice in advance. */
export async function claimSlice(lane: Lane): Promise<void> {
  if (!lane.hasRoom) await lane.next();
  lane.charge(SLICE_WORK);
}

/** The meter of one piece of long work. It reports to a lane, and waits there for each slice after the first. */
export class Job extends Meter {
  readonly #lane: Lane;
  readonly #call: Call | undefined;
  readonly #sliceWork: number;

  constructor(lane: Lane, call?: Call, sliceWork = SLICE_WORK) {
    super(firstSliceWork(lane, sliceWork));
    this.#lane = lane;
    this.#call = call;
    this.#sliceWork = sliceWork;
  }

  override charge(work: number): void {
    super.charge(work);
    this.#lane.charge(work);
  }

  /** Aborted when the call for which the job works has ended. */
  get signal(): AbortSignal {
    return this.#call?.signal ?? new AbortController().signal;
  }

  /** Throws the signal's reason if the call was aborted. */
  throwIfAborted(): void {
    // Checked first because a call creates its signal on first use.
    if (this.#call?.aborted) this.#call.signal.throwIfAborted();
  }

  /** Rejects if the call was aborted. */
  async nextSlice(): Promise<void> {
    await this.#lane.next();
    this.throwIfAborted();
    this.refill(this.#sliceWork);
  }

  /** Runs a generator to its end. It begins within this call. */
  async run<Result>(work: (meter: Meter) => Sliced<Result>): Promise<Result> {
    const slices = work(this);
    for (let step = slices.next(); ; step = slices.next()) {
      if (step.done) return step.value;
      await this.nextSlice();
    }
  }
}
