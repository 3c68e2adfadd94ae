import { LONGEST_TIMER_MS, onAbort } from "../platform/abortable.ts";
import { clearTimeout, setTimeout, wallNow } from "../platform/timers.ts";
import type { Endpoint } from "./endpoint.ts";
import { clientClosed, RequestError, UnknownHostsError } from "./request-error.ts";

/**
 * The members that a client knows. All requests go to one of them until it fails. The first is chosen at random, so
 * that clients with the same list spread over the members.
 */
export class Endpoints {
  readonly all: readonly Endpoint[];
  #current: number;
  #wasConnected = false;
  #isClosed = false;

  constructor(all: readonly Endpoint[]) {
    this.all = all;
    for (const endpoint of all) endpoint.isOnly = all.length === 1;
    this.#current = Math.floor(Math.random() * all.length);
  }

  /** Returns undefined if no member is connected. */
  connected(): Endpoint | undefined {
    for (let tried = 0; tried < this.all.length; tried++) {
      const endpoint = this.all[this.#current] as Endpoint;
      if (endpoint.isConnected()) {
        this.#wasConnected = true;
        return endpoint;
      }
      this.#current = (this.#current + 1) % this.all.length;
    }
    return undefined;
  }

  /** Sends the next requests to another member, if one is connected. */
  avoid(endpoint: Endpoint): void {
    if (this.all[this.#current] === endpoint) this.#current = (this.#current + 1) % this.all.length;
  }

  /**
   * Returns the first member that connects. Rejects at the deadline, with the reason for each member. Rejects at once if no
   * host name exists, unless the client was connected before: the name of a container disappears while it restarts.
   */
  async connect(deadline: number, signal?: AbortSignal): Promise<Endpoint> {
    const found = await this.#wait(deadline, signal);
    if (found !== undefined) return found;
    const reasons = await Promise.all(this.all.map(async (each) => `${each.address}: ${await each.whyDisconnected()}`));
    throw new RequestError("Unavailable", unreachable(reasons));
  }

  close(): void {
    this.#isClosed = true;
    for (const endpoint of this.all) endpoint.close();
  }

  /** Resolves with undefined at the deadline. */
  async #wait(deadline: number, signal: AbortSignal | undefined): Promise<Endpoint | undefined> {
    const cleanups: (() => void)[] = [];
    try {
      return await new Promise((resolve, reject) => {
        const check = (): void => {
          const endpoint = this.connected();
          if (endpoint !== undefined) resolve(endpoint);
          else if (this.#isClosed) reject(clientClosed());
          else this.#checkNames().catch(reject);
        };
        const timer = setTimeout(
          () => resolve(undefined),
          Math.min(Math.max(0, deadline - wallNow()), LONGEST_TIMER_MS),
        );
        cleanups.push(
          () => clearTimeout(timer),
          onAbort(signal, () => reject(signal?.reason)),
          ...this.all.map((each) => each.onChange(check)),
        );
        check();
      });
    } finally {
      for (const cleanup of cleanups) cleanup();
    }
  }

  async #checkNames(): Promise<void> {
    if (this.#wasConnected || !this.all.every((each) => each.hasFailed())) return;
    const areUnknown = await Promise.all(this.all.map((each) => each.isHostUnknown()));
    if (areUnknown.includes(false)) return;
    const reasons = this.all.map((each) => `${each.address}: ${each.unknownHostText}`);
    throw new UnknownHostsError("Unavailable", unreachable(reasons));
  }
}

function unreachable(reasons: readonly string[]): string {
  return `no member can be reached: ${reasons.join("; ")}`;
}
