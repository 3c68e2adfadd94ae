/** Converts Raft messages to raftpb.Message and back. */

import { DecodeError, decode, EMPTY } from "../../../proto/codec.ts";
import * as raftpb from "../../../proto/generated/raftpb.ts";
import { unreachable } from "../../../raft/assert.ts";
import type { Entry, EntryType, Message, NodeId, Proposal, Snapshot } from "../../../raft/types.ts";
import { contentFault, entryFault } from "../../../storage/wal/wal-rules.ts";
import { MAX_MESSAGE_ENTRIES } from "./message-size.ts";

const CAMPAIGN_TRANSFER = Buffer.from("CampaignTransfer", "latin1");
const NO_ENTRIES: readonly raftpb.Entry[] = [];

/**
 * The largest term or index that is accepted. Correct members never reach it. A malicious member can raise the term up
 * to here, as in any Raft. The safe integers above it are reserved for this member's own increments: if the term could
 * no longer rise, the member could vote twice in the same term.
 */
const MAX_TERM_OR_INDEX = 2 ** 52;

/** Ids of reads and rounds. Members send 8 bytes. */
const MAX_CONTEXT_BYTES = 64;

/**
 * The type of a MsgProp that is bound to its term. etcd does not know it. So etcd never appends it, even if
 * it has replaced the receiver while the message was on its way.
 */
const BOUND_PROPOSAL = 100;
/**
 * etcd reads `rejectHint` only in a rejection. In other messages, it carries this value for `binds` and `polls`.
 * It must stay 0 in a MsgApp and an acknowledgement, because a peer that is too old could then commit before its leader.
 */
const FLAG = 1;
/** The `rejectHint` of a MsgPoll and a MsgPollResp. Both travel as a MsgHeartbeatResp, which the followers of every version ignore. */
const POLL = 2;
const POLL_RESPONSE = 3;

export function toWire(m: Message): raftpb.Message {
  switch (m.type) {
    case "MsgApp":
      return wire(m, raftpb.MessageType.MsgApp, m.index, m.logTerm, m.entries, m.commit, false, 0, EMPTY);
    case "MsgAppResp":
      return wire(
        m,
        raftpb.MessageType.MsgAppResp,
        m.index,
        m.logTerm,
        NO_ENTRIES,
        0,
        m.reject,
        m.reject ? m.rejectHint : 0,
        EMPTY,
      );
    case "MsgHeartbeat": {
      // Serial numbers travel as `index`, which etcd ignores in a heartbeat and in a proposal.
      const { nextSerial = 0, commit, binds, context } = m;
      return wire(m, raftpb.MessageType.MsgHeartbeat, nextSerial, 0, NO_ENTRIES, commit, false, hintOf(binds), context);
    }
    case "MsgHeartbeatResp":
      return wire(m, raftpb.MessageType.MsgHeartbeatResp, 0, 0, NO_ENTRIES, 0, false, 0, m.context);
    case "MsgPreVote":
    case "MsgVote": {
      const context = m.transfer ? CAMPAIGN_TRANSFER : EMPTY;
      return wire(m, raftpb.MessageType[m.type], m.index, m.logTerm, NO_ENTRIES, 0, false, hintOf(m.binds), context);
    }
    case "MsgPreVoteResp":
    case "MsgVoteResp":
      return wire(m, raftpb.MessageType[m.type], 0, m.logTerm, NO_ENTRIES, m.commit, m.reject, 0, EMPTY);
    case "MsgProp": {
      const type = m.term === 0 ? raftpb.MessageType.MsgProp : BOUND_PROPOSAL;
      return wire(m, type, m.serial ?? 0, 0, m.entries.map(proposed), 0, false, 0, EMPTY);
    }
    case "MsgReadIndex":
      // The term travels as `logTerm`, because etcd panics if it has to forward a request with a term.
      return wire(
        { ...m, term: 0 },
        raftpb.MessageType.MsgReadIndex,
        0,
        m.term,
        [request(m.id)],
        0,
        false,
        hintOf(m.polls),
        EMPTY,
      );
    case "MsgReadIndexResp": {
      const answer = wire(m, raftpb.MessageType.MsgReadIndexResp, m.index, 0, [request(m.id)], 0, false, 0, EMPTY);
      if (m.voters === undefined) return answer;
      // Only a snapshot has a field for a list of members.
      const metadata = { index: 0, term: 0, confState: { voters: m.voters, learners: [] } };
      return { ...answer, snapshot: wireSnapshot({ metadata, data: EMPTY }) };
    }
    case "MsgPoll":
      return {
        ...wire(m, raftpb.MessageType.MsgHeartbeatResp, 0, 0, [request(m.id)], 0, false, POLL, EMPTY),
        vote: m.leader,
      };
    case "MsgPollResp":
      return wire(m, raftpb.MessageType.MsgHeartbeatResp, 0, 0, [request(m.id)], 0, false, POLL_RESPONSE, EMPTY);
    case "MsgSnap":
      return {
        ...wire(m, raftpb.MessageType.MsgSnap, 0, 0, NO_ENTRIES, 0, false, 0, EMPTY),
        snapshot: wireSnapshot(m.snapshot),
      };
    case "MsgTransferLeader":
    case "MsgTimeoutNow":
      return wire(m, raftpb.MessageType[m.type], 0, 0, NO_ENTRIES, 0, false, 0, EMPTY);
    default:
      return unreachable(m);
  }
}

