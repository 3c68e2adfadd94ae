/** Holds a lock or a leadership for a command, and gives it up before the cluster can give it to another client. */
import type { Connection } from "../../../client/connection.ts";
import { KeyPrefix } from "../../../client/key-prefix.ts";
import { LeaseLostError } from "../../../client/lease.ts";
import { Turn } from "../../../client/turn.ts";
import { bytes } from "../../../client/value-codec.ts";
import { LONGEST_TIMER_MS, onAbort, settledWithin } from "../../../platform/abortable.ts";
import { machineNow } from "./machine-clock.ts";
import { answeredWithin, skipped } from "./skipping.ts";

/**
 * The time to live has ten parts, counted from the sending of the last confirmed renewal. The next renewal is due after the
 * first. A job gets SIGTERM after the eighth and SIGKILL after the ninth. So with 10 s, a fault may last for 7 s.
 */
const PARTS = 10;
const LONGEST_FAREWELL_MS = 1_000;

interface Request {
  readonly name: string;
  readonly value: Uint8Array;
  readonly ttlSeconds: number;
  /** Stops the wait. */
  readonly signal: AbortSignal;
  /** The command is skipped if another client still has the turn after this time. Default: no limit. */
  readonly waitMs?: number | undefined;
}

export class Holding {
  /** Called when `killAt` has changed. */
  onRenewal = (): void => undefined;
  readonly #lost = new AbortController();
  #turn: Turn | undefined;
  #partMs = 0;
  #expiresAt = 0;
  #timer: NodeJS.Timeout | undefined;

  /** Waits for the turn, runs `use`, and then releases the turn. */
  static async during(
    connection: Connection,
    { name, value, ttlSeconds, signal, waitMs }: Request,
    use: (holding: Holding, turn: Turn) => Promise<void>,
  ): Promise<void> {
    const holding = new Holding();
    const renewal = { perTtl: PARTS, onConfirmed: holding.#confirmed.bind(holding) };
    const context = { connection, prefix: KeyPrefix.none, codec: bytes, renewal };
    const turn =
      waitMs === undefined
        ? await Turn.wait(context, name, value, { ttlSeconds, signal })
        : await answeredWithin(waitMs + connection.timeoutMs, signal, (limited) =>
            Turn.acquire(context, name, value, { ttlSeconds, signal: limited }, waitMs),
          );
    if (turn === undefined) throw skipped(`another client holds the lock ${name}`);
    holding.#turn = turn;
    onAbort(turn.signal, () => holding.#lost.abort(turn.signal.reason));
    holding.#watchClock();
    try {
      await use(holding, turn);
    } catch (error) {
      // A second error would hide the first. The lease expires by itself.
      const patienceMs = holding.signal.aborted ? Math.min(holding.#partMs, LONGEST_FAREWELL_MS) : connection.timeoutMs;
      await settledWithin(patienceMs, turn.release());
      throw error;
    }
    await turn.release();
  }

  /** Aborted when the turn is lost, or soon may be. Each read checks the clock, because the process may have been suspended. */
  get signal(): AbortSignal {
    if (this.#turn?.signal.aborted) this.#lost.abort(this.#turn.signal.reason);
    if (this.#leftMs <= 0) this.#lost.abort(new LeaseLostError("the lease was not renewed in time"));
    return this.#lost.signal;
  }

  /** The time of `machineNow` at which a job must be killed. It has passed if another client may have the turn already. */
  get killAt(): number {
    return this.#turn?.signal.aborted ? 0 : this.#expiresAt - this.#partMs;
  }

  get #leftMs(): number {
    return this.#expiresAt - 2 * this.#partMs - machineNow();
  }

  #confirmed(leftMs: () => number, ttlMs: number): void {
    this.#partMs = ttlMs / PARTS;
    // In this order, a pause between the two readings makes the result earlier.
    this.#expiresAt = machineNow() + leftMs();
    this.onRenewal();
    if (this.#turn !== undefined) this.#watchClock();
  }

  #watchClock(): void {
    clearTimeout(this.#timer);
    if (this.signal.aborted) return;
    this.#timer = setTimeout(() => this.#watchClock(), Math.min(this.#leftMs, LONGEST_TIMER_MS)).unref();
  }
}
