/** The state of a member, and the changes to it that several files make. */

import { assert } from "./assert.ts";
import type { Log } from "./log.ts";
import { digestAt, lastIndex, restoreLog, termAt } from "./log.ts";
import type { Progress } from "./progress.ts";
import { becomeReplicate, newProgress } from "./progress.ts";
import { isMajority } from "./quorum.ts";
import type {
  HardState,
  LogRead,
  Message,
  NodeId,
  Proposal,
  RaftConfig,
  ReadPoint,
  Restored,
  Role,
  Snapshot,
  SnapshotMetadata,
  SoftState,
} from "./types.ts";
import { NONE } from "./types.ts";

export interface Raft {
  readonly config: RaftConfig;
  readonly id: NodeId;
  term: number;
  vote: NodeId;
  role: Role;
  leader: NodeId;
  readonly log: Log;

  /** The membership after the applied entries. Both lists are in ascending order. */
  voters: readonly NodeId[];
  learners: readonly NodeId[];

  /**
   * Ticks since the member heard from the leader or granted a vote. On a leader: since the last check of check-quorum.
   */
  electionElapsed: number;
  heartbeatElapsed: number;
  /** Drawn from [electionTicks, 2 * electionTicks) for each timeout. If `yields` is true, the end of that range. */
  electionTimeoutTicks: number;
  /** Whether this candidate leaves the next timeout to a competing candidate. See yieldToRival in election.ts. */
  yields: boolean;
  /** The last term that this member left to a competing pre-candidate. See standBack in election.ts. */
  stoodBackFor: number;
  /** The last leader or candidate that has offered to accept bound proposals, and the term of that offer. */
  binder: NodeId;
  binderTerm: number;
  /** The highest `nextSerial` in the heartbeats of this term, or 0. */
  nextSerial: number;
  /** Whether this pre-candidate asks again at each tick, because the others may notice the loss of the leader later. */
  repeatsPrevote: boolean;
  /** The value of the last input `fitness`. */
  isFit: boolean;
  /** On a candidate or pre-candidate: the responses so far. */
  readonly votes: Map<NodeId, boolean>;
  /** Defined only while the role is leader. */
  leadership: Leadership | undefined;
  /** The recent polls of this term, oldest first. Only the first can have succeeded. */
  polls: Poll[];

  /** When a leader last told this member of lost entries: the last of them, and the term. See hasLostEntries in election.ts. */
  lostThrough: number;
  lostInTerm: number;
  /** Restored.isBehind, until a leader has sent entries or a snapshot. */
  isBehind: boolean;

  /** The latest point for which the state machine can provide a snapshot. */
  snapshotAvailable: SnapshotMetadata | undefined;

  /** Messages to send immediately. */
  outbox: Message[];
  /** Messages to send when everything that this member has now is on disk. */
  afterPersist: Message[];
  readPoints: ReadPoint[];
  logReads: LogRead[];
  /** A received snapshot that was not returned in a Persist yet. */
  receivedSnapshot: Snapshot | undefined;
  lastSeq: number;
  /**
   * Whether to write the commit index even if there is nothing else to write. Set if none was written between two
   * ticks. Without this rule, the commit index would need a write of its own between two writes of entries, although
   * the next one contains it anyway.
   */
  commitDue: boolean;
  /** The commit index in the last Persist at the time of the last tick. */
  commitAtTick: number;
  /** The hard state in the last Persist. */
  prevHardState: HardState;
  prevSoftState: SoftState;
}

export interface Leadership {
  /** All voters and learners in ascending order of ids, including this member while it is one. */
  progress: Progress[];
  /** The last membership change in the log that may not be applied yet. The next one is appended when it is. */
  pendingConfIndex: number;
  /** Membership changes that wait for the previous one, oldest first. */
  readonly waitingChanges: Proposal[];
  /** The member that gets the leadership, or NONE. */
  transferee: NodeId;
  timeoutNowSent: boolean;
  /** Reads that wait for a round, or for the first commit of the term. */
  waitingReads: ReadRequest[];
  /** The rounds that a majority has not confirmed yet, oldest first. */
  readonly readRounds: ReadRound[];
  /** The number of the last round of this term, or 0. */
  lastReadRound: number;
  /** Whether the driver wants every follower to get the current commit index. */
  tellsCommit: boolean;
}

export interface ReadRequest {
  readonly from: NodeId;
  readonly id: Uint8Array;
  /** The term in which the member asked, or 0 if it runs etcd. */
  readonly term: number;
  readonly polls?: true | undefined;
}

/** See follower-reads.ts. */
export interface Poll {
  /** The id of the read. */
  readonly id: Uint8Array;
  confirmedBy: readonly NodeId[];
  /** The leader's answer, while it waits for a majority. */
  answer: { readonly index: number; readonly voters: readonly NodeId[] } | undefined;
}

export interface ReadRound {
  /** Its age. */
  ticks: number;
  readonly number: number;
  /** The number, as heartbeats contain it. */
  readonly context: Uint8Array;
  /** The commit index at its start. */
  readonly index: number;
  readonly requests: readonly ReadRequest[];
}

