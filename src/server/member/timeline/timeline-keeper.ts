import type { Entry } from "../../../../raft/types.ts";
import { hasRun } from "../../../../storage/stored-json.ts";
import { PATIENT } from "../../../api/call-limits.ts";
import { ApiError, errors } from "../../../api/errors.ts";
import { hexId } from "../../../api/ids.ts";
import { QuietLog } from "../../../platform/logging/quiet-log.ts";
import type { MemberData } from "../../datadir/start/member-data.ts";
import { missingVoters, type Recovered } from "../../datadir/timeline/birth.ts";
import { drawTimeline } from "../../datadir/timeline/own-timeline.ts";
import { asTimeline, type Timeline, type TimelineRecord } from "../../datadir/timeline/timeline-file.ts";
import { clientKeyCount } from "../../datadir/timeline/timeline-text.ts";
import { mayExchange, NEW, UNNAMED } from "../../peer/timeline-claim.ts";
import type { PeerHttpAnswer } from "../../peer/transport.ts";
import type { Part } from "../../replication/part.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Scope } from "../../replication/scope.ts";
import { requestUnlessOnKeys } from "../../state/entry.ts";
import type { Applied } from "../../state/machine.ts";
import { announcementOf } from "../announcement.ts";
import { positionOf } from "../upkeep/store-comparison.ts";
import { BranchCheck } from "./branch-check.ts";
import type { KnownTimeline } from "./known-timeline.ts";
import { LeftBehindReplicas } from "./left-behind.ts";
import { NewestLogLeads } from "./newest-log-leads.ts";
import { OtherTimelines, type Summary } from "./other-timelines.ts";
import {
  askForReport,
  beforeLog,
  endOfLog,
  parseQuestion,
  pointOf,
  sampleLog,
  standingOf,
  type TimelineReport,
} from "./report.ts";
import { isRemovedBy, isSameTimeline } from "./same-timeline.ts";

/** The leader of a cluster without an id asks this often whether all members can store one. */
const NAMING_POLL_MS = 2_000;

/**
 * Gives the cluster its timeline id, and learns it from the log or from a peer. README.md in this folder explains why one timeline
 * never gets two ids.
 */
export class TimelineKeeper implements Part {
  readonly others: OtherTimelines;
  readonly leftBehind: LeftBehindReplicas;
  readonly branches: BranchCheck;
  readonly firstElection: NewestLogLeads;
  readonly #onRemoved: () => void;
  readonly #replicator: Replicator;
  readonly #data: MemberData;
  readonly #known: KnownTimeline;
  readonly #quietLog: QuietLog;
  /** A proposal with an unknown outcome is repeated with the same id. */
  #upgraded: Timeline | undefined;
  #isBorn = false;
  /** Wakes `announce` when this member has accepted a timeline. */
  readonly #announcing: Scope;

  constructor(replicator: Replicator, data: MemberData, known: KnownTimeline, onRemoved: () => void) {
    this.branches = new BranchCheck(replicator, data.wal, known);
    this.firstElection = new NewestLogLeads(replicator, data);
    this.#onRemoved = onRemoved;
    this.#replicator = replicator;
    this.#data = data;
    this.#known = known;
    this.#announcing = replicator.scope.child();
    this.#quietLog = new QuietLog(replicator.env, replicator.log);
    this.leftBehind = new LeftBehindReplicas(replicator.env, replicator.config.electionMs);
    this.others = new OtherTimelines(replicator);
  }

  get summary(): Summary & Pick<TimelineReport, "index"> {
    const { machine } = this.#replicator;
    const { claim, timeline: history } = this.#known;
    return { claim, history, ...positionOf(machine), keys: clientKeyCount(machine.mvcc) };
  }

  get record(): TimelineRecord {
    return this.#known.record;
  }

  /** Undefined unless a recovery has begun the timeline. */
  get recovered(): Recovered | undefined {
    const { id = "", birth } = this.#known.timeline ?? this.#known.candidate ?? {};
    return birth && { id, birth };
  }

  /** Whether the timeline is recovered, and lacks voters for its first write (src/server/recovery/rules.ts). */
  get isUnborn(): boolean {
    const recovered = this.#isBorn ? undefined : this.recovered;
    if (recovered === undefined) return false;
    this.#isBorn = missingVoters(recovered, this.#replicator.machine.cluster) === 0;
    return !this.#isBorn;
  }

  /** Rejects if the member stops first. */
  async awaitBirth(): Promise<void> {
    while (this.isUnborn) await this.#replicator.scope.sleepOrThrow(this.#replicator.config.heartbeatMs);
  }

