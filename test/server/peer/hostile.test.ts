import { once } from "node:events";
import type { RequestListener } from "node:http";
import { afterEach, describe, expect, it } from "vitest";
import { encode } from "../../../proto/codec.ts";
import * as raftpb from "../../../proto/generated/raftpb.ts";
import type { Message } from "../../../raft/types.ts";
import type { PeerLimits } from "../../../src/server/peer/limits.ts";
import { toWire } from "../../../src/server/peer/message-codec.ts";
import { messageEncoder } from "../../../src/server/peer/message-frames.ts";
import { until } from "../../support/until.ts";
import type { Member } from "./harness.ts";
import { append, call, closeMembers, dialling, heartbeat, openMember, pair, senderHeaders, sleep } from "./harness.ts";
import { connect, drip, requestHead, serveHttp, serveTcp } from "./sockets.ts";

afterEach(closeMembers);

/** A peer that responds to stream dials with `answer`. */
async function fakePeer(answer: RequestListener): Promise<{ readonly url: string; readonly dials: string[] }> {
  const dials: string[] = [];
  const url = await serveHttp((request, response) => {
    dials.push(request.url ?? "");
    answer(request, response);
  });
  return { url, dials };
}

const streamHead = (type: string): string => requestHead(`GET /raft/stream/${type}/2`, senderHeaders(2n, 1n));
const postHead = (name: string, value: string): string =>
  requestHead("POST /raft", { ...senderHeaders(2n, 1n), [name]: value });

/** Checks that the member still serves other peers. */
async function alive(member: Member): Promise<void> {
  expect((await call(member.port, "GET", "/raft/probing")).status).toBe(200);
}

