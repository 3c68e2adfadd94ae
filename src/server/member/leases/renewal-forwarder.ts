import { DecodeError, encode } from "../../../../proto/codec.ts";
import { LeaseKeepAliveRequest } from "../../../../proto/generated/etcdserverpb.ts";
import type { CallLimits } from "../../../api/call-limits.ts";
import { errors } from "../../../api/errors.ts";
import type { Waiter } from "../../../api/waiter.ts";
import type { Timer } from "../../../platform/env.ts";
import { type FairItem, FairQueue } from "../../../platform/fair-queue.ts";
import type { Scope } from "../../replication/scope.ts";
import { type LeaderCalls, type LeaderCallsDeps, leadersAnswer } from "./leader-calls.ts";
import { RENEWAL, RENEWALS } from "./lease-questions.ts";
import { ASK_AGAIN, encodeBatch, RENEWALS_PER_BATCH } from "./renewal-batch.ts";

interface ForwarderDeps extends Pick<LeaderCallsDeps, "env" | "softState"> {
  readonly scope: Scope;
}

/** One attempt to renew a lease. The caller repeats it if it fails. */
export interface Forwarded extends Waiter<number>, FairItem<Forwarded> {
  readonly id: bigint;
  readonly limits: CallLimits;
  readonly isRepeated: boolean;
  /** When the renewal times out. */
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
 * Forwards the waiting renewals of a follower in one request. A leader that does not know such batches gets a request for each
 * renewal, and the streams of the clients take turns.
 *
 * A renewal never shares the response to a request that was sent before it arrived, not even for the same lease. The leader
 * may have been replaced in between.
 */
export class RenewalForwarder {
  readonly #deps: ForwarderDeps;
  readonly #calls: LeaderCalls;
  readonly #queue = new FairQueue<Forwarded>();
  /** The last term whose leader has refused a batch. A member that restarts with another version leads in a new term. */
  #termWithoutBatches = 0;
  #requests = 0;
  #answeredAt = Number.NEGATIVE_INFINITY;
  #isScheduled = false;
  #pause: Timer | undefined;

  constructor(deps: ForwarderDeps, calls: LeaderCalls) {
    this.#deps = deps;
    this.#calls = calls;
  }

  add(renewal: Forwarded): void {
    this.#queue.push([renewal.limits], renewal);
    this.#schedule();
  }

  get #usesBatches(): boolean {
    return this.#deps.softState().term !== this.#termWithoutBatches;
  }

  #schedule(): void {
    if (this.#isScheduled || this.#queue.size === 0 || this.#requests >= MAX_REQUESTS) return;
    const { env, scope } = this.#deps;
    if (this.#requests > 0 && this.#usesBatches) {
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
      const renewals = this.#take(this.#usesBatches ? RENEWALS_PER_BATCH : 1);
      if (renewals.length === 0) return;
      void this.#send(renewals);
    }
  }

  /** Fails the renewals that cannot be forwarded any more. */
  #take(count: number): Forwarded[] {
    const { role, leader } = this.#deps.softState();
    const now = this.#deps.env.now();
    const renewals: Forwarded[] = [];
    while (renewals.length < count) {
      const renewal = this.#queue.shift();
      if (renewal === undefined) break;
      // A long queue is no reason for a timeout while the leader answers.
      if (!renewal.isRepeated) renewal.end = Math.max(renewal.end, this.#calls.endOf(renewal.limits, this.#answeredAt));
      if (role === "leader" || leader === 0n) renewal.fail(errors.notLeader);
      else if (renewal.limits.aborted || renewal.end <= now) renewal.fail(errors.timeout);
      else renewals.push(renewal);
    }
    return renewals;
  }

  async #send(renewals: readonly Forwarded[]): Promise<void> {
    this.#requests++;
    try {
      await (this.#usesBatches ? this.#sendBatch(renewals) : this.#sendOne(renewals[0] as Forwarded));
      this.#answeredAt = this.#deps.env.now();
    } catch (error) {
      for (const renewal of renewals) renewal.fail(error);
    }
    this.#requests--;
    this.#schedule();
  }

  async #sendBatch(renewals: readonly Forwarded[]): Promise<void> {
    const { term } = this.#deps.softState();
    const lastEnd = renewals.reduce((last, { end }) => Math.max(last, end), Number.NEGATIVE_INFINITY);
    const body = encodeBatch(renewals.map(({ id }) => id));
    const asked = await this.#calls.ask(RENEWALS, body, lastEnd);
    if (asked.kind === "unsupported") {
      this.#termWithoutBatches = term;
      for (const renewal of renewals) this.add(renewal);
      return;
    }
    const outcomes = leadersAnswer(asked);
    if (outcomes.length !== renewals.length)
      throw new DecodeError("a batch of renewals has a response of another size");
    renewals.forEach((renewal, i) => {
      if (outcomes[i] === ASK_AGAIN) renewal.fail(errors.timeout);
      else renewal.succeed(outcomes[i] as number);
    });
  }

  async #sendOne(renewal: Forwarded): Promise<void> {
    const body = encode(LeaseKeepAliveRequest, LeaseKeepAliveRequest.create({ ID: renewal.id }));
    renewal.succeed(leadersAnswer(await this.#calls.ask(RENEWAL, body, renewal.end)));
  }
}
