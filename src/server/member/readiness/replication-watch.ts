import { lastIndex } from "../../../../raft/log.ts";
import type { Raft } from "../../../../raft/state.ts";
import type { NodeId } from "../../../../raft/types.ts";

interface Follower {
  match: number;
  /** For how long it has lacked entries, and has acknowledged none. */
  stalledMs: number;
  /** For how long it has not answered a heartbeat. */
  silentMs: number;
}

/** Measures, for one term of a leader, how long its entries wait for their commit and for each follower. */
export class ReplicationWatch {
  /** For how long `#awaited` has been in the log without being committed. */
  waitedMs = 0;
  /** For how long all entries have been committed within an election timeout. */
  promptForMs = 0;
  /** Set when a voter stops answering heartbeats. The resignation clears it when it tests the links. */
  hasLostVoter = false;
  readonly #raft: Raft;
  readonly #electionMs: number;
  readonly #followers = new Map<NodeId, Follower>();
  #awaited = 0;

  constructor(raft: Raft, electionMs: number) {
    this.#raft = raft;
    this.#electionMs = electionMs;
  }

  ticked(elapsedMs: number): void {
    const { log, leadership, id } = this.#raft;
    if (log.commit < this.#awaited) this.waitedMs += elapsedMs;
    else {
      this.#awaited = lastIndex(log);
      this.waitedMs = 0;
    }
    this.promptForMs = this.waitedMs >= this.#electionMs ? 0 : this.promptForMs + elapsedMs;
    const before = new Map(this.#followers);
    this.#followers.clear();
    for (const { id: peer, match, state, recentActive, learner } of leadership?.progress ?? []) {
      // A snapshot has deadlines of its own.
      if (peer === id || state === "snapshot") continue;
      const known = before.get(peer);
      const isStalled = match === known?.match && match < lastIndex(log);
      const silentMs = recentActive ? 0 : (known?.silentMs ?? this.#electionMs) + elapsedMs;
      this.#followers.set(peer, { match, stalledMs: isStalled ? known.stalledMs + elapsedMs : 0, silentMs });
      const wasHeard = known !== undefined && known.silentMs < this.#electionMs;
      if (wasHeard && !learner && !this.hears(peer)) this.hasLostVoter = true;
    }
  }

  /** The voters that answer heartbeats, and whose acknowledgement the awaited entry lacks. */
  get lateVoters(): NodeId[] {
    return this.#heard(({ match }) => match < this.#awaited).filter((id) => this.#raft.voters.includes(id));
  }

  /** The followers that answer heartbeats, and have acknowledged none of their missing entries for this time. */
  stalledFor(ms: number): NodeId[] {
    return this.#heard(({ stalledMs }) => stalledMs >= ms);
  }

  hears(id: NodeId): boolean {
    const follower = this.#followers.get(id);
    return follower !== undefined && follower.silentMs < this.#electionMs;
  }

  #heard(isWanted: (follower: Follower) => boolean): NodeId[] {
    return [...this.#followers].filter(([id, follower]) => this.hears(id) && isWanted(follower)).map(([id]) => id);
  }
}