  start(): void {
    this.#known.onClaim = (peer, claim) => {
      if (claim === this.#known.claim) this.branches.met(peer);
      if (mayExchange(this.#known.claim, claim)) this.others.forget(peer);
      else if (this.others.seen(peer))
        this.#replicator.scope.after(0, () => this.#inBackground(this.#compareWith(peer)));
    };
  }

  applied({ command }: Applied, entry: Entry): void {
    if (command !== "clusterMemberAttrSet") return;
    const timeline = asTimeline(requestUnlessOnKeys(entry)?.history);
    if (timeline !== undefined || this.#hasRun) this.#accept(timeline);
  }

  async stop(): Promise<void> {
    await this.#known.save();
  }

  /** Announces this member's name and client URLs, after a read barrier. In a new cluster, the leader goes first, with the id. */
  async announce(): Promise<void> {
    const { machine, config } = this.#replicator;
    const isFirst = (): boolean => !machine.cluster.members().some(hasRun);
    while (this.#known.claim === NEW && isFirst() && !this.#replicator.isLeader) {
      if (this.#replicator.scope.hasEnded) throw errors.stopped;
      await this.#announcing.sleep(config.heartbeatMs);
    }
    const mayName = (): boolean =>
      this.#known.timeline === undefined &&
      (this.#known.claim === NEW ? isFirst() : machine.cluster.members().length === 1);
    const { term } = this.#replicator.role;
    if (mayName()) await Promise.all([this.#replicator.confirmLeadership(), this.#replicator.reads.sharedBarrier()]);
    if (mayName()) return await this.#name(term);
    this.#accept(undefined);
    if (!(await this.#known.save()) && !this.#hasRun) throw new Error("the timeline is not on disk");
    await this.#replicator.propose({ clusterMemberAttrSet: announcementOf(this.#replicator) });
    this.#inBackground(this.#nameRunningCluster());
  }

  async answer(body: Buffer): Promise<PeerHttpAnswer> {
    const question = parseQuestion(body);
    if (question === undefined) return { status: 400, body: "the body must be MEMBER-ID APPLIED-INDEX\n" };
    const { summary } = this;
    const standing = standingOf(this.#replicator, question.from);
    const entries = question.index === 0 ? [] : await this.#sample(question.index);
    const { machine, memberId, wal } = this.#replicator;
    const nearest = Math.min(Math.max(question.index, wal.firstIndex + 1), summary.index);
    const point = question.index === 0 ? undefined : await pointOf(this.#replicator, this.#data.wal, nearest);
    const before = question.index === 0 ? undefined : await beforeLog(this.#replicator, this.#data.wal);
    const voter = machine.confState.voters.includes(memberId) ? hexId(memberId) : undefined;
    const roleChanges = machine.cluster.member(memberId)?.roleChanges;
    if (this.#replicator.scope.hasEnded || !(await this.#known.save()))
      return { status: 503, body: "the timeline is not on disk\n" };
    const { hasSeenLeader } = this.firstElection;
    const end = endOfLog(this.#replicator);
    const report: TimelineReport = {
      ...summary,
      standing,
      entries,
      point,
      before,
      voter,
      roleChanges,
      end,
      hasSeenLeader,
    };
    return { status: 200, contentType: "application/json", body: JSON.stringify(report) };
  }

  get #hasRun(): boolean {
    return hasRun(this.#replicator.machine.cluster.member(this.#replicator.memberId));
  }

  #accept(timeline: Timeline | undefined): void {
    if (!this.#replicator.scope.hasEnded) this.#known.accept(timeline);
    this.#announcing.wake();
  }

  /** Only the leader of `term` may append the id. It has applied all entries of earlier leaders, and none had one. */
  async #name(term: number): Promise<void> {
    this.#upgraded ??= drawTimeline(this.#replicator.env, "upgraded");
    const { descent = "", ...drawn } = this.#known.candidate ?? this.#upgraded;
    const timeline = { ...drawn, descent };
    await this.#replicator.propose(
      { clusterMemberAttrSet: announcementOf(this.#replicator), history: timeline },
      (now) => (now.role === "leader" && now.term === term ? undefined : errors.notLeader),
    );
    await this.#known.save();
  }

  /** Waits for every member, because one that is down, is behind or runs etcd may have an id that the rest has lost. */
  async #nameRunningCluster(): Promise<void> {
    const replicator = this.#replicator;
    const isWanted = (): boolean => this.#known.claim === UNNAMED && !this.#replicator.scope.hasEnded;
    let start = { term: 0, index: 0 };
    for (; isWanted(); await this.#replicator.scope.sleep(NAMING_POLL_MS)) {
      if (!replicator.isLeader) continue;
      try {
        const { term } = replicator.role;
        if (start.term !== term) {
          await replicator.reads.barrier(PATIENT);
          start = { term, index: replicator.machine.appliedIndex };
        }
        const peers = replicator.machine.cluster.members().filter(({ id }) => id !== replicator.memberId);
        const reports = await Promise.all(peers.map(({ id }) => askForReport(replicator, id, 0)));
        if (isWanted() && reports.every((each) => each?.claim === UNNAMED && each.index >= start.index))
          await this.#name(term);
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        replicator.log.debug({ error: error.message }, "could not give the cluster a timeline id; trying again");
      }
    }
  }

  async #compareWith(peer: bigint): Promise<void> {
    const replicator = this.#replicator;
    const known = this.#known;
    const index = replicator.machine.appliedIndex;
    const isOpen = known.timeline === undefined && index >= this.#data.ahead.index;
    const report = await askForReport(replicator, peer, isOpen ? index : 0);
    if (report === undefined || this.#replicator.scope.hasEnded) return;
    const entries = isOpen ? await this.#sample(Math.min(index, report.index)) : [];
    const { leader } = replicator.role;
    const followsAnother = leader !== 0n && leader !== peer;
    const own = { candidate: known.candidate?.id, hasRun: this.#hasRun, followsAnother, index, entries };
    if (isOpen && isSameTimeline(own, report)) {
      // Other new members, to which streams are open, may still bootstrap another timeline.
      if (known.claim === NEW && leader !== peer) replicator.reconnect();
      this.#accept(report.history);
    } else if (isOpen && isRemovedBy(own, report)) this.#onRemoved();
    if (report.claim === known.claim) this.others.forget(peer);
    else this.others.reported(peer, report, this.summary);
  }

  #sample(index: number): Promise<TimelineReport["entries"]> {
    return sampleLog(this.#replicator, this.#data.wal, Math.min(index, this.#replicator.machine.appliedIndex));
  }

  #inBackground(work: Promise<void>): void {
    work.catch((error: unknown) => this.#quietLog.warn({ error: String(error) }, "could not compare timelines"));
  }
}