export function createRaft(config: RaftConfig, restored: Restored): Raft {
  assert(config.id !== NONE, "a member needs an id");
  assert(
    config.electionTicks > config.heartbeatTicks && config.heartbeatTicks > 0,
    "electionTicks > heartbeatTicks > 0",
  );
  assert(config.maxInflight > 0 && config.maxInflightBytes > 0, "an empty in-flight window would stop replication");
  const { hardState, confState } = restored;
  const raft: Raft = {
    config,
    id: config.id,
    term: hardState.term,
    vote: hardState.vote,
    role: "follower",
    leader: NONE,
    log: restoreLog(restored, config.digestOf, config.isMarked),
    isBehind: restored.isBehind ?? false,
    voters: ascending(confState.voters),
    learners: ascending(confState.learners),
    electionElapsed: 0,
    heartbeatElapsed: 0,
    lostThrough: 0,
    lostInTerm: 0,
    electionTimeoutTicks: 0,
    yields: false,
    stoodBackFor: 0,
    binder: NONE,
    binderTerm: 0,
    nextSerial: 0,
    repeatsPrevote: false,
    isFit: true,
    votes: new Map(),
    leadership: undefined,
    polls: [],
    snapshotAvailable: undefined,
    outbox: [],
    afterPersist: [],
    readPoints: [],
    logReads: [],
    receivedSnapshot: undefined,
    lastSeq: 0,
    commitDue: false,
    commitAtTick: hardState.commit,
    prevHardState: hardState,
    prevSoftState: { role: "follower", term: hardState.term, leader: NONE },
  };
  restartElectionTimer(raft);
  return raft;
}

export function ascending(ids: Iterable<NodeId>): readonly NodeId[] {
  return [...new Set(ids)].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
}

export function isVoter(raft: Raft, id: NodeId): boolean {
  return raft.voters.includes(id);
}

export function isMember(raft: Raft, id: NodeId): boolean {
  return raft.voters.includes(id) || raft.learners.includes(id);
}

/** Whether this member and `other` together are a majority of the voters. */
export function isMajorityWith(raft: Raft, other: NodeId): boolean {
  const count = Number(isVoter(raft, raft.id)) + Number(other !== raft.id && isVoter(raft, other));
  return isMajority(count, raft.voters.length);
}

/** Until then, a leader's commit index may be lower than what an earlier leader has acknowledged. */
export function hasCommittedInTerm({ log, term }: Raft): boolean {
  return termAt(log, log.commit) === term;
}

export function progressOf(leadership: Leadership, id: NodeId): Progress | undefined {
  return leadership.progress.find((pr) => pr.id === id);
}

export function restartElectionTimer(raft: Raft): void {
  const { electionTicks, random } = raft.config;
  raft.electionElapsed = 0;
  raft.electionTimeoutTicks = electionTicks + (raft.yields ? electionTicks : random(electionTicks));
}

/**
 * Drops the unsent votes and acknowledgements of the old term, which are useless now. This guarantees that an
 * acknowledgement is sent with or after the write that contains the acknowledged entries. The leader of the newer term
 * may be about to replace these entries.
 */
function enterTerm(raft: Raft, term: number): void {
  assert(term >= raft.term, `term ${term} is behind ${raft.term}`);
  if (term === raft.term) return;
  raft.term = term;
  raft.vote = NONE;
  raft.afterPersist.length = 0;
  raft.polls = [];
  raft.nextSerial = 0;
  // The log of the next leader may end before their index (see ReadPoint).
  raft.readPoints = [];
}

/** Changes the role, and drops the state of the previous role: votes, progress, waiting reads and a transfer. */
function enterRole(raft: Raft, role: Role, leader: NodeId): void {
  raft.role = role;
  raft.leader = leader;
  if (leader !== NONE) raft.yields = false;
  raft.votes.clear();
  raft.leadership = undefined;
  raft.heartbeatElapsed = 0;
  restartElectionTimer(raft);
}

export function becomeFollower(raft: Raft, term: number, leader: NodeId): void {
  enterTerm(raft, term);
  enterRole(raft, "follower", leader);
}

/** Changes neither the term nor the vote, because a pre-candidate only asks. */
export function becomePrecandidate(raft: Raft): void {
  enterRole(raft, "precandidate", NONE);
}

export function becomeCandidate(raft: Raft): void {
  enterTerm(raft, raft.term + 1);
  enterRole(raft, "candidate", NONE);
  raft.vote = raft.id;
}

/** Changes only the role. The caller appends the first entry of the term. */
export function assumeLeadership(raft: Raft, pendingConfIndex: number): Leadership {
  assert(raft.role === "candidate" || raft.role === "precandidate", `a ${raft.role} cannot become leader`);
  enterRole(raft, "leader", raft.id);
  const next = lastIndex(raft.log) + 1;
  const learners = new Set(raft.learners);
  const progress = ascending([...raft.voters, ...learners]).map((id) => newProgress(id, learners.has(id), next));
  const own = progress.find((pr) => pr.id === raft.id);
  if (own !== undefined) becomeReplicate(own);
  const leadership: Leadership = {
    progress,
    pendingConfIndex,
    waitingChanges: [],
    transferee: NONE,
    timeoutNowSent: false,
    waitingReads: [],
    readRounds: [],
    lastReadRound: 0,
    tellsCommit: false,
  };
  raft.leadership = leadership;
  return leadership;
}

/** Adds an acknowledgement, or replaces an unsent one for a lower index. */
export function acknowledge(raft: Raft, to: NodeId, index: number): void {
  const queued = raft.afterPersist.at(-1);
  const supersedes = queued?.type === "MsgAppResp" && !queued.reject && queued.to === to && queued.term === raft.term;
  const furthest = supersedes ? Math.max(queued.index, index) : index;
  if (supersedes) raft.afterPersist.pop();
  raft.afterPersist.push({
    type: "MsgAppResp",
    from: raft.id,
    to,
    term: raft.term,
    index: furthest,
    digest: digestAt(raft.log, furthest),
    reject: false,
    rejectHint: 0,
    logTerm: 0,
  });
}
