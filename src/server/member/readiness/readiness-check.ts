import { hasSilentLeader } from "../../../../raft/election.ts";
import { NONE, type SoftState } from "../../../../raft/types.ts";
import { hasRun } from "../../../../storage/stored-json.ts";
import type { CallLimits } from "../../../api/call-limits.ts";
import { FULL_DISK_TEXT, type Stall, type StallCause } from "../../../api/condition.ts";
import { DATA_LOST } from "../../../api/data-lost.ts";
import { CannotServe, errors, SentAway } from "../../../api/errors.ts";
import { hexId } from "../../../api/ids.ts";
import { requestTimeoutMs } from "../../config/config.ts";
import { FAULT_MEMORY } from "../../replication/fitness.ts";
import type { Part } from "../../replication/part.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { OtherVoters } from "./other-voters.ts";
import { type Reach, testReach } from "./reach.ts";
import { ReadProbe } from "./read-probe.ts";
import { echoes, type ServesAnswer } from "./readiness-questions.ts";
import { ReplicationWatch } from "./replication-watch.ts";
import { type StartingData, StartWithoutQuorum } from "./start-without-quorum.ts";

/**
 * In election timeouts. It is longer than an ordinary election, and shorter than the time after which watches fail with "no leader".
 */
export const STUCK_AFTER = 2.5;

const TEXTS: Record<StallCause, string> = {
  "no leader": "no leader",
  disk: "the disk of this member is too slow",
  "full disk": FULL_DISK_TEXT,
  behind: "this member hears its leader, but does not get its entries or answers in time",
  backlog: "this member applies entries more slowly than they arrive",
  link: "the link between this member and its leader drops large packets",
  "no commit": "this leader commits nothing, although its followers answer heartbeats",
};

const NO_LEADER = new SentAway(errors.noLeader.code, errors.noLeader.message);
const NO_PROGRESS = new SentAway(errors.noProgress.code, errors.noProgress.message);

/** From when it is stuck until it has recovered, a member sends away the clients that can move. All other clients wait, as with etcd. */
export interface SendingAway {
  /** The answer to the calls of those clients. */
  readonly error: SentAway;
  /** False if the peers are silent. All members may then have lost each other. */
  readonly hasServingPeer: boolean;
  /** False while the member recovers. It could serve calls then, but may soon be stuck again. */
  readonly isStuck: boolean;
  /** A follower needs neither its disk nor its state to forward a renewal. */
  readonly forwardsRenewals: boolean;
}

/**
 * Decides whether this member is stalled or stuck (docs/faults.md). It judges by progress, because heartbeats also cross a link that
 * carries nothing else. /readyz, the doctor, the resignation and the refusal of calls all follow this decision.
 */
export class ReadinessCheck implements Part {
  /** The answer to all calls that need the cluster, if the member has withdrawn or is a replica that starts during a partition. */
  refusal: CannotServe | undefined;
  sendingAway: SendingAway | undefined;
  /** Defined while this member leads. */
  replication: ReplicationWatch | undefined;
  readonly #probe: ReadProbe;
  readonly #start: StartWithoutQuorum;
  readonly #replicator: Replicator;
  readonly #stuckAfterMs: number;
  readonly #listeners = new Set<(refusal: CannotServe) => void>();
  readonly #awayListeners = new Set<(refusal: SentAway) => void>();
  #isReady = false;
  #tickedAt: number;
  #unsettledAt = Number.NEGATIVE_INFINITY;
  #othersServedAt = Number.NEGATIVE_INFINITY;
  #others: OtherVoters | undefined;
  /** Why the member sends clients away. */
  #cause: StallCause | undefined;
  #recoveredAt = Number.NEGATIVE_INFINITY;
  /** A member that is stuck again soon after a recovery takes its clients back only after a time with progress. */
  #isRelapse = false;
  #stuckAt = Number.NEGATIVE_INFINITY;
  #isTestingLink = false;

