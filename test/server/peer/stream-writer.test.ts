import { afterEach, describe, expect, it } from "vitest";
import { asChunk, CHUNK_HEAD_BYTES, CHUNK_TAIL_BYTES } from "../../../src/server/peer/chunk-writing.ts";
import { messageEncoder } from "../../../src/server/peer/message-frames.ts";
import { msgAppEncoder } from "../../../src/server/peer/msgapp-frames.ts";
import { until } from "../../support/until.ts";
import type { Member, MemberOptions } from "./harness.ts";
import { append, call, closeMembers, dialling, heartbeat, senderHeaders, sleep } from "./harness.ts";
import { type Connection, chunk, connect, requestHead } from "./sockets.ts";

afterEach(closeMembers);

const head = (path: string, version?: string): string => requestHead(`GET ${path}`, senderHeaders(2n, 1n), version);
const writer = (options?: MemberOptions): Promise<Member> => dialling(undefined, options);
const body = ({ text }: Connection): string => text.slice(text.indexOf("\r\n\r\n") + 4);
const chunkText = (data: Buffer): string => chunk(data).toString("latin1");

async function stream(member: Member, type: "message" | "msgapp"): Promise<Connection> {
  const reader = connect(member.port, head(`/raft/stream/${type}/2`));
  await until("the stream", () => reader.text.includes("\r\n\r\n"));
  return reader;
}

/** Waits until the first bytes of a write have reached a paused reader. */
function writeBegun({ socket }: Connection): Promise<void> {
  return until("the write has begun", () => socket.readableLength > 1_000);
}

/** A request on a new connection takes several turns, in which both sides handle the earlier events of their sockets. */
async function roundTrip(member: Member): Promise<void> {
  expect((await call(member.port, "GET", "/raft/probing")).status).toBe(200);
}

const LOST = "lost TCP streaming connection with remote peer";

function losses(member: Member): readonly unknown[] {
  return member.lines.filter(({ msg }) => msg === LOST).map(({ fields }) => fields["error"]);
}

describe("a chunk", () => {
  it.each([1, 9, 10, 15, 16, 255, 256, 65_535, 1_048_576, 0xabcdef])("contains %i bytes", (size) => {
    const buffer = Buffer.alloc(CHUNK_HEAD_BYTES + size + CHUNK_TAIL_BYTES, 0x78);
    expect(asChunk(buffer).equals(chunk(Buffer.alloc(size, 0x78)))).toBe(true);
  });

  it("must not be empty, because that would end the body", () => {
    expect(() => asChunk(Buffer.alloc(CHUNK_HEAD_BYTES + CHUNK_TAIL_BYTES))).toThrow("has data");
  });
});

