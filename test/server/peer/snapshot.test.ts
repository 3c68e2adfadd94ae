import { createHash } from "node:crypto";
import * as http from "node:http";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { afterEach, describe, expect, it, onTestFinished } from "vitest";
import type { Message } from "../../../raft/types.ts";
import { messageEncoder } from "../../../src/server/peer/message-frames.ts";
import type { PeerCallbacks, SnapshotMessage } from "../../../src/server/peer/transport.ts";
import { PeerCallError, SnapshotRefusedError } from "../../../src/server/peer/transport.ts";
import { until } from "../../support/until.ts";
import type { Member } from "./harness.ts";
import {
  append,
  CLUSTER,
  call,
  closeMembers,
  deadUrl,
  dialling,
  heartbeat,
  introduce,
  openMember,
  pair,
  senderHeaders,
  sleep,
} from "./harness.ts";
import { type Connection, chunk, connect, drip, requestHead, serveHttp } from "./sockets.ts";

const MIB = 1024 * 1024;
const NEVER = new AbortController().signal;

afterEach(closeMembers);

function snapMessage(from: bigint, to: bigint, dataBytes = 100): SnapshotMessage {
  const confState = { voters: [1n, 2n], learners: [3n] };
  const snapshot = { metadata: { index: 77, term: 4, confState }, data: Buffer.alloc(dataBytes, "{") };
  return { type: "MsgSnap", from, to, term: 5, snapshot };
}

/** A file that counts the bytes that were read from it, and records whether it was released. */
function countingFile(pieces: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): {
  readonly file: AsyncIterable<Uint8Array>;
  readonly state: { pulled: number; isReleased: boolean };
} {
  const state = { pulled: 0, isReleased: false };
  async function* generate(): AsyncGenerator<Uint8Array> {
    for await (const piece of pieces) {
      state.pulled += piece.length;
      yield piece;
    }
  }
  const pulling = generate();
  const file: AsyncIterableIterator<Uint8Array> = {
    [Symbol.asyncIterator]: () => file,
    next: () => pulling.next(),
    return: (value) => {
      state.isReleased = true;
      return pulling.return(value);
    },
  };
  return { file, state };
}

function* endless(): Generator<Uint8Array> {
  const piece = Buffer.alloc(100_000, 7);
  for (;;) yield piece;
}

function gate(): { readonly opened: Promise<void>; open(): void } {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open: () => open() };
}

/**
 * Reads all files and records how each has ended. It waits for `afterPiece` after each piece, and for `afterFile` before
 * it responds.
 */
function recorder({ afterPiece, afterFile }: { afterPiece?(bytes: number): unknown; afterFile?(): unknown } = {}) {
  const got = { messages: [] as Message[], bytes: 0, hash: createHash("sha256"), ends: [] as string[] };
  const onSnapshot: PeerCallbacks["onSnapshot"] = async (message, file) => {
    got.messages.push(message);
    try {
      for await (const piece of file) {
        got.bytes += piece.length;
        got.hash.update(piece);
        await afterPiece?.(got.bytes);
      }
    } catch (error) {
      got.ends.push((error as Error).message);
      throw error;
    }
    got.ends.push("whole");
    await afterFile?.();
  };
  return { got, onSnapshot };
}

function send(from: Member, to: bigint, file: AsyncIterable<Uint8Array>, signal = NEVER): Promise<void> {
  return from.transport.sendSnapshot(to, { message: snapMessage(from.id, to), file }, signal);
}

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

function heldBytes(): number {
  collectGarbage();
  return process.memoryUsage().arrayBuffers;
}

/** Returns the value when it has not changed for a while. For cases in which no event marks the end. */
async function atRest(value: () => number): Promise<number> {
  let last = value();
  for (let same = 0; same < 20; ) {
    await sleep(10);
    same = value() === last ? same + 1 : 0;
    last = value();
  }
  return last;
}

/** A server that responds to snapshots with `onSnapshot`, and to all other requests with 404. */
function fakeReceiver(onSnapshot: http.RequestListener): Promise<string> {
  return serveHttp((request, response) => {
    if (request.url === "/raft/snapshot") onSnapshot(request, response);
    else response.writeHead(404).end();
  });
}

