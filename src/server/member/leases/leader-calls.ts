import { DecodeError } from "../../../../proto/codec.ts";
import type { SoftState } from "../../../../raft/types.ts";
import type { CallLimits } from "../../../api/call-limits.ts";
import { ApiError, errors } from "../../../api/errors.ts";
import { hexId } from "../../../api/ids.ts";
import type { Env } from "../../../platform/env.ts";
import { askWithin, type Outcome, type UntimedQuestion } from "../../peer/question.ts";
import { type HttpHeaders, PeerCallError, type PeerTransport } from "../../peer/transport.ts";
import type { Scope } from "../../replication/scope.ts";

export interface LeaderCallsDeps {
  readonly env: Env;
  readonly scope: Scope;
  readonly transport: Pick<PeerTransport, "request" | "roundTripMs">;
  readonly softState: () => SoftState;
  readonly memberId: bigint;
  /** See raft/read-index.ts. */
  readonly isConfirmedBy: (follower: bigint, term: number) => boolean;
  readonly requestTimeoutMs: number;
}

export const RETRY_MS = 50;
/** A new leader answers when it has applied its first entry, so the pauses after a change begin with this and double. */
export const FIRST_RETRY_MS = 5;
/** The timeout of one request to a leader. If that leader hangs, there is time left to ask its successor. */
const ATTEMPT_MS = 3_000;
/** The round trips that it may take with a distant leader: up to three for a new connection, one for the request, and two for the confirmation. */
const ATTEMPT_ROUND_TRIPS = 7;
/** Has the id and the term of the member that forwards a request. A leader of etcd ignores it. */
const FOLLOWER_HEADER = "x-quorate-follower";

/** Sends requests about leases to the leader, and decides how long they are repeated. */
export class LeaderCalls {
  readonly #deps: LeaderCallsDeps;
  /** Fails the requests to the present leader. */
  readonly #waits = new Set<(error: unknown) => void>();

  constructor(deps: LeaderCallsDeps) {
    this.#deps = deps;
  }

  /** The request confirms the leader only for the requests of clients that this member has received before this call. */
  ask<Answer>(question: UntimedQuestion<Answer>, body: Buffer, end: number): Promise<Outcome<Answer>> {
    const { env, transport, memberId, softState } = this.#deps;
    const { leader, term } = softState();
    const attemptMs = Math.max(ATTEMPT_MS, ATTEMPT_ROUND_TRIPS * (transport.roundTripMs(leader) ?? 0));
    const timeoutMs = Math.max(1, Math.min(end - env.now(), attemptMs));
    const headers = { [FOLLOWER_HEADER]: `${hexId(memberId)} ${term}` };
    return new Promise((resolve, reject) => {
      this.#waits.add(reject);
      void askWithin(this.#deps, leader, question, { headers, body, timeoutMs })
        .then(resolve, reject)
        .finally(() => this.#waits.delete(reject));
    });
  }

  /** Whether a forwarded request with these headers confirms by itself that this member leads. That saves a round trip. */
  confirms(headers: HttpHeaders): boolean {
    const [, id, term] = /^([0-9a-f]{1,16}) (\d{1,15})$/.exec(String(headers[FOLLOWER_HEADER])) ?? [];
    return id !== undefined && this.#deps.isConfirmedBy(BigInt(`0x${id}`), Number(term));
  }

  /** Ends the requests to the former leader, which may never answer. */
  leaderChanged(): void {
    for (const fail of this.#waits) fail(errors.notLeader);
    this.#waits.clear();
  }

  /** When a request of a client times out. */
  endOf(limits: CallLimits, start = this.#deps.env.now()): number {
    return Math.min(start + this.#deps.requestTimeoutMs, limits.deadline ?? Number.POSITIVE_INFINITY);
  }

  /** The error for a client whose request is not worth another attempt. */
  reasonToGiveUp(limits: CallLimits, end: number): ApiError | undefined {
    if (limits.aborted) return errors.canceled;
    if (this.#deps.env.now() + RETRY_MS < end) return undefined;
    if (end === limits.deadline) return errors.deadlineExceeded;
    return this.#deps.softState().leader === 0n ? errors.noLeader : errors.timeout;
  }
}

/** Without an answer, throws an error after which the request is repeated. */
export function leadersAnswer<Answer>(outcome: Outcome<Answer>): Answer {
  if (outcome.kind === "answered") return outcome.answer;
  throw outcome.kind === "silent" ? outcome.error : errors.notLeader;
}

/**
 * Whether a request must not be repeated: this member stops, the leader has too many entries to apply (L-13), or the
 * error is a bug. It is repeated if the leader cannot be reached, sends an invalid response or no longer leads.
 */
export function isFinal(error: unknown): boolean {
  const isAnswer = error instanceof ApiError || error instanceof PeerCallError || error instanceof DecodeError;
  return !isAnswer || error === errors.stopped || error === errors.timeoutWaitApplied;
}
