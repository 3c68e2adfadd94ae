/** Counts the writes of a client that have no answer yet, so that the release of a lock can wait for them. */
import type { Connection } from "./connection.ts";

/** The writes between two releases. They share one counter, because a program can have 100,000 writes under way. */
class Batch {
  count = 0;
  onEmpty: (() => void) | undefined;
  /** Resolves when the earlier batches are empty. */
  readonly earlier: Promise<void> | undefined;

  constructor(earlier?: Promise<void>) {
    this.earlier = earlier;
  }

  readonly remove = (): void => {
    if (--this.count === 0) this.onEmpty?.();
  };
}

const batches = new WeakMap<Connection, Batch>();

/** Returns `write`. The caller must chain or await it, because Node no longer reports its rejection as unhandled. */
export function countWrite<Response>(connection: Connection, write: Promise<Response>): Promise<Response> {
  let batch = batches.get(connection);
  if (batch === undefined) {
    batch = new Batch();
    batches.set(connection, batch);
  }
  batch.count++;
  write.then(batch.remove, batch.remove);
  return write;
}

/** Resolves when all writes that began before this call have succeeded or failed. */
export async function writesEnded(connection: Connection): Promise<void> {
  const batch = batches.get(connection);
  if (batch === undefined || batch.count === 0) return await batch?.earlier;
  const ended = new Promise<void>((resolve) => {
    batch.onEmpty = resolve;
  }).then(() => batch.earlier);
  batches.set(connection, new Batch(ended));
  await ended;
}
