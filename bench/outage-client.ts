import { setTimeout as sleep } from "node:timers/promises";
import { rpcs } from "../proto/generated/services.ts";
import type { ApiClient } from "../test/support/client.ts";

// Hundreds of puts fail at once when the leader changes. Their stack traces would block this process, and count as an outage.
Error.stackTraceLimit = 0;

const PAUSE_MS = 4;
/** Lost puts wait for their timeout. Beyond this many, more would only measure how a server drains them. */
const MAX_WAITING_PUTS = 1_000;

/** The times of successes, and the longest time between two of them. */
export class Successes {
  count = 0;
  longestGapMs = 0;
  #lastAt = performance.now();

  add(): void {
    const now = performance.now();
    this.longestGapMs = Math.max(this.longestGapMs, now - this.#lastAt);
    this.#lastAt = now;
    this.count++;
  }
}

/** Writes and renews a lease through some members. It sends puts at a fixed rate, so one that is lost delays no other. */
export class OutageClient {
  readonly puts = new Successes();
  readonly renewals = new Successes();
  isLeaseLost = false;
  readonly #stop = new AbortController();
  readonly #running: Promise<unknown>;

  constructor(clients: readonly ApiClient[], lease: bigint) {
    this.#running = Promise.all([this.#write(clients), ...clients.map((client) => this.#renew(client, lease))]);
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }

  async #write(clients: readonly ApiClient[]): Promise<void> {
    let waiting = 0;
    for (let turn = 0; !this.#stop.signal.aborted; turn++) {
      await sleep(PAUSE_MS);
      if (waiting >= MAX_WAITING_PUTS) continue;
      waiting++;
      void clients[turn % clients.length]
        ?.put("outage", "value", {}, 2_000)
        .then(
          () => this.puts.add(),
          // A failure shows as a gap.
          () => undefined,
        )
        .finally(() => waiting--);
    }
  }

  /** Sends the next renewal after each answer, and opens a new stream after an error. */
  async #renew(client: ApiClient, ID: bigint): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      const stream = client.bidi(rpcs.LeaseLeaseKeepAlive);
      const cancel = (): void => stream.cancel();
      const ended = new Promise((resolve) => stream.on("error", resolve).on("end", resolve));
      const ask = (): unknown => stream.writable && stream.write({ ID });
      signal.addEventListener("abort", cancel);
      stream.on("data", ({ TTL }) => {
        if (TTL > 0) this.renewals.add();
        else this.isLeaseLost = true;
        setTimeout(ask, 2 * PAUSE_MS);
      });
      ask();
      await ended;
      signal.removeEventListener("abort", cancel);
      await sleep(PAUSE_MS);
    }
  }
}
