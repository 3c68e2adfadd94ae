import { lastIndex, termAt } from "../../../../raft/log.ts";
import { isMajority } from "../../../../raft/quorum.ts";
import { hasRun, roleVersion } from "../../../../storage/stored-json.ts";
import type { LogPoint, Wal } from "../../../../storage/wal/wal.ts";
import { PATIENT } from "../../../api/call-limits.ts";
import { hexId } from "../../../api/ids.ts";
import { QuietLog } from "../../../platform/logging/quiet-log.ts";
import { isTimelineId } from "../../peer/timeline-claim.ts";
import { type PeerTimeline, type SnapshotMessage, SnapshotRefusedError } from "../../peer/transport.ts";
import type { Part } from "../../replication/part.ts";
import type { Replicator } from "../../replication/replicator.ts";
import { askForReport, pointOf, sampleLog } from "./report.ts";
import { compareLogs } from "./same-timeline.ts";

/** Senders choose their ids. */
const MAX_CHECKS = 16;
/** A peer whose log has differed may be slow or restart. It may also have withdrawn, so its objection to a snapshot ends. */
const OBJECTION_ELECTIONS = 30;
const ADVICE =
  "a member was rolled back to an older copy of its data. Start all members: a member withdraws when a majority differs from it";

/** Withdraws this member if its cluster is on another branch. docs/design.md explains branches. */
export class BranchCheck implements Part {
  readonly #replicator: Replicator;
  readonly #wal: Wal;
  readonly #known: PeerTimeline;
  readonly #log: QuietLog;
  readonly #running = new Set<bigint | "all">();
  #objectsUntil = 0;

  constructor(replicator: Replicator, wal: Wal, known: PeerTimeline) {
    this.#replicator = replicator;
    this.#wal = wal;
    this.#known = known;
    this.#log = new QuietLog(replicator.env, replicator.log);
  }

  ticked(): void {
    const { disputes } = this.#replicator;
    if (disputes.isInDoubt) this.#start("all", () => this.#compareWithAll());
  }

