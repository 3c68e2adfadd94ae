import type { Socket } from "node:net";
import { afterEach, describe, expect, it } from "vitest";
import type { Message } from "../../../raft/types.ts";
import { messageEncoder } from "../../../src/server/peer/message-frames.ts";
import { msgAppEncoder } from "../../../src/server/peer/msgapp-frames.ts";
import { until } from "../../support/until.ts";
import { append, closeMembers, connected, dialling, heartbeat, type Member, openMember } from "./harness.ts";
import { chunk, serveTcp } from "./sockets.ts";

afterEach(closeMembers);

const CLUSTER_FIELD = "X-Etcd-Cluster-Id: cdf818194e3a8c32";
const HEAD =
  "HTTP/1.1 200 OK\r\nX-Etcd-Cluster-Id: cdf818194e3a8c32\r\nX-Server-Version: 3.6.14\r\nTransfer-Encoding: chunked\r\n\r\n";

/** A peer that responds only to dials of the message stream. `dials` are their request heads. */
async function fakePeer(answer: (socket: Socket) => void): Promise<{ readonly url: string; readonly dials: string[] }> {
  const dials: string[] = [];
  const url = await serveTcp((socket) => {
    let head = "";
    socket.on("data", (bytes) => {
      head += bytes.toString("latin1");
      if (!head.endsWith("\r\n\r\n") || !head.startsWith("GET /raft/stream/message/")) return;
      dials.push(head);
      answer(socket);
    });
  });
  return { url, dials };
}

const framed = (...messages: readonly Message[]): Buffer => chunk(messageEncoder().encode(messages));

/** Why the message stream ended or was not established. */
function reasons(member: Member): readonly string[] {
  return member.lines
    .filter(({ fields }) => fields["stream-reader-type"] === "message" && fields["error"] !== undefined)
    .map(({ fields }) => String(fields["error"]));
}

const beats = [1, 2, 3].map((commit) => heartbeat(2n, 1n, commit));

