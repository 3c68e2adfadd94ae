import { setImmediate } from "node:timers/promises";
import { afterEach, describe, expect, it } from "vitest";
import type { Message, NodeId } from "../../../raft/types.ts";
import { PeerCallError } from "../../../src/server/peer/transport.ts";
import { until } from "../../support/until.ts";
import type { Member } from "./harness.ts";
import {
  append,
  closeMembers,
  connected,
  deadUrl,
  dialling,
  heartbeat,
  introduce,
  openMember,
  pair,
  redialled,
  sleep,
} from "./harness.ts";
import { connect, serveHttp, serveTcp } from "./sockets.ts";

afterEach(closeMembers);

function commits(messages: readonly Message[]): number[] {
  return messages.flatMap((message) => (message.type === "MsgHeartbeat" ? [message.commit] : []));
}

function indexes(messages: readonly Message[]): number[] {
  return messages.flatMap((message) => (message.type === "MsgApp" ? [message.index] : []));
}

function range(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i);
}

describe("two members", () => {
  it("exchange thousands of messages in order, on both streams and in both directions", async () => {
    const [a, b] = await pair();
    const rounds = 3_000;
    const send = (from: Member, to: Member, i: number): void =>
      from.transport.send([append(from.id, to.id, i * 2, i % 3), heartbeat(from.id, to.id, i)]);
    for (let i = 0; i < rounds; i++) {
      send(a, b, i);
      send(b, a, i);
      if (i % 100 === 0) await sleep(0);
    }
    await until("all messages", () => [a, b].every(({ received }) => received.length === rounds * 2));
    for (const { received } of [a, b]) {
      expect(commits(received)).toEqual(range(rounds));
      expect(indexes(received)).toEqual(range(rounds).map((i) => i * 2));
    }
    expect(b.received.find((m) => m.type === "MsgApp" && m.index === 4)).toEqual(append(1n, 2n, 4, 2));
    expect(a.unreachable).toEqual([]);
    expect(a.transport.traffic(2n)?.sentBytes).toBeGreaterThan(rounds * 100);
    expect(b.transport.traffic(1n)?.receivedBytes).toBeGreaterThan(rounds * 100);
  });

  it("count one that takes no part in Raft as inactive, and learn why", async () => {
    const absent = await openMember(2n, { placeholderText: "the member is healing" });
    const member = await dialling(absent.url);
    const reason = "refused with 503: the member is healing";
    await until("the reason is logged", () => member.lines.some(({ fields }) => fields.error === reason));
    for (const count of [1, 2, 3]) {
      member.transport.send([heartbeat(1n, 2n, count)]);
      await until("the end of the heartbeat", () => member.unreachable.length + absent.received.length >= count);
    }
    expect(absent.received).toEqual([]);
    expect(member.logged("peer became active")).toBe(false);
    expect(member.gone).toEqual([]);
  });

  it("detect the end of the other's process, but not a refusal", async () => {
    const [a, b] = await pair();
    a.transport.send([heartbeat(1n, 2n, 1)]);
    await until("the heartbeat", () => b.received.length === 1);
    expect(a.gone).toEqual([]);
    await b.transport.close();
    await until("the news", () => a.gone.length > 2);
    expect(new Set(a.gone)).toEqual(new Set([2n]));
    // A member of another cluster now listens there. It refuses the streams, but it is running.
    const back = await openMember(2n, { port: b.port, identity: { clusterId: 99n } });
    await until("a refusal", () => a.lines.some(({ fields }) => fields["error"] === "cluster ID mismatch"));
    const told = a.gone.length;
    await redialled(back);
    expect(a.gone.length).toBe(told);
    expect(back.received).toEqual([]);
  });

  // Other systems do not have the address 127.0.0.2.
  it.runIf(process.platform === "linux")("come from the member's own address, if it has one", async () => {
    const from = new Set<string | undefined>();
    const url = await serveTcp((socket) => from.add(socket.remoteAddress));
    await dialling(url, { ownAddress: "127.0.0.2" });
    await until("a connection", () => from.size > 0);
    expect([...from]).toEqual(["127.0.0.2"]);
  });

  it("drop acknowledgements that a later one implies", async () => {
    const [a, b] = await pair();
    const reply = { type: "MsgAppResp", from: 2n, to: 1n, rejectHint: 0, logTerm: 0 } as const;
    const ack = (index: number, reject = false, term = 5): Message => ({ ...reply, term, index, reject });
    b.transport.send([ack(1), heartbeat(2n, 1n, 1), ack(2, false, 4), ack(9, true), ack(3), ack(4), ack(2)]);
    b.transport.send([heartbeat(2n, 1n, 2)]);
    await until("a later message on the same stream", () => commits(a.received).includes(2));
    expect(a.received.slice(0, -1)).toEqual([heartbeat(2n, 1n, 1), ack(2, false, 4), ack(9, true), ack(4), ack(2)]);
  });

  it("know since when the other is active, and the round-trip time", async () => {
    const a = await openMember(1n, { limits: { probeIntervalMs: 20 } });
    const b = await openMember(2n);
    const before = performance.now();
    introduce(a, b);
    await until("active", () => a.transport.activeSince(2n) !== undefined && a.transport.roundTripMs(2n) !== undefined);
    expect(a.transport.activeSince(2n)).toBeGreaterThanOrEqual(before);
    expect(a.transport.roundTripMs(2n)).toBeGreaterThan(0);
    expect(a.transport.activeSince(3n)).toBeUndefined();
    expect(a.lines).toContainEqual({ level: "info", fields: { "peer-id": "2" }, msg: "peer became active" });
  });

  it("reconnect after one of them has restarted", async () => {
    const [a, b] = await pair();
    await b.transport.close();
    await until("b is gone", () => a.transport.activeSince(2n) === undefined);
    expect(a.unreachable).toContain(2n);
    expect(a.logged("peer became inactive (message send to peer failed)")).toBe(true);

    // `connected` must not count the old streams.
    a.lines.length = 0;
    const again = await openMember(2n, { port: b.port });
    again.transport.setPeers([{ id: 1n, urls: [a.url] }]);
    await connected(again, a);
    await until("b is back", () => a.transport.activeSince(2n) !== undefined);
    a.transport.send([append(1n, 2n, 4, 1), heartbeat(1n, 2n, 9)]);
    again.transport.send([heartbeat(2n, 1n, 8)]);
    await until("messages flow again", () => again.received.length === 2 && a.received.length === 1);
  });

  it("use POSTs while there is no stream", async () => {
    const b = await openMember(2n);
    // Only a knows b. So b refuses a's streams and does not dial, but it accepts a's POSTs and can respond to them.
    const a = await dialling(b.url);
    a.transport.send([heartbeat(1n, 2n, 1), append(1n, 2n, 0, 2)]);
    await until("two POSTs", () => b.received.length === 2);
    expect([...b.received].sort((x, y) => x.type.localeCompare(y.type))).toEqual([
      append(1n, 2n, 0, 2),
      heartbeat(1n, 2n, 1),
    ]);
    b.transport.send([heartbeat(2n, 1n, 2)]);
    await until("an answer by pipeline", () => a.received.length === 1);
    expect(a.unreachable).toEqual([]);
  });

  it("stay active if a POST fails after the streams have opened", async () => {
    const [a, b] = [await openMember(1n), await openMember(2n)];
    let refuse: (() => void) | undefined;
    const proxy = await serveTcp((socket) =>
      socket.once("data", (first) => {
        if (first.toString().startsWith("POST")) refuse = () => socket.destroy();
        else socket.pipe(connect(b.port, first.toString()).socket).pipe(socket);
      }),
    );
    a.transport.setPeers([{ id: 2n, urls: [proxy] }]);
    a.transport.send([heartbeat(1n, 2n, 1)]);
    await until("the POST waits", () => refuse !== undefined);
    b.transport.setPeers([{ id: 1n, urls: [a.url] }]);
    await connected(a, b);
    refuse?.();
    await until("the loss is reported", () => a.unreachable.length > 0);
    expect(a.transport.traffic(2n)?.sentFailures).toBe(1);
    expect(a.transport.activeSince(2n)).toBeDefined();
  });

  it("try the other URLs of a member", async () => {
    const a = await openMember(1n);
    const b = await openMember(2n, { handle: async () => ({ status: 200, body: "b" }) });
    a.transport.setPeers([{ id: 2n, urls: [await deadUrl(), b.url] }]);
    b.transport.setPeers([{ id: 1n, urls: [a.url] }]);
    const { body } = await a.transport.request(2n, { method: "POST", path: "/leases", timeoutMs: 60_000 });
    expect(body.toString()).toBe("b");
    await connected(a, b);
  });
});

