import { type Message, NONE, type NodeId, type SoftState } from "../../../../raft/types.ts";
import type { LogPoint } from "../../../../storage/wal/wal.ts";
import { hexId } from "../../../api/ids.ts";
import { stateInResponse } from "../../datadir/start/join.ts";
import type { MemberData } from "../../datadir/start/member-data.ts";
import { ask } from "../../peer/question.ts";
import type { Part } from "../../replication/part.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Scope } from "../../replication/scope.ts";
import { endOfLog, TIMELINE } from "./report.ts";

/** The preferred peer may be unable to win, or its disk may hang. So an election is held up for at most this many election timeouts. */
const PATIENT_ELECTIONS = 10;
/** Only at first. A member may be without a leader for days, and then asks each voter once per election timeout. */
const QUESTIONS_PER_ELECTION = 4;

/**
 * The end of a voter's log. `pending`: the voter has not answered yet, or is still opening its data. `none`: it is down, has no
 * data of this timeline, or runs etcd.
 */
type PeerLog = LogPoint | "pending" | "none";

const isNewer = (a: LogPoint, b: LogPoint): boolean => a.term > b.term || (a.term === b.term && a.index > b.index);

/**
 * Lets the voter with the newest log win the first election after a start.
 *
 * Raft elects any member whose log is as new as those of a majority. That is not enough if all disks were restored from copies of
 * different points in time, because the older copies may be a majority. So until this member has seen a leader, it keeps asking the voters
 * where their logs end, and supports no candidate that one of them surpasses. It only drops messages, which Raft always tolerates.
 */
export class NewestLogLeads implements Part {
  hasSeenLeader = false;
  readonly #replicator: Replicator;
  readonly #timelineId: string | undefined;
  readonly #scope: Scope;
  readonly #logs = new Map<NodeId, PeerLog>();
  /** A peer has had a leader, so this is not the first election after a restore. A silent voter then holds up nobody. */
  #hasClusterRun = false;
  /** For each peer, the term for which this member was a candidate when the peer last asked for a pre-vote. */
  readonly #askedDuring = new Map<NodeId, number>();
  #holdsUpSince: number | undefined;

  constructor(replicator: Replicator, { ahead, timeline }: MemberData) {
    this.#replicator = replicator;
    this.#timelineId = timeline.history?.id;
    this.#scope = replicator.scope.child();
    for (const { id, role } of ahead.cluster.members()) {
      if (role === "voter" && id !== replicator.memberId) this.#logs.set(id, "pending");
    }
    // Logs without a timeline id cannot be compared. Of two voters, neither can be outvoted.
    if (this.#timelineId === undefined || this.#logs.size < 2) this.#scope.end();
  }

  start(): void {
    for (const id of this.#logs.keys()) {
      this.#keepAsking(id).catch((error: unknown) => {
        this.#logs.set(id, "none");
        this.#replicator.log.warn({ "remote-peer-id": hexId(id), error: String(error) }, "could not compare logs");
      });
    }
  }

  roleChanged({ leader }: SoftState): void {
    if (leader === NONE) return;
    this.hasSeenLeader = true;
    this.#scope.end();
  }

  /** Whether Raft gets this message of a peer. */
  admits(message: Message): boolean {
    if (this.#scope.hasEnded) return true;
    switch (message.type) {
      case "MsgPreVote":
      case "MsgVote": {
        const end = { term: message.logTerm, index: message.index };
        if (this.#logs.get(message.from) === "pending") this.#logs.set(message.from, end);
        if (!isNewer(this.#ownEnd, end)) return message.transfer || this.#supports(message.from, end);
        // Raft rejects this candidate by itself.
        if (message.type === "MsgPreVote") this.#campaignIfNewest(message.from);
        return true;
      }
      case "MsgPreVoteResp":
      case "MsgVoteResp":
        return message.reject || this.#supports(this.#replicator.memberId, this.#ownEnd);
      default:
        return true;
    }
  }

  get #ownEnd(): LogPoint {
    return endOfLog(this.#replicator);
  }

  /** The other members wait for this one, whose own election timeout may be longer than their patience. */
  #campaignIfNewest(asker: NodeId): void {
    const { memberId, role, raft, config, enqueue } = this.#replicator;
    // The vote requests of a candidate wait for its disk.
    if (!config.preVote || raft.log.writes.length > 0) return;
    // An election gets one timeout of the peer. It has then failed, for example because a starting voter has held up a vote.
    if (role.role === "candidate" && this.#askedDuring.get(asker) !== role.term) {
      this.#askedDuring.set(asker, role.term);
      return;
    }
    // This also starts the wait of this member, which would otherwise begin only when the asker's wait is over.
    if (this.#supports(memberId, this.#ownEnd)) enqueue({ kind: "campaign" });
  }

  #supports(candidate: NodeId, end: LogPoint): boolean {
    const { env, config, log } = this.#replicator;
    const preferred = this.#preferredTo(candidate, end);
    if (preferred === undefined) return true;
    const fields = { "remote-peer-id": hexId(preferred) };
    if (this.#holdsUpSince === undefined) log.info(fields, "the election waits for a peer that may have a newer log");
    this.#holdsUpSince ??= env.now();
    if (env.now() - this.#holdsUpSince < PATIENT_ELECTIONS * config.electionMs) return false;
    log.warn(fields, "the election no longer waits for a peer that may have a newer log");
    this.#scope.end();
    return true;
  }

  /** Returns a voter whose log is newer than that of the candidate, or may be. */
  #preferredTo(candidate: NodeId, end: LogPoint): NodeId | undefined {
    for (const [id, log] of this.#logs) {
      if (id === candidate || log === "none") continue;
      if (log === "pending" ? !this.#hasClusterRun : isNewer(log, end)) return id;
    }
    return undefined;
  }

  async #keepAsking(id: NodeId): Promise<void> {
    const { config, machine } = this.#replicator;
    for (let round = 0; !this.#scope.hasEnded; round++) {
      // The transport knows a peer only when this member has applied the entry that adds it.
      if (machine.cluster.member(id) !== undefined) this.#logs.set(id, await this.#ask(id));
      else if (machine.cluster.isRemoved(id)) this.#logs.set(id, "none");
      const hasJustStarted = round < PATIENT_ELECTIONS * QUESTIONS_PER_ELECTION;
      await this.#scope.sleep(hasJustStarted ? config.electionMs / QUESTIONS_PER_ELECTION : config.electionMs);
    }
  }

  async #ask(id: NodeId): Promise<PeerLog> {
    const { transport, config, env } = this.#replicator;
    const askedAt = env.now();
    // The election waits for this answer.
    const outcome = await ask(this.#replicator, id, TIMELINE, { timeoutMs: config.electionMs });
    if (outcome.kind === "answered") {
      const { end, claim, hasSeenLeader } = outcome.answer;
      if (end === undefined || claim !== this.#timelineId) return "none";
      if (hasSeenLeader === true) this.#hasClusterRun = true;
      return end;
    }
    if (outcome.kind !== "silent") return stateInResponse(outcome.response) === "opening" ? "pending" : "none";
    const former = this.#logs.get(id) ?? "none";
    // A peer whose Raft streams are open is only slow, so its former answer still counts.
    if (transport.activeSince(id) !== undefined) return former;
    // A peer that opens its data has no streams. If it is busy, its machine takes the connection, and the call does not fail at once.
    const isBusy = outcome.error.connected && env.now() - askedAt >= config.electionMs / 2;
    if (!isBusy) return "none";
    return former === "none" ? "pending" : former;
  }
}
