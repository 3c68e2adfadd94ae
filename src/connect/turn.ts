import { settledWithin } from "./abortable.ts";
import type { Connection } from "./connection.ts";
import type { Format } from "./format.ts";
import { Lease, LeaseLostError } from "./lease.ts";
import { deletedError, LEAVING_MS, Line, type Place } from "./line.ts";

export type TurnOptions = {
  /** Stop waiting. For a limit of time, use AbortSignal.timeout(). */
  readonly signal?: AbortSignal;
} & (
  | {
      /** If this program fails, the next in line has its turn after this time. Default: 30. */
      readonly ttlSeconds?: number;
      readonly lease?: never;
    }
  | {
      /** Use this lease, which stays when the turn ends. */
      readonly lease: Lease;
      readonly ttlSeconds?: never;
    }
);

/** What a program has as long as it is the first in line: a lock, or the leadership. */
export class Turn implements AsyncDisposable {
  /** The key of this program in the line. It exists as long as the turn, so transactions can require that. */
  readonly key: string;
  /**
   * Higher than that of every turn before. A store that remembers the highest token it has seen can refuse the late writes
   * of a program that does not know yet that its turn is over.
   */
  readonly token: number;
  readonly #lease: Lease;
  readonly #ended = new AbortController();
  readonly #signal: AbortSignal;
  readonly #release: () => Promise<void>;

  constructor({ key, revision }: Place, lease: Lease, release: () => Promise<void>) {
    this.key = key;
    this.token = revision;
    this.#lease = lease;
    this.#signal = AbortSignal.any([lease.signal, this.#ended.signal]);
    this.#release = release;
  }

  /** Waits in the line of this name. */
  static async wait<Value>(
    connection: Connection,
    format: Format<Value>,
    name: string,
    value: Value,
    options: TurnOptions,
  ): Promise<Turn> {
    return (await Turn.#take({ connection, format, name, value, options, mayWait: true })) as Turn;
  }

  /** Returns undefined if another program is in the line of this name. */
  static attempt(
    connection: Connection,
    format: Format<Uint8Array>,
    name: string,
    options: TurnOptions,
  ): Promise<Turn | undefined> {
    return Turn.#take({ connection, format, name, value: new Uint8Array(), options, mayWait: false });
  }

  static async #take<Value>(wanted: {
    readonly connection: Connection;
    readonly format: Format<Value>;
    readonly name: string;
    readonly value: Value;
    readonly options: TurnOptions;
    readonly mayWait: boolean;
  }): Promise<Turn | undefined> {
    const { connection, format, name, value, mayWait } = wanted;
    const { signal, ttlSeconds, lease: given } = wanted.options;
    const line = new Line(connection, format, name);
    const ownOptions = { signal, ...(ttlSeconds !== undefined && { ttlSeconds }) };
    const lease = given ?? (await Lease.grant(connection, ownOptions));
    const leave = (key?: string): Promise<void> => {
      if (given === undefined) return lease.revoke();
      return key === undefined ? Promise.resolve() : line.leave(key, lease);
    };
    let key: string | undefined;
    try {
      const whileWaiting = signal === undefined ? lease.signal : AbortSignal.any([signal, lease.signal]);
      const place = await line.join(value, lease, given !== undefined, whileWaiting);
      key = place.key;
      if (!mayWait && !(await line.isFirst(place, whileWaiting))) {
        await leave(key);
        return undefined;
      }
      await line.wait(place, whileWaiting);
      const turn = new Turn(place, lease, () => leave(place.key));
      turn.#watch(line, place);
      return turn;
    } catch (error) {
      await settledWithin(LEAVING_MS, leave(key));
      throw error;
    }
  }

  /**
   * Aborted when the turn may have ended, always with a LeaseLostError. Pass it on to everything that only one program
   * may do. After work that has blocked the program, read it again: this checks the clock.
   */
  get signal(): AbortSignal {
    // Reading the signal of the lease aborts both if the time is up.
    return this.#lease.signal.aborted && !this.#signal.aborted ? this.#lease.signal : this.#signal;
  }

  /** Lets the next in line have its turn. Never rejects if the turn has ended before, because that would hide the reason. */
  async release(): Promise<void> {
    const hasEnded = this.signal.aborted;
    this.#ended.abort(new LeaseLostError("the turn was released"));
    await (hasEnded ? settledWithin(LEAVING_MS, this.#release()) : this.#release());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }

  /** Others can delete the key. Then the next in line has its turn, too. */
  #watch(line: Line<unknown>, place: Place): void {
    line.untilGone(place, this.#signal).then(
      () => this.#ended.abort(deletedError(place.key)),
      (cause: unknown) => {
        const reason = cause instanceof Error ? cause.message : String(cause);
        this.#ended.abort(new LeaseLostError(`the key ${place.key} cannot be watched: ${reason}`, { cause }));
      },
    );
  }
}