describe("a message that cannot be sent", () => {
  it("is dropped if the queue is full, which is reported once per turn", async () => {
    const [a, b] = await pair();
    const messages = range(4_096 + 10).map((i) => heartbeat(1n, 2n, i));
    a.transport.send(messages);
    expect(a.unreachable).toEqual([]);
    await until("as many as the queue holds", () => b.received.length === 4_096);
    expect(commits(b.received)).toEqual(range(4_096));
    expect(a.unreachable).toEqual([2n]);
    expect(a.transport.traffic(2n)?.sentFailures).toBe(10);
  });

  it("is dropped if the queue has too many bytes, but an empty queue accepts any message", async () => {
    const [a, b] = await pair({ limits: { streamQueueBytes: 10_000 } });
    a.transport.send([append(1n, 2n, 0, 1, 50_000), append(1n, 2n, 1, 1, 100), heartbeat(1n, 2n, 3)]);
    await until("the large one and the other lane's", () => b.received.length === 2);
    await until("the report", () => a.unreachable.length === 1);
    expect(indexes(b.received)).toEqual([0]);
  });

  it("is dropped earlier for one of many replicas, until that replica is promoted", async () => {
    const [a, b] = await pair({ limits: { streamQueueBytes: 100_000 } });
    const urls = [`http://127.0.0.1:${b.port}`];
    const others = [3n, 4n, 5n].map((id) => ({ id, urls, role: "replica" as const }));
    for (const role of ["replica", "voter"] as const) {
      a.transport.setPeers([{ id: 2n, urls, role }, ...others]);
      a.transport.send(range(2).map((i) => append(1n, 2n, i, 1, 30_000)));
      expect(a.transport.traffic(2n)?.sentFailures).toBe(1);
    }
  });

  it("is dropped if the queue has too many empty entries, with a stream and without", async () => {
    const limits = { streamQueueBytes: 10_000 };
    const appends = range(7).map((i) => append(1n, 2n, 40 * i, 40, 0));
    const [a] = await pair({ limits });
    a.transport.send(appends);
    expect(a.transport.traffic(2n)?.sentFailures).toBe(6);
    const alone = await dialling(undefined, { limits });
    alone.transport.send(appends);
    expect(alone.transport.traffic(2n)?.sentFailures).toBe(5);
  });

  it("is dropped if the member is down, without blocking", async () => {
    const a = await dialling();
    a.transport.send(range(200).map((i) => heartbeat(1n, 2n, i)));
    // 4 are in flight and 64 in the queue. The others are dropped at once. Then each failed POST is reported.
    expect(a.transport.traffic(2n)?.sentFailures).toBe(200 - 68);
    await until("reports of failed POSTs", () => a.unreachable.length > 1);
    await until("all of them failed", () => a.transport.traffic(2n)?.sentFailures === 200);
    expect(a.transport.activeSince(2n)).toBeUndefined();
  });

  it("is dropped without a report if the receiver is unknown", async () => {
    const a = await dialling();
    a.transport.send([heartbeat(1n, 9n, 1), heartbeat(1n, 2n, 1)]);
    await until("the report about the later message", () => a.unreachable.includes(2n));
    expect(a.unreachable).toEqual([2n]);
  });

  it("is dropped if it is a snapshot", async () => {
    const [a, b] = await pair();
    const metadata = { index: 1, term: 1, confState: { voters: [1n], learners: [] } };
    a.transport.send([
      { type: "MsgSnap", from: 1n, to: 2n, term: 1, snapshot: { metadata, data: Buffer.alloc(0) } },
      heartbeat(1n, 2n, 1),
    ]);
    expect(a.unreachable).toEqual([]);
    await until("the report, and the other message", () => a.unreachable.length === 1 && b.received.length === 1);
    expect(a.unreachable).toEqual([2n]);
    expect(b.received).toEqual([heartbeat(1n, 2n, 1)]);
  });
});

