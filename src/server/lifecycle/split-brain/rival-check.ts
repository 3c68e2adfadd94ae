/** Asks the members of the settings and of the member list that have no Raft stream to this one whether they serve another cluster. */
import { OTHER_CLUSTER } from "../../../api/data-lost.ts";
import { hasWrites } from "../../datadir/timeline/recovery.ts";
import type { ClusterKeeper } from "../../member/cluster/cluster-keeper.ts";
import { sourceOfRunning } from "../../member/running-source.ts";
import { standingsAt } from "../../recovery/standing.ts";
import { type PeerAsker, sourceAt } from "../../recovery/survey.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { type Own, replacementBy, strayingBeside, unlistedRivals } from "../decisions/whether-a-rival-serves.ts";
import { isLeftToSiblings } from "../decisions/which-sibling-continues.ts";
import { ASK_MS, urlsAtAllSites } from "../survey.ts";
import { standingOf } from "./siblings.ts";

/** The pause between two rounds, in election timeouts. */
const PAUSE_ELECTIONS = 2;

export class RivalCheck {
  /** Resolves after the first round, so that a start does not let the member serve beside a rival. */
  readonly ready: Promise<void>;
  readonly #replicator: Replicator;
  readonly #cluster: ClusterKeeper;
  readonly #deps: PeerAsker;
  #hasServed = false;

  constructor(replicator: Replicator, cluster: ClusterKeeper, deps: PeerAsker) {
    this.#replicator = replicator;
    this.#cluster = cluster;
    this.#deps = deps;
    this.ready = cluster.ready.then(async () => {
      await this.#check();
      this.#hasServed = true;
      replicator.scope.every(PAUSE_ELECTIONS * replicator.config.electionMs, () => this.#check());
    });
  }

  get #own(): Own {
    const { config, machine } = this.#replicator;
    const { history } = this.#cluster.timeline.summary;
    return {
      ...sourceOfRunning(this.#replicator, history),
      urls: config.advertisePeerUrls,
      hasServed: this.#hasServed,
      isUnusedRecovery: history?.recovery !== undefined && !hasWrites(history.recovery, machine),
    };
  }

  async #check(): Promise<void> {
    const replicator = this.#replicator;
    const { config, machine, memberId, transport, scope } = replicator;
    // A cluster without a leader takes no writes.
    if (config.isDrill || (this.#hasServed && !this.#own.hasLeader)) return;
    const members = machine.cluster.members();
    const unconnected = members.filter(({ id }) => id !== memberId && transport.activeSince(id) === undefined);
    const { history } = this.#cluster.timeline.summary;
    const unlisted = unlistedRivals(urlsAtAllSites(config), members, history?.recovery !== undefined);
    const [standings, sources] = await Promise.all([
      standingsAt([...unconnected.flatMap(({ peerURLs }) => peerURLs), ...unlisted], ASK_MS.intact, this.#deps),
      Promise.all((members.length === 1 ? unlisted : []).map((url) => sourceAt(url, ASK_MS.intact, this.#deps))),
    ]);
    if (scope.hasEnded) return;
    const own = this.#own;
    const standing = standingOf(config, history, replicator, members);
    const rivals = standings.filter((other) => standing === undefined || !isLeftToSiblings(standing, other));
    const reason = [
      ...rivals.map((other) => replacementBy(own, other)),
      ...sources.map((other) => other && strayingBeside(own, other)),
    ].find((each) => each !== undefined);
    if (reason !== undefined) await replicator.withdraw(reason, OTHER_CLUSTER);
  }
}
