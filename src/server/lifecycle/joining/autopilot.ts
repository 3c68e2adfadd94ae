import { AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import { must } from "../../../../raft/assert.ts";
import { hasSilentLeader } from "../../../../raft/election.ts";
import { commitIndex, lastTermOf } from "../../../../raft/raft.ts";
import { NONE } from "../../../../raft/types.ts";
import { errors } from "../../../api/errors.ts";
import { hexId } from "../../../api/ids.ts";
import { QuietLog } from "../../../platform/logging/quiet-log.ts";
import { requestTimeoutMs } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import type { JoinConfig } from "../../config/join.ts";
import type { ClusterKeeper } from "../../member/cluster/cluster-keeper.ts";
import { isMember, repeatUntil } from "../../member/cluster/repetition.ts";
import { becomeVoter } from "../../member/cluster/self-promotion.ts";
import { isNamedCorrupt } from "../../member/upkeep/corruption-alarm.ts";
import type { Part } from "../../replication/part.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { VoterChange } from "../sites/voter-change.ts";
import { MAX_URLS } from "../survey.ts";
import type { Channel } from "./channel.ts";
import { handleJoin, type JoinContext, vacatedUrl } from "./join-handler.ts";
import { withoutReplicas } from "./member-records.ts";
import {
  type Application,
  type ForceRequest,
  idOf,
  type JoinRequest,
  NoReply,
  type Phase,
  type View,
} from "./messages.ts";
import { hasReplaced, hasUrls, isAt, isLeftBehind, isSameCluster, presencesIn, twinRefusal } from "./presences.ts";
import { Shrinking } from "./shrinking.ts";

/** The timeout of a call to a missing member, in election timeouts. */
const CALL_ELECTIONS = 2;
/** A member that is not ready after this many election timeouts asks whether a copy of it has taken its place. */
const SLOW_START_ELECTIONS = 3;
/**
 * A starting member delays its readiness for at most this time, while it removes surplus members that have stopped. A rolling update
 * would otherwise stop the next member while those still count as voters, and the cluster could lose quorum.
 */
const SHRINK_MS = 15_000;
/** A stopping member gives up waiting when no other member has been running for this long. The whole cluster may be shutting down. */
const TURN_MS = 20_000;

interface Events {
  readonly onFatal: (error: unknown) => void;
  readonly onForce: (order: ForceRequest) => void;
}

/**
 * Makes the membership changes for a running member with --join, which an operator of etcd makes by hand. These tasks run side by side:
 *
 * - `becomeVoter` promotes this member if it is a learner, and no replica.
 * - `#updateAddress` gets a new peer URL of this member into the member list.
 * - `#callMissing` tells members that have lost their data that the cluster exists.
 * - `#yieldToCopy` ends this process if a clone has taken its place.
 * - `Shrinking` removes the members beyond --cluster-size.
 * - `serve` admits other processes (join-handler.ts).
 * - `voterChange` follows the orders of `quorate set-voters`.
 */
export class Autopilot implements Part {
  /** Resolves when this member is a voter or a replica. Rejects if it stops before. */
  readonly ready: Promise<void>;
  readonly voterChange: VoterChange;
  phase: Phase = "starting";
  /**
   * Asks the other members to list this member at its own address. It is cleared once they do, so that the autopilot does not undo
   * a later `member update` of an operator.
   */
  application: Application | undefined;
  readonly #replicator: Replicator;
  readonly #cluster: ClusterKeeper;
  readonly #context: JoinContext;
  readonly #join: JoinConfig;
  readonly #events: Events;
  /** The names of the processes whose requests to join are in progress. */
  readonly #applicants = new Set<string>();
  readonly #quietLog: QuietLog;
  #shrinking: Shrinking | undefined;

  constructor(replicator: Replicator, cluster: ClusterKeeper, channel: Channel, events: Events) {
    this.#replicator = replicator;
    this.#cluster = cluster;
    this.#context = { replicator, membership: cluster.membership, channel, ownView: this.view };
    this.voterChange = new VoterChange(this.#context, cluster.priorities);
    this.#join = must(replicator.config.join, "the flag --join");
    this.#events = events;
    this.#quietLog = new QuietLog(replicator.env, replicator.log);
    this.application = this.#ownApplication();
    this.ready = cluster.ready.then(() => this.#becomeReady());
  }

  readonly view = (): View => {
    const { clusterId, memberId, machine, role, raft } = this.#replicator;
    const { history } = this.#cluster.timeline.summary;
    return {
      clusterId: hexId(clusterId),
      historyId: history?.id,
      memberId: hexId(memberId),
      leaderId: this.#hasLeader ? hexId(role.leader) : undefined,
      records: machine.cluster.members().map(({ id, name, peerURLs: urls, role, roleChanges, isExtra }) => ({
        id: hexId(id),
        name,
        urls,
        role,
        roleChanges,
        isExtra,
      })),
      surplus: this.#shrinking?.surplus ?? [],
      lastTerm: lastTermOf(raft),
      lastIndex: this.#replicator.status().lastIndex,
      revision: machine.mvcc.currentRevision,
      commitIndex: commitIndex(raft),
      appliedIndex: machine.appliedIndex,
      hasAuth: machine.auth.isEnabled,
      hasAlarm: machine.alarms.list(AlarmType.NONE).some(({ memberID }) => memberID === memberId),
      lagMs: this.#cluster.readiness.replicaLagMs,
      isCorrupt: this.#replicator.hasReplicaRole ? isNamedCorrupt(this.#replicator) : undefined,
      promotion: history?.supersedes && history,
    };
  };

  start(): void {
    this.#repeatUntil("could not call the missing members", () => this.#callMissing()).catch(this.#events.onFatal);
    this.#repeatUntil("could not change the address of this member", () => this.#updateAddress()).catch(
      this.#events.onFatal,
    );
    this.#repeatUntil("could not look for a copy of this member", () => this.#yieldToCopy()).catch(
      this.#events.onFatal,
    );
  }

  stop(): void {
    this.phase = "stopped";
  }

  /** Handles the request of another process with --join. */
  async serve({ from, applies }: JoinRequest) {
    if (from !== undefined) {
      this.#shrinking?.heard(from);
      this.#cluster.timeline.leftBehind.heard(from.name, isLeftBehind(from, this.view()));
    }
    return applies && from ? await handleJoin(this.#context, this.#applicants, from) : {};
  }

  /** For `quorate force-new-cluster`. Returns false if the log no longer ends at this index, or if there is a leader. */
  continueAlone(order: ForceRequest): boolean {
    const view = this.view();
    if (view.lastIndex !== order.lastIndex || view.leaderId !== undefined) return false;
    // The restart closes all connections, so it is delayed until the command has got its reply.
    this.#replicator.scope.after(this.#replicator.config.heartbeatMs, () => this.#events.onForce(order));
    return true;
  }

  /** With --cluster-size, an orchestrator may stop several members at once. Resolves when the others can do without this one. */
  async waitForTurn(): Promise<void> {
    const { env, log, config } = this.#replicator;
    const shrinking = this.#shrinking;
    if (
      shrinking !== undefined &&
      !this.#replicator.hasReplicaRole &&
      withoutReplicas(this.view().records).length > 1
    ) {
      const { stopWaitMs } = this.#join;
      const start = env.now();
      const endsAt = () => Math.min(start + stopWaitMs, Math.max(start, shrinking.otherRanAt) + TURN_MS);
      const leftMs = () => Math.max(0, endsAt() - env.now());
      this.phase = "stopping";
      // Other members may be told to stop a moment later. Without this pause, they would still answer that they run.
      await this.#replicator.scope.sleep(Math.min(config.electionMs, leftMs()));
      for (let round = 0; leftMs() > 0 && this.#isMember && (await shrinking.isNeeded()); round++) {
        if (round === 0) log.info({ "at-most-ms": stopWaitMs }, "waiting until the others can do without this member");
        await this.#replicator.scope.sleep(Math.min(config.electionMs / 4, leftMs()));
      }
    }
    this.phase = "stopped";
  }

  #ownApplication(): Application {
    return { memberId: hexId(this.#replicator.memberId), limit: 0, mayReplace: false };
  }

  get #hasLeader(): boolean {
    const { role, raft } = this.#replicator;
    return role.leader !== NONE && !hasSilentLeader(raft) && !this.#cluster.departure.isLeaving;
  }

  get #isMember(): boolean {
    return isMember(this.#replicator, this.#cluster);
  }

  /** Runs when the member has caught up. Resolves when it is a voter, and has had the time to remove surplus members. */
  async #becomeReady(): Promise<void> {
    const { env } = this.#replicator;
    const { founders, size, stopWaitMs } = this.#join;
    if (this.phase === "starting") this.phase = "running";
    let waitsUntil = 0;
    if (size !== undefined || stopWaitMs > 0) {
      const shrinking = new Shrinking(this.#context, founders, size ?? Number.POSITIVE_INFINITY);
      this.#shrinking = shrinking;
      waitsUntil = env.now() + SHRINK_MS;
      const shrink = async (): Promise<boolean> => {
        const isOver = shrinking.finish() || this.phase !== "running";
        if (isOver || (await shrinking.step())) waitsUntil = 0;
        return isOver;
      };
      this.#repeatUntil("could not remove a member beyond --cluster-size yet", shrink).catch(this.#events.onFatal);
    }
    if (this.#join.asReplica !== this.#replicator.hasReplicaRole) {
      const fields = { "is-replica": this.#replicator.hasReplicaRole, advice: "`quorate set-voters` changes roles" };
      this.#replicator.log.info(fields, "this member keeps its role from the member list, whatever --replica says");
    }
    await becomeVoter(this.#replicator, this.#cluster, () => this.phase === "running");
    await this.#repeatUntil("", async () => env.now() >= waitsUntil);
    if (this.#replicator.scope.hasEnded) throw errors.stopped;
  }

  /**
   * Calls each member to which there is no connection, for as long as this member runs. If all initial members have lost their disks, only
   * this call tells them that the cluster still exists, and keeps them from bootstrapping a second one.
   */
  async #callMissing(): Promise<false> {
    const { records, memberId } = this.view();
    const { transport } = this.#replicator;
    const isMissing = (id: bigint) =>
      transport.activeSince(id) === undefined || transport.traffic(id)?.hasDialed === false;
    const urls = records.flatMap(({ id, urls }) => (id !== memberId && isMissing(idOf(id)) ? urls : []));
    const { founders } = this.#join;
    // A recovery or `member remove` may have removed all initial members, which must then be called too. While the list has an initial member,
    // that is not needed, because the other initial members cannot bootstrap a cluster without it.
    if (!records.some((record) => isAt(record, founders))) urls.push(...founders);
    // An empty initial member listens for only one election timeout, so the next calls must not wait for one that hangs.
    const timeoutMs = CALL_ELECTIONS * this.#replicator.config.electionMs;
    for (const url of [...new Set(urls)].slice(0, MAX_URLS))
      this.#context.channel.ask(url, {}, timeoutMs).catch(this.#events.onFatal);
    return false;
  }

  /**
   * Ends this member if a copy of its data has taken its place at another address. The survey before the start misses that copy
   * while the network is down, and the leader sends the new member list to the copy. Returns whether the start is over.
   */
  async #yieldToCopy(): Promise<boolean> {
    const { electionMs, advertisePeerUrls } = this.#replicator.config;
    await this.#replicator.scope.sleep(SLOW_START_ELECTIONS * electionMs);
    if (this.phase !== "starting") return true;
    const own = this.view();
    // A member that is not at its listed address meets the other process in `#updateAddress`.
    if (!own.records.some((record) => record.id === own.memberId && hasUrls(record, advertisePeerUrls))) return false;
    const listed = own.records.flatMap(({ urls }) => urls);
    const answers = await this.#context.channel.surveyAll([...this.#join.founders, ...listed]);
    const copy = presencesIn(answers).find((other) => hasReplaced(other, own, advertisePeerUrls));
    if (copy !== undefined && this.#isMember) throw new ConfigError(twinRefusal(copy));
    return false;
  }

  /**
   * Asks the other members to put this member's peer URLs into the member list. The member does not make that change itself, because
   * a peer must first check that the new address can be reached.
   *
   * It asks again if its record is vacated, because a change of the member list has no condition:
   * 1. Two members see that another process has the old address, and both propose to vacate the record.
   * 2. One proposal is applied, and then the new address.
   * 3. The other proposal has waited for a leader, and is applied now.
   */
  async #updateAddress(): Promise<false> {
    const { config } = this.#replicator;
    const { channel } = this.#context;
    const view = this.view();
    const record = view.records.find(({ id }) => id === view.memberId);
    if (record === undefined) return false;
    if (hasUrls(record, config.advertisePeerUrls)) {
      if (this.phase !== "starting") this.application = undefined;
      return false;
    }
    if (record.urls.includes(vacatedUrl(record.id))) this.application = this.#ownApplication();
    if (this.application === undefined) return false;
    const listed = view.records.flatMap(({ urls }) => urls);
    const answers = await channel.surveyAll([...this.#join.founders, ...listed, ...config.advertisePeerUrls]);
    const isAlone = withoutReplicas(view.records).every((each) => each === record);
    const handlers = new Map<string, string>();
    for (const [url, answer] of answers) {
      if (answer instanceof NoReply || answer.view === undefined || !isSameCluster(answer.view, view)) continue;
      if (answer.view.memberId === view.memberId && !hasUrls(answer, config.advertisePeerUrls)) {
        throw new ConfigError(twinRefusal(answer));
      }
      if (answer.view.memberId !== view.memberId || isAlone) handlers.set(answer.view.memberId, url);
    }
    for (const [id, url] of handlers) this.#replicator.reroute(idOf(id), [url]);
    const replies = await Promise.all(
      [...handlers.values()].map((url) => channel.ask(url, { applies: true }, requestTimeoutMs(config))),
    );
    const refusals = replies.map((reply) => (reply instanceof NoReply ? reply.text : reply.refusal));
    if (refusals.includes(undefined)) return false;
    const reason = refusals.join("; ") || "no other member with --join answers";
    this.#quietLog.warn(
      { "listed-urls": record.urls, reason },
      "the member list does not have the address of this member yet",
    );
    await this.#replicator.scope.sleep(config.electionMs);
    return false;
  }

  #repeatUntil(failure: string, step: () => Promise<boolean>): Promise<void> {
    return repeatUntil(this.#replicator, this.#cluster, failure, step);
  }
}
