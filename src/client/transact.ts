import { abortable, onAbort, pause } from "../platform/abortable.ts";
import { steadyNow } from "../platform/timers.ts";
import { Contention, type Ticket } from "./contention.ts";
import { Draft } from "./draft.ts";
import type { KeyContext } from "./key-context.ts";
import { clientClosed } from "./request-error.ts";
import { Transaction, type WriteOptions } from "./transaction.ts";

const LONGEST_PAUSE_MS = 500;
/** After this many conflicts with other clients, a transaction moves to the end of its queue. */
const ATTEMPTS_PER_TICKET = 4;

/**
 * Runs a function until its writes are committed without a conflict. After a conflict, it waits for the transactions of this
 * client that compete for the same keys. Against other clients, it pauses for a random time that grows with each attempt.
 */
export async function transact<Value, Result>(
  context: KeyContext<Value>,
  run: (draft: Draft<Value>) => Promise<Result>,
  options: WriteOptions,
): Promise<Result> {
  const stopped = new AbortController();
  const { signal } = stopped;
  const listeners = [
    onAbort(options.signal, () => stopped.abort(options.signal?.reason)),
    onAbort(context.connection.closed, () => stopped.abort(clientClosed())),
  ];
  const contention = Contention.of(context.connection);
  const empty = new Transaction(context, { conditions: [], onSuccess: [], onFailure: [] });
  let ticket: Ticket | undefined;
  let isOver = false;
  let began = 0;
  /** Joins the queue of the key, if it has one. Overtaking the queue would cause a conflict for the transaction at its head. */
  const beforeReading = async (key: string): Promise<void> => {
    if (isOver || ticket !== undefined || !contention.hasQueue(key)) return;
    ticket = contention.enqueue([key]);
    await abortable(ticket.ready, signal);
    began = steadyNow();
  };
  try {
    for (let attempt = 0; ; attempt++) {
      signal.throwIfAborted();
      began = steadyNow();
      const draft = new Draft(context, options, beforeReading);
      let outcome: { readonly result: Result } | undefined;
      try {
        outcome = { result: await abortable(run(draft), signal) };
      } catch (error) {
        if (!draft.isOutdated) throw error;
      }
      // The function may have caught the error of an outdated read. Its result then lacks that value.
      if (outcome !== undefined && !draft.isOutdated) {
        // Reads of one revision are consistent by themselves.
        if (draft.operations.length === 0) return outcome.result;
        const transaction = empty.if(...draft.conditions).do(...draft.operations);
        if ((await transaction.commit(options)).succeeded) return outcome.result;
      }
      // A pause that is shorter than an attempt would not separate two clients.
      const pauseMs = Math.random() * Math.min(Math.max(1, steadyNow() - began) * 2 ** (attempt + 1), LONGEST_PAUSE_MS);
      if (ticket === undefined || (attempt + 1) % ATTEMPTS_PER_TICKET === 0) {
        ticket?.leave();
        ticket = contention.enqueue(draft.updatedKeys);
        await abortable(ticket.ready, signal);
        if (!ticket.isFirst) continue;
      }
      await pause(pauseMs, signal);
    }
  } finally {
    isOver = true;
    ticket?.leave();
    for (const removeListener of listeners) removeListener();
  }
}
