import type { KnownPeers } from "../../replication/known-peers.ts";
import type { Replicator } from "../../replication/replicator.ts";

/** The share of an election timeout that is covered. The rest is a margin for clocks that run at different rates. */
const COVERED_SHARE = 0.9;

/** An idle leader with leases gets a new confirmation after this share of the cover, so that most of the cover lies after a fault. */
const REFRESH_SHARE = 0.2;

/** Answers renewals with their time-to-live minus `lateSeconds`. */
export type LastAnswer = (lateSeconds: number) => void;

/**
 * Lets a leader that steps down answer its last renewals without a quorum. A leader of etcd answers them too. Their clients would
 * otherwise count from their previous renewal, and give up their leases sooner than with etcd.
 *
 * A renewal is *covered* if it arrives within an election timeout after a confirmation. Its lease cannot expire early:
 * 1. A quorum confirms leader A. So the next leader B is elected after this step.
 * 2. The renewal arrives at A, less than an election timeout after step 1.
 * 3. B counts the time-to-live from one election timeout after its election (L-9), which is after step 2.
 *
 * The leader answers only when it steps down and knows of no later term. Until then it may still be confirmed, or learn of B.
 * Some clients count from the answer and not from their request, so the answer lacks the time since the end of the cover.
 */
export class LastAnswers {
  readonly #replicator: Replicator;
  readonly #peers: KnownPeers;
  readonly #waiting = new Set<LastAnswer>();
  /** By member. 0 if it is unknown. */
  #electionMs = new Map<bigint, number>();
  #coveredMs = 0;
  #isRefreshing = false;

  constructor(replicator: Replicator, peers: KnownPeers) {
    this.#replicator = replicator;
    this.#peers = peers;
  }

  ticked(): void {
    this.#measureCover();
    const { isLeader, machine, reads } = this.#replicator;
    const isNeeded = isLeader && machine.leases.size > 0 && machine.confState.voters.length > 1 && this.#coveredMs > 0;
    if (!isNeeded || this.#isRefreshing || reads.confirmedAgoMs < REFRESH_SHARE * this.#coveredMs) return;
    this.#isRefreshing = true;
    // After a failure, the next tick asks again.
    const ended = (): void => {
      this.#isRefreshing = false;
    };
    reads.sharedConfirmation().then(ended, ended);
  }

  /** Step 3 uses the election timeout of B. So nothing is covered while that of any member is unknown. */
  #measureCover(): void {
    const { config, machine, memberId, transport } = this.#replicator;
    const told = this.#peers.all();
    const electionMsOf = (id: bigint): number | undefined => {
      if (id === memberId) return config.electionMs;
      // A peer that cannot be reached may still be elected.
      if (transport.activeSince(id) === undefined) return this.#electionMs.get(id);
      return told.find((facts) => facts.id === id)?.electionMs;
    };
    this.#electionMs = new Map(machine.cluster.members().map(({ id }) => [id, electionMsOf(id) ?? 0]));
    this.#coveredMs = this.#electionMs.size === 0 ? 0 : COVERED_SHARE * Math.min(...this.#electionMs.values());
  }

  /** Whether a renewal that arrives now is covered. */
  get covers(): boolean {
    return this.#replicator.reads.confirmedAgoMs < this.#coveredMs;
  }

  /** Calls `answer` if this leader steps down before `confirmed` has settled. */
  add(confirmed: Promise<void>, answer: LastAnswer): void {
    this.#waiting.add(answer);
    const forget = (): boolean => this.#waiting.delete(answer);
    confirmed.then(forget, forget);
  }

  /** Called when this leader steps down, while the deadlines of the leases are still known. */
  give(): void {
    const lateMs = Math.max(0, this.#replicator.reads.confirmedAgoMs - this.#coveredMs);
    for (const answer of this.#waiting) answer(Math.ceil(lateMs / 1000));
    this.drop();
  }

  drop(): void {
    this.#waiting.clear();
  }
}