function rawPost(port: number, headers: Readonly<Record<string, string>>): Connection {
  return connect(port, requestHead("POST /raft/snapshot", headers));
}

const LAST_CHUNK = "0\r\n\r\n";
const chunked = { ...senderHeaders(1n, 2n), "Transfer-Encoding": "chunked" };

function frame(message: Message = snapMessage(1n, 2n)): Buffer {
  return messageEncoder().encode([message]);
}

describe("a snapshot", () => {
  it("arrives unchanged, and gets its response after the receiver has accepted it", async () => {
    const held = gate();
    const { got, onSnapshot } = recorder({ afterFile: () => held.opened });
    const [a] = await pair({}, { onSnapshot });
    const pieces = [Buffer.from("x"), Buffer.alloc(0), Buffer.alloc(3 * MIB, "abc"), Buffer.from("y".repeat(1000))];
    const message = snapMessage(1n, 2n, 2 * MIB);
    const { file, state } = countingFile(pieces);
    let isAnswered = false;
    const sent = a.transport.sendSnapshot(2n, { message, file }, NEVER).then(() => {
      isAnswered = true;
    });
    await until("all of it is read", () => got.ends.length === 1);
    expect(isAnswered).toBe(false);
    held.open();
    await sent;
    const [taken] = got.messages as SnapshotMessage[];
    expect({ ...taken, snapshot: taken?.snapshot.metadata }).toEqual({
      ...message,
      snapshot: message.snapshot.metadata,
    });
    expect(Buffer.compare(taken?.snapshot.data ?? Buffer.alloc(0), message.snapshot.data)).toBe(0);
    expect(got.ends).toEqual(["whole"]);
    expect(got.hash.digest("hex")).toBe(createHash("sha256").update(Buffer.concat(pieces)).digest("hex"));
    expect(state.isReleased).toBe(true);
    expect(a.transport.traffic(2n)?.sentBytes).toBeGreaterThan(5 * MIB);
  });

  it("needs little memory on both sides whatever its size, and does not block the streams", async () => {
    const held = gate();
    let furthest = 0;
    const total = 64 * MIB;
    const source = Buffer.alloc(2 * MIB, "0123456789abc");
    function* content(): Generator<Uint8Array> {
      for (let i = 0; i < 64; i++) yield source.subarray(i, i + MIB);
    }
    const { file, state } = countingFile(content());
    const afterPiece = async (bytes: number): Promise<void> => {
      if (bytes > 10 * MIB) await held.opened;
      else if (bytes % 7 === 0) await sleep(0);
      furthest = Math.max(furthest, state.pulled - bytes);
    };
    const { got, onSnapshot } = recorder({ afterPiece });
    const [a, b] = await pair({}, { onSnapshot });
    const before = heldBytes();
    const sent = send(a, 2n, file);
    await until("the receiver stops reading", () => got.bytes > 10 * MIB);
    // The bytes in transfer include those in the kernel's buffers of both sides.
    expect((await atRest(() => state.pulled)) - got.bytes).toBeLessThan(12 * MIB);
    // Memory is released some time after garbage collection.
    await until("nothing else is held", () => heldBytes() - before < 4 * MIB);

    for (let i = 0; i < 100; i++) {
      a.transport.send([append(1n, 2n, i, 1), heartbeat(1n, 2n, i)]);
      b.transport.send([heartbeat(2n, 1n, i)]);
    }
    await until("messages while it stands", () => b.received.length === 200 && a.received.length === 100);
    held.open();
    await sent;
    const hash = createHash("sha256");
    for (const piece of content()) hash.update(piece);
    expect(got.bytes).toBe(total);
    expect(got.hash.digest("hex")).toBe(hash.digest("hex"));
    expect(furthest).toBeLessThan(12 * MIB);
    expect([a, b].some((member) => member.logged("lost TCP streaming connection with remote peer"))).toBe(false);
    expect([a.unreachable, b.unreachable]).toEqual([[], []]);
  });

  it("may take longer than other requests as long as data is transferred", async () => {
    const limits = { headerTimeoutMs: 50, bodyTimeoutMs: 100, snapshotIdleMs: 2_000 };
    const { got, onSnapshot } = recorder();
    const [a] = await pair({}, { onSnapshot, limits });
    async function* slowly(): AsyncGenerator<Uint8Array> {
      for (let i = 0; i < 20; i++) {
        yield Buffer.alloc(10, i);
        await sleep(25);
      }
    }
    await send(a, 2n, slowly());
    expect([got.ends, got.bytes]).toEqual([["whole"], 200]);
  });

  it("is sent to another URL of the member if nothing was read from its file yet", async () => {
    const { got, onSnapshot } = recorder();
    const a = await openMember(1n);
    const b = await openMember(2n, { onSnapshot });
    const dead = await deadUrl();
    a.transport.setPeers([{ id: 2n, urls: [dead, dead.replace("http", "https"), b.url] }]);
    await send(a, 2n, countingFile([Buffer.from("content")]).file);
    expect([got.ends, got.bytes]).toEqual([["whole"], 7]);

    let posts = 0;
    const breaking = await fakeReceiver((request) => {
      posts++;
      request.on("data", () => request.destroy());
    });
    a.transport.setPeers([]);
    a.transport.setPeers([{ id: 2n, urls: [breaking, b.url] }]);
    const { file, state } = countingFile(endless());
    await expect(send(a, 2n, file)).rejects.toThrow(PeerCallError);
    expect([posts, got.messages.length]).toEqual([1, 1]);
    expect(state.isReleased).toBe(true);
  });
});

