import { hasSilentLeader } from "../../../raft/election.ts";
import { NONE, type SoftState } from "../../../raft/types.ts";
import { hasRun } from "../../../storage/stored-json.ts";
import type { Hindrance, HindranceCause } from "../../api/condition.ts";
import { DATA_LOST } from "../../api/data-lost.ts";
import { CannotServe, errors } from "../../api/errors.ts";
import { hexId } from "../../api/ids.ts";
import type { Part } from "../../replication/part.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Trouble } from "../../replication/stall-detector.ts";
import { type Reach, testReach } from "../lifecycle/sites/link-check.ts";
import { OtherVoters } from "./other-voters.ts";
import { ReadProbe } from "./read-probe.ts";
import { ReplicationWatch } from "./replication-watch.ts";
import { echoes, type LinksAnswer, majorityEchoMs, type ServiceAnswer } from "./service-questions.ts";

// All times are in election timeouts.

/** After such a wait, the member asks its peers how they fare. */
const DOUBTFUL = 1;
/** Longer than an ordinary election, and shorter than the time after which watches fail with "no leader" (leader-guard.ts). */
const HINDERED = 2.5;
/** A member says that it serves only after this time without doubt. By then, a new leader has reached all members that it can. */
const SETTLED = 0.5;
/** A slow link or disk works now and then. So a member that sends clients away takes them back only after this time without a hindrance. */
const RECOVERED = 3;
/** Waiting for the apply counts half. The load that slows this member down may do the same to the next one. */
const BACKLOG_WEIGHT = 0.5;
/** A tick counts for at most this many heartbeat intervals. During a pause of the process, the answers may have arrived. */
const LONGEST_TICK = 3;

const TEXTS: Record<HindranceCause, string> = {
  "no leader": "no leader",
  disk: "the disk of this member is too slow",
  behind: "this member hears its leader, but does not get its entries or answers in time",
  backlog: "this member applies entries more slowly than they arrive",
  link: "the link between this member and its leader drops large packets",
  "no commit": "this leader commits nothing, although its followers answer heartbeats",
};

/**
 * Decides whether this member can do the work of its clients. It judges by progress, because heartbeats also cross a link that
 * carries nothing else. /readyz, the doctor, the resignation and the refusal of calls all follow this decision.
 */
export class ServiceCheck implements Part {
  /** The answer to calls that need the cluster, while the clients should use another member. */
  refusal: CannotServe | undefined;
  /** What keeps this member from doing the work of a leader. */
  trouble: Trouble | undefined;
  /** Defined while this member leads. */
  replication: ReplicationWatch | undefined;
  readonly #probe: ReadProbe;
  readonly #replicator: Replicator;
  readonly #listeners = new Set<(refusal: CannotServe) => void>();
  #isReady = false;
  #tickedAt: number;
  #doubtedAt = Number.NEGATIVE_INFINITY;
  #othersServedAt = Number.NEGATIVE_INFINITY;
  #others: OtherVoters | undefined;
  /** Why the member sends clients away, and until when at least. */
  #absence: { readonly cause: HindranceCause; readonly until: number } | undefined;
  #isTestingLink = false;
  #majorityEcho: Promise<number | undefined> | undefined;

