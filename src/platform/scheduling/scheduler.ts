import { SLICE_WORK, workIn } from "./meter.ts";

/** The budget of one turn of the event loop for all long work together: about 30 ms, well below a heartbeat interval. */
export const TURN_WORK = 30 * SLICE_WORK;

/**
 * The kinds of long work. Each may use its share of a turn without waiting, so that a short request needs no further turn. The
 * shares leave a part of the turn for the jobs that wait.
 */
const SHARES = {
  /** Applying entries, and queuing their events for the watchers. */
  apply: 1 / 3,
  /** Sending the queued events to the watch streams. */
  events: 1 / 3,
  /** Ranges, trials of transactions, and lists. */
  reads: 1 / 6,
  /** Fetching values for ranges. Only two fetches run at a time, so they must not wait behind a crowd of reads. */
  fetches: 1 / 10,
  /** Converting between messages and JSON. */
  json: 1 / 6,
  /** Checking, notifying and removing watchers. */
  watchers: 1 / 30,
  /** Reading past events and large revisions for watchers. */
  history: 0,
  /** Starting the clocks of leases, and looking for expiries and checkpoints. */
  leases: 1 / 30,
  compaction: 0,
  flushes: 0,
  /** Walks through a store: hashes, snapshots, defragmentation, and the replay of an archive. */
  walks: 1 / 30,
  handshakes: 0,
};

export type LaneName = keyof typeof SHARES;

/** The waiting jobs that can continue in one turn. That many fit only if each does very little. */
const MAX_SLOTS = 128;

/** The jobs of one kind of work. They continue in the order in which they began to wait. */
export interface Lane {
  /** Whether the lane may do more work in this turn without waiting. */
  readonly hasRoom: boolean;
  /** Reports work that was done. The scheduler measures a slice from `later` or `next` even without a report. */
  charge(work: number): void;
  /** Runs one slice when its turn has come. The callback must not throw. */
  later(slice: () => void): void;
  /** Like `later`. The slice is the code that continues after the promise. */
  next(): Promise<void>;
}

interface LaneState {
  /** All work of the lane in this turn, and the part that waiting jobs have done. */
  used: number;
  served: number;
  readonly waiting: (() => void)[];
}

interface RunningSlice {
  readonly lane: LaneState;
  readonly since: number;
  readonly usedBefore: number;
}

interface EventLoop {
  now(): number;
  /** Callbacks must run in the order of these calls. Promises must settle between two callbacks. */
  nextTurn(callback: () => void): void;
}

/**
 * Shares the event loop between all long work. After the I/O events of a turn, it does the following:
 *
 * 1. It runs the callbacks of `first`, whatever the budget. They send heartbeats, and confirm reads and renewals. The
 *    callback of the replica then applies entries, within the share of that lane.
 * 2. It gives each lane with waiting jobs one slice, until the budget of the turn is used. The lane that has waited longest
 *    begins, and gets its slice even if no budget is left. So no job starves.
 *
 * It does not fill the budget with further slices. A request takes several turns, so short turns keep its latency low.
 */
export class Scheduler {
  readonly lanes: Readonly<Record<LaneName, Lane>>;
  readonly #loop: EventLoop;
  readonly #turnWork: number;
  readonly #states: LaneState[] = [];
  /** The lanes with waiting jobs. The lane that has waited longest is first. */
  readonly #queue = new Set<LaneState>();
  #urgent: (() => void)[] = [];
  #used = 0;
  #hasServed = false;
  /** The callbacks of the event loop that are booked for this turn. Each of these slots ends one slice and may begin the next. */
  #slots = 0;
  #running: RunningSlice | undefined;

  constructor(loop: EventLoop, turnWork = TURN_WORK) {
    this.#loop = loop;
    this.#turnWork = turnWork;
    const lanes = Object.entries(SHARES).map(([name, share]) => [name, this.#createLane(share * turnWork)]);
    this.lanes = Object.fromEntries(lanes) as Record<LaneName, Lane>;
  }

  /** Runs the callback in the next turn, before all waiting jobs. It must not throw. */
  first(callback: () => void): void {
    this.#urgent.push(callback);
    this.#book();
  }

  /**
   * Whether the running job has had the time of a slice, and the turn has no budget left. A job that has to keep up with
   * clients may do several slices until then. A job that waits for a slow disk must then end its slice early. Outside a
   * slice from `later` or `next`, it is always late.
   */
  readonly isLate = (): boolean => {
    if (this.#running === undefined) return true;
    const unreported = this.#unreported(this.#running);
    const { lane, usedBefore } = this.#running;
    return lane.used - usedBefore + unreported >= SLICE_WORK && this.#used + unreported >= this.#turnWork;
  };

  #createLane(room: number): Lane {
    const state: LaneState = { used: 0, served: 0, waiting: [] };
    this.#states.push(state);
    const later = (slice: () => void): void => {
      state.waiting.push(slice);
      this.#queue.add(state);
      this.#book();
    };
    return {
      get hasRoom() {
        return state.used < room;
      },
      charge: (work) => {
        state.used += work;
        this.#used += work;
        // Only a booked turn renews the budget. Small charges add up over several turns, so that they rarely cost a callback.
        if (this.#used >= SLICE_WORK) this.#book();
      },
      later,
      next: () => new Promise((resolve) => later(resolve)),
    };
  }

  /** The slots are booked together, so the time between two of them belongs to one slice and its promises. */
  #book(): void {
    if (this.#slots > 0) return;
    let jobs = 0;
    for (const { waiting } of this.#queue) jobs += waiting.length;
    this.#slots = jobs === 0 ? 1 : Math.min(jobs, MAX_SLOTS) + 2;
    this.#loop.nextTurn(this.#runUrgent);
    for (let slot = 1; slot < this.#slots; slot++) this.#loop.nextTurn(this.#runSlice);
  }

  readonly #runUrgent = (): void => {
    const urgent = this.#urgent;
    this.#urgent = [];
    for (const callback of urgent) callback();
    if (--this.#slots === 0) this.#endTurn();
  };

  readonly #runSlice = (): void => {
    this.#endSlice();
    if (--this.#slots === 0) this.#endTurn();
    else if (!this.#hasServed || this.#used < this.#turnWork) this.#beginSlice();
  };

  #beginSlice(): void {
    for (const lane of this.#queue) {
      if (lane.served >= SLICE_WORK) continue;
      const slice = lane.waiting.shift();
      this.#queue.delete(lane);
      if (lane.waiting.length > 0) this.#queue.add(lane);
      this.#hasServed = true;
      this.#running = { lane, since: this.#loop.now(), usedBefore: lane.used };
      slice?.();
      return;
    }
  }

  /** A slice costs what it has reported or the time that it took, whichever is more. */
  #unreported({ lane, since, usedBefore }: RunningSlice): number {
    return Math.max(0, workIn(this.#loop.now() - since) - (lane.used - usedBefore));
  }

  #endSlice(): void {
    if (this.#running === undefined) return;
    const unreported = this.#unreported(this.#running);
    const { lane, usedBefore } = this.#running;
    this.#running = undefined;
    lane.used += unreported;
    lane.served += lane.used - usedBefore;
    this.#used += unreported;
  }

  #endTurn(): void {
    for (const lane of this.#states) {
      lane.used = 0;
      lane.served = 0;
    }
    this.#used = 0;
    this.#hasServed = false;
    if (this.#urgent.length > 0 || this.#queue.size > 0) this.#book();
  }
}
