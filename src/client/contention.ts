import { clearTimeout, setTimeout } from "../platform/timers.ts";
import type { Connection } from "./connection.ts";

/** A transaction's place in the queues of some keys. */
export interface Ticket {
  /** Whether no other transaction was in these queues. */
  readonly isFirst: boolean;
  /** Resolves when the transaction may run. */
  readonly ready: Promise<unknown>;
  /** Lets the next transaction run. */
  leave(): void;
}

/**
 * If a transaction stays first for this long, all behind it start at once. Its callback may hang or wait for one of them, or the
 * cluster may be out of reach.
 */
const STALLED_MS = 3_000;

const ofConnections = new WeakMap<Connection, Contention>();

/**
 * Queues the transactions of one client that compete for a key. The queues only save attempts: the conditions of each
 * transaction keep it correct without them.
 */
export class Contention {
  /** For each key as the cluster stores it: resolves when the last ticket is done, with true if the queue has stalled. */
  readonly #last = new Map<string, Promise<boolean>>();

  static of(connection: Connection): Contention {
    const contention = ofConnections.get(connection) ?? new Contention();
    ofConnections.set(connection, contention);
    return contention;
  }

  hasQueue(key: string): boolean {
    return this.#last.has(key);
  }

  /** Joins the queues of all keys in one step. A ticket waits only for older ones, so there is no deadlock. */
  enqueue(keys: readonly string[]): Ticket {
    const before = keys.flatMap((key) => this.#last.get(key) ?? []);
    const ready = Promise.all(before).then((stalls) => stalls.includes(true));
    let leave!: () => void;
    const left = new Promise<void>((resolve) => {
      leave = resolve;
    });
    const done = ready.then((hasStalled) => hasStalled || stalls(left));
    for (const key of keys) this.#last.set(key, done);
    void done.then(() => {
      for (const key of keys) if (this.#last.get(key) === done) this.#last.delete(key);
    });
    return { isFirst: before.length === 0, ready, leave };
  }
}

function stalls(left: Promise<void>): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(true), STALLED_MS);
    void left.then(() => {
      clearTimeout(timer);
      resolve(false);
    });
  });
}
