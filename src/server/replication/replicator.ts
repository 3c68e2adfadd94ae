import {
  commitIndex,
  createRaft,
  lostEntries,
  matchOf,
  type Raft,
  type Status,
  status,
  windowStart,
} from "../../../raft/raft.ts";
import type { RaftConfig, SoftState } from "../../../raft/types.ts";
import type { Backend } from "../../../storage/backend.ts";
import type { Disk } from "../../../storage/disk/disk.ts";
import type { Wal, WalDamagedError } from "../../../storage/wal/wal.ts";
import { digestOf } from "../../../storage/wal/wal-digest.ts";
import { PATIENT } from "../../api/call-limits.ts";
import { ANONYMOUS } from "../../api/caller.ts";
import { DATA_LOST, OTHER_BRANCH, WITHDRAWAL_ADVICE } from "../../api/data-lost.ts";
import { ApiError, errors, type Refusal } from "../../api/errors.ts";
import { hexId } from "../../api/ids.ts";
import { promised } from "../../api/waiter.ts";
import type { Env } from "../../platform/env.ts";
import type { Logger } from "../../platform/logging/log.ts";
import { QuietLog } from "../../platform/logging/quiet-log.ts";
import type { Observer } from "../../platform/metrics/observer.ts";
import { type Config, requestTimeoutMs } from "../config/config.ts";
import { HEAL_ADVICE } from "../datadir/files/damaged-data.ts";
import type { FullDisk } from "../datadir/files/full-disk.ts";
import { memberDirOf } from "../datadir/files/state-files.ts";
import { type MemberData, release } from "../datadir/start/member-data.ts";
import type { PeerTransport } from "../peer/transport.ts";
import { ROOT } from "../state/auth/auth-state.ts";
import type { Command } from "../state/command.ts";
import type { Applied, StateMachine } from "../state/machine.ts";
import { Disputes } from "./disputes.ts";
import { Fitness } from "./fitness.ts";
import { LatencyWarnings } from "./latency-warnings.ts";
import { isAnnouncement } from "./lost-disk-check.ts";
import { Node } from "./node.ts";
import type { Part } from "./part.ts";
import { type Guard, Proposals } from "./proposals.ts";
import { Reads } from "./reads.ts";
import { Scope } from "./scope.ts";
import { LogCutter } from "./snapshots/log-cutter.ts";
import { SnapshotReceiver } from "./snapshots/snapshot-receiver.ts";
import { SnapshotSender } from "./snapshots/snapshot-sender.ts";
import { V2Writes } from "./v2-copies.ts";

export interface ReplicatorDeps {
  readonly env: Env;
  readonly log: Logger;
  /** The disk for received snapshots, and how to open a store built from one. Their failures are not fatal. */
  readonly disk: Disk;
  readonly openBackend: (path: string) => Promise<Backend>;
  /** Without it, a write that finds the disk full is fatal. */
  readonly fullDisk?: FullDisk | undefined;
  /** Measures all lives of this process. */
  readonly observer: Observer;
  /** The member cannot continue. The process must end with an error. */
  readonly onFatal: (error: unknown) => void;
  /** A snapshot has replaced log and state. The caller must stop the member and restart it from its disk at once. Called once. */
  readonly onReplaced: () => void;
  /** The member has withdrawn. The text says why, and what to do. Called once. */
  readonly onWithdrawn?: ((reason: string) => void) | undefined;
  /** Called repeatedly while this member lacks entries that it has acknowledged. */
  readonly onLostEntries?: (() => void) | undefined;
}

/** Often enough that the reason is near the end of the log, among the requests that fail because of it. */
const REPORT_LOSS_MS = 10_000;

/**
 * This member's copy of the replicated state: log, state machine, proposals, reads and the messages to other members.
 * Components that react to the log are parts (part.ts).
 */
