import { readdirSync } from "node:fs";
import { createConnection, type Socket } from "node:net";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { decode } from "../../../proto/codec.ts";
import * as pb from "../../../proto/generated/etcdserverpb.ts";
import * as mvccpb from "../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../proto/generated/services.ts";
import { noise } from "../../storage/store-fixtures.ts";
import type { ApiClient } from "../../support/client.ts";
import { type Cluster, startCluster } from "../../support/cluster.ts";
import { createRandom } from "../../support/random.ts";
import { ALL_KEYS, deleteOp, outcomeOf, putOp, txnOp } from "../../support/requests.ts";
import { until } from "../../support/until.ts";
import { startWatch } from "../../support/watching.ts";

const random = createRandom(1);

describe("invalid input gets the documented error, changes nothing and stops no member", () => {
  let cluster: Cluster;
  let client: ApiClient;
  let pids: number[];
  let revision: number;
  let hash: number;

  beforeAll(async () => {
    cluster = await startCluster(3);
    client = cluster.client();
    for (const key of ["a", "k", "k1", "k2", "z"]) await client.put(key, `value of ${key}`);
    pids = cluster.members.map((member) => member.pid);
  });
  afterAll(() => cluster?.destroy());

  beforeEach(async () => {
    const state = await client.hashKv();
    revision = state.header?.revision ?? 0;
    hash = state.hash;
    // The same processes still run and serve requests.
    return async () => {
      expect(cluster.members.map((member) => member.running)).toEqual([true, true, true]);
      expect(cluster.members.map((member) => member.pid)).toEqual(pids);
      for (const member of cluster.members) {
        await cluster.client(member).range({ key: "a" });
        const after = await cluster.client(member).hashKv();
        expect([after.header?.revision, after.hash]).toEqual([revision, hash]);
      }
    };
  });

  const put = (key: string, init: Partial<pb.PutRequest> = {}) => putOp(key, { value: Buffer.from("v"), ...init });

  test("G-1: an empty key", async () => {
    const expected = "3 etcdserver: key is not provided";
    expect(await outcomeOf(client.put("", "v"))).toEqual(expected);
    expect(await outcomeOf(client.range({ key: "" }))).toEqual(expected);
    expect(await outcomeOf(client.unary(rpcs.KVDeleteRange, { key: "" }))).toEqual(expected);
    expect(await outcomeOf(client.unary(rpcs.KVTxn, { success: [put("")] }))).toEqual(expected);
  });

  test("G-9: a request that is too large, as a command and as a message", async () => {
    const value = (bytes: number): Partial<pb.PutRequest> => ({ value: Buffer.alloc(bytes) });
    expect(await outcomeOf(client.put("big", "", value(1_572_864)))).toEqual("3 etcdserver: request is too large");
    expect(await outcomeOf(client.put("big", "", value(3 << 20)))).toMatch(
      /^8 grpc: received message larger than max \(31457\d\d vs\. 2097152\)$/,
    );
  });

  test("P-1: an unknown lease, in a put, a transaction and a revoke", async () => {
    const expected = "5 etcdserver: requested lease not found";
    expect(await outcomeOf(client.put("k", "v", { lease: 4711n }))).toEqual(expected);
    expect(await outcomeOf(client.unary(rpcs.KVTxn, { success: [put("k", { lease: 4711n })] }))).toEqual(expected);
    expect(await outcomeOf(client.unary(rpcs.LeaseLeaseRevoke, { ID: 4711n }))).toEqual(expected);
    const ttl = await client.unary(rpcs.LeaseLeaseTimeToLive, { ID: 4711n });
    expect(ttl.TTL).toBe(-1);
  });

  test("R-4, C-1: a future revision", async () => {
    const expected = "11 etcdserver: mvcc: required revision is a future revision";
    expect(await outcomeOf(client.range({ key: "k", revision: revision + 1 }))).toEqual(expected);
    expect(await outcomeOf(client.unary(rpcs.KVCompact, { revision: revision + 1 }))).toEqual(expected);
    expect(await outcomeOf(client.hashKv(revision + 1))).toEqual(expected);
  });

  test("TX-10: too many operations in a transaction, at the top and nested", async () => {
    const expected = "3 etcdserver: too many operations in txn request";
    const many = (count: number): pb.RequestOp[] => Array.from({ length: count }, (_, n) => put(`op${n}`));
    expect(await outcomeOf(client.unary(rpcs.KVTxn, { success: many(129) }))).toEqual(expected);
    const nested = txnOp(many(128));
    expect(await outcomeOf(client.unary(rpcs.KVTxn, { success: [nested] }))).toEqual(expected);
  });

  test("TX-9: the same key put twice", async () => {
    expect(await outcomeOf(client.unary(rpcs.KVTxn, { success: [put("k"), put("k")] }))).toEqual(
      "3 etcdserver: duplicate key given in txn request",
    );
  });

  test("TX-7: an open-ended delete followed by a put of one of its keys with ignore_value is refused as a whole", async () => {
    const again = put("k1", { value: Buffer.alloc(0), ignoreValue: true });
    const success = [put("zz"), deleteOp("k", "\0"), again];
    for (const member of cluster.members) {
      expect(await outcomeOf(cluster.client(member).unary(rpcs.KVTxn, { success }))).toEqual(
        "3 etcdserver: key not found",
      );
    }
    const nested = txnOp([again]);
    expect(await outcomeOf(client.unary(rpcs.KVTxn, { success: [deleteOp("k", "\0"), nested] }))).toEqual(
      "3 etcdserver: key not found",
    );
    // The request is in every log. A restart applies it again.
    for (const member of cluster.members) await cluster.restart([member]);
    pids = cluster.members.map((member) => member.pid);
    expect(await client.text("k1")).toBe("value of k1");
  });

  test("malformed protobuf on every unary method", async () => {
    const bad = [
      Buffer.from("0affffffff0f", "hex"),
      Buffer.from("07", "hex"),
      // The end of a group that never began, so the bytes are never a valid message. Random bytes alone might be one.
      Buffer.concat([Buffer.of(0x0c), noise(random, 63)]),
      Buffer.alloc(300, 0x0b),
    ];
    for (const rpc of Object.values(rpcs).filter(({ stream }) => stream === "unary")) {
      for (const bytes of bad) {
        expect(await outcomeOf(client.raw(rpc.path, bytes)), rpc.path).toMatch(/^1[23] ./);
      }
    }
  });

  test("transactions nested 100,000 deep", async () => {
    const parts: Buffer[] = [];
    let size = 0;
    for (let level = 0; level < 100_000; level++) {
      // TxnRequest.success { RequestOp.request_txn { ... } }, innermost first, lengths as fixed four-byte varints.
      const op = Buffer.concat([Buffer.from([0x22]), varint4(size)]);
      size += op.length;
      const success = Buffer.concat([Buffer.from([0x12]), varint4(size)]);
      size += success.length;
      parts.push(op, success);
    }
    expect(await outcomeOf(client.raw(rpcs.KVTxn.path, Buffer.concat(parts.reverse())))).toMatch(/^(3|13) /);
  });

  test("unknown methods and services", async () => {
    expect(await outcomeOf(client.raw("/etcdserverpb.KV/Nothing", Buffer.alloc(0)))).toEqual(
      "12 unknown method Nothing for service etcdserverpb.KV",
    );
    expect(await outcomeOf(client.raw("/no.Such/Thing", Buffer.alloc(0)))).toEqual("12 unknown service no.Such");
  });

  test("random bytes and half-open connections on each port", async () => {
    const held: Socket[] = [];
    for (const member of cluster.members) {
      for (const port of [member.clientPort, member.peerPort]) {
        for (const bytes of [
          noise(random, 4_096),
          Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").subarray(0, 11),
          Buffer.concat([Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), noise(random, 512)]),
          Buffer.from(`GET /${"x".repeat(100_000)} HTTP/1.1\r\n`),
          Buffer.from("POST /raft HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999999\r\n\r\n"),
          Buffer.from("GET /raft/stream/msgapp/1 HTTP/1.1\r\nHost: x\r\n\r\n"),
          Buffer.alloc(0),
        ]) {
          held.push(await send(port, bytes));
        }
      }
    }
    // The cluster works while all these connections are open.
    for (const member of cluster.members) {
      const answer = await fetch(`http://${member.endpoint}/health`);
      expect([answer.status, await answer.text()]).toEqual([200, '{"health":"true","reason":""}']);
      expect(await cluster.client(member).text("k")).toBe("value of k");
    }
    for (const socket of held) socket.destroy();
  });

  test("connections that violate HTTP/2 are closed", async () => {
    const member = cluster.member(0);
    const open = (): number => readdirSync(`/proc/${member.pid}/fd`).length;
    const before = open();
    const broken = Buffer.concat([
      Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
      Buffer.from("000000040000000000", "hex"),
      // SETTINGS of 7 bytes, which is not a multiple of 6.
      Buffer.from("00000704000000000001020304050607", "hex"),
    ]);
    const sockets = await Promise.all(Array.from({ length: 100 }, () => send(member.clientPort, broken)));
    await client.get("k");
    for (const socket of sockets) socket.destroy();
    await until("the descriptors are closed", () => open() <= before + 10);
  });

  test("a client that creates many watches on one stream and never reads", async () => {
    const stream = client.watch();
    stream.on("error", () => undefined);
    stream.pause();
    const value = pb.WatchCreateRequest.create({ ...ALL_KEYS, startRevision: 1, prevKv: true });
    for (let n = 0; n < 2_000; n++) stream.write({ requestUnion: { kind: "createRequest", value } });
    expect(await client.text("k")).toBe("value of k");
    stream.cancel();
  });

  test("R-4, C-1, W-6: a compacted revision (the last test, because it compacts)", async () => {
    await client.unary(rpcs.KVCompact, { revision, physical: true });
    const expected = "11 etcdserver: mvcc: required revision has been compacted";
    expect(await outcomeOf(client.range({ key: "k", revision: revision - 1 }))).toEqual(expected);
    expect(await outcomeOf(client.unary(rpcs.KVCompact, { revision }))).toEqual(expected);
    const behind = startWatch(client, { key: "k", startRevision: revision - 1 });
    await behind.until(() => behind.responses.length === 2);
    expect(behind.responses).toMatchObject([
      { watchId: 0n, created: true, canceled: false },
      {
        watchId: 0n,
        created: false,
        canceled: true,
        compactRevision: revision,
        cancelReason: "",
        header: { revision: 0 },
      },
    ]);
    expect(behind.ended).toEqual([]);
    behind.close();
    const { kvs } = await client.range({ key: "k", revision });
    expect(decode(mvccpb.KeyValue, kvs[0] ?? Buffer.alloc(0)).key).toBe("k");
    const after = await client.hashKv();
    hash = after.hash;
  });
});

/** Sends the bytes on a new connection, which stays open. */
async function send(port: number, bytes: Buffer): Promise<Socket> {
  const socket = createConnection({ port, host: "127.0.0.1" }).on("error", () => undefined);
  await new Promise((resolve) => socket.once("connect", resolve));
  socket.write(bytes);
  return socket;
}

function varint4(value: number): Buffer {
  return Buffer.from([
    (value & 0x7f) | 0x80,
    ((value >> 7) & 0x7f) | 0x80,
    ((value >> 14) & 0x7f) | 0x80,
    (value >> 21) & 0x7f,
  ]);
}