  constructor(replicator: Replicator) {
    this.#replicator = replicator;
    this.#probe = new ReadProbe(replicator);
    this.#tickedAt = replicator.env.now();
    replicator.withdrawn.addEventListener("abort", () => this.#withdrawn());
  }

  /** Why this member cannot do the work of its clients. A member that starts or has withdrawn says that with its state. */
  get hindrance(): Hindrance | undefined {
    if (!this.#isReady || this.#replicator.withdrawn.aborted) return undefined;
    const cause = this.#causeAfter(HINDERED) ?? this.#absence?.cause;
    return cause && { cause, text: TEXTS[cause], peers: this.#peersBehind(cause).map(hexId) };
  }

  /** On the leader: the followers that answer heartbeats, but acknowledge no entries. */
  get stalledPeers(): string[] | undefined {
    return this.replication?.stalledFor(HINDERED * this.#replicator.config.electionMs).map(hexId);
  }

  /** A follower needs neither its disk nor its state to forward a renewal, and the client may have no other member. */
  get forwardsRenewals(): boolean {
    const { role, isLeader } = this.#replicator;
    const cause = this.#absence?.cause;
    return (cause === "disk" || cause === "backlog") && role.leader !== NONE && !isLeader;
  }

  /** Whether the member sends clients away, but answers the calls that need only its state. A replica may do so before it is ready. */
  get servesOwnState(): boolean {
    return this.#absence !== undefined && !this.#replicator.withdrawn.aborted;
  }

  get replicaLagMs(): number | undefined {
    return this.#replicator.hasReplicaRole ? this.#probe.lagMs : undefined;
  }

  /** Calls `listener` whenever this member begins to send its clients away, until the returned function is called. */
  onRefusal(listener: (refusal: CannotServe) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Called when the member begins to serve clients. It has just applied a new entry then. */
  ready(): void {
    this.#isReady = true;
    this.#probe.waitedMs = 0;
    this.#probe.backlogMs = 0;
    if (this.servesOwnState) this.#serveAgain();
  }

  roleChanged({ role }: SoftState): void {
    const { raft, config } = this.#replicator;
    this.replication = role === "leader" ? new ReplicationWatch(raft, config.electionMs) : undefined;
    this.#probe.leaderChanged();
  }

  ticked(stall: Trouble | undefined): void {
    const { env, config, raft, role, hasReplicaRole, enqueue, isStopping } = this.#replicator;
    // A voter notices the loss of its leader by campaigning. The clients of a replica must learn of it too.
    if (hasReplicaRole && hasSilentLeader(raft)) enqueue({ kind: "gone", node: role.leader });
    const elapsedMs = Math.min(env.now() - this.#tickedAt, LONGEST_TICK * config.heartbeatMs);
    this.#tickedAt = env.now();
    this.#probe.ticked(elapsedMs);
    this.replication?.ticked(elapsedMs);
    const ms = this.replication?.waitedMs ?? 0;
    this.trouble = stall ?? (ms >= DOUBTFUL * config.electionMs ? { cause: "link", ms } : undefined);
    if (isStopping) return;
    if (this.#isReady) this.#decide();
    else if (hasReplicaRole) this.#decideAtStartOfReplica();
  }

  /** Serves SERVICE. */
  answer(): ServiceAnswer {
    const { env, config, memberId } = this.#replicator;
    const isSettled = env.now() - this.#doubtedAt >= SETTLED * config.electionMs;
    const commits = this.#probe.uncommittedMs < DOUBTFUL * config.electionMs;
    return { member: hexId(memberId), serves: this.#isReady && isSettled && commits && this.refusal === undefined };
  }

  /** Serves LINKS. Questions that overlap share one test. */
  async testLinks(): Promise<LinksAnswer> {
    const { memberId, stalls } = this.#replicator;
    this.#majorityEcho ??= majorityEchoMs(this.#replicator).finally(() => {
      this.#majorityEcho = undefined;
    });
    const echoMs = await this.#majorityEcho;
    return { member: hexId(memberId), delayMs: Math.round(Math.max(stalls.worstMs, this.#probe.applyingMs)), echoMs };
  }

  testReach(request: Buffer): Promise<Reach> {
    return testReach(this.#replicator, request);
  }

  /** What this member has been waiting for since that many election timeouts. */
  #causeAfter(electionTimeouts: number): HindranceCause | undefined {
    const { config, role, stalls } = this.#replicator;
    const limitMs = electionTimeouts * config.electionMs;
    const waitedMs = Math.max(stalls.diskMs, this.#probe.waitedMs, this.replication?.waitedMs ?? 0);
    if (waitedMs < limitMs) return BACKLOG_WEIGHT * this.#probe.backlogMs >= limitMs ? "backlog" : undefined;
    if (stalls.diskMs >= DOUBTFUL * config.electionMs) return "disk";
    if (this.replication !== undefined && this.replication.waitedMs >= DOUBTFUL * config.electionMs) return "no commit";
    // A new leader needs some time to answer.
    return role.leader === NONE || this.#probe.leaderKnownMs < DOUBTFUL * config.electionMs ? "no leader" : "behind";
  }

  #peersBehind(cause: HindranceCause): readonly bigint[] {
    const { role, memberId } = this.#replicator;
    if (cause === "disk" || cause === "backlog") return [];
    if (cause === "no commit") return this.replication?.lateVoters ?? [];
    if (cause === "no leader") return this.#others?.silent ?? [];
    return [role.leader].filter((id) => id !== NONE && id !== memberId);
  }

  /** A replica that restarts while it is cut off continues as before the restart. A new one has no state to offer. */
  #decideAtStartOfReplica(): void {
    const { machine, memberId, role } = this.#replicator;
    const isCutOff = role.leader === NONE && this.#causeAfter(HINDERED) === "no leader";
    if (isCutOff && hasRun(machine.cluster.member(memberId))) this.#sendClientsAway("no leader");
  }

  #decide(): void {
    const { env, config, role } = this.#replicator;
    const isDoubtful = this.#causeAfter(DOUBTFUL) !== undefined;
    if (isDoubtful || role.leader === NONE) this.#doubtedAt = env.now();
    if (!isDoubtful && this.#absence === undefined) {
      this.#others = undefined;
      return;
    }
    this.#others ??= new OtherVoters(this.#replicator);
    this.#others.poll();
    const cause = this.#causeAfter(HINDERED);
    // Under a load that overwhelms all members, their silence means nothing.
    const haveBetter = cause === "backlog" ? this.#others.doServe : this.#others.mayServe;
    if (haveBetter) this.#othersServedAt = env.now();
    // A leader that commits nothing stops the writes of all members. But an election among the others is soon over.
    const isFutile = cause === "no commit" || env.now() - this.#othersServedAt >= HINDERED * config.electionMs;
    if (isFutile) this.#serveAgain();
    else if (cause === undefined) void this.#recover();
    else if (haveBetter) this.#sendClientsAway(cause);
  }

  #sendClientsAway(cause: HindranceCause): void {
    const { env, config, log } = this.#replicator;
    this.#absence = { cause, until: env.now() + (cause === "no leader" ? 0 : RECOVERED * config.electionMs) };
    if (this.refusal !== undefined) return;
    const fields = { reason: TEXTS[cause], peers: this.#peersBehind(cause).map(hexId) };
    log.warn(fields, "this member cannot serve, and sends its clients to the other members");
    // Programs know this text, and know that such a call had no effect.
    this.#refuse(new CannotServe(errors.noLeader.code, errors.noLeader.message));
  }

  /** Reads are small, so they succeed on a link on which the next large write would be stuck again. */
  async #recover(): Promise<void> {
    const { env, isLeader, role, withdrawn } = this.#replicator;
    const absence = this.#absence;
    if (absence === undefined || env.now() < absence.until || this.#isTestingLink) return;
    this.#isTestingLink = true;
    const isSound = isLeader || (await echoes(this.#replicator, role.leader, HINDERED));
    this.#isTestingLink = false;
    if (this.#absence !== absence || this.#replicator.role.leader !== role.leader || withdrawn.aborted) return;
    if (isSound) this.#serveAgain();
    else if (role.leader !== NONE) this.#sendClientsAway("link");
  }

  #serveAgain(): void {
    if (this.#absence === undefined) return;
    this.#absence = undefined;
    this.refusal = undefined;
    this.#replicator.log.info({}, "this member no longer sends its clients away");
  }

  #withdrawn(): void {
    const { withdrawn, machine } = this.#replicator;
    // The only member of a cluster has nowhere to send its clients, and they must see the reason.
    if (withdrawn.reason === DATA_LOST && machine.cluster.members().length === 1) return;
    this.#refuse(new CannotServe(withdrawn.reason.code, withdrawn.reason.message));
  }

  #refuse(refusal: CannotServe): void {
    this.refusal = refusal;
    this.#replicator.proposals.refuseHeld(refusal);
    this.#replicator.reads.refuseWaiting(refusal);
    for (const listener of [...this.#listeners]) listener(refusal);
  }
}
