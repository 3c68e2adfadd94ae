import { isWithdrawal } from "../api/data-lost.ts";
import { errors } from "../api/errors.ts";
import type { CallError } from "./channel.ts";
import { hasRefusalTrailer } from "./request-error.ts";

/** A client with other endpoints has left by then, and needs no new connection. */
const LEAVING_MS = 100;
/** etcd also answers "no leader" during an ordinary election, which is over by then. */
const ELECTION_MS = 3_000;
/** Requests, watches and renewals retry more often, so a longer gap means that another member has served them. */
const GAP_MS = 2_500;
const FIRST_PAUSE_MS = 500;
const LONGEST_PAUSE_MS = 15_000;

/**
 * Decides when to replace a connection whose member cannot serve. A load balancer or a name may lead the next connection to
 * another member. The client cannot tell whether any member has a leader, so the pauses between new connections grow.
 */
export class Refusals {
  #firstAt = 0;
  #lastAt = Number.NEGATIVE_INFINITY;
  #notBefore = 0;
  #pauseMs = FIRST_PAUSE_MS;

  /** Records the error of a call. Returns whether to open a new connection now. */
  record(error: CallError, now: number): boolean {
    const hasWithdrawn = isWithdrawal(error.details);
    const isStuck = error.details === errors.noLeader.message || error.details === errors.noProgress.message;
    if (!hasWithdrawn && !isStuck) return false;
    if (now - this.#lastAt > GAP_MS) this.#firstAt = now;
    if (now - this.#lastAt > LONGEST_PAUSE_MS) this.#pauseMs = FIRST_PAUSE_MS;
    this.#lastAt = now;
    const patienceMs = hasWithdrawn ? 0 : hasRefusalTrailer(error) ? LEAVING_MS : ELECTION_MS;
    if (now - this.#firstAt < patienceMs || now < this.#notBefore) return false;
    this.#notBefore = now + this.#pauseMs * (0.5 + Math.random() / 2);
    this.#pauseMs = Math.min(2 * this.#pauseMs, LONGEST_PAUSE_MS);
    return true;
  }
}
