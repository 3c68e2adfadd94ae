import type { Replicator } from "../../../replication/replicator.ts";

/** A cluster that has had no leader for this many election timeouts was down. A shorter time is an ordinary election. */
const BREAK_ELECTIONS = 10;

/** Tells a cluster that was only cut off from one that has returned after a failure. Only the second gives way to a promotion. */
export class UnbrokenService {
  readonly #replicator: Replicator;
  #service: { readonly sinceTerm: number; readonly seenAt: number } | undefined;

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
    this.#service = { sinceTerm: Math.min(this.ledSinceTerm ?? role.term, ...peerTerms), seenAt: env.now() };
  }
}
