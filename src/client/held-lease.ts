import { channel } from "node:diagnostics_channel";

/** A lease of a client in this thread, as a test cluster sees it. */
export interface HeldLease {
  readonly id: bigint;
  /** The addresses at which the client can renew it. */
  readonly addresses: readonly string[];
  /** Aborted when the client no longer renews it. */
  readonly ended: AbortSignal;
  /** Notifies the client that the cluster is renewing the lease on its behalf. */
  renewed(): void;
  /** Notifies the client that the clock of the cluster has jumped, without a renewal. */
  aged(ms: number): void;
  /** Notifies the client that the lease is gone. */
  lost(reason: string): void;
}

/**
 * Clients publish each lease here before they request it. Unlike a variable of this module, the channel also connects a test
 * cluster with another copy of the client, such as that of the package `quorate-client`.
 */
export const heldLeases = channel("quorate:lease");
