/** Fills the shares of the log, the peers and the state store. */
import { expect } from "vitest";
import { encode } from "../../proto/codec.ts";
import { InternalRaftRequest, PutRequest } from "../../proto/generated/etcdserverpb.ts";
import { Entry, Message, MessageType } from "../../proto/generated/raftpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { MIN_MEMORY_BYTES } from "../../src/platform/memory/shares.ts";
import { hangDisk } from "../support/hanging-disk.ts";
import { memberIdOf, PATIENCE } from "../support/requests.ts";
import { answered, frameOf } from "./callers.ts";
import { TOO_MANY } from "./client-fillings.ts";
import { type Filling, keyOf, LARGE, type Stage, times } from "./stage.ts";

/** No metric shows what a cache or the window holds. If one had no limit, so many large values would end the member. */
const MORE_THAN_MEMORY = Math.ceil(MIN_MEMORY_BYTES / LARGE.length);
const LAST_INDEX = "quorate_log_last_index";

/** Makes calls that wait, because the leader has no majority. Each connection stays below what would pause it. */
const waitingCalls = (
  rpc: { path: string },
  body: Buffer,
  each: number,
  callsFor: (limit: number) => number,
): Filling => ({
  members: 2,
  async fill({ callers, follower }, limit) {
    const sessions = await callers.connectMany(Math.ceil((1.05 * callsFor(limit)) / each));
    follower.signal("SIGSTOP");
    for (const session of sessions) times(each, () => callers.call(session, rpc, body).end());
    await callers.refused(TOO_MANY);
  },
});

const putFrame = (bytes: number): Buffer => frameOf(rpcs.KVPut, { key: "k", value: LARGE.subarray(0, bytes) });

export const smallWrites = waitingCalls(rpcs.KVPut, putFrame(1), 20, (limit) => limit);
export const largeWrites = waitingCalls(rpcs.KVPut, putFrame(60_000), 1, (limit) => limit / 60_000);
export const reads = waitingCalls(rpcs.KVRange, frameOf(rpcs.KVRange, { key: "k" }), 1_000, (limit) => limit);

export const submittedWrites: Filling = {
  members: 2,
  async fill(stage, limit) {
    const { callers, follower } = stage;
    await stage.client.put("k", "");
    const full = (await stage.metric(LAST_INDEX)) + 4;
    follower.signal("SIGSTOP");
    times(10, () => callers.call(callers.connect(), rpcs.KVPut, putFrame(limit / 4 - 100)).end());
    await stage.reaches(LAST_INDEX, full);
    await stage.reaches("etcd_server_proposals_pending", 10);
    expect(await stage.metric(LAST_INDEX)).toBe(full);
  },
};

async function peerHeaders({ client }: Stage, from: bigint): Promise<Record<string, string>> {
  const { header } = await client.status();
  return {
    "X-Etcd-Cluster-ID": header?.clusterId.toString(16) ?? "",
    "X-Server-Version": "3.6.0",
    "X-Server-From": from.toString(16),
  };
}

/** Stops the follower. Returns a function that sends messages in its name, because no member of Quorate would send so much. */
async function replaceFollower(stage: Stage): Promise<(message: Partial<Message>) => Promise<void>> {
  const { cluster, callers, follower, leader, client } = stage;
  const [from, to] = [await memberIdOf(cluster.client(follower)), await memberIdOf(client)];
  const headers = await peerHeaders(stage, from);
  follower.signal("SIGSTOP");
  return async (message) => {
    const body = encode(Message, Message.create({ ...message, from, to }));
    await answered(callers.post(`${leader.peerUrl}/raft`, body, headers).end());
    expect([...callers.errors]).toEqual(["status 204"]);
  };
}

const LARGE_PUT = InternalRaftRequest.create({ ID: 1n, put: PutRequest.create({ key: "k", value: LARGE }) });
const FORWARDED = {
  type: MessageType.MsgProp,
  entries: [Entry.create({ data: encode(InternalRaftRequest, LARGE_PUT) })],
};

/** Reads the entries for the stopped follower. Otherwise the size of the socket buffers would limit what the leader sends. */
async function readEntries(stage: Stage, from: bigint): Promise<void> {
  const headers = { ...(await peerHeaders(stage, from)), "X-Raft-To": (await memberIdOf(stage.client)).toString(16) };
  await answered(stage.callers.read(`${stage.leader.peerUrl}/raft/stream/msgapp/${from.toString(16)}`, headers));
}

