import { microtask } from "../../../platform/microtask.ts";
import type { Lane } from "../../../platform/scheduling/scheduler.ts";
import { RESPONSE_WORK } from "../../watch/publisher.ts";

/** The encryption and the system call with which a connection gets its responses, later in the turn. */
const WRITE_WORK = 256;

/** Sends the queued responses of one stream, and returns their number. */
type Send = () => number;

/**
 * Decides when the watch streams send their responses: usually in the turn that has queued them, and else in the order in which
 * they began to wait. Queuing an event costs far less than writing it to a socket. So in a burst for thousands of streams, the
 * apply runs ahead, and each stream gets several events with one write.
 */
export class WatchSender {
  readonly #lane: Lane;
  readonly #waiting = new Set<Send>();
  #isScheduled = false;

  constructor(lane: Lane) {
    this.#lane = lane;
  }

  add(send: Send): void {
    this.#waiting.add(send);
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    // Not at once, so that the events of all entries that are applied in this turn are sent together.
    microtask(this.#sendSome);
  }

  remove(send: Send): void {
    this.#waiting.delete(send);
  }

  readonly #sendSome = (): void => {
    for (const send of this.#waiting) {
      this.#waiting.delete(send);
      this.#lane.charge(WRITE_WORK + RESPONSE_WORK * send());
      if (!this.#lane.hasRoom) break;
    }
    this.#isScheduled = this.#waiting.size > 0;
    if (this.#isScheduled) this.#lane.later(this.#sendSome);
  };
}
