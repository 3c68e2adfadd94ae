import type { CallLimits } from "../../../api/call-limits.ts";
import { errors } from "../../../api/errors.ts";
import { promised, type Waiter } from "../../../api/waiter.ts";
import type { HttpHeaders } from "../../peer/transport.ts";
import { waitUntilApplied } from "../../replication/applied-wait.ts";
import type { Scope } from "../../replication/scope.ts";
import type { Leases } from "../../state/machine.ts";
import { ClientRenewals, type ClientRenewalsDeps } from "./client-renewals.ts";
import { promisedSeconds } from "./deadline.ts";
import { FIRST_RETRY_MS, isFinal, LeaderCalls, type LeaderCallsDeps, leadersAnswer, RETRY_MS } from "./leader-calls.ts";
import { ASK_AGAIN, type BatchOutcome, type LeaseTime, type TimeAnswer } from "./lease-batch.ts";
import { LeaseForwarder } from "./lease-forwarder.ts";
import { TIME_TO_LIVE, TIMES_TO_LIVE, timeToLiveRequest } from "./lease-questions.ts";

export interface LeaseRequestsDeps extends LeaderCallsDeps, ClientRenewalsDeps {
  readonly leases: Leases;
  readonly confirmLeadership: () => Promise<void>;
  readonly commitIndex: () => number;
  readonly lastIndex: () => number;
}

/** Calls in batches of followers that wait for a confirmation. Each takes about 50 bytes. */
const MAX_UNCONFIRMED = 200_000;

/** Renews leases and gets their remaining time. Only the leader can do that, so a follower forwards requests (G-13). */
export class LeaseRequests {
  readonly #deps: LeaseRequestsDeps;
  readonly #calls: LeaderCalls;
  readonly #renewals: ClientRenewals;
  readonly #times: LeaseForwarder<TimeAnswer>;
  readonly #pauses: Scope;
  #unconfirmed = 0;

  constructor(deps: LeaseRequestsDeps) {
    this.#deps = deps;
    this.#calls = new LeaderCalls(deps);
    this.#renewals = new ClientRenewals(deps, this.#calls);
    const questions = { batch: TIMES_TO_LIVE, single: TIME_TO_LIVE, singleRequest: timeToLiveRequest };
    this.#times = new LeaseForwarder<TimeAnswer>(deps, this.#calls, questions);
    this.#pauses = deps.scope.child();
  }

  /** `waiter` receives the time-to-live in seconds, or 0 if the lease is unknown or has expired. */
  keepAlive(id: bigint, limits: CallLimits, waiter: Waiter<number>): void {
    this.#renewals.add(id, limits, waiter);
  }

  /** Asks the current leader until one answers or the time is over. */
  async timeToLive(id: bigint, withKeys: boolean, limits: CallLimits): Promise<LeaseTime | undefined> {
    const end = this.#calls.endOf(limits);
    let [asked, pauseMs] = [0n, RETRY_MS];
    for (;;) {
      if (limits.aborted) throw errors.canceled;
      const { role, leader } = this.#deps.softState();
      pauseMs = leader === asked ? Math.min(RETRY_MS, 2 * pauseMs) : FIRST_RETRY_MS;
      asked = leader;
      try {
        if (role === "leader") return await this.timeToLiveHere(id, withKeys);
        if (leader !== 0n) return await this.#timeToLiveThere(id, withKeys, limits, end);
      } catch (error) {
        if (isFinal(error)) throw error;
      }
      const reason = this.#calls.reasonToGiveUp(limits, end);
      if (reason !== undefined) throw reason;
      await this.#pauses.sleepOrThrow(pauseMs);
    }
  }