describe("a member is not harmed by a client that sends", () => {
  it.each<[string, string, Partial<PeerLimits>, status?: number]>([
    ["garbage", "\u0016\u0003\u0001\u0002\u0000garbage\r\n\r\n", {}, 400],
    ["nothing", "", { headerTimeoutMs: 200 }],
    ["headers that are too long", requestHead("GET /raft/probing", { X: "x".repeat(100_000) }), {}, 431],
    ["a body that never ends", `${postHead("Content-Length", "1000")}x`, { bodyTimeoutMs: 300 }, 408],
    ["a length above the limit", `${postHead("Content-Length", "1000000000")}x`, { messageBytes: 1_000 }, 413],
    [
      "chunks above the limit",
      `${postHead("Transfer-Encoding", "chunked")}2\r\nxx\r\n1\r\nx\r\n`,
      { messageBytes: 2 },
      413,
    ],
  ])("%s", async (...[, bytes, limits, status]) => {
    const member = await openMember(1n, { limits: { headerTimeoutMs: 3_600_000, ...limits } });
    const client = connect(member.port, bytes);
    await until("the connection is closed", () => client.ended);
    if (status !== undefined) expect(client.text).toMatch(new RegExp(`^HTTP/1.1 ${status} `));
    expect(member.received).toEqual([]);
    await alive(member);
  });

  it("headers that never end", async () => {
    const member = await openMember(1n, { limits: { headerTimeoutMs: 200 } });
    const loris = connect(member.port, "GET /raft/probing HTTP/1.1\r\nHost: x\r\n");
    drip(() => loris.socket.write("X: y\r\n"));
    await until("the connection is closed", () => loris.ended);
    expect(loris.text).toMatch(/^HTTP\/1\.1 408 /);
    await alive(member);
  });

  it("too many bodies at a time", async () => {
    const member = await openMember(1n, { limits: { receivingBytes: 5_000 } });
    const part = "x".repeat(3_000);
    const headers = { ...senderHeaders(2n, 1n), "Content-Length": "4000" };
    const one = connect(member.port, requestHead("POST /raft", { ...headers, Expect: "100-continue" }) + part);
    await until("the first one is read", () => one.text.includes("100 Continue"));
    const two = connect(member.port, requestHead("POST /raft", headers) + part);
    await until("the second one is refused", () => two.ended);
    expect(two.text).toMatch(/^HTTP\/1\.1 503 /);
    one.socket.end();
    await until("the member closes the first one", () => one.ended);
    const third = encode(raftpb.Message, toWire(append(2n, 1n, 0, 1, part.length)));
    expect((await call(member.port, "POST", "/raft", senderHeaders(2n, 1n), third)).status).toBe(204);
  });

  it("a body in so many chunks that they would fill the memory", async () => {
    const member = await openMember(1n, { limits: { receivingBytes: 5_000 } });
    const head = requestHead("POST /raft", { ...senderHeaders(2n, 1n), "Transfer-Encoding": "chunked" });
    const sender = connect(member.port, head);
    // Node 26 joins the chunks that arrive together.
    drip(() => sender.socket.write("1\r\nx\r\n"));
    await until("it is refused", () => sender.ended);
    expect(sender.text).toMatch(/^HTTP\/1\.1 503 /);
    await alive(member);
  });

  it("requests for the leader without being a member, whose votes and appends are still accepted", async () => {
    const member = await openMember(1n);
    const post = (message: Message) =>
      call(member.port, "POST", "/raft", senderHeaders(2n, 1n), encode(raftpb.Message, toWire(message)));
    const refused: readonly Message[] = [
      { type: "MsgProp", from: 2n, to: 1n, term: 0, entries: [{ type: 0, data: Buffer.from("x") }] },
      { type: "MsgReadIndex", from: 2n, to: 1n, term: 0, id: Buffer.from("12345678") },
      { type: "MsgTransferLeader", from: 2n, to: 1n, term: 0 },
    ];
    for (const message of refused) {
      expect(await post(message)).toMatchObject({ status: 404, text: "error sender not found\n" });
    }
    const vote: Message = { type: "MsgVote", from: 2n, to: 1n, term: 5, index: 3, logTerm: 4, transfer: false };
    expect((await post(vote)).status).toBe(204);
    expect((await post(append(2n, 1n, 0, 1))).status).toBe(204);
    expect(member.received.map(({ type }) => type)).toEqual(["MsgVote", "MsgApp"]);

    member.transport.setPeers([{ id: 2n, urls: [member.url] }]);
    for (const message of refused) expect((await post(message)).status).toBe(204);
    expect(member.removals).toEqual([]);
  });

  it("another stream dial of the same type, which replaces the first stream", async () => {
    const member = await dialling();
    const first = connect(member.port, streamHead("message"));
    await until("the first stream", () => first.text.includes("200 OK"));
    const second = connect(member.port, streamHead("message"));
    await until("the second stream instead of the first", () => first.ended && second.text.includes("200 OK"));
    expect(second.text).toMatch(/Transfer-Encoding: chunked/i);
    member.transport.send([heartbeat(1n, 2n, 6)]);
    const frame = messageEncoder()
      .encode([heartbeat(1n, 2n, 6)])
      .toString("latin1");
    await until("the message on the second stream", () => second.text.includes(frame));
    expect(member.unreachable).toContain(2n);
  });

  it("a stream dial without reading the stream, whose queue is bounded and which is disconnected", async () => {
    const limits = { writeTimeoutMs: 300, readTimeoutMs: 300, streamQueueBytes: 4_000_000, writeChunkBytes: 1_000_000 };
    const member = await dialling(undefined, { limits });
    const deaf = connect(member.port, streamHead("msgapp"));
    await until("the stream", () => deaf.text.includes("200 OK"));
    deaf.socket.pause();
    const before = process.memoryUsage().arrayBuffers;
    const message = append(1n, 2n, 0, 1, 500_000);
    let peak = 0;
    const start = performance.now();
    while (!member.logged("lost TCP streaming connection with remote peer")) {
      member.transport.send([message]);
      peak = Math.max(peak, process.memoryUsage().arrayBuffers - before);
      await sleep(1);
      if (performance.now() - start > 60_000) throw new Error("the stream is still there");
    }
    expect(member.lines.some(({ fields }) => fields["error"] === "the peer does not read")).toBe(true);
    expect(member.unreachable).toContain(2n);
    expect(peak).toBeLessThan(20_000_000);
    await alive(member);
  });

  it("too many connections: a new one replaces the oldest one that has sent nothing", async () => {
    const member = await openMember(1n, { limits: { connections: 3 } });
    const oldest = connect(member.port, "");
    // The member accepts connections in the order in which they were established.
    await once(oldest.socket, "connect");
    const others = [1, 2, 3].map(() => connect(member.port, ""));
    await until("the first is closed", () => oldest.ended);
    expect(others.some(({ ended }) => ended)).toBe(false);
    expect(member.logged("refused a peer connection: too many are open")).toBe(true);
  });
});