/** The fields are positional parameters, so that all messages have the same hidden class on the hot path. */
function wire(
  m: Message,
  type: number,
  index: number,
  logTerm: number,
  entries: readonly raftpb.Entry[],
  commit: number,
  reject: boolean,
  rejectHint: number,
  context: Uint8Array,
): raftpb.Message {
  return {
    type,
    to: m.to,
    from: m.from,
    term: m.term,
    logTerm,
    index,
    entries,
    commit,
    snapshot: undefined,
    reject,
    rejectHint,
    context,
    vote: 0n,
    responses: [],
    digest: m.digest ?? 0,
  };
}

function proposed(proposal: Proposal): raftpb.Entry {
  return { type: proposal.type, term: 0, index: 0, data: proposal.data };
}

function request(id: Uint8Array): raftpb.Entry {
  return { type: raftpb.EntryType.EntryNormal, term: 0, index: 0, data: id };
}

function wireSnapshot(snapshot: Snapshot): raftpb.Snapshot {
  const { index, term, confState } = snapshot.metadata;
  return {
    data: snapshot.data,
    metadata: { index, term, confState: raftpb.ConfState.create({ ...confState }) },
  };
}

/** Throws DecodeError if the bytes are not a message, or one that no correct member sends. */
export function decodeMessage(bytes: Uint8Array): Message {
  return fromWire(decode(raftpb.Message, bytes, MAX_MESSAGE_ENTRIES));
}

/** The writer of a `message` stream sends these while it has no messages. */
export function isLinkHeartbeat(m: raftpb.Message): boolean {
  return m.type === raftpb.MessageType.MsgHeartbeat && m.from === 0n && m.to === 0n;
}

export function fromWire(m: raftpb.Message): Message {
  const { from, to, term } = m;
  const digest = m.digest || undefined;
  if (from === 0n || to === 0n) throw invalid(m, "without sender or receiver");
  switch (m.type) {
    case raftpb.MessageType.MsgApp:
      checkTerm(m);
      return checkedAppend({
        type: "MsgApp",
        from,
        to,
        term,
        index: m.index,
        logTerm: m.logTerm,
        digest,
        entries: m.entries as Entry[],
        commit: m.commit,
      });
    case raftpb.MessageType.MsgAppResp:
      checkTerm(m);
      return {
        type: "MsgAppResp",
        from,
        to,
        term,
        index: m.index,
        digest,
        reject: m.reject,
        rejectHint: m.reject ? m.rejectHint : 0,
        logTerm: m.logTerm,
      };
    case raftpb.MessageType.MsgHeartbeat:
      checkTerm(m);
      return {
        type: "MsgHeartbeat",
        from,
        to,
        term,
        commit: m.commit,
        digest,
        context: shortContext(m, m.context),
        binds: flagOf(m),
        nextSerial: serialOf(m),
      };
    case raftpb.MessageType.MsgHeartbeatResp:
      checkTerm(m);
      if (m.rejectHint === POLL) return { type: "MsgPoll", from, to, term, id: requestId(m), leader: m.vote };
      if (m.rejectHint === POLL_RESPONSE) return { type: "MsgPollResp", from, to, term, id: requestId(m) };
      return { type: "MsgHeartbeatResp", from, to, term, context: shortContext(m, m.context) };
    case raftpb.MessageType.MsgPreVote:
    case raftpb.MessageType.MsgVote: {
      checkTerm(m);
      const type = m.type === raftpb.MessageType.MsgVote ? "MsgVote" : "MsgPreVote";
      const transfer = CAMPAIGN_TRANSFER.equals(m.context);
      return { type, from, to, term, index: m.index, logTerm: m.logTerm, digest, transfer, binds: flagOf(m) };
    }
    case raftpb.MessageType.MsgPreVoteResp:
    case raftpb.MessageType.MsgVoteResp: {
      checkTerm(m);
      const type = m.type === raftpb.MessageType.MsgVoteResp ? "MsgVoteResp" : "MsgPreVoteResp";
      return { type, from, to, term, reject: m.reject, commit: m.commit, logTerm: m.logTerm, digest };
    }
    case raftpb.MessageType.MsgProp:
      return { type: "MsgProp", from, to, term: 0, entries: proposalsOf(m) };
    case BOUND_PROPOSAL:
      checkTerm(m);
      return { type: "MsgProp", from, to, term, entries: proposalsOf(m), serial: serialOf(m) };
    case raftpb.MessageType.MsgReadIndex:
      return { type: "MsgReadIndex", from, to, term: m.logTerm, id: requestId(m), polls: flagOf(m) };
    case raftpb.MessageType.MsgReadIndexResp:
      checkTerm(m);
      return {
        type: "MsgReadIndexResp",
        from,
        to,
        term,
        id: requestId(m),
        index: m.index,
        digest,
        voters: votersOf(m),
      };
    case raftpb.MessageType.MsgSnap:
      checkTerm(m);
      return { type: "MsgSnap", from, to, term, snapshot: snapshotOf(m) };
    case raftpb.MessageType.MsgTransferLeader:
      // etcd sets the forwarder's term. But the request does not belong to a term.
      return { type: "MsgTransferLeader", from, to, term: 0 };
    case raftpb.MessageType.MsgTimeoutNow:
      checkTerm(m);
      return { type: "MsgTimeoutNow", from, to, term };
    default:
      throw invalid(m, "that no member sends");
  }
}