describe("a snapshot that is not accepted", () => {
  it.each([false, true])("returns the status and text of a refusal; after reading the file: %s", async (isRead) => {
    const { got, onSnapshot } = recorder();
    const [a, b] = await pair(
      {},
      {
        onSnapshot: async (message, file) => {
          if (isRead) await onSnapshot(message, file);
          throw new SnapshotRefusedError(409, "it is behind what I have");
        },
      },
    );
    for (let i = 0; i < 5; i++) {
      const { file, state } = countingFile(isRead ? [Buffer.alloc(MIB)] : endless());
      await expect(send(a, 2n, file)).rejects.toMatchObject({
        name: "PeerCallError",
        message: "refused with 409: it is behind what I have",
        connected: true,
      });
      expect(state.isReleased).toBe(true);
    }
    expect(got.ends.length).toBe(isRead ? 5 : 0);
    expect(b.logged("refused a peer's snapshot")).toBe(true);
    expect([a.removals, a.transport.activeSince(2n) === undefined]).toEqual([[], false]);
  });

  it("does not return an unexpected error of the receiver, which logs it instead", async () => {
    const [a, b] = await pair({}, { onSnapshot: async () => Promise.reject(new Error("/secret/path is full")) });
    await expect(send(a, 2n, countingFile(endless()).file)).rejects.toThrow(
      /^refused with 500: failed to take the snapshot$/,
    );
    expect(b.lines).toContainEqual(
      expect.objectContaining({ level: "warn", fields: expect.objectContaining({ detail: "/secret/path is full" }) }),
    );
  });

  it("can be aborted before the transfer, during it, and while the receiver processes it", async () => {
    const held = gate();
    const { got, onSnapshot } = recorder({ afterFile: () => held.opened });
    const [a, b] = await pair({}, { onSnapshot });
    const aborted = { name: "PeerCallError", message: expect.stringMatching("the call was aborted") };

    const never = countingFile(endless());
    await expect(send(a, 2n, never.file, AbortSignal.abort())).rejects.toMatchObject({ ...aborted, connected: false });
    expect(never.state).toEqual({ pulled: 0, isReleased: true });

    const middle = countingFile(endless());
    const abort = new AbortController();
    const sent = expect(send(a, 2n, middle.file, abort.signal)).rejects.toMatchObject(aborted);
    await until("some of it", () => got.bytes > 5 * MIB);
    abort.abort();
    await sent;
    expect(middle.state.isReleased).toBe(true);
    await until("the receiver notices", () => got.ends.length === 1);
    expect(got.ends[0]).toBe("the connection broke off");
    expect(b.logged("a peer's snapshot broke off")).toBe(true);

    const late = new AbortController();
    const whole = expect(send(a, 2n, countingFile([Buffer.from("x")]).file, late.signal)).rejects.toMatchObject(
      aborted,
    );
    await until("all of it", () => got.ends.length === 2);
    late.abort();
    await whole;
    held.open();
    // The receiver may still take the snapshot. Its response is ignored, and the next snapshot arrives.
    await until("it is over", () => b.timers.size === a.timers.size);
    await send(a, 2n, countingFile([]).file);
    expect(got.ends.slice(1)).toEqual(["whole", "whole"]);
  });

  it("fails if its file cannot be read, and the receiver does not take the incomplete file", async () => {
    const { got, onSnapshot } = recorder();
    const [a] = await pair({}, { onSnapshot });
    async function* failing(): AsyncGenerator<Uint8Array> {
      yield Buffer.alloc(MIB);
      throw new Error("disk says no");
    }
    const { file, state } = countingFile(failing());
    await expect(send(a, 2n, file)).rejects.toThrow("the file could not be read: disk says no");
    await until("the receiver notices", () => got.ends.length === 1);
    expect(got.ends).toEqual(["the connection broke off"]);
    expect(state.isReleased).toBe(true);
  });

  it("fails when the sender or the receiver is closed, or when the receiver is removed from the peers", async () => {
    const { got, onSnapshot } = recorder();
    const [a, b] = await pair({}, { onSnapshot });
    const begin = async (from: Member): Promise<{ rejected: Promise<void>; isReleased: () => boolean }> => {
      const { file, state } = countingFile(endless());
      const start = got.messages.length;
      const rejected = expect(send(from, 2n, file)).rejects.toThrow(PeerCallError);
      await until("it begins", () => got.messages.length > start);
      return { rejected, isReleased: () => state.isReleased };
    };

    const leaving = await begin(a);
    a.transport.setPeers([]);
    await leaving.rejected;
    await until("the receiver notices", () => got.ends.length === 1);

    introduce(a, b);
    const closing = await begin(a);
    await a.transport.close();
    await closing.rejected;
    await until("the receiver notices", () => got.ends.length === 2);
    expect(a.timers.size).toBe(0);

    const again = await openMember(1n);
    introduce(again, b);
    const closed = await begin(again);
    await b.transport.close();
    await closed.rejected;
    await until("the receiver is told, too", () => got.ends.length === 3);
    expect(b.timers.size).toBe(0);
    expect([leaving, closing, closed].every(({ isReleased }) => isReleased())).toBe(true);
    expect(got.ends).not.toContain("whole");
  });

  it("is refused if the member is unknown or already receives one", async () => {
    const held = gate();
    const [a] = await pair({}, { onSnapshot: () => held.opened });
    const unknown = countingFile(endless());
    await expect(send(a, 9n, unknown.file)).rejects.toThrow("member 9 is not known");
    const first = send(a, 2n, countingFile([]).file);
    const second = countingFile(endless());
    await expect(send(a, 2n, second.file)).rejects.toThrow("a snapshot is already being sent");
    held.open();
    await first;
    for (const { state } of [unknown, second]) expect(state).toEqual({ pulled: 0, isReleased: true });
  });

  it.each([
    [403, "cannot process message from removed member", CLUSTER, true],
    [410, "", CLUSTER, true],
    [403, "cannot process message to mismatch member", CLUSTER, false],
    [403, "cannot process message from removed member", 1n, false],
    [403, "cannot process message from removed member", undefined, false],
    [410, "Gone", undefined, false],
  ])(
    "refused with %i, the text '%s' and the cluster id %s proves the removal of the sender: %s",
    async (status, text, cluster, isRemoved) => {
      const receiver = await fakeReceiver((_, response) => {
        response.writeHead(status, cluster === undefined ? {} : { "X-Etcd-Cluster-ID": cluster.toString(16) });
        response.end(text);
      });
      const a = await dialling(receiver);
      await expect(send(a, 2n, countingFile([]).file)).rejects.toThrow(`refused with ${status}`);
      expect(a.removals.length > 0).toBe(isRemoved);
    },
  );
});

