import { unreachable } from "../../../raft/assert.ts";
import type { ConfChange, Entry, SoftState } from "../../../raft/types.ts";
import { PATIENT } from "../../api/call-limits.ts";
import { hexId } from "../../api/ids.ts";
import { promised } from "../../api/waiter.ts";
import { type Config, requestTimeoutMs } from "../../config/config.ts";
import type { MemberData } from "../../datadir/member-data.ts";
import type { Env } from "../../platform/env.ts";
import type { Logger } from "../../platform/log.ts";
import { advanceFirstElection } from "../../replica/first-election.ts";
import type { FormerLife } from "../../replica/former-life.ts";
import { Leadership } from "../../replica/leadership.ts";
import type { Part } from "../../replica/part.ts";
import { electionTicksOf, type Replica } from "../../replica/replica.ts";
import type { Trouble } from "../../replica/strain.ts";
import type { Applied } from "../../state/machine.ts";
import { publish } from "../publishing.ts";
import { ClusterVersion } from "./cluster-version.ts";
import { Departure } from "./departure.ts";
import { warnOfOtherLimit } from "./learner-limit.ts";
import { Membership } from "./membership.ts";
import { Resignation } from "./resignation.ts";
import { VersionLog } from "./version-log.ts";
import { versionsOf } from "./versions.ts";

export interface ClusterKeeperDeps {
  readonly env: Env;
  readonly log: Logger;
  readonly replica: Replica;
  readonly formerLife: FormerLife;
  /** This member was removed from the cluster, and the other members no longer need it. */
  readonly onRemoved: () => void;
}

/** Manages this member's place in the cluster: announcement, membership, leadership, cluster version and removal. */
export class ClusterKeeper implements Part {
  readonly leadership: Leadership;
  readonly resignation: Resignation;
  readonly membership: Membership;
  readonly version: ClusterVersion;
  readonly departure: Departure;
  readonly #config: Config;
  readonly #data: MemberData;
  readonly #deps: ClusterKeeperDeps;
  readonly #versionLog: VersionLog;
  #isLeading = false;
  #setReady: (ready: Promise<void>) => void = () => undefined;
  /** Resolves when this member has announced itself and knows the cluster version. Then it can serve clients. */
  readonly ready = new Promise<void>((resolve) => {
    this.#setReady = resolve;
  });

  constructor(config: Config, data: MemberData, deps: ClusterKeeperDeps) {
    const { env, log, replica } = deps;
    const { machine, memberId, raft, transport } = replica;
    const { cluster } = machine;
    const softState = (): SoftState => replica.role;
    const common = { env, log, memberId, cluster, raft, transport, softState };
    this.#config = config;
    this.#data = data;
    this.#deps = deps;
    this.leadership = new Leadership({
      ...common,
      enqueue: replica.enqueue,
      electionMs: config.electionMs,
    });
    const { leadership } = this;
    this.resignation = new Resignation({ env, log, replica, leadership, electionMs: config.electionMs });
    this.membership = new Membership({
      ...common,
      observer: replica.observer,
      appliedIndex: () => machine.appliedIndex,
      leadership: this.leadership,
      propose: (change, callLimits) =>
        promised((waiter) => replica.proposals.proposeConfChange(change, callLimits, waiter)),
      maxLearners: config.maxLearners,
      strict: config.strictReconfigCheck,
      requestTimeoutMs: requestTimeoutMs(config),
    });
    this.version = new ClusterVersion({
      ...common,
      versions: () => versionsOf(cluster, config.etcdVersion),
      pollMs: config.limits.versionPollMs,
      electionMs: config.electionMs,
      propose: (command) => replica.propose(command),
    });
    this.#versionLog = new VersionLog({ log, memberId, clusterId: replica.clusterId, cluster });
    this.departure = new Departure({
      env,
      electionMs: config.electionMs,
      isStopping: () => replica.isStopping,
      turnCallersAway: () => replica.turnCallersAway(),
      onGone: deps.onRemoved,
    });
  }

  start(): void {
    const { replica, formerLife, env, log } = this.#deps;
    const { machine, memberId, transport } = replica;
    const { cluster } = machine;
    const { heartbeatMs, electionMs } = this.#config;
    const isStopping = (): boolean => replica.isStopping;
    this.#warnOfLosses(machine.appliedIndex, machine.mvcc.currentRevision);
    if (cluster.isRemoved(memberId)) this.departure.leave("applied");
    formerLife.start();
    if (this.#config.initialElectionTickAdvance) {
      advanceFirstElection({
        env,
        memberId,
        cluster,
        transport,
        softState: () => replica.role,
        enqueue: replica.enqueue,
        heartbeatMs,
        electionMs,
        electionTicks: electionTicksOf(this.#config),
        isStopping,
      });
    }
    const published = publish({
      env,
      log,
      memberId,
      name: this.#config.name,
      clientUrls: this.#config.advertiseClientUrls,
      cluster,
      heartbeatMs,
      readBarrier: () => replica.reads.barrier(PATIENT),
      mayAnnounce: () => formerLife.mayAnnounce(cluster.members()),
      propose: (command) => replica.propose(command),
      isStopping,
      isLeaving: () => this.departure.isLeaving,
    });
    // The error is for callers that await `ready`.
    this.ready.then(
      () => warnOfOtherLimit(this.#config.maxLearners, cluster, log),
      () => undefined,
    );
    this.#setReady(published);
  }

  applied({ command, confChange, index, revision }: Applied, _entry: Entry): void {
    if (command === "clusterVersionSet") this.#versionLog.applied();
    if (confChange !== undefined) this.#membersChanged(confChange);
    if (index === this.#data.forcedBehind?.index) this.#warnOfLosses(index, revision);
  }

  ticked(trouble: Trouble | undefined): void {
    this.resignation.check(trouble);
  }

  roleChanged({ role, term }: SoftState): void {
    const isLeading = role === "leader";
    if (isLeading === this.#isLeading) return;
    this.#isLeading = isLeading;
    if (isLeading) {
      const id = hexId(this.#deps.replica.memberId);
      this.#deps.log.info({ term }, `${id} became leader at term ${term}`);
      this.version.lead();
    } else {
      this.version.stop();
    }
  }

  stop(): void {
    this.#deps.formerLife.stop();
    this.version.stop();
  }

  #membersChanged(change: ConfChange): void {
    if (change.kind === "none") return;
    const { log, replica } = this.#deps;
    const peer = { "local-member-id": hexId(replica.memberId), "peer-id": hexId(change.node) };
    switch (change.kind) {
      case "addVoter":
      case "addLearner":
        log.info({ ...peer, "is-learner": change.kind === "addLearner" }, "added member");
        return;
      case "remove":
        log.info(peer, "removed member");
        if (change.node !== replica.memberId) return;
        log.warn(peer, "the member has been permanently removed from the cluster");
        this.departure.leave("applied");
        return;
      default:
        unreachable(change);
    }
  }

  /** After --force-new-cluster, warns that writes which only other members had are lost. */
  #warnOfLosses(appliedIndex: number, revision: number): void {
    const { forcedBehind } = this.#data;
    if (forcedBehind === undefined || forcedBehind.index > appliedIndex) return;
    this.#deps.log.warn(
      { ...forcedBehind, revision },
      `writes acknowledged after entry ${forcedBehind.index} (term ${forcedBehind.term}, revision ${revision}) by members ` +
        "that are gone are not here",
    );
  }
}
