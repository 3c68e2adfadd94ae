import type { Env, Timer } from "../../platform/env.ts";
import { type FairItem, FairQueue } from "../../platform/fair-queue.ts";
import type { MemoryPressure } from "../../platform/memory/pressure.ts";

export interface Upload extends FairItem<Upload> {
  readonly connection: unknown;
  readonly start: () => void;
  /** Defined while the upload has its turn. */
  timer: Timer | undefined;
}

/** After this time an upload goes on without counting here, so that a slow client does not keep the others waiting. */
const TURN_MS = 2_000;
const EXTRA_TURNS = 2;

/**
 * Lets large requests take turns. A client sends the frames of all its requests in
 * rotation. Without turns, the member would hold most of each request before the first one is complete.
 */
export class Uploads {
  readonly #env: Env;
  readonly #waiting = new FairQueue<Upload>();
  readonly #limitBytes: () => number;
  #usedBytes = 0;
  /** Beyond the limit, a few connections that have nothing queued get one turn each. So stalled uploads delay only their own client. */
  readonly #extraTurns = new Map<unknown, Upload>();

  constructor(env: Env, bytes: number, pressure?: MemoryPressure) {
    this.#env = env;
    this.#limitBytes = () => pressure?.allowed(bytes) ?? bytes;
  }

  /** Calls `start` when the client may send the rest, perhaps at once. `end` must follow when its memory is free again. */
  add(client: readonly unknown[], bytes: number, start: () => void): Upload {
    const connection = client.at(-1);
    const upload = {
      connection,
      cost: bytes,
      start,
      timer: undefined,
      flow: undefined,
      before: undefined,
      after: undefined,
    };
    const hasExtraTurn = this.#extraTurns.size < EXTRA_TURNS && !this.#extraTurns.has(connection);
    if (this.#usedBytes >= this.#limitBytes() && hasExtraTurn && !this.#waiting.has(client)) {
      this.#extraTurns.set(connection, upload);
      this.#start(upload);
    } else this.#waiting.push(client, upload);
    this.#startSome();
    return upload;
  }

  end(upload: Upload): void {
    this.#waiting.remove(upload);
    if (upload.timer === undefined) return;
    upload.timer.cancel();
    upload.timer = undefined;
    if (this.#extraTurns.get(upload.connection) === upload) this.#extraTurns.delete(upload.connection);
    else this.#usedBytes -= upload.cost;
    this.#startSome();
  }

  #startSome(): void {
    while (this.#usedBytes < this.#limitBytes()) {
      const upload = this.#waiting.shift();
      if (upload === undefined) return;
      this.#usedBytes += upload.cost;
      this.#start(upload);
    }
  }

  #start(upload: Upload): void {
    upload.timer = this.#env.setTimer(() => this.end(upload), TURN_MS);
    upload.start();
  }
}
