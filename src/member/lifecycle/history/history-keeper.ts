import type { Entry } from "../../../../raft/types.ts";
import { hasRun } from "../../../../storage/stored-json.ts";
import { PATIENT } from "../../../api/call-limits.ts";
import { ApiError, errors } from "../../../api/errors.ts";
import { hexId } from "../../../api/ids.ts";
import { requestTimeoutMs } from "../../../config/config.ts";
import { asHistory, type History } from "../../../datadir/history/history-file.ts";
import { drawHistory } from "../../../datadir/history/own-history.ts";
import type { MemberData } from "../../../datadir/start/member-data.ts";
import { mayExchange, NEW, UNNAMED } from "../../../peer/history-claim.ts";
import type { PeerHttpAnswer } from "../../../peer/transport.ts";
import { QuietLog } from "../../../platform/logging/quiet-log.ts";
import type { Part } from "../../../replica/part.ts";
import type { Replica } from "../../../replica/replica.ts";
import type { Scope } from "../../../replica/scope.ts";
import { requestUnlessOnKeys } from "../../../state/entry.ts";
import type { Applied } from "../../../state/machine.ts";
import { announcementOf } from "../../announcement.ts";
import { positionOf } from "../../upkeep/store-comparison.ts";
import { BranchCheck } from "./branch-check.ts";
import type { KnownHistory } from "./known-history.ts";
import { NewestLogLeads } from "./newest-log-leads.ts";
import { OtherHistories, type Summary } from "./other-histories.ts";
import { askForReport, endOfLog, parseQuestion, pointOf, type Report, sampleLog, standingOf } from "./report.ts";
import { isRemovedBy, isSameHistory } from "./same-history.ts";

/** The leader of a cluster without an id asks this often whether all members can store one. */
const NAMING_POLL_MS = 2_000;

/**
 * Gives the cluster its history id, and learns it from the log or from a peer. README.md in this folder explains why one history
 * never gets two ids.
 */
export class HistoryKeeper implements Part {
  readonly others: OtherHistories;
  readonly branches: BranchCheck;
  readonly firstElection: NewestLogLeads;
  readonly #onRemoved: () => void;
  readonly #replica: Replica;
  readonly #data: MemberData;
  readonly #known: KnownHistory;
  readonly #quietLog: QuietLog;
  /** A proposal with an unknown outcome is repeated with the same id. */
  #upgraded: History | undefined;
  /** Wakes `announce` when this member has accepted a history. */
  readonly #announcing: Scope;

  constructor(replica: Replica, data: MemberData, known: KnownHistory, onRemoved: () => void) {
    this.branches = new BranchCheck(replica, data.wal, known);
    this.firstElection = new NewestLogLeads(replica, data);
    this.#onRemoved = onRemoved;
    this.#replica = replica;
    this.#data = data;
    this.#known = known;
    this.#announcing = replica.scope.child();
    this.#quietLog = new QuietLog(replica.env, replica.log);
    this.others = new OtherHistories(replica);
  }