export class Replicator {
  readonly config: Config;
  readonly env: Env;
  /** The scope of this incarnation. It ends when the stop begins, before the last writes and flushes. */
  readonly scope: Scope;
  readonly log: Logger;
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly machine: StateMachine;
  readonly backend: Backend;
  readonly transport: PeerTransport;
  readonly raft: Raft;
  readonly proposals: Proposals;
  readonly reads: Reads;
  readonly observer: Observer;
  readonly disputes: Disputes;
  readonly fitness: Fitness;
  /** Queues an input for Raft's next turn. */
  readonly enqueue: Node["enqueue"];
  readonly snapshotReceiver: SnapshotReceiver;
  readonly #data: MemberData;
  readonly #deps: ReplicatorDeps;
  readonly #warnings: LatencyWarnings;
  readonly #node: Node;
  readonly #snapshotSender: SnapshotSender;
  readonly #logCutter: LogCutter;
  readonly #v2Writes: V2Writes;
  readonly #withdrawal = new AbortController();
  /** Aborted by `withdraw`. Its reason is the error for clients. */
  readonly withdrawn: AbortSignal = this.#withdrawal.signal;
  #withdrawing: Promise<void> | undefined;
  #disconnecting: Promise<void> | undefined;
  #parts: readonly Part[] = [];
  /** Where members have answered, and the addresses that the member list had for them then. */
  readonly #routes = new Map<bigint, { readonly listed: string; readonly urls: readonly string[] }>();
  #leader = 0n;
  #leading: { readonly term: number; readonly scope: Scope } | undefined;
  #lossReportedAt = Number.NEGATIVE_INFINITY;
  /** The promise that callers of `confirmLeadership` in one read round and term share. */
  #confirming: { readonly round: Promise<void>; readonly term: number; readonly done: Promise<void> } | undefined;

