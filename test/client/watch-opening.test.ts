/** How watches open at a server that has no keys and stays at one revision. */
import { expect, onTestFinished, test } from "vitest";
import { RangeResponse, ResponseHeader, WatchResponse } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { errors } from "../../src/api/errors.ts";
import { overBudget } from "../../src/api/response-budget.ts";
import { stream, unary } from "../../src/api/rpc.ts";
import { Connection } from "../../src/client/connection.ts";
import { Endpoint } from "../../src/client/endpoint.ts";
import { Endpoints } from "../../src/client/endpoints.ts";
import { connect, HistoryChangedError } from "../../src/client/exports.ts";
import { GrpcJsChannel } from "../../src/client/grpc-js-channel.ts";
import { KeyPrefix } from "../../src/client/key-prefix.ts";
import { Login } from "../../src/client/login.ts";
import { bytes } from "../../src/client/value-codec.ts";
import { WaitQueue } from "../../src/client/wait-queue.ts";
import { CommandChannel } from "../../src/tools/cli/connection/channel/command-channel.ts";
import { WatchStream } from "../../src/tools/cli/keys/watch-stream.ts";
import { openPort } from "../server/client-port/rpc/harness.ts";
import { until } from "../support/until.ts";
import { scriptedMember } from "./scripted-member.ts";

const TIMEOUT_MS = 30_000;
const ignore = (): void => undefined;

/** Each watch gets one progress notification. */
async function serve({ maxConcurrentStreams = 1_000, busyReads = 0 } = {}) {
  const member = { revision: 5, busyReads, afterRead: ignore, openedWatches: 0, endWatch: ignore };
  const header = () => ResponseHeader.create({ clusterId: 1n, revision: member.revision });
  const range = unary(rpcs.KVRange, async () => {
    if (member.busyReads-- > 0) throw overBudget;
    const response = RangeResponse.create({ header: header() });
    member.afterRead();
    return response;
  });
  const watch = stream(rpcs.WatchWatch, (responses) => ({
    request() {
      member.openedWatches++;
      member.endWatch = () => responses.end(errors.noLeader);
      for (const created of [true, false]) responses.send(WatchResponse.create({ header: header(), created }));
    },
    halfClosed: ignore,
    drained: ignore,
    closed: ignore,
  }));
  const { port } = await openPort([range, watch], { grpc: { maxConcurrentStreams } });
  const url = `http://127.0.0.1:${port}`;
  const db = connect({ endpoints: [url], timeoutMs: TIMEOUT_MS });
  onTestFinished(() => db.close());
  return { db, member, connection: connectionTo(url, CommandChannel) };
}

function connectionTo(url: string, Channel: typeof CommandChannel | typeof GrpcJsChannel): Connection {
  const channel = new Channel(url, { keepaliveMs: TIMEOUT_MS, keepaliveTimeoutMs: TIMEOUT_MS });
  const connection = new Connection(new Endpoints([new Endpoint(url, channel)]), new Login(undefined), TIMEOUT_MS);
  onTestFinished(() => connection.close());
  return connection;
}

test("a watch waits for a future revision, but fails after a position that the cluster lacks", async () => {
  const { db } = await serve();
  expect((await db.watch("a", { after: 9 })).revision).toBe(9);
  await expect(db.watch("a", { after: { revision: 9, changes: 0 } })).rejects.toThrow(HistoryChangedError);
});

test("the position of a watch that waits for a future revision resumes, unless the cluster has gone back", async () => {
  const { db, member } = await serve();
  const after = JSON.parse(JSON.stringify((await db.watch("a", { after: 9 })).position));
  expect((await db.watch("a", { after })).position).toEqual({ revision: 9, changes: 0, reached: 5 });
  await expect(db.watch("a", { after: { ...after, reached: "5" } })).rejects.toThrow(RangeError);
  member.revision = 9;
  expect((await db.watch("a", { after })).position).toEqual({ revision: 9, changes: 0 });
  member.revision = 4;
  await expect(db.watch("a", { after })).rejects.toThrow(HistoryChangedError);
});

test("an election notices a restore between its read and its watch", async () => {
  const { db, member } = await serve();
  member.afterRead = () => {
    member.revision = 2;
  };
  await expect(db.election("vote").leaders().next()).rejects.toThrow(HistoryChangedError);
});

test("the watch of a command fails only if the cluster is below the revision of its read", async () => {
  const { connection } = await serve();
  const first = (reached: number) =>
    new WatchStream(connection, { key: "a", startRevision: 10, reached }).responses().next();
  await expect(first(0)).resolves.toMatchObject({ done: false });
  await expect(first(9)).rejects.toThrow(HistoryChangedError);
});

test("watches can take all streams of a connection", async () => {
  const { db, connection } = await serve({ maxConcurrentStreams: 3 });
  const keys = ["a", "b", "c"];
  expect(await Promise.all(keys.map((key) => db.watch(key)))).toHaveLength(3);
  const firsts = keys.map((key) => new WatchStream(connection, { key, reached: 5 }).responses().next());
  expect(await Promise.all(firsts)).toHaveLength(3);
});

test("a watch resumes behind a proxy that sends every second read to a member without a leader", async () => {
  const { db, member } = await serve();
  const watch = await db.watch("a");
  const change = watch[Symbol.asyncIterator]().next();
  let reads = 0;
  member.afterRead = () => {
    if (++reads % 2 === 0) throw errors.noLeader;
  };
  member.endWatch();
  await until("the watch is open again", () => member.openedWatches === 2);
  watch.close();
  expect(await change).toMatchObject({ done: true });
});

test("a member without memory for a read ends neither a watch nor the guard of a lock", async () => {
  const { db, connection, member } = await serve({ busyReads: 2 });
  expect((await db.watch("a")).revision).toBe(5);
  member.busyReads = 1;
  const queue = new WaitQueue({ connection, prefix: KeyPrefix.none, codec: bytes }, "lock");
  await expect(queue.untilDeleted({ key: "lock/1", revision: 2 }, connection.closed)).resolves.toBeUndefined();
});

test("only a limited number of checks run at a time", async () => {
  const { connection } = await serve();
  await connection.ready();
  let [running, most] = [0, 0];
  const check = async (): Promise<void> => {
    most = Math.max(most, ++running);
    await new Promise(setImmediate);
    running--;
  };
  await Promise.all(Array.from({ length: 300 }, () => connection.openChecked(rpcs.WatchWatch, check)));
  expect(most).toBe(256);
});

test.each([CommandChannel, GrpcJsChannel])("a check counts only for its own connection (%#)", async (Channel) => {
  await using member = await scriptedMember((earlier) => (earlier === 1 ? "disconnect" : "answer"));
  const connection = connectionTo(`http://${member.address}`, Channel);
  const read = async (): Promise<void> => void (await connection.call(rpcs.KVRange, {}, { isRepeatable: true }));
  await expect(connection.openChecked(rpcs.WatchWatch, () => read().then(read))).rejects.toThrow("was lost");
  await expect(
    connectionTo(`http://${member.address}`, Channel).openChecked(rpcs.WatchWatch, read),
  ).resolves.toBeDefined();
});