  get summary(): Summary & Pick<Report, "index"> {
    return { claim: this.#known.claim, history: this.#known.history, ...positionOf(this.#replica.machine) };
  }

  start(): void {
    this.#known.onClaim = (peer, claim) => {
      if (claim === this.#known.claim) this.branches.met(peer);
      if (mayExchange(this.#known.claim, claim)) this.others.forget(peer);
      else if (this.others.seen(peer)) this.#replica.scope.after(0, () => this.#inBackground(this.#compareWith(peer)));
    };
  }

  applied({ command }: Applied, entry: Entry): void {
    if (command !== "clusterMemberAttrSet") return;
    const history = asHistory(requestUnlessOnKeys(entry)?.history);
    if (history !== undefined || this.#hasRun) this.#accept(history);
  }

  async stop(): Promise<void> {
    await this.#known.save();
  }

  /** Announces this member's name and client URLs, after a read barrier. In a new cluster, the leader goes first, with the id. */
  async announce(): Promise<void> {
    const { machine, config } = this.#replica;
    const isFirst = (): boolean => !machine.cluster.members().some(hasRun);
    while (this.#known.claim === NEW && isFirst() && !this.#replica.isLeader) {
      if (this.#replica.scope.hasEnded) throw errors.stopped;
      await this.#announcing.sleep(config.heartbeatMs);
    }
    const mayName = (): boolean =>
      this.#known.history === undefined &&
      (this.#known.claim === NEW ? isFirst() : machine.cluster.members().length === 1);
    const { term } = this.#replica.role;
    if (mayName()) await Promise.all([this.#replica.confirmLeadership(), this.#replica.reads.sharedBarrier()]);
    if (mayName()) return await this.#name(term);
    this.#accept(undefined);
    if (!(await this.#known.save()) && !this.#hasRun) throw new Error("the history is not on disk");
    await this.#replica.propose({ clusterMemberAttrSet: announcementOf(this.#replica) });
    this.#inBackground(this.#nameRunningCluster());
  }

  async answer(body: Buffer): Promise<PeerHttpAnswer> {
    const question = parseQuestion(body);
    if (question === undefined) return { status: 400, body: "the body must be MEMBER-ID APPLIED-INDEX\n" };
    const { summary } = this;
    const standing = standingOf(this.#replica, question.from);
    const entries = question.index === 0 ? [] : await this.#sample(question.index);
    const { machine, memberId, wal } = this.#replica;
    const nearest = Math.min(Math.max(question.index, wal.firstIndex + 1), summary.index);
    const point = question.index === 0 ? undefined : await pointOf(this.#replica, this.#data.wal, nearest);
    const voter = machine.confState.voters.includes(memberId) ? hexId(memberId) : undefined;
    const roleChanges = machine.cluster.member(memberId)?.roleChanges;
    if (this.#replica.scope.hasEnded || !(await this.#known.save()))
      return { status: 503, body: "the history is not on disk\n" };
    const { hasSeenLeader } = this.firstElection;
    const end = endOfLog(this.#replica);
    const report: Report = { ...summary, standing, entries, point, voter, roleChanges, end, hasSeenLeader };
    return { status: 200, contentType: "application/json", body: JSON.stringify(report) };
  }

  get #hasRun(): boolean {
    return hasRun(this.#replica.machine.cluster.member(this.#replica.memberId));
  }

  #accept(history: History | undefined): void {
    if (!this.#replica.scope.hasEnded) this.#known.accept(history);
    this.#announcing.wake();
  }

  /** Only the leader of `term` may append the id. It has applied all entries of earlier leaders, and none had one. */
  async #name(term: number): Promise<void> {
    this.#upgraded ??= drawHistory(this.#replica.env, "upgraded");
    const { descent = "", ...drawn } = this.#known.candidate ?? this.#upgraded;
    const history = { ...drawn, descent };
    await this.#replica.propose({ clusterMemberAttrSet: announcementOf(this.#replica), history }, (now) =>
      now.role === "leader" && now.term === term ? undefined : errors.notLeader,
    );
    await this.#known.save();
  }

  /** Waits for every member, because one that is down, is behind or runs an earlier release may have an id that the rest has lost. */
  async #nameRunningCluster(): Promise<void> {
    const replica = this.#replica;
    const isWanted = (): boolean => this.#known.claim === UNNAMED && !this.#replica.scope.hasEnded;
    let start = { term: 0, index: 0 };
    for (; isWanted(); await this.#replica.scope.sleep(NAMING_POLL_MS)) {
      if (!replica.isLeader) continue;
      try {
        const { term } = replica.role;
        if (start.term !== term) {
          await replica.reads.barrier(PATIENT);
          start = { term, index: replica.machine.appliedIndex };
        }
        const peers = replica.machine.cluster.members().filter(({ id }) => id !== replica.memberId);
        const reports = await Promise.all(peers.map(({ id }) => this.#ask(id, 0)));
        if (isWanted() && reports.every((each) => each?.claim === UNNAMED && each.index >= start.index))
          await this.#name(term);
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        replica.log.debug({ error: error.message }, "could not give the cluster a history id; trying again");
      }
    }
  }

  async #compareWith(peer: bigint): Promise<void> {
    const replica = this.#replica;
    const known = this.#known;
    const index = replica.machine.appliedIndex;
    const isOpen = known.history === undefined && index >= this.#data.ahead.index;
    const report = await this.#ask(peer, isOpen ? index : 0);
    if (report === undefined || this.#replica.scope.hasEnded) return;
    const entries = isOpen ? await this.#sample(Math.min(index, report.index)) : [];
    const { leader } = replica.role;
    const followsAnother = leader !== 0n && leader !== peer;
    const own = { candidate: known.candidate?.id, hasRun: this.#hasRun, followsAnother, index, entries };
    if (isOpen && isSameHistory(own, report)) {
      // Other new members, to which streams are open, may still found another history.
      if (known.claim === NEW && leader !== peer) replica.reconnect();
      this.#accept(report.history);
    } else if (isOpen && isRemovedBy(own, report)) this.#onRemoved();
    if (report.claim === known.claim) this.others.forget(peer);
    else this.others.reported(peer, report, this.summary);
  }

  #ask(peer: bigint, index: number): Promise<Report | undefined> {
    return askForReport(this.#replica, peer, index, requestTimeoutMs(this.#replica.config));
  }

  #sample(index: number): Promise<Report["entries"]> {
    return sampleLog(this.#replica, this.#data.wal, Math.min(index, this.#replica.machine.appliedIndex));
  }

  #inBackground(work: Promise<void>): void {
    work.catch((error: unknown) => this.#quietLog.warn({ error: String(error) }, "could not compare histories"));
  }
}