describe("a large append", () => {
  it("does not delay heartbeats", async () => {
    const order: string[] = [];
    const [a] = await pair({}, { onMessage: (message) => void order.push(message.type) });
    a.transport.send([append(1n, 2n, 0, 1, 20_000_000), heartbeat(1n, 2n, 1)]);
    await until("both", () => order.length === 2);
    expect(order).toEqual(["MsgHeartbeat", "MsgApp"]);
  });
});

describe("membership", () => {
  it("is set with setPeers", async () => {
    const [a, b] = await pair();
    a.transport.setPeers([]);
    expect(a.transport.activeSince(2n)).toBeUndefined();
    a.transport.send([heartbeat(1n, 2n, 1)]);
    await redialled(a);
    expect(b.received).toEqual([]);
    expect(b.transport.activeSince(1n)).toBeUndefined();
    introduce(a, b);
    await until("back", () => b.transport.activeSince(1n) !== undefined && a.transport.activeSince(2n) !== undefined);
  });

  it("messages to a removed peer are still sent, because they may commit its removal", async () => {
    const [a, b] = await pair();
    a.transport.send([append(1n, 2n, 0, 100, 50_000), heartbeat(1n, 2n, 7)]);
    a.transport.setPeers([]);
    await until("both lanes", () => b.received.length === 2);
    expect(b.received.map(({ type }) => type).sort()).toEqual(["MsgApp", "MsgHeartbeat"]);
    await until("the streams end", () => b.transport.activeSince(1n) === undefined);
    expect([a.unreachable, a.gone]).toEqual([[], []]);
  });

  it("a removed member learns of its removal through streams and POSTs, and reports it once", async () => {
    const b = await openMember(2n);
    b.removedIds.add(1n);
    const a = await dialling(b.url);
    a.transport.send([heartbeat(1n, 2n, 1)]);
    await until("the POST is refused", () => a.unreachable.length > 0);
    await redialled(b);
    expect(a.removals).toHaveLength(1);
    expect(b.received).toEqual([]);
    expect(a.logged("the member has been permanently removed from the cluster")).toBe(true);
  });

  it.each([403, 410])("a proxy that responds to everything with %i does not count as a removal", async (status) => {
    const refused = new Set<string>();
    const proxy = await serveHttp((request, response) => {
      refused.add(request.method ?? "");
      request.resume();
      response.writeHead(status).end("blocked: removed member\n");
    });
    const a = await dialling(proxy);
    a.transport.send([heartbeat(1n, 2n, 1)]);
    await until("streams and pipeline are refused", () => refused.size === 2 && a.unreachable.length > 0);
    await a.transport.close();
    expect(a.removals).toEqual([]);
  });

  it("messages for another member or of another sender are dropped", async () => {
    const [a, b] = await pair();
    a.transport.send([heartbeat(3n, 2n, 1), append(3n, 2n, 0, 1), heartbeat(1n, 2n, 7)]);
    await until("the honest one", () => b.received.length > 0);
    await until("the other two are dropped", () => b.transport.traffic(1n)?.receivedFailures === 2);
    expect(b.received).toEqual([heartbeat(1n, 2n, 7)]);
    expect(b.logged("dropped a message that does not belong on this stream")).toBe(true);
  });

  it("forwarded messages keep their original sender", async () => {
    const [a, b] = await pair();
    const forwarded: readonly Message[] = [
      { type: "MsgTransferLeader", from: 3n, to: 2n, term: 0 },
      { type: "MsgProp", from: 3n, to: 2n, term: 0, entries: [{ type: 0, data: Buffer.from("p") }] },
    ];
    a.transport.send(forwarded);
    await until("both", () => b.received.length === 2);
    expect(b.received).toEqual(forwarded);
  });
});