describe("a snapshot times out if", () => {
  it("the sender sends nothing", async () => {
    const { got, onSnapshot } = recorder();
    const b = await openMember(2n, { onSnapshot, limits: { snapshotIdleMs: 100 } });
    const silent = rawPost(b.port, chunked);
    silent.socket.write(chunk(Buffer.concat([frame(), Buffer.alloc(10)])));
    await until("the connection is closed", () => silent.ended);
    expect(got.ends).toEqual(["the sender was silent for 100 ms"]);
    expect(silent.text).toBe("");
    const dumb = rawPost(b.port, chunked);
    await until("before its message, too", () => dumb.ended);
    expect([dumb.text, got.messages.length]).toEqual(["", 1]);
  });

  it("the sender sends nothing, but not while the receiver processes the data", async () => {
    const { got, onSnapshot } = recorder({ afterPiece: () => sleep(250) });
    const b = await openMember(2n, { onSnapshot, limits: { snapshotIdleMs: 100 } });
    const sender = rawPost(b.port, chunked);
    sender.socket.write(Buffer.concat([chunk(Buffer.concat([frame(), Buffer.alloc(10)])), Buffer.from(LAST_CHUNK)]));
    await until("the answer", () => sender.text !== "");
    expect(sender.text).toMatch(/^HTTP\/1\.1 204 /);
    expect(got.ends).toEqual(["whole"]);
  });

  it("the sender sends its message too slowly", async () => {
    const { got, onSnapshot } = recorder();
    const b = await openMember(2n, { onSnapshot, limits: { bodyTimeoutMs: 200 } });
    const slow = rawPost(b.port, chunked);
    drip(() => slow.socket.write(chunk(Buffer.alloc(1))));
    await until("the connection is closed", () => slow.ended);
    expect(got.messages).toEqual([]);
  });

  it.each<[string, () => Iterable<Uint8Array>, string, http.RequestListener]>([
    ["does not read", endless, "no data was transferred", (request) => request.pause()],
    ["is inactive", () => [], "no response, and the peer is inactive", (request) => request.resume()],
    ["never ends its response", endless, "was not completed", (_, response) => drip(() => response.write("x"))],
  ])("the receiver %s", async (_, pieces, error, onSnapshot) => {
    const a = await dialling(await fakeReceiver(onSnapshot), { limits: { snapshotIdleMs: 150 } });
    const { file, state } = countingFile(pieces());
    await expect(send(a, 2n, file)).rejects.toThrow(error);
    expect(state.isReleased).toBe(true);
  });

  it("the file returns nothing", async () => {
    const { got, onSnapshot } = recorder();
    const [a] = await pair({ limits: { snapshotIdleMs: 150 } }, { onSnapshot });
    const file = { [Symbol.asyncIterator]: () => ({ next: () => new Promise<never>(() => undefined) }) };
    await expect(send(a, 2n, file)).rejects.toThrow("no data was transferred");
    await until("the receiver notices", () => got.ends.length === 1);
    expect(got.ends).toEqual(["the connection broke off"]);
  });

  it("the receiver does not respond, but not while its streams are active", async () => {
    const held = gate();
    const { got, onSnapshot } = recorder({ afterFile: () => held.opened });
    const [a, b] = await pair({ limits: { snapshotIdleMs: 50 } }, { onSnapshot });
    const patient = send(a, 2n, countingFile([]).file);
    await until("all of it", () => got.ends.length === 1);
    await sleep(300);
    held.open();
    await patient;
    expect(b.logged("a peer's snapshot broke off")).toBe(false);
  });

  it("the receiver does not respond, but not while it heals and answers probes", async () => {
    const snapshotIdleMs = 1_500;
    const { got, onSnapshot } = recorder({ afterFile: () => sleep(2 * snapshotIdleMs) });
    const b = await openMember(2n, { onSnapshot, placeholderText: "the member is healing" });
    const a = await dialling(b.url, { limits: { snapshotIdleMs, probeIntervalMs: 20 } });
    await send(a, 2n, countingFile([]).file);
    expect(got.ends).toEqual(["whole"]);
  });
});