describe("a dialled stream", () => {
  it("is requested once, with all headers that a peer requires", async () => {
    const peer = await fakePeer((socket) => socket.write(HEAD));
    const member = await dialling(peer.url);
    await until("the dial", () => peer.dials.length === 1);
    const [first, ...fields] = (peer.dials[0] as string).split("\r\n");
    expect(first).toBe("GET /raft/stream/message/1 HTTP/1.1");
    expect(fields).toEqual([
      `Host: ${peer.url.slice("http://".length)}`,
      "Connection: close",
      "X-Server-From: 1",
      "X-Server-Version: 3.6.14",
      "X-Min-Cluster-Version: 3.5.0",
      "X-Etcd-Cluster-ID: cdf818194e3a8c32",
      `X-PeerURLs: ${member.url}`,
      "X-Raft-To: 2",
      "",
      "",
    ]);
  });

  const data = messageEncoder().encode(beats);
  const [head, chunks] = [Buffer.from(HEAD), beats.map((beat) => framed(beat))];
  const singly = (bytes: Buffer): Buffer[] => [...bytes].map((byte) => Buffer.of(byte));

  it.each<[string, Buffer[], string]>([
    ["the head and several chunks in one piece", [Buffer.concat([head, ...chunks])], "127.0.0.1"],
    ["single bytes", singly(Buffer.concat([head, ...chunks])), "127.0.0.1"],
    ["chunks with other boundaries than the messages", [head, Buffer.concat(singly(data).map(chunk))], "127.0.0.1"],
    ["a host name", [head, ...chunks], "localhost"],
  ])("accepts %s", async (_, pieces, host) => {
    const peer = await fakePeer(async (socket) => {
      for (const piece of pieces) {
        socket.write(piece);
        await new Promise((resolve) => setImmediate(resolve));
      }
    });
    const member = await dialling(peer.url.replace("127.0.0.1", host));
    await until("all messages", () => member.received.length === 3);
    expect(member.received).toEqual(beats);
    expect(member.transport.traffic(2n)?.receivedBytes).toBe(data.length);
    expect(reasons(member)).toEqual([]);
  });

  it("keeps no views of the buffer for reading", async () => {
    const large: Message = { type: "MsgProp", from: 2n, to: 1n, term: 0, entries: [] };
    const messages = Array.from({ length: 40 }, (_, i) => ({
      ...large,
      entries: [{ type: 0 as const, data: Buffer.alloc(10_000 + i, i) }],
    }));
    const peer = await fakePeer((socket) => {
      socket.write(HEAD);
      for (const message of messages) socket.write(framed(message));
    });
    const member = await dialling(peer.url);
    await until("all messages", () => member.received.length === messages.length);
    expect(messageEncoder().encode(member.received).equals(messageEncoder().encode(messages))).toBe(true);
  });

  it.each<[string, string, string]>([
    ["at a malformed size", "xyz\r\n", "chunked body: a chunk has no size"],
    ["at a chunk that is longer than its size", "1\r\nxxxx", "chunked body: a chunk is longer than its size"],
    ["in the middle of a chunk", "5\r\nhel", "the stream broke off"],
    ["between chunks", "", "the stream broke off"],
    ["with a last chunk", "0\r\n\r\n", "the peer ended the stream"],
    ["with a last chunk and trailers", "0\r\nA: b\r\n\r\n", "the peer ended the stream"],
  ])("is dialled again after it ended %s", async (_, last, error) => {
    const peer = await fakePeer((socket) => {
      const bytes = Buffer.concat([Buffer.from(HEAD), framed(...beats), Buffer.from(last)]);
      if (error.includes("broke off")) socket.end(bytes);
      else socket.write(bytes);
    });
    const member = await dialling(peer.url);
    await until("it is dialled again", () => peer.dials.length >= 2);
    expect(reasons(member)[0]).toBe(error);
    expect(member.received.slice(0, 3)).toEqual(beats);
    expect(member.transport.traffic(2n)?.receivedFailures).toBeGreaterThan(0);
  });

  it.each<[string, string, string | RegExp]>([
    ["a length", HEAD.replace("Transfer-Encoding: chunked", "Content-Length: 5"), "the stream is not chunked"],
    ["the connection", HEAD.replace("Transfer-Encoding: chunked\r\n", ""), "the stream is not chunked"],
    ["another coding", HEAD.replace("chunked", "gzip"), /^head of the answer: its body/],
    ["no HTTP", "SSH-2.0-x\r\n\r\n", /^head of the answer: its first line/],
    ["an endless head", `HTTP/1.1 200 OK\r\nX: ${"x".repeat(20_000)}`, /^head of the answer: it is over/],
    ["410 and no text", "HTTP/1.1 410 Gone\r\nContent-Length: 0\r\n\r\n", "refused with 410"],
    ["410 of our cluster", `HTTP/1.1 410 Gone\r\n${CLUSTER_FIELD}\r\nContent-Length: 0\r\n\r\n`, "refused with 410"],
    [
      "410 of another cluster",
      "HTTP/1.1 410 Gone\r\nX-Etcd-Cluster-ID: 1\r\nContent-Length: 0\r\n\r\n",
      "refused with 410",
    ],
    [
      "text in chunks",
      "HTTP/1.1 412 No\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nno \r\n2\r\n!\n\r\n0\r\n\r\n",
      "refused with 412: no !",
    ],
    ["text of a length", "HTTP/1.1 404 No\r\nContent-Length: 4\r\n\r\nno!\n", "refused with 404: no!"],
    ["text that breaks off", "HTTP/1.1 404 No\r\nContent-Length: 40\r\n\r\nno!\n", "refused with 404"],
    ["text in bad chunks", "HTTP/1.1 404 No\r\nTransfer-Encoding: chunked\r\n\r\nno!\n", "refused with 404"],
    ["text to the end", "HTTP/1.1 404 No\r\nConnection: close\r\n\r\nno!\n", "refused with 404: no!"],
    ["too much text", `HTTP/1.1 404 No\r\nConnection: close\r\n\r\n${"no".repeat(10_000)}`, "refused with 404"],
    ["nothing", "", "the connection ended before an answer"],
    ["half a head", "HTTP/1.1 200 OK\r\n", "the connection ended before an answer"],
  ])("is not established if the response has, or is, %s", async (_, answer, error) => {
    const peer = await fakePeer((socket) => socket.end(answer, "latin1"));
    const member = await dialling(peer.url);
    await until("it is dialled again", () => peer.dials.length >= 2);
    expect(reasons(member)[0]).toMatch(error);
    if (typeof error === "string") expect(reasons(member)[0]).toBe(error);
    expect(member.transport.activeSince(2n)).toBeUndefined();
    expect(member.removals.length > 0).toBe(answer.includes(`410 Gone\r\n${CLUSTER_FIELD}`));
  });

  it("times out if the text of a refusal does not end", async () => {
    const peer = await fakePeer((socket) => socket.write("HTTP/1.1 404 No\r\nContent-Length: 40\r\n\r\nno"));
    const member = await dialling(peer.url, { limits: { answerTimeoutMs: 100 } });
    await until("it is dialled again", () => peer.dials.length >= 2);
    expect(reasons(member)[0]).toBe("dial timed out");
  });

  it("waits longer for the response of a distant peer than for the connection", async () => {
    const peer = await fakePeer((socket) => void setTimeout(() => socket.write(HEAD), 600));
    const member = await dialling(peer.url, { limits: { dialTimeoutMs: 300 } });
    await until("the stream is established", () => member.transport.activeSince(2n) !== undefined);
  });

  it("delivers nothing after it was closed, not even messages of the same piece", async () => {
    const peer = await fakePeer((socket) =>
      socket.write(Buffer.concat([Buffer.from(HEAD), ...beats.map((beat) => framed(beat))])),
    );
    const got: Message[] = [];
    const member: Member = await openMember(1n, {
      onMessage: (message) => {
        got.push(message);
        member.transport.setPeers([]);
      },
    });
    member.transport.setPeers([{ id: 2n, urls: [peer.url] }]);
    await until("a message", () => got.length > 0);
    await until("no dial is running or scheduled", () => member.timers.size === 0);
    expect(got).toEqual(beats.slice(0, 1));
    expect(peer.dials).toHaveLength(1);
  });

  it("blocks its writer if it is read slowly, and loses nothing", async () => {
    const reader = await openMember(1n, {
      onMessage: (message) => {
        const end = performance.now() + 4;
        while (performance.now() < end);
        order.push(message.type === "MsgApp" ? message.index : -1);
      },
    });
    const order: number[] = [];
    const writer = await openMember(2n);
    reader.transport.setPeers([{ id: 2n, urls: [writer.url] }]);
    writer.transport.setPeers([{ id: 1n, urls: [reader.url] }]);
    await connected(reader, writer);
    const sent = Array.from({ length: 150 }, (_, i) => append(2n, 1n, i, 1, 200_000));
    writer.transport.send(sent);
    await until("all", () => order.length === sent.length);
    expect(order).toEqual(sent.map((_, i) => i));
    const bytes = sent.reduce((sum, message) => sum + msgAppEncoder().encode([message]).length, 0);
    expect(writer.transport.traffic(1n)?.sentBytes).toBeGreaterThan(bytes * 0.99);
  });
});
