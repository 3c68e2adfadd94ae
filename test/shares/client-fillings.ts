/** Fills the shares of connections, requests and responses. */
import type { ClientRequest } from "node:http";
import type { ClientHttp2Session, ClientHttp2Stream } from "node:http2";
import { expect } from "vitest";
import { rpcs } from "../../proto/generated/services.ts";
import { KEEP_ALIVE_PART, LASTING_PART, STREAM_COSTS } from "../../src/server/client-port/rpc/stream-share.ts";
import { MAX_WAITING } from "../../src/server/member/auth/passwords.ts";
import { deleteOp, enableAuth, outcomeOf, PATIENCE, putOp, rangeOp, txnOp } from "../support/requests.ts";
import { answered, type Callers, frameOf, watchFrame } from "./callers.ts";
import { type Filling, keyOf, LARGE, PREFIX, type Stage, times } from "./stage.ts";

export const TOO_MANY = "etcdserver: too many requests";
/** A response with this value is just small enough to need no room. */
const MEDIUM = "v".repeat(15_000);
const WATCHED = "e/key";
const JSON_WATCH = JSON.stringify({ create_request: { key: btoa(WATCHED) } });
const { stream, keepAlive, candidate, plain, http1 } = STREAM_COSTS;

export const connections = (url: "url" | "tlsUrl"): Filling => ({
  async fill({ callers, leader }, limit) {
    await callers.connectMany(limit + 50, callers[url]);
    await leader.logged(`refused a client connection: too many are open`);
    expect(leader.log).toContain(`"limit":${limit}`);
  },
});

type Open = (callers: Callers, session: ClientHttp2Session) => ClientHttp2Stream | ClientRequest;

/** Opens streams that read nothing until one is refused. Then all of them get events. */
const streamsOf = (cost: number, part: number, open: Open): Filling => ({
  async fill({ callers, client }, limit) {
    await client.put(WATCHED, "");
    const session = callers.connect(callers.tlsUrl, 100);
    let opened = 0;
    for (; callers.errors.size === 0 && opened < limit; opened += 50) {
      await Promise.all(times(50, () => answered(open(callers, session))));
    }
    await callers.refused(/REFUSED_STREAM|status 429/);
    expect(Math.abs(opened - (part * limit) / cost)).toBeLessThanOrEqual(50);
    if (part === 1) return;
    for (const value of [MEDIUM, MEDIUM, MEDIUM, "v".repeat(60_000)])
      await client.put(WATCHED, value, {}, PATIENCE.timeoutMs);
  },
});

export const streams: Record<string, Filling> = {
  watches: streamsOf(stream, LASTING_PART, (callers, session) =>
    callers.call(session, rpcs.WatchWatch, watchFrame({ key: WATCHED })),
  ),
  "keep-alives": streamsOf(keepAlive, KEEP_ALIVE_PART, (callers, session) =>
    callers.call(session, rpcs.LeaseLeaseKeepAlive, frameOf(rpcs.LeaseLeaseKeepAlive, { ID: 1n })),
  ),
  observers: streamsOf(stream, LASTING_PART, (callers, session) =>
    callers.call(session, rpcs.ElectionObserve, frameOf(rpcs.ElectionObserve, { name: "e" })),
  ),
  "JSON over HTTP/2": streamsOf(stream + plain, LASTING_PART, (callers, session) =>
    callers.call(session, { path: "/v3/watch" }, JSON_WATCH, { "content-type": "application/json" }),
  ),
  "JSON over HTTP/1": streamsOf(stream + http1, LASTING_PART, (callers) =>
    callers.post(`${callers.tlsUrl}/v3/watch`, JSON_WATCH).end(),
  ),
  locks: {
    async fill(stage, limit) {
      const { callers, client } = stage;
      const count = (LASTING_PART * limit) / candidate;
      await client.put(WATCHED, "");
      const session = callers.connect();
      const { ID: lease } = await client.unary(rpcs.LeaseLeaseGrant, { TTL: 3_600 });
      const lock = () => callers.call(session, rpcs.LockLock, frameOf(rpcs.LockLock, { name: "e", lease }));
      for (let waiting = 256; waiting <= count; waiting += 256) {
        times(256, lock);
        await stage.reaches("etcd_debugging_mvcc_watcher_total", waiting);
      }
      lock();
      await callers.refused("REFUSED_STREAM");
    },
  },
};

export const unfinishedMessages = (sessions: number): Filling => ({
  async fill({ callers }, limit) {
    const body = watchFrame({ key: "k".repeat(1 << 20) }).subarray(0, -1);
    for (const session of await callers.connectMany(sessions)) {
      times(Math.ceil((1.25 * limit) / sessions / body.length), () => callers.call(session, rpcs.WatchWatch, body));
    }
    await callers.refused("too many bytes of unfinished requests");
  },
});

export const unfinishedJson: Filling = {
  async fill({ callers }, limit) {
    const body = `{"create_request":{"key":"${"a".repeat(1 << 20)}`;
    times(Math.ceil((2 * limit) / body.length), () => callers.post(`${callers.url}/v3/watch`, body));
    await callers.refused(TOO_MANY);
  },
};

export const manyOperations: Filling = {
  flags: ["--max-txn-ops=2000", "--election-timeout=30000"],
  async fill({ client }, limit) {
    // With its own three, a group counts as 1,000 operations.
    const group = txnOp(times(997, () => deleteOp("k")));
    const run = (groups: number) =>
      outcomeOf(client.unary(rpcs.KVTxn, { success: times(groups, () => group) }, PATIENCE));
    expect(await Promise.all(times(4, () => run(limit / 1_000)))).toContain("OK");
    expect(await run(limit / 1_000 + 1)).toContain(`more than ${limit} on all levels`);
  },
};

