import { errors, stoppedBeforeStart } from "../../../api/errors.ts";
import type { CallContext, Reply, RequestReceiver, ResponseStream } from "../../../api/rpc.ts";
import type { Env, Timer } from "../../../platform/env.ts";
import type { Server } from "../../member/server.ts";
import type { ServiceOptions } from "../options.ts";
import { StreamLife } from "../streams/stream-call.ts";

/** How long a call that requires a leader tolerates that there is none, in election timeouts (W-15). */
const TIMEOUT_ELECTIONS = 3;

/** A running stream, or a call of either kind that waits for a leader. */
interface Call {
  readonly openedAt: number;
  /** Starts a waiting call. Undefined if the call runs. */
  start: (() => void) | undefined;
  readonly fail: (error: Error) => void;
  /** See CallLimits. Only for unary calls. */
  readonly isMovable?: boolean | undefined;
}

/**
 * Serves calls with the metadata `hasleader: true` (W-15). Calls without it are not affected.
 *
 * - A running stream fails after three election timeouts without a leader.
 * - A stream that is opened without a leader gets no response until a leader is known. It fails after the same time.
 * - A unary call waits in the same way. It fails at once if the member has had no leader for that long already, so that
 *   the client can try another member. So does a keep-alive stream, which its client opens again.
 *
 * etcd's clients send this metadata with watches and keep-alives. If such a watch fails with `no leader`, the Go client does
 * not resume it, and the application has to list everything again. So a short failover must not cause this error. etcd
 * refuses new streams at once, which costs the clients of a killed leader their watches: they reconnect before there is a
 * new leader. Unary calls wait because writes and linearizable reads without the metadata wait, too.
 *
 * All calls share one timer, which runs only while there is no leader.
 */
export class LeaderGuard {
  readonly #env: Env;
  readonly #timeoutMs: number;
  readonly #stopping: AbortSignal;
  /** In the order in which they were opened, which is also the order in which they fail. */
  readonly #calls = new Set<Call>();
  /** Undefined while a leader is known. */
  #leaderlessSince: number | undefined;
  #timer: Timer | undefined;

  constructor(
    server: Pick<Server, "status" | "onLeaderChange" | "readiness">,
    { env, electionMs, stopping }: ServiceOptions,
  ) {
    this.#env = env;
    this.#timeoutMs = TIMEOUT_ELECTIONS * electionMs;
    this.#stopping = stopping;
    if (server.status().leader === 0n) this.#leaderlessSince = env.now();
    const unsubscribe = server.onLeaderChange(({ leader }) => {
      if (leader === 0n) this.#leaderLost();
      else this.#leaderFound();
    });
    server.readiness.onRefusal((refusal) => {
      for (const call of this.#calls) if (call.start !== undefined) this.#fail(call, refusal);
    });
    server.readiness.onSendAway((refusal) => {
      for (const call of this.#calls) if (call.isMovable) this.#fail(call, refusal);
    });
    stopping.addEventListener("abort", () => {
      unsubscribe();
      this.#stopTimer();
      for (const call of this.#calls) this.#fail(call, errors.stopped);
    });
  }

  /** Whether the call requires a leader, and there is none. */
  isMissedBy(context: CallContext): boolean {
    return this.#leaderlessSince !== undefined && requiresLeader(context);
  }

  /** Whether there has been no leader for so long that clients should try another member. A member that stops says that instead. */
  get isOverdue(): boolean {
    const since = this.#leaderlessSince;
    return since !== undefined && !this.#stopping.aborted && this.#env.now() - since >= this.#timeoutMs;
  }

  /** Calls `start` when a leader is known, unless the client gives up before. `reply` gets what `start` throws. */
  wait(context: CallContext, reply: Reply<unknown>, start: () => void): void {
    if (this.#stopping.aborted) throw stoppedBeforeStart;
    let isStarted = false;
    const call = this.#add({
      openedAt: this.#env.now(),
      isMovable: context.isMovable,
      start: () => {
        isStarted = true;
        this.#calls.delete(call);
        start();
      },
      fail: (error) => reply.fail(error === errors.stopped && !isStarted ? stoppedBeforeStart : error),
    });
    context.signal.addEventListener("abort", () => this.#calls.delete(call), { once: true });
  }

  stream(
    responses: ResponseStream<unknown>,
    context: CallContext,
    open: (responses: ResponseStream<unknown>) => RequestReceiver<unknown>,
  ): RequestReceiver<unknown> {
    if (this.#stopping.aborted || !requiresLeader(context)) return open(responses);
    const isWaiting = this.#leaderlessSince !== undefined;
    let isHeld = isWaiting;
    const life = new StreamLife(() => this.#calls.delete(call));
    const receiver = life.wrap(open(isWaiting ? heldWhile(() => isHeld, responses) : responses));
    const start = (): void => {
      isHeld = false;
      receiver.drained();
    };
    const call = this.#add({
      openedAt: this.#env.now(),
      start: isWaiting ? start : undefined,
      fail: (error) => life.interrupt(responses, error),
    });
    return receiver;
  }

  #add(call: Call): Call {
    this.#calls.add(call);
    this.#startTimer();
    return call;
  }

  #fail(call: Call, error: Error): void {
    this.#calls.delete(call);
    call.fail(error);
  }

  #leaderLost(): void {
    this.#leaderlessSince ??= this.#env.now();
    this.#startTimer();
  }

  #leaderFound(): void {
    this.#leaderlessSince = undefined;
    this.#stopTimer();
    // In a separate turn, so that the new leader's first messages do not wait for thousands of calls.
    this.#env.nextTurn(() => this.#startCalls());
  }

  #startCalls(): void {
    if (this.#leaderlessSince !== undefined) return;
    for (const call of this.#calls) {
      const { start } = call;
      if (start === undefined) continue;
      call.start = undefined;
      try {
        start();
      } catch (thrown) {
        this.#fail(call, thrown instanceof Error ? thrown : new Error(String(thrown)));
      }
    }
  }

  /** When the call fails if no leader is found. */
  #failsAt(call: Call): number {
    const leaderlessSince = this.#leaderlessSince ?? Number.POSITIVE_INFINITY;
    return Math.max(call.openedAt, leaderlessSince) + this.#timeoutMs;
  }

  /** Sets the timer for the call that fails first. If that call ends before, the timer is set again when it fires. */
  #startTimer(): void {
    const [first] = this.#calls;
    if (this.#timer !== undefined || this.#leaderlessSince === undefined || first === undefined) return;
    // Rounded up. Otherwise a timer that fires slightly early would be followed by many timers of almost 0 ms.
    const delayMs = Math.ceil(this.#failsAt(first) - this.#env.now());
    this.#timer = this.#env.setTimer(() => this.#failOverdue(), Math.max(0, delayMs));
  }

  #stopTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #failOverdue(): void {
    this.#timer = undefined;
    const now = this.#env.now();
    for (const call of this.#calls) {
      if (this.#failsAt(call) > now) break;
      this.#fail(call, errors.noLeader);
    }
    this.#startTimer();
  }
}

export function requiresLeader(context: CallContext): boolean {
  return context.metadata("hasleader") === "true";
}

/** While a stream waits for a leader, the service sees a client that does not read yet. */
function heldWhile(isHeld: () => boolean, responses: ResponseStream<unknown>): ResponseStream<unknown> {
  return {
    get writable() {
      return !isHeld() && responses.writable;
    },
    send: (response, restBytes) => responses.send(response, restBytes),
    end: (error) => responses.end(error),
  };
}
