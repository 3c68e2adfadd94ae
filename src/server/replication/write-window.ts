import type { Limits } from "../config/limits.ts";

/** If the event loop is idle for more of the time, the member waits for disks or the network, and could do more meanwhile. */
const IDLE_SHARE = 0.35;
/** From the smallest size to the largest in about a second. */
const STEP = 1.25;
const BURST = 4;

/**
 * Limits the cost of the commands that this member has admitted and not applied. Every later write waits for all of them, so the
 * window is just large enough to keep the member busy.
 *
 * Its size does not follow the time of commits. That time includes the windows of the other members, so they would drive each
 * other up.
 */
export class WriteWindow {
  readonly #limits: Limits;
  #size: number;
  /** Positions in the sum of all costs. */
  #admitted = 0;
  #applied = 0;
  #appliedAtCheck = 0;

  constructor(limits: Limits) {
    this.#limits = limits;
    this.#size = limits.writeWindowCost;
  }

  get hasRoom(): boolean {
    return this.#admitted - this.#applied < this.#size;
  }

  /** While nothing is queued. Large batches are cheaper, and a thousand small transactions at a time hurt nobody much. */
  get hasRoomForBurst(): boolean {
    return this.#admitted - this.#applied < Math.max(this.#size, BURST * this.#limits.writeWindowCost);
  }

  /** Returns the position behind the command. */
  admit(cost: number): number {
    this.#admitted += cost;
    return this.#admitted;
  }

  /** Frees all that was admitted before too: a command that is lost, or whose caller has gone, is never reported. */
  applied(position: number): void {
    this.#applied = Math.max(this.#applied, position);
  }

  /** Whether nothing was applied since the last call. */
  checkStalled(): boolean {
    const isStalled = this.#appliedAtCheck === this.#applied;
    this.#appliedAtCheck = this.#applied;
    return isStalled;
  }

  resize(hasQueue: boolean, idleShare: number): void {
    const { writeWindowCost, submittedProposalBytes } = this.#limits;
    const wanted = hasQueue && idleShare > IDLE_SHARE ? this.#size * STEP : this.#size / STEP;
    this.#size = Math.max(writeWindowCost, Math.min(submittedProposalBytes, wanted));
  }
}
