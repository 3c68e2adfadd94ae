import type { KnownPeers } from "../../replication/known-peers.ts";
import type { Replicator } from "../../replication/replicator.ts";

/** The rest of an election timeout is a margin for clocks that run at different rates. */
const COVERED_SHARE = 0.9;

/**
 * Lets a leader that loses its quorum answer its last renewals, as a leader of etcd does. Their clients would otherwise count from
 * their previous renewal, and give up their leases sooner than with etcd.
 *
 * A renewal is *covered* if it arrives within an election timeout after a confirmation. Its lease cannot expire early:
 * 1. A quorum confirms leader A. So the next leader B is elected after this step.
 * 2. The renewal arrives at A, less than an election timeout after step 1.
 * 3. B counts the time-to-live from one election timeout after its election (L-9), which is after step 2.
 *
 * The leader answers only when it steps down and knows of no later term. Until then it may still be confirmed, or learn of B.
 */
export class LastAnswers {
  readonly #replicator: Replicator;
  /** The election timeout that each peer has told last. A peer that is down may return with it. */
  readonly #told = new Map<bigint, number>();
  readonly #waiting = new Set<() => void>();
  #coveredMs = 0;

  constructor(replicator: Replicator, peers: KnownPeers) {
    this.#replicator = replicator;
    peers.onTold(({ id, electionMs }) => this.#told.set(id, electionMs ?? 0));
  }

  /** Step 3 uses the election timeout of B. So nothing is covered while that of any member is unknown. */
  ticked(): void {
    const { config, machine, memberId } = this.#replicator;
    const { cluster } = machine;
    for (const id of this.#told.keys()) if (cluster.member(id) === undefined) this.#told.delete(id);
    const timeouts = cluster.members().map(({ id }) => (id === memberId ? config.electionMs : this.#told.get(id)));
    this.#coveredMs = COVERED_SHARE * Math.min(config.electionMs, ...timeouts.map((ms) => ms ?? 0));
  }

  /** Whether a renewal that arrives now is covered. */
  get covers(): boolean {
    return this.#replicator.reads.confirmedAgoMs < this.#coveredMs;
  }

  /** Calls `answer` if this leader steps down before `confirmed` has settled. */
  add(confirmed: Promise<void>, answer: () => void): void {
    this.#waiting.add(answer);
    const forget = (): boolean => this.#waiting.delete(answer);
    confirmed.then(forget, forget);
  }

  /** Called at the end of a leadership, while the deadlines of the leases are still known. */
  end(isAlone: boolean): void {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    if (isAlone) for (const answer of waiting) answer();
  }
}
