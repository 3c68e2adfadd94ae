import { AlarmType } from "../../../../proto/generated/etcdserverpb.ts";
import type { ConfChange, SoftState } from "../../../../raft/types.ts";
import { hexId } from "../../../api/ids.ts";
import { promised } from "../../../api/waiter.ts";
import { requestTimeoutMs } from "../../config/config.ts";
import type { MemberData } from "../../datadir/start/member-data.ts";
import { advanceFirstElection } from "../../replication/first-election.ts";
import { Leadership } from "../../replication/leadership.ts";
import type { LostDiskCheck } from "../../replication/lost-disk-check.ts";
import type { Part } from "../../replication/part.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Scope } from "../../replication/scope.ts";
import type { Applied } from "../../state/machine.ts";
import type { RootSetup } from "../auth/root-setup.ts";
import { publish } from "../publishing.ts";
import { ReadinessCheck } from "../readiness/readiness-check.ts";
import type { TimelineKeeper } from "../timeline/timeline-keeper.ts";
import { ClusterVersion, versionGuard } from "./cluster-version.ts";
import { Departure } from "./departure.ts";
import { warnOfOtherLimit } from "./learner-limit.ts";
import { Membership } from "./membership.ts";
import { Priorities } from "./priorities/priorities.ts";
import { Resignation } from "./resignation.ts";
import { VersionLog } from "./version-log.ts";
import { versionsOf } from "./versions.ts";

/** Manages this member's place in the cluster: announcement, membership, leadership, cluster version and removal. */
export class ClusterKeeper implements Part {
  readonly leadership: Leadership;
  readonly resignation: Resignation;
  readonly priorities: Priorities;
  readonly membership: Membership;
  readonly version: ClusterVersion;
  readonly departure: Departure;
  readonly readiness: ReadinessCheck;
  readonly timeline: TimelineKeeper;
  readonly #replicator: Replicator;
  readonly #data: MemberData;
  readonly #lostDiskCheck: LostDiskCheck;
  readonly #rootSetup: RootSetup | undefined;
  readonly #versionLog: VersionLog;
  #setReady: (ready: Promise<void>) => void = () => undefined;
  /** Resolves when this member has announced itself and knows the cluster version. Then it can serve clients. */
  readonly ready = new Promise<void>((resolve) => {
    this.#setReady = resolve;
  });
  /** Resolves after `ready`, when the timeline may take writes. */
  readonly born = this.ready.then(() => this.timeline.awaitBirth());

  constructor(
    replicator: Replicator,
    data: MemberData,
    lostDiskCheck: LostDiskCheck,
    timeline: TimelineKeeper,
    rootSetup: RootSetup | undefined,
    onRemoved: () => void,
    isCorrupt: () => boolean,
  ) {
    const { config, env, log, machine, memberId, raft, transport, electionMs } = replicator;
    const { cluster } = machine;
    const softState = (): SoftState => replicator.role;
    const common = { env, scope: replicator.scope, log, memberId, cluster, raft, transport, softState, electionMs };
    this.#replicator = replicator;
    this.#data = data;
    this.timeline = timeline;
    this.#lostDiskCheck = lostDiskCheck;
    this.#rootSetup = rootSetup;
    const rankOf = (id: bigint): number => this.priorities.rankOf(id);
    this.leadership = new Leadership({ ...common, rankOf, enqueue: replicator.enqueue });
    const { leadership } = this;
    const readiness = new ReadinessCheck(replicator, data);
    this.readiness = readiness;
    this.priorities = new Priorities(replicator, leadership, () => isCorrupt() || readiness.stall !== undefined);
    this.resignation = new Resignation({ ...common, replicator, leadership, readiness, rankOf });
    this.membership = new Membership({
      ...common,
      observer: replicator.observer,
      appliedIndex: () => machine.appliedIndex,
      leadership,
      propose: (change, callLimits) =>
        promised((waiter) => replicator.proposals.proposeConfChange(change, callLimits, waiter)),
      maxLearners: config.maxLearners,
      timeline,
      hasAlarm: (id) => machine.alarms.list(AlarmType.NONE).some(({ memberID }) => memberID === id),
      strict: config.strictReconfigCheck,
      requestTimeoutMs: requestTimeoutMs(config),
    });
    this.version = new ClusterVersion({
      ...common,
      versions: () => versionsOf(cluster, config.etcdVersion),
      pollMs: config.limits.versionPollMs,
      propose: (command) => replicator.propose(command, versionGuard(replicator)),
    });
    this.#versionLog = new VersionLog(replicator);
    this.departure = new Departure(replicator, onRemoved);
  }

  start(): void {
    const { config, log, machine, memberId } = this.#replicator;
    this.#warnOfLosses(machine.appliedIndex, machine.mvcc.currentRevision);
    if (machine.cluster.isRemoved(memberId)) this.departure.leave("applied");
    this.#lostDiskCheck.start();
    if (config.initialElectionTickAdvance) void advanceFirstElection(this.#replicator, this.#data.isBootstrapping);
    const published = publish(this.#replicator, this.#lostDiskCheck, this.departure, this.timeline, this.#rootSetup);
    // The error is for callers that await `ready`.
    this.ready.then(
      () => warnOfOtherLimit(config.maxLearners, machine.cluster, log),
      () => undefined,
    );
    this.born.catch(() => undefined);
    this.#setReady(published);
  }

  applied({ command, confChange, index, revision }: Applied): void {
    if (command === "clusterVersionSet") this.#versionLog.applied();
    if (confChange !== undefined) this.#membersChanged(confChange);
    if (index === this.#data.forcedBehind?.index) this.#warnOfLosses(index, revision);
  }

  ticked(): void {
    this.resignation.check();
  }

  lead(term: Scope): void {
    const { log, memberId, role } = this.#replicator;
    log.info({ term: role.term }, `${hexId(memberId)} became leader at term ${role.term}`);
    this.version.lead(term);
  }

  #membersChanged(change: ConfChange): void {
    if (change.kind === "none") return;
    const { log, memberId, machine } = this.#replicator;
    const peer = { "local-member-id": hexId(memberId), "peer-id": hexId(change.node) };
    if (change.kind !== "remove") {
      const role = machine.cluster.member(change.node)?.role === "replica" && { "is-replica": true };
      log.info({ ...peer, "is-learner": change.kind === "addLearner", ...role }, "added member");
      return;
    }
    log.info(peer, "removed member");
    if (change.node !== memberId) return;
    log.warn(peer, "the member has been permanently removed from the cluster");
    this.departure.leave("applied");
  }

  /** After --force-new-cluster, warns that writes which only other members had are lost. */
  #warnOfLosses(appliedIndex: number, appliedRevision: number): void {
    const { forcedBehind } = this.#data;
    if (forcedBehind === undefined || forcedBehind.index > appliedIndex) return;
    const { revision = appliedRevision } = forcedBehind;
    this.#replicator.log.warn(
      { ...forcedBehind, revision },
      `writes acknowledged after entry ${forcedBehind.index} (term ${forcedBehind.term}, revision ${revision}) by members ` +
        "that are gone are not here",
    );
  }
}
