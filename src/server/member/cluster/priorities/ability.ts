import { majority } from "../../../../../raft/quorum.ts";
import { commitIndex, lostEntries } from "../../../../../raft/raft.ts";
import { isVoter } from "../../../../../raft/state.ts";
import type { Replicator } from "../../../replication/replicator.ts";

/** Knows for how long this member has been able to lead: it serves clients, is not slow, and reaches a majority. */
export class Ability {
  readonly #replicator: Replicator;
  readonly #isServing: () => boolean;
  #healthySince: number | undefined;
  #commitAtCheck = 0;
  #appliesInTime = true;
  #declinesUntil = Number.NEGATIVE_INFINITY;

  constructor(replicator: Replicator, isServing: () => boolean) {
    this.#replicator = replicator;
    this.#isServing = isServing;
  }

  /** Called once per election timeout. */
  check(): void {
    const { machine, raft, memberId } = this.#replicator;
    this.#appliesInTime = machine.appliedIndex >= this.#commitAtCheck;
    this.#commitAtCheck = commitIndex(raft);
    if (!isVoter(raft, memberId)) this.#declinesUntil = Number.NEGATIVE_INFINITY;
    this.#updateHealth();
  }

  /** This member counts as unable for this time, or until it has lost its vote. */
  decline(ms: number): void {
    this.#declinesUntil = this.#replicator.env.now() + ms;
  }

  /** Undefined if this member is not able to lead now. */
  measureMs(): number | undefined {
    this.#updateHealth();
    const connectedSince = this.#connectedSince();
    if (this.#healthySince === undefined || connectedSince === undefined) return undefined;
    return Math.floor(this.#replicator.env.now() - Math.max(this.#healthySince, connectedSince));
  }

  #updateHealth(): void {
    const { env, config, fitness, raft, memberId } = this.#replicator;
    const isFast = this.#appliesInTime && fitness.isFit && fitness.worstMs < config.electionMs;
    const mayCampaign = isVoter(raft, memberId) && !raft.isBehind && lostEntries(raft) === undefined;
    const isHealthy = this.#isServing() && isFast && mayCampaign && env.now() >= this.#declinesUntil;
    this.#healthySince = isHealthy ? (this.#healthySince ?? env.now()) : undefined;
  }

  /** Since when this member has been connected to the same majority. */
  #connectedSince(): number | undefined {
    const { raft, memberId, transport } = this.#replicator;
    const times = raft.voters.flatMap((id) =>
      id === memberId ? Number.NEGATIVE_INFINITY : (transport.activeSince(id) ?? []),
    );
    return times.sort((a, b) => a - b)[majority(raft.voters.length) - 1];
  }
}
