import { settledWithin } from "../platform/abortable.ts";
import { inBackground } from "./background.ts";
import type { Condition } from "./conditions.ts";
import type { KeyContext } from "./key-context.ts";
import { checkOneLifetime, type OptionNames } from "./known-options.ts";
import { Lease, LeaseLostError } from "./lease.ts";
import { writesEnded } from "./pending-writes.ts";
import { deletedError, LEAVE_TIMEOUT_MS, type Place, WaitQueue } from "./wait-queue.ts";

export type TurnOptions = {
  /** Stop waiting. For a limit of time, use AbortSignal.timeout(). */
  readonly signal?: AbortSignal;
} & (
  | {
      /** If this program fails, the next one in the queue acquires the lock after this time. Default: 30. */
      readonly ttlSeconds?: number;
      readonly lease?: never;
    }
  | {
      /** Use this lease. Releasing the turn does not revoke it. */
      readonly lease: Lease;
      readonly ttlSeconds?: never;
    }
);

export const TURN_OPTIONS: OptionNames<TurnOptions> = { signal: true, ttlSeconds: true, lease: true };

/** A held lock or leadership. It lasts as long as this program is the first in the queue of its name. */
export class Turn implements AsyncDisposable {
  /** The key of this program in the queue. */
  readonly key: string;
  /**
   * A transaction with `.if(guard)`, in any namespace, succeeds only while this turn is the first in its queue. So at most
   * one guard holds at a time. After a restore, it can be that of a former holder.
   */
  readonly guard: readonly Condition<never>[];
  /**
   * A fencing token, higher than that of every earlier turn. A store that remembers the highest token it has seen can reject
   * late writes of a former holder. Tokens can repeat if an operator sets the cluster back, for example with
   * `--keep-revision`, or by restoring a snapshot file with `etcdutl`.
   */
  readonly token: number;
  readonly #lease: Lease;
  readonly #ended = new AbortController();
  readonly #signal: AbortSignal;
  readonly #release: () => Promise<void>;

  constructor({ key, revision }: Place, guard: Turn["guard"], lease: Lease, release: () => Promise<void>) {
    this.key = key;
    this.guard = guard;
    this.token = revision;
    this.#lease = lease;
    this.#signal = AbortSignal.any([lease.signal, this.#ended.signal]);
    this.#release = release;
  }

  /** Joins the queue of this name, and resolves when this program is first. */
  static async wait<Value>(
    context: KeyContext<Value>,
    name: string,
    value: Value,
    options: TurnOptions,
  ): Promise<Turn> {
    return (await Turn.acquire(context, name, value, options, Number.POSITIVE_INFINITY)) as Turn;
  }

  /** Like `wait`. Returns undefined if the cluster confirms after `waitMs` that another program is earlier in the queue. */
  static async acquire<Value>(
    context: KeyContext<Value>,
    name: string,
    value: Value,
    { signal, ttlSeconds, lease: given }: TurnOptions,
    waitMs: number,
  ): Promise<Turn | undefined> {
    checkOneLifetime(ttlSeconds, given !== undefined);
    const queue = new WaitQueue(context, name);
    const ownOptions = { signal, ...(ttlSeconds !== undefined && { ttlSeconds }) };
    const lease = given ?? (await Lease.grant(context.connection, ownOptions, context.renewal));
    const leave = (key?: string): Promise<void> => {
      if (given === undefined) return lease.revoke();
      return key === undefined ? Promise.resolve() : queue.leave(key, lease);
    };
    let key: string | undefined;
    try {
      const whileWaiting = signal === undefined ? lease.signal : AbortSignal.any([signal, lease.signal]);
      const place = await queue.join(value, lease, given !== undefined, whileWaiting);
      key = place.key;
      if (Number.isFinite(waitMs) && !(await queue.isFirstWithin(waitMs, place, whileWaiting))) {
        await leave(key);
        return undefined;
      }
      await queue.wait(place, whileWaiting);
      const release = () => writesEnded(context.connection).then(() => leave(place.key));
      const turn = new Turn(place, queue.guardOf(place), lease, release);
      // A holder that is denied cannot see its key. Like one that is partitioned, it gives up after the time of its lease.
      turn.#watch(new WaitQueue({ ...context, denialPatienceMs: lease.ttlSeconds * 1_000 }, name), place);
      return turn;
    } catch (error) {
      await settledWithin(LEAVE_TIMEOUT_MS, leave(key));
      throw error;
    }
  }

  /**
   * Aborted when the turn may have ended, always with a LeaseLostError. Pass it on to everything that only one program may
   * do. A blocked event loop delays the abort, so read this property again after blocking work. Each read checks the
   * clock, and aborts the signal if the time to live has passed.
   */
  get signal(): AbortSignal {
    // Reading the signal of the lease aborts both if the time is up.
    return this.#lease.signal.aborted && !this.#signal.aborted ? this.#lease.signal : this.#signal;
  }

  /**
   * Releases the lock or leadership, after the writes that the client has begun are answered. Never rejects if the turn has
   * already ended, because a second error would hide why it ended.
   */
  async release(): Promise<void> {
    const hasEnded = this.signal.aborted;
    this.#ended.abort(new LeaseLostError("the turn was released"));
    await (hasEnded ? settledWithin(LEAVE_TIMEOUT_MS, this.#release()) : this.#release());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }

  /** Ends the turn if another client deletes its key, because the next program in the queue then acquires it. */
  #watch(queue: WaitQueue<unknown>, place: Place): void {
    inBackground(() => queue.untilDeleted(place, this.#signal)).then(
      () => this.#ended.abort(deletedError(place.key)),
      (cause: unknown) => {
        const reason = cause instanceof Error ? cause.message : String(cause);
        this.#ended.abort(new LeaseLostError(`the key ${place.key} cannot be watched: ${reason}`, { cause }));
      },
    );
  }
}
