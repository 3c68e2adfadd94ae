/** One address leads to several members, of which the first cannot serve. */
import { promises as dns } from "node:dns";
import { once } from "node:events";
import { createConnection, createServer, type Socket } from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { PutResponse } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { SUPERSEDED } from "../../src/api/data-lost.ts";
import { errors, NotReady, REFUSAL_TRAILER } from "../../src/api/errors.ts";
import { unary } from "../../src/api/rpc.ts";
import { Connection } from "../../src/client/connection.ts";
import { Endpoint } from "../../src/client/endpoint.ts";
import { Endpoints } from "../../src/client/endpoints.ts";
import { connect } from "../../src/client/exports.ts";
import { GrpcJsChannel } from "../../src/client/grpc-js-channel.ts";
import { Login } from "../../src/client/login.ts";
import { Refusals } from "../../src/client/refusals.ts";
import { CommandChannel } from "../../src/tools/cli/connection/channel/command-channel.ts";
import { openPort } from "../server/client-port/rpc/harness.ts";
import { quorate } from "../support/cluster.ts";
import { patient, run } from "../support/etcdctl.ts";
import { startForTest } from "../support/fixtures.ts";
import { freePort } from "../support/ports.ts";
import { until } from "../support/until.ts";
import { scriptedMember } from "./scripted-member.ts";

const { code, message } = errors.noLeader;
const SENT_AWAY = { code, message, trailers: { [REFUSAL_TRAILER]: "true" } };

/** Leads the first connection to one port, and all later ones to another. */
async function balancer(first: number, later: number, host = "127.0.0.1", ownPort?: number) {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    const upstream = createConnection(sockets.push(socket) === 1 ? first : later, "127.0.0.1");
    upstream.on("error", () => socket.destroy());
    for (const event of ["error", "close"]) socket.on(event, () => upstream.destroy());
    socket.pipe(upstream).pipe(socket);
  });
  const port = ownPort ?? (await freePort());
  await once(server.listen(port, host), "listening");
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return { url: `http://${host}:${port}`, sockets };
}

describe.for([CommandChannel, GrpcJsChannel])("channel %#", (Channel) => {
  function connectionTo(url: string): Connection {
    const channel = new Channel(url, { keepaliveMs: 60_000, keepaliveTimeoutMs: 60_000 });
    const connection = new Connection(new Endpoints([new Endpoint(url, channel)]), new Login(undefined), 30_000);
    onTestFinished(() => connection.close());
    return connection;
  }

  test("a refused write moves, and a write that may be in the log ends where it is", async () => {
    let timeOut: (() => void) | undefined;
    const put = unary(rpcs.KVPut, async ({ key }) => {
      if (key === "refused") throw new NotReady(code, message);
      return await new Promise<PutResponse>((_, reject) => {
        timeOut = () => reject(errors.timeout);
      });
    });
    await using sound = await scriptedMember(() => "answer");
    const { url, sockets } = await balancer((await openPort([put])).port, sound.port);
    const connection = connectionTo(url);
    const proposed = connection.call(rpcs.KVPut, { key: "proposed" });
    await until("the first write has arrived", () => timeOut !== undefined);
    await Promise.all(Array.from({ length: 20 }, () => connection.call(rpcs.KVPut, { key: "refused" })));
    timeOut?.();
    await expect(proposed).rejects.toMatchObject({ reason: "timeout", mayBeApplied: true });
    await until("the old connection is closed", () => sockets[0]?.destroyed === true);
    expect([sound.calls, sockets.length]).toEqual([20, 2]);
  });

  test("a write leaves a withdrawn member, or fails with its reason", async () => {
    await using withdrawn = await scriptedMember(() => ({ ...SENT_AWAY, message: SUPERSEDED.message }));
    await using sound = await scriptedMember(() => "answer");
    await connectionTo((await balancer(withdrawn.port, sound.port)).url).call(rpcs.KVPut, { key: "k" });
    const direct = connectionTo(`http://${withdrawn.address}`);
    await expect(direct.call(rpcs.KVPut, { key: "k" })).rejects.toThrow(SUPERSEDED.message);
  });

  test("a stream moves", async () => {
    await using partitioned = await scriptedMember(() => SENT_AWAY);
    await using sound = await scriptedMember(() => "answer");
    const connection = connectionTo((await balancer(partitioned.port, sound.port)).url);
    for (let attempt = 0; attempt < 30 && sound.calls === 0; attempt++) {
      const stream = await connection.open(rpcs.LeaseLeaseKeepAlive);
      stream.call.write({ ID: 1n });
      const responses = stream.call[Symbol.asyncIterator]();
      await responses.next().catch((error: unknown) => connection.recover(error, stream, attempt));
    }
    expect(sound.calls).toBe(1);
  });

  test("the old member still answers if the balancer has no other", async () => {
    await using partitioned = await scriptedMember((_, path) => (path === rpcs.KVPut.path ? SENT_AWAY : "answer"));
    const { url, sockets } = await balancer(partitioned.port, await freePort());
    const connection = connectionTo(url);
    await connection.ready();
    const refused = connection.call(rpcs.KVPut, { key: "k" }, { timeoutMs: 2_000 });
    await expect(refused).rejects.toMatchObject({ reason: "noLeader", mayBeApplied: false });
    expect(sockets.length).toBeGreaterThan(1);
    await connection.call(rpcs.MaintenanceStatus, {});
  });

  test.runIf(process.platform === "linux")("a new connection can use another address of the name", async () => {
    await using partitioned = await scriptedMember(() => SENT_AWAY);
    await using sound = await scriptedMember(() => "answer");
    const hosts = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];
    for (const host of hosts.slice(1)) await balancer(sound.port, sound.port, host, partitioned.port);
    vi.spyOn(dns, "lookup").mockImplementation((async () => hosts.map((address) => ({ address, family: 4 }))) as never);
    vi.spyOn(Math, "random").mockReturnValue(Channel === GrpcJsChannel ? 0 : 0.5);
    onTestFinished(() => void vi.restoreAllMocks());
    await connectionTo(`http://localhost:${partitioned.port}`).call(rpcs.KVPut, { key: "k" });
    expect(sound.calls).toBe(1);
  });
});