describe("request", () => {
  it("fails if the response is longer than the caller allows", async () => {
    const b = await openMember(2n, { handle: async () => ({ status: 200, body: "12345" }) });
    const { transport } = await dialling(b.url);
    const request = { method: "GET", path: "/members", timeoutMs: 60_000, maxResponseBytes: 4 };
    await expect(transport.request(2n, request)).rejects.toThrow("too long");
  });

  it("is served by the handler of the other member", async () => {
    const b = await openMember(2n, {
      handle: async (method, path, body, headers) => ({
        status: 200,
        contentType: "application/protobuf",
        body: Buffer.from(`${method} ${path} ${body} ${headers["x-extra"]} ${headers["x-server-from"]}`),
      }),
    });
    const a = await dialling(b.url);
    const answer = await a.transport.request(2n, {
      method: "POST",
      path: "/leases?x=1",
      headers: { "X-Extra": "e" },
      body: Buffer.from("body"),
      timeoutMs: 60_000,
    });
    expect(answer.status).toBe(200);
    expect(answer.body.toString()).toBe("POST /leases body e 1");
    expect(answer.headers["content-type"]).toBe("application/protobuf");
    expect(answer.headers["x-etcd-cluster-id"]).toBe("cdf818194e3a8c32");
  });

  it("share a few connections, while probes have their own", async () => {
    let underWay = 0;
    let most = 0;
    const waiting: (() => void)[] = [];
    const b = await openMember(2n, {
      handle: async () => {
        most = Math.max(most, ++underWay);
        await new Promise<void>((resolve) => waiting.push(resolve));
        underWay--;
        return { status: 200, body: "" };
      },
    });
    const a = await dialling(b.url, { limits: { callSockets: 4, probeIntervalMs: 100 } });
    // One controller per call, as in the product: Node warns when many calls listen to the same signal.
    const callers = Array.from({ length: 20 }, () => new AbortController());
    const call = (signal?: AbortSignal): Promise<number> =>
      a.transport
        .request(2n, { method: "POST", path: "/leases", timeoutMs: 60_000, ...(signal !== undefined && { signal }) })
        .then(({ status }) => status);
    const calls = Array.from({ length: 4 }, () => call());
    await until("all connections are taken", () => underWay === 4);
    const givenUp = callers.map(({ signal }) => call(signal));
    calls.push(...Array.from({ length: 40 }, () => call()));
    const before = a.transport.roundTripMs(2n);
    await until("a probe is answered meanwhile", () => a.transport.roundTripMs(2n) !== before);
    for (const caller of callers) caller.abort();
    for (const one of givenUp) await expect(one).rejects.toThrow("aborted");
    let answered = 0;
    for (const one of calls) void one.then(() => answered++);
    await until("all that were not given up are answered", () => {
      for (const resolve of waiting.splice(0)) resolve();
      return answered === 44;
    });
    expect(await Promise.all(calls)).toEqual(Array.from({ length: 44 }, () => 200));
    expect(most).toBe(4);
  });

  describe("to a member that has not yet answered on a connection", () => {
    const BUSY = "all 2 connections wait for their first answer";

    async function lateMember(limits: { callAcceptMs?: number }) {
      const answers: (() => void)[] = [];
      const sockets = new Set<unknown>();
      let isLate = true;
      const url = await serveHttp((request, response) => {
        if (request.url !== "/leases") return;
        sockets.add(request.socket);
        if (isLate) answers.push(() => response.end());
        else response.end();
      });
      const a = await dialling(url, { limits: { callSockets: 2, ...limits } });
      const call = (timeoutMs: number) => a.transport.request(2n, { method: "POST", path: "/leases", timeoutMs });
      for (let left = 200; left > 0 && answers.length < 2; left--) await expect(call(100)).rejects.toThrow();
      const recover = async (): Promise<void> => {
        isLate = false;
        await expect.poll(async () => (await call(30_000)).status, { timeout: 30_000 }).toBe(200);
      };
      return { answers, sockets, call, recover };
    }

    it("opens no other one after a timeout, and uses it when the answer has come", async () => {
      const { answers, sockets, call, recover } = await lateMember({});
      for (let left = 5; left > 0; left--) await expect(call(100)).rejects.toThrow();
      for (const answer of answers) answer();
      await recover();
      expect(sockets.size).toBe(2);
    });

    it("queues no call behind such connections", async () => {
      const { call } = await lateMember({});
      await expect(call(10_000)).rejects.toMatchObject({ message: expect.stringContaining(BUSY), connected: false });
    });

    it("gives the connection up in the end", async () => {
      const { sockets, recover } = await lateMember({ callAcceptMs: 3_000 });
      await recover();
      expect(sockets.size).toBe(3);
    });
  });

  it("rejects if a member of another cluster responds", async () => {
    const foreign = await openMember(2n, {
      identity: { clusterId: 0xabcn },
      handle: async () => ({ status: 200, body: "[]" }),
    });
    const a = await dialling(foreign.url);
    const asked = a.transport.request(2n, { method: "GET", path: "/members", timeoutMs: 60_000 });
    await expect(asked).rejects.toThrow("the URL of member 2 belongs to a member of cluster abc");
  });

  it("rejects if it times out or is aborted, or if the member is unknown, down or closed", async () => {
    const a = await openMember(1n);
    const b = await openMember(2n, { handle: () => new Promise(() => undefined) });
    a.transport.setPeers([
      { id: 2n, urls: [b.url] },
      { id: 3n, urls: [await deadUrl()] },
      { id: 4n, urls: [b.url.replace("http", "https")] },
    ]);
    const get = (id: NodeId, signal?: AbortSignal, timeoutMs = 3_600_000): Promise<unknown> =>
      a.transport.request(id, { method: "GET", path: "/version", timeoutMs, ...(signal && { signal }) });
    await expect(get(2n, undefined, 100)).rejects.toThrow("no answer in");
    await expect(get(2n, AbortSignal.timeout(20))).rejects.toThrow("aborted");
    await expect(get(3n)).rejects.toThrow("ECONNREFUSED");
    await expect(get(4n)).rejects.toThrow("unsupported scheme");
    await expect(get(5n)).rejects.toThrow("member 5 is not known");
    const pending = get(2n);
    const closed = expect(pending).rejects.toThrow(PeerCallError);
    await a.transport.close();
    await closed;
  });
});

