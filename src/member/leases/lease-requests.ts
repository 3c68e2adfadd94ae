import { DecodeError, decode, encode } from "../../../proto/codec.ts";
import {
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseTimeToLiveRequest,
} from "../../../proto/generated/etcdserverpb.ts";
import { LeaseInternalRequest, LeaseInternalResponse } from "../../../proto/generated/leasepb.ts";
import type { SoftState } from "../../../raft/types.ts";
import type { CallLimits } from "../../api/call-limits.ts";
import { ApiError, errors } from "../../api/errors.ts";
import { hexId } from "../../api/ids.ts";
import { promised, type Waiter } from "../../api/waiter.ts";
import { type HttpHeaders, PeerCallError, type PeerResponse, type PeerTransport } from "../../peer/transport.ts";
import type { Env } from "../../platform/env.ts";
import { waitUntilApplied } from "../../replica/applied-wait.ts";
import { Timers } from "../../replica/timers.ts";
import type { Leases } from "../../state/machine.ts";
import type { LeaseClock } from "./lease-clock.ts";

export interface LeaseRequestsDeps {
  readonly env: Env;
  readonly clock: LeaseClock;
  readonly leases: Leases;
  readonly transport: Pick<PeerTransport, "request" | "roundTripMs">;
  readonly softState: () => SoftState;
  readonly confirmLeadership: () => Promise<void>;
  readonly memberId: bigint;
  /** See raft/read-index.ts. */
  readonly isConfirmedBy: (follower: bigint, term: number) => boolean;
  readonly commitIndex: () => number;
  /** See unapplied-changes.ts. */
  readonly changeIndex: (id: bigint) => number;
  readonly appliedIndex: () => number;
  readonly requestTimeoutMs: number;
}

export interface LeaseTime {
  readonly remainingSeconds: number;
  readonly grantedSeconds: number;
  /** In ascending order. */
  readonly keys: readonly string[];
}

const RETRY_MS = 50;
/** A new leader answers when it has applied its first entry, so the pauses after a change begin with this and double. */
const FIRST_RETRY_MS = 5;
/** The timeout of one request to a leader. If that leader hangs, there is time left to ask its successor. */
const ATTEMPT_MS = 3_000;
/** The round trips that it may take with a distant leader: up to three for a new connection, one for the request, and two for the confirmation. */
const ATTEMPT_ROUND_TRIPS = 7;
/** Has the id and the term of the member that forwards a request. A leader of etcd ignores it. */
const FOLLOWER_HEADER = "x-quorate-follower";

/** Renews leases and gets their remaining time. Only the leader can do that, so a follower forwards requests (G-13). */
export class LeaseRequests {
  readonly #deps: LeaseRequestsDeps;
  /** Fails the requests to the present leader. */
  readonly #waits = new Set<(error: unknown) => void>();
  readonly #pauses: Timers;

  constructor(deps: LeaseRequestsDeps) {
    this.#deps = deps;
    this.#pauses = new Timers(deps.env);
  }

  /** `waiter` receives the time-to-live in seconds, or 0 if the lease is unknown or has expired. */
  keepAlive(id: bigint, limits: CallLimits, waiter: Waiter<number>): void {
    const { softState, clock, changeIndex, appliedIndex } = this.#deps;
    const end = this.#endOf(limits);
    if (softState().role === "leader" && clock.leading && changeIndex(id) <= appliedIndex()) {
      clock.renew(id, new FirstAttempt(waiter, () => this.#keepAlive(id, limits, end)));
    } else tell(waiter, this.#keepAlive(id, limits, end));
  }

  #keepAlive(id: bigint, limits: CallLimits, end: number): Promise<number> {
    return this.#ask(
      limits,
      end,
      () => this.renewHere(id),
      async () => {
        const body = encode(LeaseKeepAliveRequest, LeaseKeepAliveRequest.create({ ID: id }));
        const answer = await this.#forward("/leases", body, end);
        if (answer.status === 404) return 0;
        if (answer.status !== 200) throw errors.notLeader;
        return decode(LeaseKeepAliveResponse, answer.body).TTL;
      },
    );
  }

  timeToLive(id: bigint, withKeys: boolean, limits: CallLimits): Promise<LeaseTime | undefined> {
    const end = this.#endOf(limits);
    return this.#ask(
      limits,
      end,
      () => this.timeToLiveHere(id, withKeys),
      async () => {
        const leaseTimeToLiveRequest = LeaseTimeToLiveRequest.create({ ID: id, keys: withKeys });
        const body = encode(LeaseInternalRequest, LeaseInternalRequest.create({ leaseTimeToLiveRequest }));
        const answer = await this.#forward("/leases/internal", body, end);
        if (answer.status === 404) return undefined;
        if (answer.status !== 200) throw errors.notLeader;
        const found = decode(LeaseInternalResponse, answer.body).leaseTimeToLiveResponse;
        if (found === undefined) throw errors.notLeader;
        // A leader of etcd sends the keys in any order.
        return { remainingSeconds: found.TTL, grantedSeconds: found.grantedTTL, keys: found.keys.toSorted() };
      },
    );
  }