test("commands move, and so does the watch of a member that falls silent", async () => {
  const cluster = await startForTest(1, ["--grpc-keepalive-min-time=100ms"]);
  const { clientPort } = cluster.member(0);
  await using partitioned = await scriptedMember(() => SENT_AWAY);
  for (const words of ["put k v", "get k --stream"]) {
    const { url } = await balancer(partitioned.port, clientPort);
    expect(await run(quorate, [...words.split(" "), `--endpoints=${url}`, ...patient])).toMatchObject({ code: 0 });
  }
  const { url, sockets } = await balancer(clientPort, clientPort);
  await using db = connect({ endpoints: url, keepaliveMs: 200 });
  const changes = (await db.watch("k"))[Symbol.asyncIterator]();
  sockets[0]?.cork();
  await cluster.client().put("k", "later");
  expect((await changes.next()).value).toMatchObject({ value: "later" });
});

test.for([0, -1, Number.NaN, Number.POSITIVE_INFINITY])("keepaliveMs cannot be %d", (keepaliveMs) => {
  expect(() => connect({ endpoints: "127.0.0.1:1", keepaliveMs })).toThrow("keepaliveMs must be");
});

describe("new connections", () => {
  /** Returns their times, if a call fails every 50 ms. */
  function during(ms: number, details: string, hasTrailer: boolean, refusals = new Refusals(), from = 0): number[] {
    const error = Object.assign(new Error(), { code, details, metadata: { get: () => (hasTrailer ? ["true"] : []) } });
    return Array.from({ length: ms / 50 }, (_, at) => from + 50 * at).filter((now) => refusals.record(error, now));
  }

  test("are not caused by elections of etcd, one refusal or other errors", () => {
    const refusals = new Refusals();
    for (const from of [0, 10_000]) expect(during(2_500, message, false, refusals, from)).toEqual([]);
    expect(during(50, message, true)).toEqual([]);
    expect(during(60_000, errors.tooManyRequests.message, true)).toEqual([]);
  });

  test("leave a partitioned etcd and a withdrawn member", () => {
    expect(during(3_100, message, false)).toEqual([3_000]);
    expect(during(50, SUPERSEDED.message, true)).toEqual([0]);
  });

  test("become rare during an outage, and are prompt again in the next one", () => {
    const refusals = new Refusals();
    expect(during(60_000, message, true, refusals).length).toBeLessThan(13);
    expect(during(1_000, message, true, refusals, 100_000).length).toBeGreaterThan(1);
  });
});