describe("a blocked event loop", () => {
  it("is not mistaken for a silent peer", async () => {
    const [a, b] = await pair(
      { limits: { readTimeoutMs: 300, writeTimeoutMs: 300 } },
      { limits: { readTimeoutMs: 300, writeTimeoutMs: 300 } },
    );
    a.transport.send([append(1n, 2n, 0, 1), heartbeat(1n, 2n, 1)]);
    b.transport.send([append(2n, 1n, 0, 1), heartbeat(2n, 1n, 1)]);
    // All data reaches the sockets. Then the event loop blocks for longer than the read timeout.
    await Promise.resolve();
    await new Promise<void>((resolve) => process.nextTick(resolve));
    const end = performance.now() + 500;
    while (performance.now() < end);
    await until("what was said meanwhile", () => a.received.length === 2 && b.received.length === 2);
    // The overdue timers have run by the time a later message arrives.
    a.transport.send([heartbeat(1n, 2n, 2)]);
    await until("a later message", () => b.received.length === 3);
    expect([a, b].some((member) => member.logged("lost TCP streaming connection with remote peer"))).toBe(false);
  });
});

describe("close", () => {
  it("leaves no sockets, timers or callbacks", async () => {
    const handles = (): string[] =>
      process.getActiveResourcesInfo().filter((name) => /TCP|GetAddrInfo|HTTP/i.test(name));
    await until("earlier tests' sockets are closed", () => handles().length === 0);
    const [a, b] = await pair();
    a.transport.send([append(1n, 2n, 0, 1, 1_000_000), heartbeat(1n, 2n, 1)]);
    const dead = await deadUrl();
    a.transport.setPeers([
      { id: 2n, urls: [b.url] },
      { id: 3n, urls: [dead] },
    ]);
    a.transport.send(range(100).map((i) => heartbeat(1n, 3n, i)));
    expect(handles().length).toBeGreaterThan(0);
    await Promise.all([a.transport.close(), b.transport.close()]);
    const reports = a.unreachable.length;
    await until("handles are closed", () => handles().length === 0);
    expect(a.timers.size).toBe(0);
    expect(b.timers.size).toBe(0);
    a.transport.send([heartbeat(1n, 2n, 1)]);
    a.transport.setPeers([{ id: 2n, urls: [b.url] }]);
    await setImmediate();
    expect(handles()).toEqual([]);
    expect(a.unreachable.length).toBe(reports);
    expect(a.timers.size).toBe(0);
  });

  it("frees the port, and a port in use is refused", async () => {
    const a = await openMember(1n);
    await expect(openMember(2n, { port: a.port })).rejects.toThrow("EADDRINUSE");
    await a.transport.close();
    await openMember(2n, { port: a.port });
  });
});