  /** Ends the requests to the former leader, which may never answer. They are repeated at the next one. */
  leaderChanged(): void {
    for (const fail of this.#waits) fail(errors.notLeader);
    this.#waits.clear();
    this.#pauses.cancel();
  }

  #forward(path: string, body: Buffer, end: number): Promise<PeerResponse> {
    const { env, transport, memberId, softState } = this.#deps;
    const { leader, term } = softState();
    const attemptMs = Math.max(ATTEMPT_MS, ATTEMPT_ROUND_TRIPS * (transport.roundTripMs(leader) ?? 0));
    const timeoutMs = Math.max(1, Math.min(end - env.now(), attemptMs));
    const headers = { [FOLLOWER_HEADER]: `${hexId(memberId)} ${term}` };
    return new Promise((resolve, reject) => {
      this.#waits.add(reject);
      void transport
        .request(leader, { method: "POST", path, headers, body, timeoutMs })
        .then(resolve, reject)
        .finally(() => this.#waits.delete(reject));
    });
  }

  /** Whether a forwarded request with these headers confirms by itself that this member leads. That saves a round trip. */
  #confirms(headers: HttpHeaders): boolean {
    const [, id, term] = /^([0-9a-f]{1,16}) (\d{1,15})$/.exec(String(headers[FOLLOWER_HEADER])) ?? [];
    return id !== undefined && this.#deps.isConfirmedBy(BigInt(`0x${id}`), Number(term));
  }

  /** Renews a lease if this member leads. Rejects with errors.notLeader otherwise. `headers`: of a forwarded request. */
  async renewHere(id: bigint, headers: HttpHeaders = {}): Promise<number> {
    const { clock, changeIndex } = this.#deps;
    const isConfirmed = this.#confirms(headers);
    await clock.keptDuring(id, this.#ready(changeIndex(id)));
    return await promised((waiter) => (isConfirmed ? clock.renewConfirmed(id, waiter) : clock.renew(id, waiter)));
  }

  /** Gets the remaining time if this member leads. Rejects with errors.notLeader otherwise. */
  async timeToLiveHere(id: bigint, withKeys: boolean, headers: HttpHeaders = {}): Promise<LeaseTime | undefined> {
    const { clock, leases, commitIndex, changeIndex } = this.#deps;
    const isConfirmed = this.#confirms(headers);
    await this.#ready(withKeys ? commitIndex() : changeIndex(id));
    if (!isConfirmed) await this.#deps.confirmLeadership();
    const lease = leases.get(id);
    if (lease === undefined) return undefined;
    const remainingSeconds = clock.remainingSeconds(id);
    if (remainingSeconds === undefined) throw errors.notLeader;
    const keys = withKeys ? lease.keys.toArray() : [];
    return { remainingSeconds, grantedSeconds: clock.ttlSeconds(lease), keys };
  }

  /** Waits until this leader has applied the entry. Rejects soon if it cannot (L-13). */
  async #ready(index: number): Promise<void> {
    const { clock, env, appliedIndex } = this.#deps;
    if (!clock.leading) throw errors.notLeader;
    await waitUntilApplied(env, index, appliedIndex);
  }

  #endOf(limits: CallLimits): number {
    return Math.min(this.#deps.env.now() + this.#deps.requestTimeoutMs, limits.deadline ?? Number.POSITIVE_INFINITY);
  }

  /** Asks the current leader until one answers or the time is over. Both requests can be repeated without harm. */
  async #ask<T>(limits: CallLimits, end: number, here: () => Promise<T>, there: () => Promise<T>): Promise<T> {
    const { env } = this.#deps;
    let [asked, pauseMs] = [0n, RETRY_MS];
    for (;;) {
      if (limits.aborted) throw errors.canceled;
      const { role, leader } = this.#deps.softState();
      pauseMs = leader === asked ? Math.min(RETRY_MS, 2 * pauseMs) : FIRST_RETRY_MS;
      asked = leader;
      try {
        if (role === "leader") return await here();
        if (leader !== 0n) return await there();
      } catch (error) {
        if (isFinal(error)) throw error;
      }
      if (limits.aborted) throw errors.canceled;
      if (env.now() + RETRY_MS >= end) {
        if (end === limits.deadline) throw errors.deadlineExceeded;
        throw this.#deps.softState().leader === 0n ? errors.noLeader : errors.timeout;
      }
      await this.#pauses.sleep(pauseMs);
    }
  }
}

/** A renewal on the leader, which needs no promise. If it fails with an error that is not final, `again` repeats it. */
class FirstAttempt implements Waiter<number> {
  readonly #waiter: Waiter<number>;
  readonly #again: () => Promise<number>;

  constructor(waiter: Waiter<number>, again: () => Promise<number>) {
    this.#waiter = waiter;
    this.#again = again;
  }

  succeed(ttlSeconds: number): void {
    this.#waiter.succeed(ttlSeconds);
  }

  fail(error: unknown): void {
    if (isFinal(error)) this.#waiter.fail(error);
    else tell(this.#waiter, this.#again());
  }
}

function tell<T>(waiter: Waiter<T>, outcome: Promise<T>): void {
  outcome.then(
    (value) => waiter.succeed(value),
    (error: unknown) => waiter.fail(error),
  );
}

/**
 * Whether a request must not be repeated: this member stops, the leader has too many entries to apply (L-13), or the
 * error is a bug. It is repeated if the leader cannot be reached, sends an invalid response or no longer leads.
 */
function isFinal(error: unknown): boolean {
  const isAnswer = error instanceof ApiError || error instanceof PeerCallError || error instanceof DecodeError;
  return !isAnswer || error === errors.stopped || error === errors.timeoutWaitApplied;
}