  /** A snapshot replaces the log, which may be the only copy of a branch. */
  async checkSnapshot({ from, snapshot }: SnapshotMessage): Promise<void> {
    const verdicts = await this.#compareWithAll(this.#replicator.config.electionMs);
    const isSame = verdicts.get(from) ?? this.#replicator.env.now() >= this.#objectsUntil;
    if (isSame && !this.#isOutOfOrder(snapshot.metadata)) return;
    throw new SnapshotRefusedError(409, `the log of this member is of another branch: ${ADVICE}`);
  }

  /** A peer of this timeline has called. The only voter has decided every change of the members, unless it was rolled back. */
  met(peer: bigint): void {
    const replicator = this.#replicator;
    const { machine, memberId } = replicator;
    const isOnlyVoter = (): boolean => machine.confState.voters.join() === `${memberId}`;
    if (!isOnlyVoter() || !isTimelineId(this.#known.claim) || peer === memberId) return;
    this.#start(peer, async () => {
      const report = await askForReport(replicator, peer, 0);
      const isUnexplained = (): boolean => {
        const listed = machine.cluster.member(peer);
        if (listed === undefined) return !machine.cluster.isRemoved(peer);
        // A peer that has missed its demotion also calls itself a voter.
        const claimed = {
          role: report?.voter === hexId(peer) ? "voter" : "learner",
          roleChanges: report?.roleChanges ?? 0,
        } as const;
        return roleVersion(claimed) > roleVersion(listed);
      };
      if (report?.claim !== this.#known.claim || report.standing !== "has run" || !isUnexplained()) return;
      // The change may be in the log, and not applied yet.
      await replicator.reads.barrier(PATIENT);
      if (!isOnlyVoter() || !isUnexplained()) return;
      await replicator.withdraw(
        `its log names it as the only voter, but member ${hexId(peer)} has joined the cluster since`,
      );
    });
  }

  /** Returns for each peer whether its log agrees with this one, or undefined if that is unknown. */
  async #compareWithAll(timeoutMs?: number): Promise<Map<bigint, boolean | undefined>> {
    const replicator = this.#replicator;
    const { cluster, confState } = replicator.machine;
    const peers = cluster
      .members()
      .filter(({ id }) => id !== replicator.memberId && hasRun(cluster.member(replicator.memberId)));
    const verdicts = new Map(
      await Promise.all(peers.map(async ({ id }) => [id, await this.#compare(id, timeoutMs)] as const)),
    );
    const rival = peers.find(({ id }) => verdicts.get(id) === false)?.id;
    for (const [id, isSame] of verdicts) {
      if (!rival || isSame !== undefined || !(await this.#continues(id, rival, timeoutMs))) continue;
      // The rival may have healed since its first answer. Then both peers have the log of this member.
      if ((await this.#compare(rival, timeoutMs)) === false) verdicts.set(id, false);
    }
    const others = confState.voters.filter((id) => verdicts.get(id) === false).map(hexId);
    if (isMajority(others.length, confState.voters.length) && !replicator.isStopping) {
      await replicator.withdraw(`a majority of the voters (${others.join(", ")}) has other entries`);
    }
    return verdicts;
  }

  async #compare(peer: bigint, timeoutMs?: number): Promise<boolean | undefined> {
    const replicator = this.#replicator;
    const { log } = replicator.raft;
    const around = Math.min(Math.max(log.commit, replicator.disputes.index), lastIndex(log));
    const report = await askForReport(replicator, peer, around, timeoutMs);
    if (report?.claim !== this.#known.claim || replicator.isStopping) return undefined;
    // Entries that are not applied yet may be replaced while the log is read.
    const index = replicator.machine.appliedIndex;
    const entries = await sampleLog(replicator, this.#wal, Math.min(around, report.index));
    const { point, before } = report;
    const own = point && (await pointOf(replicator, this.#wal, point.index));
    const byDigest = own?.digest && point?.digest && own.term === point.term ? own.digest === point.digest : undefined;
    const isOutOfOrder = [point, before].some((each) => each && this.#isOutOfOrder(each));
    const isSame = isOutOfOrder ? false : (byDigest ?? compareLogs({ index, entries }, report));
    if (isSame !== false) return isSame;
    this.#log.warn({ "remote-peer-id": hexId(peer), advice: ADVICE }, "the log of a peer differs from this member's");
    this.#objectsUntil = replicator.env.now() + OBJECTION_ELECTIONS * replicator.config.electionMs;
    this.met(peer);
    return false;
  }

  /** The log of a peer may begin after the end of this one, as after a healing. It can still be compared with that of `other`. */
  async #continues(peer: bigint, other: bigint, timeoutMs?: number): Promise<boolean> {
    const end = lastIndex(this.#replicator.raft.log);
    const first = (await askForReport(this.#replicator, peer, end, timeoutMs))?.point;
    if (!first?.digest || first.index < end) return false;
    const point = (await askForReport(this.#replicator, other, first.index, timeoutMs))?.point;
    return point?.index === first.index && point.term === first.term && point.digest === first.digest;
  }

  /** Terms never fall within a log. So a committed entry can show another branch even if the logs do not overlap. */
  #isOutOfOrder({ index, term }: LogPoint): boolean {
    const { log } = this.#replicator.raft;
    const own = termAt(log, log.commit) ?? term;
    return (index >= log.commit && term < own) || (index <= log.commit && term > own);
  }

  /** Runs each check at most once per election timeout. */
  #start(key: bigint | "all", check: () => Promise<unknown>): void {
    if (this.#running.has(key) || this.#running.size >= MAX_CHECKS) return;
    this.#running.add(key);
    this.#replicator.scope.after(0, async () => {
      await check().catch((error: unknown) => this.#log.warn({ error: String(error) }, "could not compare logs"));
      this.#replicator.scope.after(this.#replicator.config.electionMs, () => this.#running.delete(key));
    });
  }
}