/** The metric, in units of `unitBytes`, must grow by the limit and by less than one more entry. */
const withoutMajority = (metric: string, unitBytes: number): Filling => ({
  members: 2,
  async fill(stage, limit) {
    await stage.client.put("k", "");
    const before = await stage.metric(metric);
    const from = await memberIdOf(stage.cluster.client(stage.follower));
    const send = await replaceFollower(stage);
    await readEntries(stage, from);
    // On a new stream, the leader sends only one message until it gets an answer.
    const { raftTerm: term, raftIndex: index } = await stage.client.status();
    await send({ type: MessageType.MsgAppResp, term, index });
    for (let bytes = 0; bytes < 2 * limit; bytes += LARGE.length) await send(FORWARDED);
    await stage.reaches(metric, before + limit / unitBytes);
    expect(((await stage.metric(metric)) - before) * unitBytes).toBeLessThan(limit + LARGE.length);
  },
});

export const uncommittedEntries = withoutMajority(LAST_INDEX, LARGE.length);
export const unacknowledgedEntries = withoutMajority("etcd_network_peer_sent_bytes_total", 1);

/** The follower seems to acknowledge entries that it does not read, so the leader keeps sending. */
export const unsentMessages: Filling = {
  members: 3,
  async fill(stage, limit) {
    const { client, leader, cluster, follower } = stage;
    await client.put("k", "");
    const { raftTerm: term, raftIndex } = await client.status();
    const send = await replaceFollower(stage);
    const failures = () => stage.metric("etcd_network_peer_sent_failures_total");
    const [before, { length }] = [await failures(), leader.log];
    for (let i = 1; i <= 40 && (i * LARGE.length < limit || (await failures()) === before); i++) {
      await send(FORWARDED);
      await send({ type: MessageType.MsgAppResp, term, index: raftIndex + i });
    }
    expect(await failures()).toBeGreaterThan(before);
    // The stream is still open, so its queue has refused the message.
    expect(leader.log.slice(length)).not.toContain('"stream-writer-type":"msgapp"');
    // It lacks entries that were acknowledged in its name.
    await follower.kill();
    cluster.exclude(follower);
  },
};

export const unfinishedPeerRequests: Filling = {
  async fill(stage, limit) {
    const headers = await peerHeaders(stage, 1n);
    times(Math.ceil((2 * limit) / LARGE.length), () =>
      stage.callers.post(`${stage.leader.peerUrl}/raft`, LARGE, headers),
    );
    await stage.callers.refused("status 503");
  },
};

export const entriesForStoppedFollower: Filling = {
  members: 3,
  async fill(stage) {
    stage.follower.signal("SIGSTOP");
    await stage.putLarge(MORE_THAN_MEMORY);
    stage.follower.signal("SIGCONT");
  },
};

export const unflushedChanges: Filling = {
  flags: ["--backend-batch-interval=1h"],
  async fill(stage, limit) {
    const staged = () => stage.metric("quorate_store_staged_bytes");
    // A flush begins at a random share of the limit, so it can come before the last value and leave that staged.
    await expect.poll(() => stage.putLarge(1).then(staged)).toBeGreaterThan(limit - LARGE.length);
    await stage.putLarge(1);
    await expect.poll(staged).toBeLessThan(limit);
  },
};

export const changesOnHangingDisk: Filling = {
  async fill(stage, limit) {
    const { callers, leader } = stage;
    const resume = hangDisk(leader, ".seg");
    const committed = await stage.metric("etcd_server_proposals_committed_total");
    times(12, () => callers.call(callers.connect(), rpcs.KVPut, putFrame(LARGE.length)).end());
    await stage.reaches("quorate_store_staged_bytes", limit);
    await stage.reaches("etcd_server_proposals_committed_total", committed + Math.ceil(limit / LARGE.length) + 1);
    expect(await stage.metric("quorate_store_staged_bytes")).toBeLessThan(limit + LARGE.length);
    resume();
  },
};

export const readValues = (keysAtOnce: number): Filling => ({
  async fill(stage) {
    await stage.putLarge(MORE_THAN_MEMORY);
    let pairs = 0;
    for (let at = 0; at < MORE_THAN_MEMORY; at += keysAtOnce) {
      const range = { key: keyOf(at), rangeEnd: keysAtOnce === 1 ? "" : keyOf(at + keysAtOnce) };
      pairs += (await stage.client.range(range, PATIENCE.timeoutMs)).kvs.length;
    }
    expect(pairs).toBe(MORE_THAN_MEMORY);
    // Under pressure, the member would drop a cache without a limit.
    expect(stage.leader.log).not.toContain("memory is short");
  },
});