  /**
   * The keys of a lease can be of any size, so they do not go into a batch. This member has the leader's keys if it has applied all
   * that the leader had committed, and the lease was not replaced by another one with its id. Otherwise it asks for the keys.
   */
  async #timeToLiveThere(
    id: bigint,
    withKeys: boolean,
    limits: CallLimits,
    end: number,
  ): Promise<LeaseTime | undefined> {
    const { leases, appliedIndex, lastIndex } = this.#deps;
    // A member that has entries to apply would probably have to ask twice.
    const known = appliedIndex() < lastIndex() ? undefined : leases.get(id);
    if (!withKeys || (known !== undefined && this.#times.usesBatches)) {
      const time = await this.#timeInBatch(id, limits, end);
      if (time === "unknown lease") return undefined;
      if (!withKeys) return time;
      const isCurrent = appliedIndex() >= (time.commitIndex ?? Infinity) && leases.get(id) === known;
      if (known !== undefined && isCurrent) return { ...time, keys: known.keys.toArray() };
    }
    const found = leadersAnswer(await this.#calls.ask(TIME_TO_LIVE, timeToLiveRequest(id, true), end));
    return found === "unknown lease" ? undefined : found;
  }

  #timeInBatch(id: bigint, limits: CallLimits, end: number): Promise<TimeAnswer> {
    return new Promise((succeed, fail) =>
      this.#times.add({
        id,
        limits,
        end,
        isRepeated: false,
        succeed,
        fail,
        cost: 1,
        flow: undefined,
        before: undefined,
        after: undefined,
      }),
    );
  }

  /** Ends the requests to the former leader, which may never answer. They are repeated at the next one. */
  leaderChanged(): void {
    this.#calls.leaderChanged();
    this.#renewals.leaderChanged();
    this.#pauses.wake();
  }

  /** Serves a batch of a follower (lease-batch.ts). Rejects with errors.notLeader if this member does not lead. */
  async renewAllHere(ids: readonly bigint[], headers: HttpHeaders): Promise<number[]> {
    const { clock, changeIndex, appliedIndex } = this.#deps;
    if (!this.#calls.confirms(headers)) await this.#confirmFor(ids, (round) => clock.keptDuring(ids, round));
    if (!clock.leading) throw errors.notLeader;
    return ids.map((id) => {
      clock.extend(id);
      return changeIndex(id) > appliedIndex() ? ASK_AGAIN : (clock.answerNow(id) ?? ASK_AGAIN);
    });
  }

  /** Like `renewAllHere`, for the remaining times. */
  async timesToLiveHere(
    ids: readonly bigint[],
    headers: HttpHeaders,
  ): Promise<{ times: BatchOutcome<TimeAnswer>[]; commitIndex: number }> {
    const { clock, changeIndex, appliedIndex, commitIndex } = this.#deps;
    if (!this.#calls.confirms(headers)) await this.#confirmFor(ids, (round) => round);
    if (!clock.leading) throw errors.notLeader;
    const times = ids.map((id) =>
      changeIndex(id) > appliedIndex() ? ASK_AGAIN : (this.#timeOf(id, false) ?? "unknown lease"),
    );
    return { times, commitIndex: commitIndex() };
  }

  async #confirmFor(ids: readonly bigint[], wait: (round: Promise<void>) => Promise<void>): Promise<void> {
    const { clock } = this.#deps;
    if (!clock.leading) throw errors.notLeader;
    if (this.#unconfirmed + ids.length > MAX_UNCONFIRMED) throw errors.tooManyRequests;
    this.#unconfirmed += ids.length;
    try {
      await wait(this.#deps.confirmLeadership());
    } finally {
      this.#unconfirmed -= ids.length;
    }
  }

  /** Serves a renewal that a follower forwards by itself. Rejects with errors.notLeader if this member does not lead. */
  async renewHere(id: bigint, headers: HttpHeaders): Promise<number> {
    const { clock, changeIndex } = this.#deps;
    const isConfirmed = this.#calls.confirms(headers);
    await clock.keptDuring([id], this.#ready(changeIndex(id)));
    return await promised((waiter) => (isConfirmed ? clock.renewConfirmed(id, waiter) : clock.renew(id, waiter)));
  }

  /** Gets the remaining time if this member leads. Rejects with errors.notLeader otherwise. */
  async timeToLiveHere(id: bigint, withKeys: boolean, headers: HttpHeaders = {}): Promise<LeaseTime | undefined> {
    const { commitIndex, changeIndex } = this.#deps;
    const isConfirmed = this.#calls.confirms(headers);
    await this.#ready(withKeys ? commitIndex() : changeIndex(id));
    if (!isConfirmed) await this.#deps.confirmLeadership();
    return this.#timeOf(id, withKeys);
  }

  #timeOf(id: bigint, withKeys: boolean): LeaseTime | undefined {
    const { clock, leases } = this.#deps;
    const lease = leases.get(id);
    if (lease === undefined) return undefined;
    const remainingSeconds = clock.remainingSeconds(id);
    if (remainingSeconds === undefined) throw errors.notLeader;
    const keys = withKeys ? lease.keys.toArray() : [];
    return { remainingSeconds, grantedSeconds: promisedSeconds(lease), keys };
  }

  /** Waits until this leader has applied the entry. Rejects soon if it cannot (L-13). */
  async #ready(index: number): Promise<void> {
    const { clock, appliedIndex } = this.#deps;
    if (!clock.leading) throw errors.notLeader;
    await waitUntilApplied(this.#deps, index, appliedIndex);
  }
}
