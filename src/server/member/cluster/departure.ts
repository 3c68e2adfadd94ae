import type { Replicator } from "../../replication/replicator.ts";

/** A removed member runs for this many election timeouts, because others may need its responses (raft/README.md). */
const LINGER_ELECTIONS = 3;

/** Stops a member that was removed from the cluster. */
export class Departure {
  readonly #replicator: Replicator;
  readonly #onGone: () => void;
  #isLeaving = false;

  /** `onGone` is called when the other members no longer need this member. */
  constructor(replicator: Replicator, onGone: () => void) {
    this.#replicator = replicator;
    this.#onGone = onGone;
  }

  /** Stays true, because a removed id never becomes a member again. */
  get isLeaving(): boolean {
    return this.#isLeaving;
  }

  /** The member has applied its own removal, or another member refused it as removed. The refusal can come first. */
  leave(because: "applied" | "refused"): void {
    const replicator = this.#replicator;
    const { env, scope, config } = replicator;
    if (replicator.isStopping) return;
    // The proposals of a removed member would only time out.
    const turnCallersAway = (): void => replicator.turnCallersAway();
    // In the next turn, because the client that requested the removal may wait at this member for its response.
    if (because === "applied") env.nextTurn(turnCallersAway);
    if (this.#isLeaving) return;
    this.#isLeaving = true;
    // The removal may still be applied within this time.
    if (because === "refused") scope.after(config.electionMs, turnCallersAway);
    scope.after(LINGER_ELECTIONS * config.electionMs, () => this.#onGone());
  }
}