describe("a member is not harmed by a sender of snapshots that sends", () => {
  const post = (member: Member, body: Uint8Array, headers = senderHeaders(1n, 2n)): ReturnType<typeof call> =>
    call(member.port, "POST", "/raft/snapshot", headers, body);
  const length = (value: number): Buffer => {
    const bytes = Buffer.alloc(8);
    bytes.writeBigUInt64BE(BigInt(value));
    return bytes;
  };
  const undecodable = /^failed to decode raft message \(.*\)\n$/;

  it.each<[string, Uint8Array, number, RegExp]>([
    ["nothing", Buffer.alloc(0), 400, undecodable],
    ["half a length", Buffer.alloc(4), 400, undecodable],
    ["a length over the limit", Buffer.concat([length(64 * MIB + 1), Buffer.alloc(100)]), 400, undecodable],
    ["a length over all limits", Buffer.alloc(100, 0xff), 400, undecodable],
    ["a length over the body", Buffer.concat([length(1_000), Buffer.alloc(999)]), 400, undecodable],
    ["garbage", Buffer.concat([length(100), Buffer.alloc(100, 0xee)]), 400, undecodable],
    ["an empty message", length(0), 400, undecodable],
    [
      "another message",
      frame(heartbeat(1n, 2n, 1)),
      400,
      /^unexpected raft message type MsgHeartbeat on snapshot path\n$/,
    ],
    ["a message for another member", frame(snapMessage(1n, 3n)), 412, /^to field mismatch\n$/],
    ["a message in another's name", frame(snapMessage(3n, 2n)), 400, /^from field mismatch\n$/],
  ])("%s", async (_, body, status, text) => {
    const { got, onSnapshot } = recorder();
    const b = await openMember(2n, { onSnapshot });
    const answer = await post(b, body);
    expect(answer.status).toBe(status);
    expect(answer.text).toMatch(text);
    expect(got.messages).toEqual([]);
    expect((await post(b, frame())).status).toBe(204);
  });

  it("headers for another member, or without a valid sender", async () => {
    const { got, onSnapshot } = recorder();
    const b = await openMember(2n, { onSnapshot });
    b.removedIds.add(1n);
    expect(await post(b, frame())).toMatchObject({
      status: 403,
      text: "cannot process message from removed member\n",
    });
    b.removedIds.clear();
    expect(await post(b, frame(), senderHeaders(1n, 3n))).toMatchObject({ status: 412, text: "to field mismatch\n" });
    expect(await post(b, frame(), { ...senderHeaders(1n, 2n), "X-Server-From": "xyz" })).toMatchObject({ status: 400 });
    expect(got.messages).toEqual([]);
    const { "X-Raft-To": _, ...withoutTo } = senderHeaders(1n, 2n);
    expect((await post(b, frame(), withoutTo)).status).toBe(204);
  });

  it("thousands of tiny pieces", async () => {
    const { got, onSnapshot } = recorder();
    const b = await openMember(2n, { onSnapshot });
    const content = Buffer.concat([frame(), Buffer.alloc(10_000, 9)]);
    const tiny = rawPost(b.port, chunked);
    for (const byte of content) tiny.socket.write(chunk(Buffer.from([byte])));
    tiny.socket.write(LAST_CHUNK);
    await until("the answer", () => tiny.text !== "");
    expect(tiny.text).toMatch(/^HTTP\/1\.1 204 /);
    expect([got.ends, got.bytes]).toEqual([["whole"], 10_000]);
    expect(got.messages).toEqual([snapMessage(1n, 2n)]);
  });

  const announced = { ...senderHeaders(1n, 2n), "Content-Length": "1000000" };
  it.each<[string, Record<string, string>, Buffer, string]>([
    ["chunks without an end", chunked, chunk(Buffer.concat([frame(), Buffer.alloc(1_000)])), ""],
    ["half a chunk", chunked, chunk(Buffer.concat([frame(), Buffer.alloc(1_000)])).subarray(0, -500), ""],
    ["no chunk where one belongs", chunked, chunk(Buffer.concat([frame(), Buffer.alloc(1_000)])), "garbage\r\n"],
    ["less than was announced", announced, Buffer.concat([frame(), Buffer.alloc(1_000)]), ""],
  ])("an incomplete body: %s", async (_, headers, body, last) => {
    for (const farewell of ["end", "destroy"] as const) {
      const { got, onSnapshot } = recorder();
      const b = await openMember(2n, { onSnapshot });
      const sender = rawPost(b.port, headers);
      sender.socket.write(body);
      await until("what there is of the file", () => got.bytes > 0);
      if (last !== "") sender.socket.write(last);
      sender.socket[farewell]();
      await until("the end", () => got.ends.length === 1);
      expect(got.ends).toEqual(["the connection broke off"]);
      expect(sender.text).not.toMatch(/ 204 /);
    }
  });

  it("a second snapshot during the first, which replaces it only if it has the same sender", async () => {
    const held = gate();
    const { got, onSnapshot } = recorder({ afterFile: () => held.opened });
    const b = await openMember(2n, { onSnapshot });
    const first = rawPost(b.port, chunked);
    first.socket.write(chunk(frame()));
    await until("the first", () => got.messages.length === 1);
    const busy = { status: 503, text: "another snapshot is being received\n" };
    expect(await post(b, frame(snapMessage(3n, 2n)), senderHeaders(3n, 2n))).toMatchObject(busy);
    expect(first.ended).toBe(false);

    const next = rawPost(b.port, chunked);
    next.socket.write(chunk(frame()));
    await until("the sender's next instead", () => first.ended && got.messages.length === 2);
    expect([got.ends, first.text]).toEqual([["its sender has started another snapshot"], ""]);

    next.socket.write(LAST_CHUNK);
    await until("all of it", () => got.ends.length === 2);
    expect(got.ends[1]).toBe("whole");
    expect(await post(b, frame())).toMatchObject(busy);
    held.open();
    await until("its answer", () => next.text !== "");
    expect(next.text).toMatch(/^HTTP\/1\.1 204 /);
    expect((await post(b, frame(snapMessage(3n, 2n)), senderHeaders(3n, 2n))).status).toBe(204);
  });

  it("many snapshots at a time, of which only one is passed on at a time", async () => {
    let running = 0;
    let most = 0;
    const { got, onSnapshot } = recorder();
    const b = await openMember(2n, {
      onSnapshot: async (message, file) => {
        most = Math.max(most, ++running);
        try {
          await onSnapshot(message, file);
        } finally {
          // Releases its resources with a delay.
          await sleep(30);
          running--;
        }
      },
    });
    const senders = Array.from({ length: 20 }, () => rawPost(b.port, chunked));
    for (const { socket } of senders) socket.write(chunk(frame()));
    await until("one is left", () => senders.filter(({ ended }) => ended).length === 19);
    const last = senders.find(({ ended }) => !ended);
    last?.socket.write(LAST_CHUNK);
    await until("its answer", () => last?.text !== "");
    expect(last?.text).toMatch(/^HTTP\/1\.1 204 /);
    expect([most, got.ends.filter((end) => end === "whole").length]).toEqual([1, 1]);
  });

  it("a file that the receiver does not read", async () => {
    const b = await openMember(2n, { onSnapshot: async () => undefined });
    const agent = new http.Agent({ keepAlive: true, maxSockets: 1 });
    onTestFinished(() => agent.destroy());
    for (let i = 0; i < 3; i++) {
      const status = await new Promise((resolve, reject) => {
        const options = { host: "127.0.0.1", port: b.port, method: "POST", path: "/raft/snapshot", agent };
        const request = http.request({ ...options, headers: senderHeaders(1n, 2n) }, (response) => {
          response.resume();
          response.on("end", () => resolve(response.statusCode));
        });
        request.on("error", reject);
        request.end(Buffer.concat([frame(), Buffer.alloc(100_000)]));
      });
      expect(status).toBe(204);
    }
  });
});
