import { DecodeError } from "../../../../proto/codec.ts";
import type { CallLimits } from "../../../api/call-limits.ts";
import { errors } from "../../../api/errors.ts";
import type { Waiter } from "../../../api/waiter.ts";
import type { Timer } from "../../../platform/env.ts";
import { type FairItem, FairQueue } from "../../../platform/fair-queue.ts";
import type { UntimedQuestion } from "../../peer/question.ts";
import type { Scope } from "../../replication/scope.ts";
import { type LeaderCalls, type LeaderCallsDeps, leadersAnswer } from "./leader-calls.ts";
import { ASK_AGAIN, type BatchOutcome, encodeBatch, LEASES_PER_BATCH } from "./lease-batch.ts";

interface ForwarderDeps extends Pick<LeaderCallsDeps, "env" | "softState"> {
  readonly scope: Scope;
}

/** The two ways to forward a kind of call. */
interface Questions<Answer> {
  readonly batch: UntimedQuestion<BatchOutcome<Answer>[]>;
  readonly single: UntimedQuestion<Answer>;
  readonly singleRequest: (id: bigint) => Buffer;
}

/** One attempt of a call. The caller repeats it if it fails. */
export interface Forwarded<Answer> extends Waiter<Answer>, FairItem<Forwarded<Answer>> {
  readonly id: bigint;
  readonly limits: CallLimits;
  readonly isRepeated: boolean;
  /** When the call times out. */
  end: number;
}

/** Leaves some of the connections to the leader (`callSockets` in src/server/peer/limits.ts) to other calls. */
const MAX_REQUESTS = 120;
/**
 * The pause before a batch, for each batch that is in flight. A near leader answers sooner, so it gets one batch at a time.
 * A distant leader or a lost request delays the next batch only a little.
 */
const PAUSE_MS = 15;

/**
 * Forwards the waiting calls of one kind in one request. A leader that does not know such batches gets a request for each
 * call, and the streams of the clients take turns.
 *
 * A call never shares the response to a request that was sent before it arrived, not even for the same lease. The leader
 * may have been replaced in between.
 */
export class LeaseForwarder<Answer> {
  readonly #deps: ForwarderDeps;
  readonly #calls: LeaderCalls;
  readonly #questions: Questions<Answer>;
  readonly #queue = new FairQueue<Forwarded<Answer>>();
  /** The last term whose leader has refused a batch. A member that restarts with another version leads in a new term. */
  #termWithoutBatches = 0;
  #requests = 0;
  #answeredAt = Number.NEGATIVE_INFINITY;
  #isScheduled = false;
  #pause: Timer | undefined;

  constructor(deps: ForwarderDeps, calls: LeaderCalls, questions: Questions<Answer>) {
    this.#deps = deps;
    this.#calls = calls;
    this.#questions = questions;
  }

  add(attempt: Forwarded<Answer>): void {
    this.#queue.push([attempt.limits], attempt);
    this.#schedule();
  }

  get usesBatches(): boolean {
    return this.#deps.softState().term !== this.#termWithoutBatches;
  }

  #schedule(): void {
    if (this.#isScheduled || this.#queue.size === 0 || this.#requests >= MAX_REQUESTS) return;
    const { env, scope } = this.#deps;
    if (this.#requests > 0 && this.usesBatches) {
      this.#pause ??= scope.after(this.#requests * PAUSE_MS, () => this.#sendWaiting());
      return;
    }
    this.#isScheduled = true;
    env.scheduler.first(() => this.#sendWaiting());
  }

  #sendWaiting(): void {
    this.#isScheduled = false;
    this.#pause?.cancel();
    this.#pause = undefined;
    while (this.#requests < MAX_REQUESTS) {
      const attempts = this.#take(this.usesBatches ? LEASES_PER_BATCH : 1);
      if (attempts.length === 0) return;
      void this.#send(attempts);
    }
  }

  /** Fails the attempts that cannot be forwarded any more. */
  #take(count: number): Forwarded<Answer>[] {
    const { role, leader } = this.#deps.softState();
    const now = this.#deps.env.now();
    const attempts: Forwarded<Answer>[] = [];
    while (attempts.length < count) {
      const attempt = this.#queue.shift();
      if (attempt === undefined) break;
      // A long queue is no reason for a timeout while the leader answers.
      if (!attempt.isRepeated) attempt.end = Math.max(attempt.end, this.#calls.endOf(attempt.limits, this.#answeredAt));
      if (role === "leader" || leader === 0n) attempt.fail(errors.notLeader);
      else if (attempt.limits.aborted || attempt.end <= now) attempt.fail(errors.timeout);
      else attempts.push(attempt);
    }
    return attempts;
  }

  async #send(attempts: readonly Forwarded<Answer>[]): Promise<void> {
    this.#requests++;
    try {
      await (this.usesBatches ? this.#sendBatch(attempts) : this.#sendOne(attempts[0] as Forwarded<Answer>));
      this.#answeredAt = this.#deps.env.now();
    } catch (error) {
      for (const attempt of attempts) attempt.fail(error);
    }
    this.#requests--;
    this.#schedule();
  }

  async #sendBatch(attempts: readonly Forwarded<Answer>[]): Promise<void> {
    const { term } = this.#deps.softState();
    const lastEnd = attempts.reduce((last, { end }) => Math.max(last, end), Number.NEGATIVE_INFINITY);
    const body = encodeBatch(attempts.map(({ id }) => id));
    const asked = await this.#calls.ask(this.#questions.batch, body, lastEnd);
    if (asked.kind === "unsupported") {
      this.#termWithoutBatches = term;
      for (const attempt of attempts) this.add(attempt);
      return;
    }
    const outcomes = leadersAnswer(asked);
    if (outcomes.length !== attempts.length) throw new DecodeError("a batch of leases has a response of another size");
    attempts.forEach((attempt, i) => {
      if (outcomes[i] === ASK_AGAIN) attempt.fail(errors.timeout);
      else attempt.succeed(outcomes[i] as Answer);
    });
    // The responses leave in the next turn, and new calls are read in the turn after it. The next batch includes those calls.
    const { env } = this.#deps;
    await new Promise<void>((resolve) => env.nextTurn(() => env.nextTurn(resolve)));
  }

  async #sendOne(attempt: Forwarded<Answer>): Promise<void> {
    const { single, singleRequest } = this.#questions;
    attempt.succeed(leadersAnswer(await this.#calls.ask(single, singleRequest(attempt.id), attempt.end)));
  }
}