describe("a stream that a peer dialled", () => {
  it("contains one chunk for all messages of a turn, and counts the bytes in the chunks", async () => {
    const member = await writer();
    const [messages, appends] = [await stream(member, "message"), await stream(member, "msgapp")];
    const [one, two] = [heartbeat(1n, 2n, 1), heartbeat(1n, 2n, 2)];
    const [first, second] = [append(1n, 2n, 0, 1), append(1n, 2n, 1, 2, 3_000)];
    member.transport.send([one, first, two]);
    const both = messageEncoder().encode([one, two]);
    const encoder = msgAppEncoder();
    const whole = encoder.encode([first]);
    const goesOn = encoder.encode([second]);
    await until("the chunks", () => body(appends) !== "" && body(messages) !== "");
    member.transport.send([second]);
    await until("the other one", () => body(appends).length >= whole.length + goesOn.length + 10);
    expect(body(messages)).toBe(chunkText(both));
    expect(body(appends)).toBe(chunkText(whole) + chunkText(goesOn));
    expect(messages.text).toMatch(/^HTTP\/1\.1 200 OK\r\n/);
    expect(messages.text.match(/^transfer-encoding: chunked\r$/gim)).toHaveLength(1);
    expect(member.transport.traffic(2n)?.sentBytes).toBe(both.length + whole.length + goesOn.length);
  });

  it("contains a chunk for each link heartbeat", async () => {
    const member = await writer({ limits: { readTimeoutMs: 60 } });
    const appends = await stream(member, "msgapp");
    await until("two of them", () => body(appends).length >= 12);
    expect(body(appends)).toMatch(/^(?:1\r\n\0\r\n)+$/);
  });

  it("is refused in HTTP/1.0, which has no chunks", async () => {
    const reader = connect((await writer()).port, head("/raft/stream/message/2", "1.0"));
    await until("the answer", () => reader.ended);
    expect(reader.text).toMatch(/^HTTP\/1\.1 505 /);
  });

  it("is refused if an earlier request on the connection has no response yet", async () => {
    let answer: (() => void) | undefined;
    const member = await writer({
      handle: () =>
        new Promise((resolve) => {
          answer = () => resolve({ status: 200, body: "first" });
        }),
    });
    const reader = connect(member.port, head("/members") + head("/raft/stream/message/2"));
    await until("the first request", () => answer !== undefined);
    member.transport.send([heartbeat(1n, 2n, 1)]);
    await roundTrip(member);
    expect(reader.text).toBe("");
    answer?.();
    await until("both answers", () => reader.text.includes("a connection of its own"));
    expect(reader.text).toMatch(/^HTTP\/1\.1 200 OK\r\n[\s\S]*first[\s\S]*HTTP\/1\.1 400 Bad Request\r\n/);
    expect(losses(member)).toEqual([]);
  });

  it("may follow a completed request on the same connection", async () => {
    const member = await writer({ handle: async () => ({ status: 200, body: "first" }) });
    const reader = connect(member.port, head("/members"));
    await until("the first answer", () => reader.text.includes("first"));
    reader.text = "";
    reader.socket.write(head("/raft/stream/message/2"));
    await until("the stream", () => reader.text.endsWith("\r\n\r\n"));
    member.transport.send([heartbeat(1n, 2n, 1)]);
    await until("the message", () => body(reader) !== "");
    expect(body(reader)).toBe(chunkText(messageEncoder().encode([heartbeat(1n, 2n, 1)])));
  });

  it("is not subject to the timeouts of idle connections and of headers", async () => {
    const limits = { idleTimeoutMs: 50, headerTimeoutMs: 50, readTimeoutMs: 10_000 };
    const member = await writer({ limits });
    const reader = await stream(member, "message");
    await sleep(1_300);
    member.transport.send([heartbeat(1n, 2n, 1)]);
    await until("the message", () => body(reader) !== "");
    expect(reader.ended).toBe(false);
  });

  it("reports its end once if the peer resets or ends the connection during a write", async () => {
    for (const leave of ["resetAndDestroy", "end"] as const) {
      const member = await writer();
      const reader = await stream(member, "msgapp");
      reader.socket.pause();
      member.transport.send([append(1n, 2n, 0, 1, 20_000_000)]);
      await writeBegun(reader);
      reader.socket[leave]();
      reader.socket.resume();
      let index = 1;
      await until(`the end after ${leave}`, () => {
        member.transport.send([append(1n, 2n, index++, 1)]);
        return losses(member).length > 0 && reader.ended;
      });
      await roundTrip(member);
      expect(losses(member)).toHaveLength(1);
      await closeMembers();
    }
  });

  it("leaves no callback and no socket if it is closed during a write", async () => {
    const member = await writer();
    const reader = await stream(member, "msgapp");
    reader.socket.pause();
    member.transport.send([append(1n, 2n, 0, 1, 20_000_000)]);
    await writeBegun(reader);
    member.transport.send([append(1n, 2n, 1, 1)]);
    await member.transport.close();
    reader.socket.resume();
    await until("the connection's end", () => reader.ended);
    expect(losses(member)).toEqual([]);
    expect(member.timers.size).toBe(0);
    expect(body(reader)).not.toMatch(/\r\n0\r\n\r\n$/);
  });

  it("sends all queued messages and the end of the body when it is finished", async () => {
    const member = await writer({ limits: { writeChunkBytes: 100_000 } });
    const reader = await stream(member, "msgapp");
    reader.socket.pause();
    const sent = Array.from({ length: 60 }, (_, i) => append(1n, 2n, i, 1, 90_000));
    member.transport.send(sent);
    await writeBegun(reader);
    member.transport.setPeers([]);
    reader.socket.resume();
    await until("the end", () => body(reader).endsWith("\r\n0\r\n\r\n"));
    const encoder = msgAppEncoder();
    const wanted = `${sent.map((message) => chunkText(encoder.encode([message]))).join("")}0\r\n\r\n`;
    expect(body(reader) === wanted).toBe(true);
    expect(losses(member)).toEqual([]);
  });
});