describe("a member is not harmed by a peer that it dials and that sends", () => {
  const HEAD = { "X-Server-Version": "3.6.0", "X-Etcd-Cluster-ID": "cdf818194e3a8c32" };

  function logs(member: Member, error: string | RegExp): () => boolean {
    return () => member.lines.some(({ fields }) => new RegExp(error).test(String(fields["error"])));
  }

  it("garbage in a stream, which is closed, logged and dialled again", async () => {
    const good = messageEncoder().encode([heartbeat(2n, 1n, 3)]);
    const peer = await fakePeer((request, response) => {
      response.writeHead(200, HEAD);
      if (request.url?.includes("/message/")) response.write(good);
      response.write(Buffer.alloc(64, 0xee));
    });
    const member = await dialling(peer.url);
    await until("it is dialled again and again", () => peer.dials.length >= 8);
    expect(logs(member, "message length")()).toBe(true);
    expect(logs(member, "unknown frame type 238")()).toBe(true);
    expect(member.received.length).toBeGreaterThan(1);
    expect(new Set(member.received.map(({ type }) => type))).toEqual(new Set(["MsgHeartbeat"]));
  });

  it("nothing in a stream", async () => {
    const peer = await fakePeer((_, response) => {
      response.writeHead(200, HEAD);
      response.flushHeaders();
    });
    const member = await dialling(peer.url, { limits: { readTimeoutMs: 150 } });
    await until("connected", () => member.transport.activeSince(2n) !== undefined);
    await until("dropped", logs(member, "the peer fell silent"));
    await until("dialled again", () => peer.dials.length >= 4);
  });

  it("no response, or no HTTP", async () => {
    const member = await dialling(await serveTcp(() => undefined), { limits: { answerTimeoutMs: 100 } });
    await until("given up", logs(member, "dial timed out"));
    expect(member.transport.activeSince(2n)).toBeUndefined();
  });

  it.each<[string, number, Record<string, string>, string, string]>([
    ["another cluster's stream", 200, { ...HEAD, "X-Etcd-Cluster-ID": "1" }, "", "cluster ID mismatch"],
    ["an old member's stream", 200, { "X-Etcd-Cluster-ID": "cdf818194e3a8c32" }, "", "incompatible version"],
    ["a redirection", 302, { ...HEAD, Location: "/elsewhere" }, "", "refused with 302"],
  ])("%s", async (_, status, headers, body, error) => {
    const peer = await fakePeer((__, response) => {
      response.writeHead(status, headers);
      response.end(body);
    });
    const member = await dialling(peer.url);
    await until("the reason in the log", logs(member, error));
    expect(member.transport.activeSince(2n)).toBeUndefined();
    expect(member.removals).toEqual([]);
  });

  it("only link heartbeats, which keep the stream open", async () => {
    const limits = { readTimeoutMs: 800 };
    const [a, b] = await pair({ limits }, { limits });
    await sleep(2_500);
    expect([...a.received, ...b.received]).toEqual([]);
    expect(a.logged("lost TCP streaming connection with remote peer")).toBe(false);
    expect(b.logged("lost TCP streaming connection with remote peer")).toBe(false);
    expect(a.transport.traffic(2n)?.receivedBytes).toBeGreaterThan(28 * 8);
  });
});

it("G-7: a forwarded proposal is not posted again if its connection breaks after the leader has read it", async () => {
  const posted: string[] = [];
  const peer = await fakePeer((request, response) => {
    if (request.method !== "POST") return;
    const chunks: Buffer[] = [];
    request.on("data", (chunk) => chunks.push(chunk));
    request.on("end", () => {
      const isProposal = Buffer.concat(chunks).includes("only once");
      posted.push(isProposal ? "proposal" : "heartbeat");
      if (isProposal) request.socket.resetAndDestroy();
      else response.writeHead(204).end();
    });
  });
  // One at a time, so that the proposal uses the connection of the heartbeat, and a repetition would come before the next.
  const member = await dialling(peer.url, { limits: { pipelineInFlight: 1 } });
  const entries = [{ type: 0 as const, data: Buffer.from("only once") }];
  member.transport.send([
    heartbeat(1n, 2n, 0),
    { type: "MsgProp", from: 1n, to: 2n, term: 0, entries },
    heartbeat(1n, 2n, 0),
  ]);
  await until("three requests", () => posted.length >= 3);
  expect(posted).toEqual(["heartbeat", "proposal", "heartbeat"]);
});
