import type { Replicator } from "../../../replication/replicator.ts";

/** A cluster that has had no leader for this many election timeouts was down. A shorter time is an ordinary election. */
const BREAK_ELECTIONS = 10;

/** Tells a cluster that was only partitioned from one that has returned after a failure. Only the second gives way to a failover. */
export class UnbrokenService {
  readonly #replicator: Replicator;
  #service: { readonly sinceTerm: number; readonly seenInTerm: number; readonly seenAt: number } | undefined;

  constructor(replicator: Replicator) {
    this.#replicator = replicator;
  }

  /** The term since which this member has had leaders without a break. */
  get ledSinceTerm(): number | undefined {
    const { env, config } = this.#replicator;
    const service = this.#service;
    return service && env.now() - service.seenAt < BREAK_ELECTIONS * config.electionMs ? service.sinceTerm : undefined;
  }

  /** `peerTerms` are the values of `ledSinceTerm` of other voters. With them, a rolling restart is no break. */
  sawLeader(peerTerms: readonly number[] = []): void {
    const { env, role } = this.#replicator;
    // Paused members continue in the term that they had, so the term of a break does not count.
    const firstWholeTerm = Math.max(role.term, (this.#service?.seenInTerm ?? 0) + 1);
    const sinceTerm = Math.min(this.ledSinceTerm ?? firstWholeTerm, ...peerTerms);
    this.#service = { sinceTerm, seenInTerm: role.term, seenAt: env.now() };
  }

  /** Whether this member leads in a term that has had a break. Only a new term shows a later failover that the break is over. */
  get needsNewTerm(): boolean {
    const { machine, memberId, role } = this.#replicator;
    if (role.leader !== memberId || (this.ledSinceTerm ?? 0) <= role.term) return false;
    return machine.cluster.members().some((member) => member.role === "replica");
  }
}
