import type { Env, Timer } from "../../../platform/env.ts";
import { type FairItem, FairQueue } from "../../../platform/fair-queue.ts";
import type { MemoryPressure } from "../../../platform/memory/pressure.ts";

export interface Upload extends FairItem<Upload> {
  readonly start: () => void;
  /** Defined while the upload has its turn. */
  timer: Timer | undefined;
}

/** After this time an upload goes on without counting here, so that a slow client does not keep the others waiting. */
const TURN_MS = 2_000;

/**
 * Lets the requests that are larger than the window of a stream take turns. A client sends the frames of all its requests in
 * rotation. Without turns, the member would hold most of each request before the first one is complete.
 */
export class Uploads {
  readonly #env: Env;
  readonly #waiting = new FairQueue<Upload>();
  readonly #limitBytes: () => number;
  #usedBytes = 0;

  constructor(env: Env, bytes: number, pressure?: MemoryPressure) {
    this.#env = env;
    this.#limitBytes = () => pressure?.allowed(bytes) ?? bytes;
  }

  /** Calls `start` when the client may send the rest, perhaps at once. `end` must follow when its memory is free again. */
  add(client: readonly unknown[], bytes: number, start: () => void): Upload {
    const upload = { cost: bytes, start, timer: undefined, flow: undefined, before: undefined, after: undefined };
    this.#waiting.push(client, upload);
    this.#startSome();
    return upload;
  }

  end(upload: Upload): void {
    this.#waiting.remove(upload);
    if (upload.timer === undefined) return;
    upload.timer.cancel();
    upload.timer = undefined;
    this.#usedBytes -= upload.cost;
    this.#startSome();
  }

  #startSome(): void {
    while (this.#usedBytes < this.#limitBytes()) {
      const upload = this.#waiting.shift();
      if (upload === undefined) return;
      this.#usedBytes += upload.cost;
      upload.timer = this.#env.setTimer(() => this.end(upload), TURN_MS);
      upload.start();
    }
  }
}