async function logIn({ client, cluster }: Stage): Promise<string> {
  await enableAuth(client);
  const token = await client.login("root", "secret");
  for (const other of cluster.clients) other.useToken(token);
  return token;
}

export const logins: Filling = {
  async fill(stage) {
    await logIn(stage);
    const { callers } = stage;
    const [session, body] = [callers.connect(), frameOf(rpcs.AuthAuthenticate, { name: "root", password: "secret" })];
    times(2 * MAX_WAITING, () => callers.call(session, rpcs.AuthAuthenticate, body));
    await callers.refused(TOO_MANY);
  },
};

export const requestsBeforeLogin: Filling = {
  members: 2,
  async fill(stage, limit) {
    const token = (await logIn(stage)).replace(/\d+$/, "1000000");
    const { callers, follower } = stage;
    follower.signal("SIGSTOP");
    const [session, body] = [callers.connect(), watchFrame({ key: "k".repeat(1_000) })];
    times(Math.ceil(limit / body.length), () => callers.call(session, rpcs.WatchWatch, body, { token }));
    await callers.refused(TOO_MANY);
  },
};

export const unreadResponses = (sessions: number): Filling => ({
  async fill({ callers, client }, limit) {
    await client.put("k", MEDIUM);
    const body = frameOf(rpcs.KVRange, { key: "k" });
    for (const session of times(sessions, () => callers.connect(callers.url, 0))) {
      times(Math.ceil((2 * limit) / sessions / MEDIUM.length), () => callers.call(session, rpcs.KVRange, body).end());
    }
    await callers.refused("bytes of responses wait for clients");
  },
});

export const largeReads: Filling = {
  async fill(stage, limit) {
    await stage.putLarge(20);
    const read = (count: number) =>
      outcomeOf(stage.client.unary(rpcs.KVTxn, { success: times(count, (i) => rangeOp(keyOf(i))) }, PATIENCE));
    expect(await Promise.all(times(20, () => read(Math.floor(limit / 2 / LARGE.length) - 1)))).toContain("OK");
    expect(await read(20)).toContain(`more than ${limit / 2} bytes`);
  },
};

export const unreadRangeStreams: Filling = {
  async fill(stage, limit) {
    const { callers } = stage;
    await stage.putLarge(20);
    const body = frameOf(rpcs.KVRangeStream, PREFIX);
    times(200, () => callers.call(callers.connect(), rpcs.KVRangeStream, body).end());
    await callers.refused(`more than ${limit} bytes`);
  },
};

export const largeAnswers: Filling = {
  async fill(stage, limit) {
    const fitting = Math.floor(limit / LARGE.length);
    await stage.putLarge(2 * fitting + 1);
    const remove = (rangeEnd: string) =>
      stage.client.unary(rpcs.KVDeleteRange, { ...PREFIX, rangeEnd, prevKv: true }, PATIENCE);
    expect((await remove(keyOf(fitting))).prevKvs.length).toBe(fitting);
    expect(await outcomeOf(remove(PREFIX.rangeEnd))).toContain(`more than ${limit} bytes`);
  },
};

/** Creates watches until one is refused, and returns the number of the others. */
async function watchUntilRefused(stage: Stage, frames: readonly Buffer[]): Promise<number> {
  const { callers } = stage;
  callers.call(callers.connect(), rpcs.WatchWatch, Buffer.concat(frames)).on("data", (data: Buffer) => {
    if (data.includes(TOO_MANY)) callers.errors.add(TOO_MANY);
  });
  await callers.refused(TOO_MANY);
  return stage.metric("etcd_debugging_mvcc_watcher_total");
}

export const manyWatches: Filling = {
  async fill(stage, limit) {
    await stage.putSmall(70_000);
    const frames = times(limit + 10, (i) =>
      watchFrame({ key: keyOf(i), rangeEnd: i % 2 ? "" : keyOf(i + 1), prevKv: true }),
    );
    expect(await watchUntilRefused(stage, frames)).toBe(limit);
    await stage.client.unary(rpcs.KVDeleteRange, PREFIX, PATIENCE);
    await stage.reaches("etcd_debugging_mvcc_events_total", limit);
  },
};

export const longWatchedKeys: Filling = {
  async fill(stage, limit) {
    const frames = times(limit / 4_096 + 10, (i) => watchFrame({ key: keyOf(i).padEnd(4_096) }));
    expect(await watchUntilRefused(stage, frames)).toBe(limit / 4_096);
  },
};

/** Each stream has small events of its own, and stays far below the limit for one stream. */
export const unreadEvents: Filling = {
  async fill(stage) {
    const { callers, client } = stage;
    const prefixes = times(4, (i) => ({ key: `${i}/`, rangeEnd: `${i}0` }));
    await Promise.all(
      prefixes.map((prefix) => answered(callers.call(callers.connect(), rpcs.WatchWatch, watchFrame(prefix)))),
    );
    for (const { key } of prefixes) await client.unary(rpcs.KVPut, { key, value: LARGE }, PATIENCE);
    for (let round = 0; round < 200; round++) {
      await Promise.all(
        prefixes.map(({ key }) => client.unary(rpcs.KVTxn, { success: times(128, (i) => putOp(key + i)) }, PATIENCE)),
      );
    }
    expect(await stage.metric("etcd_debugging_mvcc_slow_watcher_total")).toBe(prefixes.length);
    expect(await stage.metric("etcd_debugging_mvcc_pending_events_total")).toBeGreaterThan(50_000);
  },
};
