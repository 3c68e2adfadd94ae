import { test } from "vitest";
import type { Shares } from "../../src/platform/memory/shares.ts";
import * as client from "./client-fillings.ts";
import * as replica from "./replica-fillings.ts";
import { type Filling, SHARES, survive } from "./stage.ts";

/** A new share does not compile without a row. */
const FILLINGS: Record<keyof Shares, Record<string, Filling>> = {
  clientConnections: {
    "plain connections": client.connections("url"),
    "TLS connections": client.connections("tlsUrl"),
  },
  memberStreams: client.streams,
  connectionReceivingBytes: { "unfinished messages": client.unfinishedMessages(1) },
  memberReceivingBytes: { "unfinished messages": client.unfinishedMessages(8) },
  gatewayHeldBytes: { "unfinished JSON": client.unfinishedJson },
  txnOperations: { "nested deletes": client.manyOperations },
  passwordThreads: { logins: client.logins },
  heldRequestBytes: { "requests before their login": client.requestsBeforeLogin },
  pendingProposals: { "small writes": replica.smallWrites },
  pendingProposalBytes: { "large writes": replica.largeWrites },
  submittedProposalBytes: { "large writes": replica.submittedWrites },
  raftUncommittedBytes: { "forwarded writes": replica.uncommittedEntries },
  raftInflightBytes: { "entries for a stopped follower": replica.unacknowledgedEntries },
  peerQueueBytes: { "messages for a stopped peer": replica.unsentMessages },
  peerReceivingBytes: { "unfinished requests": replica.unfinishedPeerRequests },
  windowBytes: { "entries for a stopped follower": replica.entriesForStoppedFollower },
  flushAtBytes: { "large values": replica.unflushedChanges },
  stagedBytes: { "changes for a disk that hangs": replica.changesOnHangingDisk },
  cacheBytes: { "single values": replica.readValues(1) },
  listCacheBytes: { ranges: replica.readValues(64) },
  pendingReads: { "reads without a majority": replica.reads },
  readBytes: { transactions: client.largeReads },
  rangeStreamBytes: { "unread streams": client.unreadRangeStreams },
  answerBytes: { "previous values": client.largeAnswers },
  connectionQueueBytes: { "unread responses": client.unreadResponses(1) },
  memberQueueBytes: { "unread responses": client.unreadResponses(8) },
  watchers: { "watches of keys and ranges": client.manyWatches },
  watcherKeyBytes: { "long keys": client.longWatchedKeys },
  watchQueuedBytes: { "unread events": client.unreadEvents },
};

for (const share of Object.keys(SHARES) as (keyof Shares)[]) {
  test.each(Object.entries(FILLINGS[share]))(`a member with 256 MiB survives ${share} full of %s`, (_, filling) =>
    survive(filling, (stage) => filling.fill(stage, SHARES[share])),
  );
}