  /** `isCorrupt` returns whether the alarm CORRUPT names this member. Other members must not receive its store. */
  constructor(
    config: Config,
    data: MemberData,
    deps: ReplicatorDeps,
    transport: PeerTransport,
    isCorrupt: () => boolean,
  ) {
    const { env, log, observer } = deps;
    const { machine, backend, memberId, wal } = data;
    const { limits, maxRequestBytes, electionMs } = config;
    this.config = config;
    this.env = env;
    this.scope = new Scope(env);
    this.log = log;
    this.#warnings = new LatencyWarnings(env, log, config, observer);
    this.fitness = new Fitness(env, config);
    this.memberId = memberId;
    this.clusterId = data.clusterId;
    this.machine = machine;
    this.backend = backend;
    this.transport = transport;
    this.observer = observer;
    this.#data = data;
    this.#deps = deps;
    const raft = createRaft(raftConfigOf(config, memberId, env), data.restored);
    this.raft = raft;
    const quietLog = new QuietLog(env, log);
    this.disputes = new Disputes(raft, quietLog);
    this.#v2Writes = new V2Writes({ disk: deps.disk, memberDir: memberDirOf(config), log: quietLog });
    const requestOptions = { memberId, maxRequestBytes, requestTimeoutMs: requestTimeoutMs(config), limits, observer };
    this.proposals = new Proposals(env, requestOptions, () => this.#node.wake());
    const askForReads = (id: Uint8Array): void => this.enqueue({ kind: "readIndex", id });
    const onRetry = this.#warnings.readRetried;
    this.reads = new Reads(env, { ...requestOptions, electionMs, onRetry }, askForReads, () => machine.appliedIndex);
    const common = { ...deps, raft, wal, machine, backend, windowStart: () => windowStart(raft) };
    this.#node = new Node(
      {
        ...common,
        proposals: this.proposals,
        send: (messages) => transport.send(messages),
        refuses: this.disputes.refuses,
        onMembersChanged: () => this.#setPeers(),
        onAppliedIndex: (index) => this.reads.applied(index),
        onEntryApplied: this.#warnings.applied,
        onTick: (lateMs, writingSince) => this.#ticked(lateMs, writingSince),
        onReads: (points) => this.reads.points(points),
        onSoftState: (state) => this.#roleChanged(state),
        onFlushed: (index) => this.#logCutter.flushed(index),
        sendSnapshot: (message) => this.#snapshotSender.send(message),
        onEntriesGone: () => this.#logCutter.offer(),
        onReplaced: () => this.#replaced(),
      },
      config,
    );
    this.enqueue = this.#node.enqueue;
    this.snapshotReceiver = new SnapshotReceiver({
      ...common,
      memberDir: memberDirOf(config),
      commitIndex: () => commitIndex(raft),
      onReceived: (message) => {
        this.enqueue({ kind: "message", message });
        return this.#node.turned();
      },
    });
    this.#snapshotSender = new SnapshotSender({
      ...common,
      scope: this.scope,
      transport,
      isCorrupt,
      limits,
      electionMs,
      extraLogBytes: () => (wal.segmentCount - config.keepSegments) * config.walSegmentBytes,
      matchOf: (to) => matchOf(raft, to),
      report: (to, ok, index) => this.enqueue({ kind: "snapshotReport", to, ok, index }),
    });
    this.#logCutter = new LogCutter({
      ...common,
      keepSegments: config.keepSegments,
      floor: () => Math.min(this.#snapshotSender.floor, ...this.#parts.map((part) => part.logNeededAfter ?? Infinity)),
      point: () => ({ index: machine.appliedIndex, term: machine.appliedTerm, confState: machine.confState }),
      enqueue: this.enqueue,
    });
  }

  /** Starts the replicator. After each applied entry, it notifies the parts in the given order, and the caller last. */
  run(parts: readonly Part[]): void {
    this.#parts = [...parts, this.#v2Writes];
    this.#setPeers();
    this.#deps.fullDisk?.waitWhileRunning({
      pause: () => this.scope.sleep(this.config.heartbeatMs),
      isStopping: () => this.isStopping,
      makeRoom: () => this.#logCutter.makeRoom(),
    });
    this.#node.start(this.#parts);
    this.#logCutter.start();
    for (const part of parts) part.start?.();
  }

  /** The range of the log on disk, and the number of its files. */
  get wal(): Pick<Wal, "firstIndex" | "lastIndex" | "segmentCount"> {
    return this.#data.wal;
  }

  get role(): SoftState {
    return this.#node.softState;
  }

  get electionMs(): number {
    return this.config.electionMs;
  }

  get isLeader(): boolean {
    return this.role.role === "leader";
  }

  /** Whether a write waits for room. */
  get isDiskFull(): boolean {
    return this.#deps.fullDisk?.hasWaitingWrites === true;
  }

  /** Whether the member list names this member as one that serves clients without voting (--replica). */
  get hasReplicaRole(): boolean {
    return this.machine.cluster.member(this.memberId)?.role === "replica";
  }

  get isStopping(): boolean {
    return this.scope.hasEnded;
  }

  status(): Status {
    return this.withdrawn.aborted ? { ...status(this.raft), ...this.role } : status(this.raft);
  }

  /** Starts to send the applied state to a member, as a snapshot that Raft has not asked for. */
  sendState(to: bigint, term: number): void {
    if (this.observer.sentSnapshots.of(hexId(to)).running > 0) return;
    const { appliedIndex: index, appliedTerm, confState } = this.machine;
    const snapshot = { metadata: { index, term: appliedTerm, confState }, data: new Uint8Array(0) };
    this.#snapshotSender.send({ type: "MsgSnap", from: this.memberId, to, term, snapshot });
  }

  /** Replicates a command of the member itself, which has all permissions. Rejects if the state machine refuses the command. */
  async propose(command: Command, guard?: Guard): Promise<void> {
    const { isEnabled, revision } = this.machine.auth;
    const caller = isEnabled ? { user: ROOT, revision } : ANONYMOUS;
    const { result } = await promised<Applied>((waiter) =>
      this.proposals.propose(command, PATIENT, waiter, guard, caller),
    );
    if (result.kind === "error") throw result.error;
  }

  /**
   * Resolves when a quorum has confirmed, after this call, that this member leads. Rejects with notLeader otherwise. Does not wait
   * until committed entries are applied.
   */
  confirmLeadership(): Promise<void> {
    const { role, term } = this.role;
    if (role !== "leader") return Promise.reject(errors.notLeader);
    const round = this.reads.sharedConfirmation();
    if (this.#confirming?.round !== round || this.#confirming.term !== term) {
      const done = round.then(() => {
        if (!this.isLeader || this.role.term !== term) throw errors.notLeader;
      });
      this.#confirming = { round, term, done };
    }
    return this.#confirming.done;
  }

  /** Closes the streams to all peers, and opens new ones. */
  reconnect(): void {
    this.transport.setPeers([]);
    this.#setPeers();
  }

  /** Tries these URLs of a member first, until its address in the member list changes. */
  reroute(id: bigint, urls: readonly string[]): void {
    const listed = this.machine.cluster.member(id)?.peerURLs;
    if (listed === undefined) return;
    this.#routes.set(id, { listed: listed.join(), urls: [...new Set([...urls, ...listed])] });
    this.#setPeers();
  }

  /** Called when a part has met damage in the log. */
  logDamaged(error: WalDamagedError): void {
    for (const part of this.#parts) part.logDamaged?.(error);
  }

  /** Called when a part has removed compacted rows. */
  staged(): void {
    this.#node.staged();
  }

  /** Resolves when all rows that are staged now are on disk. */
  flushed(): Promise<void> {
    return this.#node.flushed();
  }

  /** Fails all current and future requests, so that clients ask another member. */
  turnCallersAway(): void {
    this.proposals.stop();
    this.reads.stop();
  }

  /**
   * Leaves the cluster until the next start. `reason` gives the details of `refusal`. Without it, the files of this
   * member are gone. The others see a member that is down. The applied state stays readable. Resolves when the connections are closed.
   */
  withdraw(reason?: string, refusal = reason === undefined ? DATA_LOST : OTHER_BRANCH): Promise<void> {
    this.#withdrawing ??= this.#withdraw(reason, refusal);
    return this.#withdrawing;
  }

  async #withdraw(reason: string | undefined, refusal: Refusal): Promise<void> {
    const advice = WITHDRAWAL_ADVICE.get(refusal);
    const text = refusal.message.replace("etcdserver: ", "");
    if (reason !== undefined) this.log.error({ reason, advice }, `${text}; this member withdraws`);
    this.proposals.stop();
    // Not a Refusal: a call may have written before its read.
    this.reads.stop(new ApiError(refusal.code, refusal.message));
    this.#deps.onWithdrawn?.(reason === undefined ? text : `${text}: ${reason}. ${advice}`);
    const disconnected = this.#disconnect();
    // After a start, the last writes of a branch are only in the log. A backup must have them.
    while (reason !== undefined && this.machine.appliedIndex < commitIndex(this.raft)) {
      await this.scope.sleep(this.config.heartbeatMs);
      if (this.scope.hasEnded) return await disconnected;
    }
    this.#withdrawal.abort(refusal);
    this.#node.abandon();
    await disconnected;
  }

  #disconnect(): Promise<void> {
    this.#disconnecting ??= this.transport.close();
    return this.#disconnecting;
  }

  /** Resolves when all callers are answered, all data is on disk, and all work has ended. */
  async stop(): Promise<void> {
    this.scope.end();
    this.turnCallersAway();
    await Promise.all([...this.#parts.map((part) => part.stop?.()), this.#snapshotSender.settled()]);
    await this.#node.stop();
    await this.#disconnect();
    await Promise.all([this.snapshotReceiver.stop(), this.#logCutter.stop()]);
    await release(this.#data);
  }

  #ticked(lateMs: number, writingSince: number | undefined): void {
    if (this.isLeader) this.#warnings.heartbeatSent(lateMs, this.memberId, this.machine.cluster.members());
    this.#reportLostEntries();
    this.disputes.tick();
    this.fitness.sample(lateMs, writingSince);
    this.enqueue({ kind: "fitness", isFit: this.fitness.isFit });
    for (const part of this.#parts) part.ticked?.();
  }

  /** The leader does not send acknowledged entries again. So a member that has lost some gets no more, and does not become ready. */
  #reportLostEntries(): void {
    const lost = lostEntries(this.raft);
    if (lost === undefined || this.env.now() - this.#lossReportedAt < REPORT_LOSS_MS) return;
    this.#lossReportedAt = this.env.now();
    this.log.error(
      { "last-index": lost.last, "acknowledged-index": lost.acknowledged },
      "this member has lost log entries that it had acknowledged: its data directory is an older copy, or the disk has lost " +
        `writes; give it its newest data directory back, or replace it by a new member, or ${HEAL_ADVICE}`,
    );
    this.#deps.onLostEntries?.();
  }

  #roleChanged(state: SoftState): void {
    if (state.leader !== this.#leader) {
      this.#leader = state.leader;
      this.#warnings.leaderChanged(state.leader);
      const what = state.leader === 0n ? "lost leader" : `elected leader ${hexId(state.leader)}`;
      this.log.info({}, `raft.node: ${hexId(this.memberId)} ${what} at term ${state.term}`);
      this.#node.wake();
    }
    if (state.leader !== 0n) this.reads.leaderChanged();
    const leading = this.#renewLeading(state);
    for (const part of this.#parts) {
      part.roleChanged?.(state);
      if (leading !== undefined) part.lead?.(leading);
    }
  }

  /** Ends the scope of a term of leadership that is over. Returns a new scope if such a term begins. */
  #renewLeading({ role, term }: SoftState): Scope | undefined {
    if (role === "leader" && term === this.#leading?.term) return undefined;
    this.#leading?.scope.end();
    this.#leading = role === "leader" && !this.scope.hasEnded ? { term, scope: this.scope.child() } : undefined;
    return this.#leading?.scope;
  }

  #replaced(): void {
    if (this.scope.hasEnded) return;
    this.turnCallersAway();
    this.#deps.onReplaced();
  }

  /**
   * Tells the transport the other members. A joining member that has not applied its own addition yet has an outdated
   * list. It therefore also contacts the members that it learned of when it joined.
   */
  #setPeers(): void {
    const { cluster } = this.machine;
    const isMember = cluster.member(this.memberId) !== undefined;
    const told = isMember ? [] : this.#data.joined.filter(({ id }) => !cluster.isRemoved(id));
    const peers = new Map([...cluster.members(), ...told].map(({ id, peerURLs }) => [id, { id, urls: peerURLs }]));
    for (const [id, { listed, urls }] of this.#routes) {
      if (peers.get(id)?.urls.join() === listed) peers.set(id, { id, urls });
      else this.#routes.delete(id);
    }
    peers.delete(this.memberId);
    this.transport.setPeers([...peers.values()].map((peer) => ({ ...peer, role: cluster.member(peer.id)?.role })));
  }
}

function raftConfigOf(config: Config, id: bigint, env: Env): RaftConfig {
  const { limits } = config;
  return {
    id,
    electionTicks: electionTicksOf(config),
    heartbeatTicks: 1,
    preVote: config.preVote,
    checkQuorum: true,
    maxMessageBytes: limits.raftMessageBytes,
    maxInflight: limits.raftInflight,
    maxInflightBytes: limits.raftInflightBytes,
    maxCommittedBytes: limits.raftCommittedBytes,
    maxUncommittedBytes: limits.raftUncommittedBytes,
    digestOf,
    isMarked: isAnnouncement,
    random: (n) => env.random(n),
  };
}

export function electionTicksOf({ electionMs, heartbeatMs }: Config): number {
  return Math.floor(electionMs / heartbeatMs);
}