  constructor(replicator: Replicator, data: StartingData = {}) {
    this.#start = new StartWithoutQuorum(replicator, data);
    this.#replicator = replicator;
    this.#stuckAfterMs = STUCK_AFTER * replicator.config.electionMs;
    this.#probe = new ReadProbe(replicator);
    this.#tickedAt = replicator.env.now();
    replicator.withdrawn.addEventListener("abort", () => this.#withdrawn());
  }

  /** Defined while this member is stalled. A member that starts or has withdrawn says that with its state. */
  get stall(): Stall | undefined {
    if (!this.#isReady || this.#replicator.withdrawn.aborted) return undefined;
    const cause = this.#causeAfter(this.#stuckAfterMs) ?? this.#cause;
    return cause && { cause, text: TEXTS[cause], peers: this.#peersBehind(cause).map(hexId) };
  }

  /** On the leader: the followers that answer heartbeats, but acknowledge no entries. */
  get stalledPeers(): string[] | undefined {
    return this.replication?.stalledFor(this.#stuckAfterMs).map(hexId);
  }

  /** Why /readyz fails. A member that is only slow stays ready, because all members may be just as slow. */
  get whyNotReady(): string | undefined {
    const { stall } = this;
    const failsCalls = this.#msUntilCallsFail <= 0;
    const failsProbe = this.sendingAway !== undefined || stall?.cause === "no leader" || failsCalls;
    return failsProbe ? stall?.text : undefined;
  }

  /** See `ReadProbe.uncommittedMs`. */
  get uncommittedMs(): number {
    return this.#probe.uncommittedMs;
  }

  /** Whether the member has started without a leader and is not ready, but answers the calls that need only its state. */
  get servesOwnState(): boolean {
    if (this.#isReady || this.#replicator.withdrawn.aborted) return false;
    return this.refusal !== undefined || (this.#restartsWithoutLeader && this.#start.mayServe);
  }

  get replicaLagMs(): number | undefined {
    return this.#replicator.hasReplicaRole ? this.#probe.lagMs : undefined;
  }

  /** Calls `listener` whenever this member begins to refuse all calls, until the returned function is called. */
  onRefusal(listener: (refusal: CannotServe) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Calls `listener` whenever this member gets stuck or stops forwarding renewals, until the returned function is called. */
  onSendAway(listener: (refusal: SentAway) => void): () => void {
    this.#awayListeners.add(listener);
    return () => this.#awayListeners.delete(listener);
  }

  /** Called when the member begins to serve clients. It has just applied a new entry then. */
  ready(): void {
    this.#isReady = true;
    this.#probe.waitedMs = 0;
    this.#probe.backlogMs = 0;
    if (this.refusal === undefined || this.#replicator.withdrawn.aborted) return;
    this.refusal = undefined;
    this.#serveAgain();
  }

  roleChanged({ role }: SoftState): void {
    const { raft, config } = this.#replicator;
    this.replication = role === "leader" ? new ReplicationWatch(raft, config.electionMs) : undefined;
    this.#probe.leaderChanged();
  }

  ticked(): void {
    const { env, config, raft, role, hasReplicaRole, enqueue, isStopping } = this.#replicator;
    // A voter notices the loss of its leader by campaigning. The clients of a replica must learn of it too.
    if (hasReplicaRole && hasSilentLeader(raft)) enqueue({ kind: "gone", node: role.leader });
    // A pause of the process alone does not make the member stuck, because the answers may have arrived meanwhile.
    const elapsedMs = Math.min(env.now() - this.#tickedAt, config.electionMs);
    this.#tickedAt = env.now();
    this.#probe.ticked(elapsedMs);
    this.replication?.ticked(elapsedMs);
    if (isStopping) return;
    if (this.#isReady) this.#decide();
    else if (this.#restartsWithoutLeader) this.#decideAtStart();
  }

  /** Serves SERVES. */
  answer(): ServesAnswer {
    const { env, config, memberId, fitness } = this.#replicator;
    // After an election, the new leader needs a moment to reach all members.
    const isSettled = env.now() - this.#unsettledAt >= config.electionMs;
    const commits = this.#probe.uncommittedMs < config.electionMs;
    // Between two slow writes, a disk seems sound.
    const isPrompt = fitness.worstMs < this.#stuckAfterMs;
    const isPresent = this.#isReady && this.refusal === undefined && this.sendingAway === undefined;
    return { member: hexId(memberId), serves: isPresent && isSettled && commits && isPrompt };
  }

  testReach(request: Buffer): Promise<Reach> {
    return testReach(this.#replicator, request);
  }

  /** What this member has been waiting for for at least that long. */
  #causeAfter(limitMs: number): StallCause | undefined {
    const { config, role, fitness } = this.#replicator;
    const waitedMs = Math.max(fitness.diskMs, this.#probe.waitedMs, this.replication?.waitedMs ?? 0);
    if (waitedMs < limitMs) return this.#probe.backlogMs >= limitMs ? "backlog" : undefined;
    if (fitness.diskMs >= config.electionMs) return this.#replicator.isDiskFull ? "full disk" : "disk";
    if (this.replication !== undefined && this.replication.waitedMs >= config.electionMs) return "no commit";
    // A new leader needs some time to answer.
    return role.leader === NONE || this.#probe.leaderKnownMs < config.electionMs ? "no leader" : "behind";
  }

  /** The time until a wait of this member reaches the timeout of its calls. */
  get #msUntilCallsFail(): number {
    const { config, fitness } = this.#replicator;
    const readMs = this.#probe.waitedMs + this.#probe.backlogMs;
    return requestTimeoutMs(config) - Math.max(readMs, fitness.diskMs, this.replication?.waitedMs ?? 0);
  }

  /** A member that hears from a leader and applies entries is only slow, as long as its calls succeed. */
  get #msUntilStuck(): number {
    return Math.min(this.#stuckAfterMs - this.#probe.standstillMs, this.#msUntilCallsFail);
  }

  #peersBehind(cause: StallCause): readonly bigint[] {
    const { role, memberId } = this.#replicator;
    if (cause === "disk" || cause === "full disk" || cause === "backlog") return [];
    if (cause === "no commit") return this.replication?.lateVoters ?? [];
    if (cause === "no leader") return this.#others?.silent ?? [];
    return [role.leader].filter((id) => id !== NONE && id !== memberId);
  }

  /** A new member has no state to offer. */
  get #restartsWithoutLeader(): boolean {
    const { machine, memberId, role } = this.#replicator;
    const isPartitioned = role.leader === NONE && this.#causeAfter(this.#stuckAfterMs) === "no leader";
    return isPartitioned && hasRun(machine.cluster.member(memberId));
  }

  /** A replica refuses the calls that need the cluster. At a voter they wait, because all voters may be starting. */
  #decideAtStart(): void {
    if (this.refusal !== undefined) return;
    if (!this.#replicator.hasReplicaRole) return void this.#start.poll();
    this.#leave("no leader");
    this.#refuse(new CannotServe(errors.noLeader.code, errors.noLeader.message));
  }

  #decide(): void {
    const { env, config, role, withdrawn } = this.#replicator;
    if (withdrawn.aborted) return;
    const delay = this.#causeAfter(config.electionMs);
    if (delay !== undefined || role.leader === NONE) this.#unsettledAt = env.now();
    // The question may take an election timeout. A member that is only slow asks nothing, because its link may be full.
    const isNearlyStuck = delay !== undefined && this.#msUntilStuck <= config.electionMs;
    // A leader that commits nothing keeps its clients in any case, so it need not ask.
    if ((!isNearlyStuck || delay === "no commit") && this.sendingAway === undefined) {
      this.#others = undefined;
      return;
    }
    this.#others ??= new OtherVoters(this.#replicator);
    this.#others.poll();
    const cause = this.#msUntilStuck <= 0 ? this.#causeAfter(this.#stuckAfterMs) : undefined;
    // Under a load that overwhelms all members, their silence means nothing.
    const haveBetter = cause === "backlog" ? this.#others.doServe : this.#others.mayServe;
    if (haveBetter) this.#othersServedAt = env.now();
    // A leader that commits nothing stops the writes of all members. But an election among the others is soon over.
    const isFutile = cause === "no commit" || env.now() - this.#othersServedAt >= this.#stuckAfterMs;
    // After an outage, some members serve a moment before the others.
    const hasNewLeader = cause === "no leader" && role.leader !== NONE;
    if (isFutile) this.#serveAgain();
    else if (cause === undefined) void this.#recover();
    else if (haveBetter && !(hasNewLeader && this.sendingAway === undefined)) this.#sendClientsAway(cause);
  }

  #sendClientsAway(cause: StallCause): void {
    const { env, role, isLeader, proposals, reads } = this.#replicator;
    const before = this.sendingAway;
    const error = role.leader === NONE ? NO_LEADER : NO_PROGRESS;
    const hasServingPeer = this.#others?.doServe === true;
    const forwardsRenewals = role.leader !== NONE && !isLeader && this.#others?.answers(role.leader) === true;
    this.sendingAway = { error, hasServingPeer, isStuck: true, forwardsRenewals };
    this.#stuckAt = env.now();
    this.#leave(cause);
    const isWorse = before?.isStuck !== true || (before.forwardsRenewals && !forwardsRenewals);
    if (!isWorse) return;
    const isMovable = (limits: CallLimits): boolean => limits.isMovable === true;
    proposals.refuseHeld(error, isMovable);
    reads.refuseWaiting(error, isMovable);
    for (const listener of [...this.#awayListeners]) listener(error);
  }

  #leave(cause: StallCause): void {
    const { env, config, log } = this.#replicator;
    const isNew = this.#cause === undefined;
    this.#cause = cause;
    if (!isNew) return;
    this.#isRelapse = env.now() - this.#recoveredAt < FAULT_MEMORY * config.electionMs;
    const fields = { reason: TEXTS[cause], peers: this.#peersBehind(cause).map(hexId) };
    log.warn(fields, "this member cannot serve, and sends its clients to the other members");
  }

  /** Reads are small, so they succeed on a link on which the next large write would be stuck again. */
  async #recover(): Promise<void> {
    const { env, config, isLeader, role } = this.#replicator;
    if (this.sendingAway === undefined) return;
    if (this.sendingAway.isStuck)
      this.sendingAway = { ...this.sendingAway, error: NO_PROGRESS, isStuck: false, forwardsRenewals: true };
    const { sendingAway } = this;
    const mustWait =
      this.#isRelapse && this.#others?.doServe && env.now() - this.#stuckAt < FAULT_MEMORY * config.electionMs;
    if (mustWait || this.#isTestingLink) return;
    this.#isTestingLink = true;
    const isSound = isLeader || (await echoes(this.#replicator, role.leader, this.#stuckAfterMs));
    this.#isTestingLink = false;
    if (this.sendingAway !== sendingAway || this.#replicator.role.leader !== role.leader) return;
    if (isSound) {
      this.#recoveredAt = env.now();
      this.#serveAgain();
    } else if (role.leader !== NONE) this.#cause = "link";
  }

  #serveAgain(): void {
    if (this.#cause === undefined) return;
    this.#cause = undefined;
    this.sendingAway = undefined;
    this.#replicator.log.info({}, "this member no longer sends its clients away");
  }

  #withdrawn(): void {
    const { withdrawn, machine } = this.#replicator;
    this.sendingAway = undefined;
    // The only member of a cluster has nowhere to send its clients, and they must see the reason.
    if (withdrawn.reason === DATA_LOST && machine.cluster.members().length === 1) return;
    this.#refuse(new CannotServe(withdrawn.reason.code, withdrawn.reason.message));
  }

  #refuse(refusal: CannotServe): void {
    this.refusal = refusal;
    this.#replicator.proposals.refuseHeld(refusal, () => true);
    this.#replicator.reads.refuseWaiting(refusal, () => true);
    for (const listener of [...this.#listeners]) listener(refusal);
  }
}
