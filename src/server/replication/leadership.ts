import { status } from "../../../raft/raft.ts";
import type { SoftState } from "../../../raft/types.ts";
import { errors } from "../../api/errors.ts";
import { hexId } from "../../api/ids.ts";
import type { PeerTransport } from "../peer/transport.ts";
import type { Replicator } from "./replicator.ts";

export interface LeadershipDeps extends Pick<Replicator, "env" | "scope" | "log" | "memberId" | "raft" | "enqueue"> {
  readonly transport: Pick<PeerTransport, "activeSince" | "roundTripMs">;
  readonly softState: () => SoftState;
  /** A voter with a higher rank is a better successor. */
  readonly rankOf: (id: bigint) => number;
  /** Raft gives up a transfer after this time. */
  readonly electionMs: number;
}

const POLL_MS = 2;
/** After the leader has told a voter to campaign, the election and the first message of the new leader take this many round trips. */
const ELECTION_ROUND_TRIPS = 2;

/** Transfers the leadership, so that the cluster does not have to wait for an election timeout. */
export class Leadership {
  readonly #deps: LeadershipDeps;

  constructor(deps: LeadershipDeps) {
    this.#deps = deps;
  }

  /**
   * If this member leads, transfers the leadership to the connected voter with the highest rank, if there is one. Among equals, it
   * chooses the longest connection, and voters that lack committed entries come last, because their disks may be slow.
   */
  async handOver(why: string): Promise<void> {
    const { raft, memberId, transport, softState, log, rankOf } = this.#deps;
    if (softState().role !== "leader") return;
    const { progress, commit } = status(raft);
    const target = progress
      .filter((peer) => peer.id !== memberId && !peer.learner)
      .map((peer) => ({ id: peer.id, isBehind: peer.match < commit, since: transport.activeSince(peer.id) }))
      .flatMap((peer) => (peer.since === undefined ? [] : [{ ...peer, since: peer.since }]))
      .sort((a, b) => rankOf(b.id) - rankOf(a.id) || Number(a.isBehind) - Number(b.isBehind) || a.since - b.since)[0];
    if (target === undefined) return;
    log.info({ to: hexId(target.id) }, `handing leadership over ${why}`);
    await this.#transfer(memberId, target.id);
  }

  /** Resolves when another member leads, or when the transfer to this voter has failed. */
  transferTo(target: bigint): Promise<void> {
    return this.#transfer(this.#deps.memberId, target);
  }

  /** Asks the leader, `from`, which is about to be removed, to transfer the leadership to this member. */
  async askForLeadership(from: bigint): Promise<void> {
    this.#deps.log.info({ from: hexId(from) }, "asking for the leadership before that member is removed");
    await this.#transfer(from, this.#deps.memberId);
  }

  /**
   * Transfers the leadership to a voter and resolves when it leads (N-14). Rejects if that takes longer than an
   * election timeout and the election itself. The transfer is not repeated, so that the caller does not wait for a member that cannot lead.
   */
  async moveTo(target: bigint): Promise<void> {
    const { raft, memberId, softState, log } = this.#deps;
    if (softState().role !== "leader") throw errors.notLeader;
    const voter = status(raft).progress.find(({ id, learner }) => id === target && !learner);
    if (voter === undefined) throw errors.badLeaderTransferee;
    if (target === memberId) return;
    log.info({ to: hexId(target) }, "handing leadership over on request");
    await this.#transfer(memberId, target);
    if (softState().leader !== target) throw errors.timeoutLeaderTransfer;
  }

  /** Resolves when another member than `from` leads. If the transfer fails, logs a warning and resolves, too. */
  async #transfer(from: bigint, to: bigint): Promise<void> {
    const { env, scope, log, memberId, transport, softState, enqueue, electionMs } = this.#deps;
    const { term } = softState();
    enqueue({ kind: "transferLeader", to });
    const roundTripMs = transport.roundTripMs(to === memberId ? from : to) ?? 0;
    const end = env.now() + electionMs + ELECTION_ROUND_TRIPS * roundTripMs;
    while (env.now() < end) {
      const now = softState();
      if (now.term > term && now.leader !== 0n && now.leader !== from) return;
      if (to !== memberId && transport.activeSince(to) === undefined) break;
      await scope.sleep(POLL_MS);
      if (scope.hasEnded) return;
    }
    log.warn({ to: hexId(to) }, "leadership was not taken over in time");
  }
}
