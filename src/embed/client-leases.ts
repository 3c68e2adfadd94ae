import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { type HeldLease, heldLeases } from "../client/held-lease.ts";

/** The leases that clients in this thread have requested since the creation of this object, and still renew. */
export class ClientLeases {
  readonly #held = new Map<bigint, HeldLease>();

  constructor() {
    subscribe(heldLeases.name, this.#add);
  }

  readonly #add = (message: unknown): void => {
    const lease = message as HeldLease;
    this.#held.set(lease.id, lease);
    lease.ended.addEventListener("abort", () => this.#held.delete(lease.id), { once: true });
  };

  get(id: bigint): HeldLease | undefined {
    return this.#held.get(id);
  }

  close(): void {
    unsubscribe(heldLeases.name, this.#add);
  }
}
