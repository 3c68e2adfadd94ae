/** Applies the rules of a recovery (src/server/recovery/rules.ts) to a running member, once in each election timeout. */
import { ApiError } from "../../api/errors.ts";
import { memberUrls } from "../../api/member-urls.ts";
import { QuietLog } from "../../platform/logging/quiet-log.ts";
import type { ClusterKeeper } from "../member/cluster/cluster-keeper.ts";
import { timely } from "../member/cluster/repetition.ts";
import { isUnborn, namedUrlsOf, type Verdict, verdictOf } from "../recovery/rules.ts";
import type { Source } from "../recovery/source.ts";
import { type PeerAsker, sourcesAt } from "../recovery/survey.ts";
import type { Replicator } from "../replication/replicator.ts";
import { hasUrls } from "./joining/presences.ts";
import type { OwnSource } from "./own-source.ts";
import { ASK_MS } from "./survey.ts";

export interface PollDeps extends PeerAsker {
  readonly ownSource: OwnSource;
  readonly onVerdict: (verdict: Verdict) => void;
}

export class RecoveryPoll {
  /** Resolves after a round with a leader, so that two clusters that start together do not both serve. */
  readonly ready: Promise<void>;
  readonly #replicator: Replicator;
  readonly #cluster: ClusterKeeper;
  readonly #deps: PollDeps;
  readonly #quietLog: QuietLog;

  constructor(replicator: Replicator, cluster: ClusterKeeper, deps: PollDeps) {
    this.#replicator = replicator;
    this.#cluster = cluster;
    this.#deps = deps;
    this.#quietLog = new QuietLog(replicator.env, replicator.log);
    this.ready = cluster.ready.then(() => this.#poll());
  }

  start(): void {
    this.#replicator.scope.every(this.#replicator.config.electionMs, () => this.#poll());
  }

  async #poll(): Promise<void> {
    const { ownSource, onVerdict } = this.#deps;
    const { config, scope, withdrawn } = this.#replicator;
    if (config.isDrill || withdrawn.aborted) return;
    const before = ownSource.describe();
    const peers = await sourcesAt(this.#urlsToAsk(before), before, ASK_MS.intact, this.#deps);
    if (scope.hasEnded || withdrawn.aborted) return;
    const own = ownSource.describe();
    const verdict = verdictOf(own, peers, false);
    // A member that has only the bootstrap entries has nothing to withdraw, and --join has its own way to a place.
    if (own.kind !== "empty" || (verdict.kind === "join" && !own.joins)) onVerdict(verdict);
    // A member with --join asks for its place itself. Any other has no way to ask, so the leader adds it.
    if (verdict.kind !== "run" || !this.#replicator.isLeader || config.join !== undefined) return;
    for (const peer of peers) {
      const wantsPlace = peer.follows !== undefined && peer.follows === own.timeline?.id;
      if (wantsPlace && verdictOf(peer, [own], true).kind === "join") await this.#admit(own, peer);
    }
  }

  /** A member with a Raft stream has the same timeline. A rival of a bootstrapped cluster with several members asks by itself. */
  #urlsToAsk(own: Source): string[] {
    const { machine, memberId, transport } = this.#replicator;
    const members = machine.cluster.members();
    const isConnected = (id: bigint): boolean => id === memberId || transport.activeSince(id) !== undefined;
    const connected = members.flatMap(({ id, peerURLs }) => (isConnected(id) && !isUnborn(own) ? peerURLs : []));
    const asksAll = members.length === 1 || own.birth !== undefined || own.kind === "empty";
    const named = asksAll ? namedUrlsOf(own) : members.flatMap(({ peerURLs }) => peerURLs);
    return [...named, ...this.#deps.ownSource.callers].filter((url) => !connected.includes(url));
  }

  async #admit({ urls: ownUrls = [] }: Source, { name, urls = [] }: Source): Promise<void> {
    const replicator = this.#replicator;
    const { machine, memberId, log } = replicator;
    const { membership } = this.#cluster;
    const members = machine.cluster.members();
    if (members.some(({ peerURLs }) => peerURLs.some((url) => urls.includes(url)))) return;
    try {
      // A restore without the member's settings has recorded the default address, at which no learner would reach this member.
      if (members.length === 1 && !members.some(({ peerURLs }) => hasUrls({ urls: peerURLs }, ownUrls)))
        await membership.update(memberId, memberUrls(ownUrls), timely(replicator));
      await membership.admit(name, memberUrls(urls), "learner", timely(replicator));
      log.info({ name, "peer-urls": urls }, "added a machine that takes its place in the recovered cluster");
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      this.#quietLog.warn({ name, error: error.message }, "could not add a member to the recovered cluster yet");
    }
  }
}