export type Append = Extract<Message, { type: "MsgApp" }>;

/**
 * Checks that the entries follow `index` without a gap, and that the terms never decrease from `logTerm` to the term of
 * the message. Raft relies on it. The log on disk does, too: it would stop the member rather than store entries that it
 * could not read back.
 */
export function checkedAppend(m: Append): Append {
  let { index, logTerm } = m;
  for (const entry of m.entries) {
    index++;
    if (entry.index !== index) throw new DecodeError(`raft: MsgApp with entry ${entry.index} where ${index} belongs`);
    if (entry.term < logTerm) throw new DecodeError(`raft: MsgApp whose terms fall at entry ${index}`);
    const fault = entryFault(entry);
    if (fault !== undefined) throw new DecodeError(`raft: MsgApp with ${fault}`);
    logTerm = entry.term;
  }
  if (logTerm > m.term) throw new DecodeError(`raft: MsgApp of term ${m.term} with an entry of term ${logTerm}`);
  return m;
}

/**
 * Whether members forward this type of message. Its `from` is the original sender, or for MsgTransferLeader the new
 * leader.
 */
export function isForwarded(m: Message): boolean {
  return m.type === "MsgProp" || m.type === "MsgReadIndex" || m.type === "MsgTransferLeader";
}

function hintOf(flag: true | undefined): number {
  return flag ? FLAG : 0;
}

function flagOf(m: raftpb.Message): true | undefined {
  return m.rejectHint === FLAG || undefined;
}

function serialOf(m: raftpb.Message): number | undefined {
  if (m.index > MAX_TERM_OR_INDEX) throw invalid(m, `with the serial number ${m.index}`);
  return m.index || undefined;
}

/** etcd 3.5 puts an empty snapshot into every message. */
function votersOf(m: raftpb.Message): readonly NodeId[] | undefined {
  const voters = m.snapshot?.metadata?.confState?.voters;
  return voters?.length === 0 ? undefined : voters;
}

function proposalsOf(m: raftpb.Message): Proposal[] {
  if (m.entries.length === 0) throw invalid(m, "without entries");
  return m.entries.map((entry) => proposal(m, entry));
}

function proposal(m: raftpb.Message, entry: raftpb.Entry): Proposal {
  const fault = contentFault(entry);
  if (fault !== undefined) throw invalid(m, `with an entry ${fault}`);
  return { type: entry.type as EntryType, data: entry.data };
}

function requestId(m: raftpb.Message): Uint8Array {
  const [entry] = m.entries;
  if (entry === undefined) throw invalid(m, "without a request id");
  return shortContext(m, entry.data);
}

/** Copies the context. A round of reads may keep it much longer than the message. */
function shortContext(m: raftpb.Message, context: Uint8Array): Uint8Array {
  if (context.length > MAX_CONTEXT_BYTES) throw invalid(m, `with a context of ${context.length} bytes`);
  return Buffer.from(context);
}

function snapshotOf(m: raftpb.Message): Snapshot {
  const metadata = m.snapshot?.metadata;
  const confState = metadata?.confState;
  if (m.snapshot === undefined || metadata === undefined || confState === undefined || metadata.index === 0) {
    throw invalid(m, "without a snapshot");
  }
  const { index, term } = metadata;
  if (term === 0 || term > m.term || index > MAX_TERM_OR_INDEX) {
    throw invalid(m, `with a snapshot of term ${term} and index ${index}`);
  }
  if (confState.votersOutgoing.length > 0 || confState.learnersNext.length > 0) {
    throw invalid(m, "in a joint configuration");
  }
  const ids = [...confState.voters, ...confState.learners];
  if (confState.voters.length === 0 || ids.includes(0n) || new Set(ids).size < ids.length) {
    throw invalid(m, "with a snapshot of no possible membership");
  }
  return {
    metadata: {
      index,
      term,
      confState: { voters: ascending(confState.voters), learners: ascending(confState.learners) },
    },
    data: m.snapshot.data,
  };
}

function ascending(ids: readonly NodeId[]): readonly NodeId[] {
  return [...ids].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
}

function checkTerm(m: raftpb.Message): void {
  if (m.term === 0) throw invalid(m, "without a term");
  if (m.term > MAX_TERM_OR_INDEX) throw invalid(m, `of term ${m.term}`);
}

function invalid(m: raftpb.Message, why: string): DecodeError {
  return new DecodeError(`raft: message of type ${m.type} ${why}`);
}
