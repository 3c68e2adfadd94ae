import type { CallLimits } from "../../../api/call-limits.ts";
import { errors } from "../../../api/errors.ts";
import type { Waiter } from "../../../api/waiter.ts";
import type { Flow } from "../../../platform/fair-queue.ts";
import { APPLY_POLL_MS, APPLY_WAIT_MS } from "../../replication/applied-wait.ts";
import type { Scope } from "../../replication/scope.ts";
import { FIRST_RETRY_MS, isFinal, type LeaderCalls, type LeaderCallsDeps, RETRY_MS } from "./leader-calls.ts";
import type { LeaseClock } from "./lease-clock.ts";
import { type Forwarded, LeaseForwarder } from "./lease-forwarder.ts";
import { RENEWAL, RENEWALS, renewalRequest } from "./lease-questions.ts";

export interface ClientRenewalsDeps extends Pick<LeaderCallsDeps, "env" | "softState"> {
  readonly scope: Scope;
  readonly clock: LeaseClock;
  /** See unapplied-changes.ts. */
  readonly changeIndex: (id: bigint) => number;
  readonly appliedIndex: () => number;
}

/**
 * Takes the renewals of this member's clients to the leader, and repeats them until a leader answers or their time is over.
 * Tens of thousands may wait during an election, so a renewal has no promise and no timer of its own.
 */
export class ClientRenewals {
  readonly #deps: ClientRenewalsDeps;
  readonly #calls: LeaderCalls;
  readonly #forwarder: LeaseForwarder<number>;
  readonly #pauses: Scope;
  /** The renewals that wait for their next attempt, by the length of their pause. */
  readonly #paused = new Map<number, Renewal[]>();

  constructor(deps: ClientRenewalsDeps, calls: LeaderCalls) {
    this.#deps = deps;
    this.#calls = calls;
    this.#forwarder = new LeaseForwarder(deps, calls, {
      batch: RENEWALS,
      single: RENEWAL,
      singleRequest: renewalRequest,
    });
    this.#pauses = deps.scope.child();
  }

  add(id: bigint, limits: CallLimits, waiter: Waiter<number>): void {
    this.#attempt(new Renewal(this, id, limits, this.#calls.endOf(limits), waiter));
  }

  leaderChanged(): void {
    this.#pauses.wake();
  }

  attemptFailed(renewal: Renewal, error: unknown): void {
    const reason = isFinal(error) ? error : this.#calls.reasonToGiveUp(renewal.limits, renewal.end);
    if (reason === undefined) this.#repeatAfter(renewal.pauseMs, renewal);
    else renewal.waiter.fail(reason);
  }

  #attempt(renewal: Renewal): void {
    const { role, leader, term } = this.#deps.softState();
    renewal.pauseMs = leader === renewal.asked ? Math.min(RETRY_MS, 2 * renewal.pauseMs) : FIRST_RETRY_MS;
    renewal.asked = leader;
    if (role === "leader" && this.#deps.clock.leading) this.#renewHere(renewal, term);
    else if (role !== "leader" && leader !== 0n) this.#forwarder.add(renewal);
    else if (renewal.isRepeated) this.attemptFailed(renewal, errors.notLeader);
    else this.#repeatAfter(renewal.pauseMs, renewal);
  }

  /** The renewal first waits for a grant or revoke of its lease that was committed when it arrived (L-13). */
  #renewHere(renewal: Renewal, term: number): void {
    const { env, clock, changeIndex, appliedIndex } = this.#deps;
    if (renewal.awaited?.term !== term) renewal.awaited = undefined;
    const index = renewal.awaited?.index ?? changeIndex(renewal.id);
    if (index <= appliedIndex()) {
      clock.renew(renewal.id, renewal);
      return;
    }
    clock.extend(renewal.id);
    const now = env.now();
    renewal.awaited ??= { term, index, until: now + APPLY_WAIT_MS };
    if (now < renewal.awaited.until) this.#repeatAfter(APPLY_POLL_MS, renewal);
    else renewal.waiter.fail(errors.timeoutWaitApplied);
  }

  #repeatAfter(ms: number, renewal: Renewal): void {
    renewal.isRepeated = true;
    const others = this.#paused.get(ms);
    if (others !== undefined) {
      others.push(renewal);
      return;
    }
    const renewals = [renewal];
    this.#paused.set(ms, renewals);
    void this.#pauses.sleep(ms).then(() => {
      this.#paused.delete(ms);
      for (const next of renewals) {
        if (next.limits.aborted) next.waiter.fail(errors.canceled);
        else if (this.#pauses.hasEnded) next.waiter.fail(errors.stopped);
        else this.#attempt(next);
      }
    });
  }
}

/** Receives the outcome of each attempt. `waiter` receives only the last. */
class Renewal implements Forwarded<number> {
  readonly id: bigint;
  readonly limits: CallLimits;
  readonly waiter: Waiter<number>;
  end: number;
  isRepeated = false;
  /** The leader at the last attempt, and the pause if that attempt fails. */
  asked = 0n;
  pauseMs = RETRY_MS;
  /** The entry that this member must apply first, as the leader of `term`. */
  awaited: { readonly term: number; readonly index: number; readonly until: number } | undefined;
  readonly cost = 1;
  flow: Flow<Forwarded<number>> | undefined;
  before: Forwarded<number> | undefined;
  after: Forwarded<number> | undefined;
  readonly #owner: ClientRenewals;

  constructor(owner: ClientRenewals, id: bigint, limits: CallLimits, end: number, waiter: Waiter<number>) {
    this.#owner = owner;
    this.id = id;
    this.limits = limits;
    this.end = end;
    this.waiter = waiter;
  }

  succeed(ttlSeconds: number): void {
    this.waiter.succeed(ttlSeconds);
  }

  fail(error: unknown): void {
    this.#owner.attemptFailed(this, error);
  }
}
