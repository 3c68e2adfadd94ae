import { gunzipSync, gzipSync } from "node:zlib";
import { describe, expect, it, vi } from "vitest";
import { decode, encode } from "../../../../../proto/codec.ts";
import { PutRequest, RangeRequest, RangeResponse, WatchRequest } from "../../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../../proto/generated/services.ts";
import { ApiError, Code } from "../../../../../src/api/errors.ts";
import { unary } from "../../../../../src/api/rpc.ts";
import { Budget } from "../../../../../src/platform/budget.ts";
import {
  ErrorCode,
  Flag,
  FrameType,
  PREFACE,
  Setting,
} from "../../../../../src/server/client-port/rpc/http2/protocol.ts";
import { Http2Stream } from "../../../../../src/server/client-port/rpc/http2/stream.ts";
import { HELD_MS, withHeldTimers } from "../../../../support/held-timers.ts";
import { createSecured } from "../../../../support/secured.ts";
import { until } from "../../../../support/until.ts";
import { env, openPort, type Port, type PortOptions, sleep } from "../harness.ts";
import {
  block,
  cancel,
  connectFrames,
  data,
  FrameClient,
  frame,
  headers,
  message,
  ping,
  request,
  requestBlock,
  type Settings,
  settings,
  uint32,
  watch,
  windowUpdate,
} from "./frame-client.ts";

const { KVRange, KVPut } = rpcs;

/** Range returns as many KiB as its limit, or, if that is negative, an error of 1500 characters. */
async function connected(options: PortOptions = {}, ...pairs: Settings) {
  const failed = { calls: 0 };
  const sized = unary(KVRange, async ({ limit }) => {
    if (limit >= 0) return RangeResponse.create({ count: limit, kvs: [Buffer.alloc(limit << 10, "v")] });
    failed.calls++;
    throw new ApiError(Code.NotFound, "e".repeat(1_500));
  });
  return { ...(await connectFrames([sized], options, ...pairs)), failed };
}

const range = (kib: number): Buffer => message(encode(RangeRequest, RangeRequest.create({ key: "k", limit: kib })));
const call = (streamId: number, kib = 0): Buffer => request(streamId, KVRange.path, range(kib));
const put = (streamId: number): Buffer => request(streamId, KVPut.path);
const odd = (count: number): number[] => Array.from({ length: count }, (_, i) => 2 * i + 1);

/** Expects that the connection serves one more call. */
async function expectServed(client: FrameClient, streamId: number): Promise<void> {
  client.send(call(streamId));
  expect(await client.statusOf(streamId)).toBe("0");
}

/** Expects that the connection ends with ENHANCE_YOUR_CALM, the server continues, and one line is logged. */
async function expectCalmedDown(port: Port, client: FrameClient): Promise<void> {
  await client.until(() => client.isClosed);
  expect(client.goaway?.code).toBe(ErrorCode.enhanceYourCalm);
  await until(() => port.listener.connectionCount === 0);
  expect(port.errors()).toEqual([]);
  const other = await new FrameClient(port.port).shakeHands();
  await expectServed(other, 1);
}

describe("budgets", () => {
  it("a budget allows a burst, and then a rate", () => {
    const budget = new Budget({ burst: 3, perSecond: 10 });
    expect([0, 0, 0, 0].map((now) => budget.spend(now))).toEqual([true, true, true, false]);
    expect(budget.spend(99)).toBe(false);
    expect([200, 200, 200].map((now) => budget.spend(now))).toEqual([true, true, false]);
    expect([60_000, 60_000, 60_000, 60_000].map((now) => budget.spend(now))).toEqual([true, true, true, false]);
  });

  it("only the newest resets of the server are remembered", async () => {
    const { client } = await connected({ limits: { rememberedResets: 2 } });
    client.send(
      ...odd(3).flatMap((id) => [watch(id), windowUpdate(id, 0)]),
      ...[5, 3, 1].map((id) => data(id, range(0))),
    );
    await expectServed(client, 7);
    expect(odd(3).map((id) => client.of(FrameType.rstStream, id).length)).toEqual([2, 1, 1]);
  });
});

describe("limits of one connection", () => {
  it("concurrent streams: the limit is announced, the next stream is refused, and closed streams make room", async () => {
    const { client, waiting } = await connected({ grpc: { maxConcurrentStreams: 3 } });
    const announced = client.of(FrameType.settings)[0]?.payload;
    expect(announced?.subarray(0, 6)).toEqual(Buffer.from([0, Setting.maxConcurrentStreams, 0, 0, 0, 3]));
    client.send(put(1), put(3), put(5), put(7));
    await client.until(() => client.resetOf(7) !== undefined);
    expect(client.resetOf(7)).toBe(ErrorCode.refusedStream);
    await until(() => waiting.length === 3);
    client.send(cancel(3), call(9));
    expect(await client.statusOf(9)).toBe("0");
  });

  it("concurrent streams are limited even if the flag allows four billion", async () => {
    const { client } = await connected({ limits: { openStreams: 2 } });
    client.send(put(1), put(3), put(5));
    await client.until(() => client.resetOf(5) === ErrorCode.refusedStream);
  });

  it("the streams of all connections are limited, and a closed connection releases its streams", async () => {
    const { client, port, waiting } = await connected({ limits: { memberStreams: 3 } });
    const other = await new FrameClient(port.port).shakeHands();
    other.send(put(1), put(3));
    await until(() => waiting.length === 2);
    client.send(put(1), put(3));
    await client.until(() => client.resetOf(3) === ErrorCode.refusedStream);
    other.close();
    await until(() => port.listener.connectionCount === 1);
    await expectServed(client, 5);
  });

  it("a watch stream counts as four calls, and watch streams leave room for other calls", async () => {
    const { client } = await connected({ limits: { memberStreams: 12 } });
    client.send(watch(1), watch(3), watch(5));
    await client.until(() => client.resetOf(5) === ErrorCode.refusedStream);
    await expectServed(client, 7);
    expect([client.resetOf(1), client.resetOf(3)]).toEqual([undefined, undefined]);
  });

  it("headers that are too large return RESOURCE_EXHAUSTED, and the dynamic table stays correct", async () => {
    const { client } = await connected({ limits: { headerListBytes: 1_000 } });
    const indexed = Buffer.concat([
      Buffer.from([0x40, 7]),
      Buffer.from("x-large"),
      Buffer.from([0x7f, 0x99, 0x06]),
      Buffer.alloc(920, "v"),
    ]);
    const path = Buffer.concat([Buffer.from([0x44, KVRange.path.length]), Buffer.from(KVRange.path)]);
    client.send(
      headers(1, Buffer.concat([requestBlock(KVRange.path), path, indexed])),
      data(1, range(0), Flag.endStream),
    );
    expect(await client.statusOf(1)).toBe("8");
    expect(client.fieldsOf(1)["grpc-message"]).toBe("quorate: the request's headers are too large");
    // :path is now the second newest entry.
    const short = Buffer.concat([Buffer.from([0x83, 0x86, 0x80 | 63]), block([["content-type", "application/grpc"]])]);
    client.send(headers(3, short), data(3, range(0), Flag.endStream));
    expect(await client.statusOf(3)).toBe("0");
  });

  it("endless CONTINUATIONs, and empty ones", async () => {
    for (const piece of [Buffer.alloc(0), Buffer.alloc(16_384)]) {
      const { port, client } = await connected();
      client.send(headers(1, Buffer.alloc(0), 0));
      for (let i = 0; i < 100; i++) client.send(frame(FrameType.continuation, 0, 1, piece));
      await client.until(() => client.isClosed);
      expect(client.goaway).toMatchObject({ code: ErrorCode.enhanceYourCalm, text: "a header block is too long" });
      await until(() => port.listener.connectionCount === 0);
    }
  });

  it("rapid reset (CVE-2023-44487)", async () => {
    const { port, client, waiting } = await connected({ limits: { resets: { burst: 50, perSecond: 1 } } });
    for (const id of odd(200)) client.send(put(id), cancel(id));
    await expectCalmedDown(port, client);
    expect(waiting.length).toBeLessThanOrEqual(51);
    expect(waiting.every(({ signal }) => signal.aborted)).toBe(true);
  });

  it.each([
    ["resets that the client provokes (CVE-2025-8671)", 1_000, (id: number) => [put(id), windowUpdate(id, 0)]],
    ["refused streams", 1, (id: number) => [put(id)]],
  ])("%s", async (_, maxConcurrentStreams, framesOf) => {
    const limits = { resets: { burst: 50, perSecond: 1 } };
    const { port, client } = await connected({ limits, grpc: { maxConcurrentStreams } });
    for (const id of odd(200)) client.send(...framesOf(id));
    await expectCalmedDown(port, client);
  });

  it("a thousand calls that are canceled at once are accepted", async () => {
    const { client, waiting } = await connected();
    client.send(...odd(1_000).map(put));
    await until(() => waiting.length === 1_000);
    client.send(...odd(1_000).map((id) => cancel(id)), call(9_999));
    expect(await client.statusOf(9_999)).toBe("0");
  });

  it("calls whose deadlines pass together are accepted, even if the client resets them at the same time", async () => {
    const one = { burst: 1, perSecond: 0 };
    const { client, waiting } = await connected({ limits: { resets: one, idleFrames: one } });
    const ids = odd(50);
    const block = requestBlock(KVPut.path, [["grpc-timeout", "300m"]]);
    for (const id of ids) client.send(headers(id, block), data(id, message(Buffer.alloc(0)), Flag.endStream));
    // These requests are not half-closed.
    for (const id of ids) client.send(headers(200 + id, block));
    await client.until(() => ids.every((id) => client.isEnded(id) && client.isEnded(200 + id)));
    expect(waiting.length).toBe(50);
    for (const id of ids) {
      for (const each of [id, 200 + id]) client.send(cancel(each));
    }
    client.send(call(1_001));
    expect(await client.statusOf(1_001)).toBe("0");
    // A second reset of each call exceeds the budget.
    for (const id of ids) client.send(cancel(id));
    await client.until(() => client.isClosed);
  });

  it("resets of calls that have run for some time are accepted", async () => {
    const { client, waiting } = await connected({ limits: { resets: { burst: 1, perSecond: 0 }, youngStreamMs: 100 } });
    client.send(...odd(50).map(put));
    await until(() => waiting.length === 50);
    await sleep(200);
    client.send(...odd(50).map((id) => cancel(id)), call(1_001));
    expect(await client.statusOf(1_001)).toBe("0");
  });

  const floods: Readonly<Record<string, (id: number) => Buffer>> = {
    SETTINGS: () => settings([Setting.initialWindowSize, 65_535]),
    "empty DATA frames": () => data(1, Buffer.alloc(0)),
    "padded and empty DATA frames": () => data(1, Buffer.from([1, 0]), Flag.padded),
    "PRIORITY frames": (id) => frame(FrameType.priority, 0, id, Buffer.alloc(5)),
    "unknown frames": () => frame(0x77, 0, 0),
    "unexpected acknowledgements": () => frame(FrameType.ping, Flag.ack, 0, Buffer.alloc(8)),
    "frames of closed streams": () => data(3, Buffer.alloc(1)),
    "WINDOW_UPDATE of closed streams": () => windowUpdate(3, 1),
    "RST_STREAM of closed streams": () => frame(FrameType.rstStream, 0, 3, uint32(1)),
    "GOAWAY frames": () => frame(FrameType.goaway, 0, 0, Buffer.alloc(8)),
  };
  for (const [name, one] of Object.entries(floods)) {
    it(`a flood of ${name}`, async () => {
      const { port, client } = await connected({
        limits: { settings: { burst: 50, perSecond: 1 }, idleFrames: { burst: 50, perSecond: 1 } },
      });
      client.send(watch(1), call(3));
      await client.statusOf(3);
      client.send(...odd(40).map(one), call(5));
      expect(await client.statusOf(5)).toBe("0");
      client.send(...odd(40).map(one));
      await expectCalmedDown(port, client);
    });
  }

  it("a flood of PINGs is refused, but not the PINGs of a client that measures its bandwidth", async () => {
    const { port, client } = await connected();
    for (let i = 0; i < 50; i++) {
      client.send(call(2 * i + 1));
      await client.statusOf(2 * i + 1);
      client.send(ping);
    }
    await client.until(() => client.of(FrameType.ping).length === 50);
    client.send(ping, ping, ping, ping);
    await expectCalmedDown(port, client);
    expect(client.goaway?.text).toBe("too_many_pings");
  });

  it("a connection without SETTINGS, or without an acknowledgement of the server's SETTINGS, ends", async () => {
    const { port, client: polite } = await connected({ limits: { handshakeMs: 1_000 } });
    const silent = [[PREFACE], [PREFACE, settings()]].map((first) => {
      const client = new FrameClient(port.port);
      client.send(...first);
      return client;
    });
    for (const client of silent) {
      await client.until(() => client.isClosed);
      expect(client.goaway?.code).toBe(ErrorCode.settingsTimeout);
    }
    // A connection that has exchanged SETTINGS may be idle.
    expect(polite.isClosed).toBe(false);
  });

  it("the headers of a request must arrive in time, in one frame or several", async () => {
    const { env, clock } = withHeldTimers();
    const { port, client: polite } = await connected({ limits: { headersMs: HELD_MS }, grpc: { env } });
    const block = requestBlock(KVRange.path);
    const whole = headers(1, block);
    const unfinished = [whole.subarray(0, -1), frame(FrameType.headers, 0, 1, block.subarray(0, 5))];
    for (const start of unfinished) {
      const client = await new FrameClient(port.port).shakeHands();
      client.send(start);
      await expect.poll(() => clock.advance(HELD_MS).then(() => client.isClosed)).toBe(true);
      expect(client.goaway?.text).toBe("the client did not send the headers of a request in time");
    }
    expect(port.logger.lines.filter(({ msg }) => msg === "closed a client connection that was too slow").length).toBe(
      1,
    );
    // This client has always sent a part of its next headers when the server reads.
    const bytes = Buffer.concat(odd(20).map((id) => call(id)));
    const step = bytes.length / 20;
    for (let i = 0; i < 20; i++) {
      polite.send(bytes.subarray(Math.round(i * step + (i === 0 ? 0 : 12)), Math.round((i + 1) * step + 12)));
      expect(await polite.statusOf(2 * i + 1)).toBe("0");
      await clock.advance(HELD_MS - 1);
    }
  });

  it("a silent client gets a PING, and is disconnected if it does not acknowledge it", async () => {
    const { port, client } = await connected({ grpc: { keepaliveIntervalMs: 200, keepaliveTimeoutMs: 200 } });
    await client.until(() => client.isClosed);
    expect(client.of(FrameType.ping).length).toBe(1);
    await until(() => port.listener.connectionCount === 0);
  });

  it("the bytes of unfinished messages are limited, and released", async () => {
    const { client } = await connected({ limits: { connectionReceivingBytes: 100_000 } });
    const part = Buffer.concat([Buffer.from([0]), uint32(1_000_000), Buffer.alloc(16_000)]);
    const ids = odd(20);
    for (const id of ids) client.send(headers(id, requestBlock(KVPut.path)), data(id, part));
    await client.until(() => ids.filter((id) => client.isEnded(id)).length >= 14);
    expect(client.fieldsOf(ids.at(-1) as number)).toMatchObject({
      "grpc-status": "8",
      "grpc-message": "quorate: too many bytes of unfinished requests are held for clients",
    });
    for (const id of ids) client.send(cancel(id));
    const whole = message(encode(RangeRequest, RangeRequest.create({ key: "k".repeat(20_000) })));
    client.send(headers(41, requestBlock(KVRange.path)), data(41, whole.subarray(0, 16_000)));
    client.send(data(41, whole.subarray(16_000), Flag.endStream));
    expect(await client.statusOf(41)).toBe("0");
  });

  it("so are the headers of plain requests, until they are served; headers that are not needed are not kept", async () => {
    const secured = createSecured();
    const held: (() => void)[] = [];
    const http = async () => {
      await new Promise<void>((resolve) => held.push(resolve));
      return { status: 200, headers: {}, body: "" };
    };
    const limits = { connectionReceivingBytes: 100_000 };
    const port = await openPort([], { secured, http, limits });
    secured.files.remove();
    const { cert, key } = secured.client;
    const client = new FrameClient(port.port, { ca: secured.authority.cert, cert, key, ALPNProtocols: ["h2"] });
    await client.shakeHands();
    const ask = (id: number, path: string, ...extra: [string, string][]): Buffer => {
      const fields = block([[":method", "GET"], [":scheme", "https"], [":path", path], ...extra]);
      return headers(id, fields, Flag.endHeaders | Flag.endStream);
    };
    const answered = (ids: readonly number[], status: string): number[] =>
      ids.filter((id) => client.isEnded(id) && client.fieldsOf(id)[":status"] === status);
    const [short, long, again] = [odd(20), odd(20).map((id) => id + 100), odd(9).map((id) => id + 200)];
    client.send(...short.map((id) => ask(id, "/", ["x-large", "x".repeat(10_000)])));
    await until(() => held.length === 20);
    client.send(
      ...long.map((id, i) => (i % 2 ? ask(id, "/".repeat(10_000)) : ask(id, "/", ["origin", "o".repeat(10_000)]))),
    );
    await until(() => held.length + answered(long, "503").length === 40);
    expect(answered(long, "503")).toEqual(long.slice(9));
    // A client that goes does not affect the limit of the requests that are still served.
    client.send(...long.slice(0, 9).map((id) => cancel(id)));
    client.send(ask(199, "/".repeat(10_000)));
    await until(() => answered([199], "503").length === 1);
    for (const finish of held.splice(0)) finish();
    await until(() => answered(short, "200").length === 20);
    client.send(...again.map((id) => ask(id, "/".repeat(10_000))));
    await until(() => held.length === 9);
    for (const finish of held) finish();
    await until(() => answered(again, "200").length === 9);
  });

  it("so are the headers and requests of running calls, until they end", async () => {
    const value = message(encode(PutRequest, PutRequest.create({ key: "k", value: Buffer.alloc(10_000) })));
    const large: Readonly<Record<string, (id: number) => Buffer>> = {
      headers: (id) => headers(id, requestBlock(KVPut.path, [["token", "t".repeat(10_000)]])),
      requests: (id) => request(id, KVPut.path, value),
    };
    for (const [name, one] of Object.entries(large)) {
      const { client } = await connected({ limits: { connectionReceivingBytes: 100_000 } });
      const ids = odd(20);
      client.send(...ids.map(one), ping);
      await client.until(() => client.of(FrameType.ping).length === 1);
      expect(ids.filter((id) => !client.isEnded(id)).length, name).toBe(9);
      expect(client.fieldsOf(39)["grpc-status"], name).toBe("8");
      client.send(...ids.map((id) => cancel(id)), one(101), ping);
      await client.until(() => client.of(FrameType.ping).length === 2);
      expect(client.isEnded(101), name).toBe(false);
    }
  });
});

describe("bugs in the server", () => {
  it("end only their connection, with a line in the log", async () => {
    let isBroken = false;
    const now = (): number => {
      if (isBroken) throw new Error("the clock has stopped");
      return env.now();
    };
    const { port, client } = await connected({ grpc: { env: { ...env, now } } });
    const other = await new FrameClient(port.port).shakeHands();
    await expectServed(other, 1);
    isBroken = true;
    client.send(ping);
    await client.until(() => client.isClosed);
    isBroken = false;
    await until(() => port.listener.connectionCount === 1);
    expect(port.errors()).toMatchObject([
      { msg: "failed to serve a client connection", fields: { error: "Error: the clock has stopped" } },
    ]);
    await expectServed(other, 3);
  });
});

describe("clients that do not read", () => {
  it("a connection with too much output is not read from until the client reads", async () => {
    const { client, port, failed } = await connected({ limits: { unreadOutputBytes: 64 << 10 } });
    client.socket.pause();
    // These calls return errors, which no window limits, and which exceed the buffers of the kernel.
    const ids = odd(20_000);
    client.send(...ids.map((id) => call(id, -1)));
    let before = -1;
    await until(() => failed.calls > 0);
    while (before !== failed.calls) {
      before = failed.calls;
      await sleep(500);
    }
    expect(failed.calls).toBeLessThan(ids.length);
    client.socket.resume();
    await client.until(() => client.frames.at(-1)?.streamId === ids.at(-1));
    expect(client.of(FrameType.headers).length).toBe(ids.length);
    expect(port.listener.connectionCount).toBe(1);
  });

  it("a response of many MiB is queued in its stream, not in the socket", async () => {
    const { client } = await connected({}, [Setting.initialWindowSize, 2 ** 31 - 1]);
    client.send(windowUpdate(0, 2 ** 31 - 1 - 65_535));
    client.socket.pause();
    client.send(call(1, 32 << 10));
    await until(() => client.socket.readableLength > 1_000);
    client.send(call(3, 1));
    client.socket.resume();
    await client.until(() => client.isEnded(1) && client.isEnded(3));
    expect(client.bodyOf(1).length).toBeGreaterThan(32 << 20);
    expect(client.fieldsOf(3)["grpc-status"]).toBe("0");
    // The small response did not wait for the whole large one.
    const ends = client.frames.filter(
      ({ flags, type }) => type === FrameType.headers && (flags & Flag.endStream) !== 0,
    );
    expect(ends.map(({ streamId }) => streamId)).toEqual([3, 1]);
  });
});

describe("flow control", () => {
  it("sends no more than the windows allow, and continues when they grow", async () => {
    const { client } = await connected({}, [Setting.initialWindowSize, 10]);
    client.send(call(1, 1));
    await client.until(() => client.bodyOf(1).length === 10);
    client.send(windowUpdate(1, 7));
    await client.until(() => client.bodyOf(1).length === 17);
    await client.barrier();
    expect(client.bodyOf(1).length).toBe(17);
    client.send(windowUpdate(1, 100_000));
    expect(await client.statusOf(1)).toBe("0");
    expect(decode(RangeResponse, client.bodyOf(1).subarray(5)).kvs[0]?.length).toBe(1_024);
  });

  it("SETTINGS_INITIAL_WINDOW_SIZE changes the windows of open streams, below zero, too (§6.9.2)", async () => {
    const { client } = await connected({}, [Setting.initialWindowSize, 100]);
    client.send(call(1, 1));
    await client.until(() => client.bodyOf(1).length === 100);
    client.send(settings([Setting.initialWindowSize, 40]));
    // The window is now -60.
    client.send(windowUpdate(1, 60));
    await client.barrier();
    expect(client.bodyOf(1).length).toBe(100);
    client.send(windowUpdate(1, 1));
    await client.until(() => client.bodyOf(1).length === 101);
    client.send(settings([Setting.initialWindowSize, 65_535]));
    expect(await client.statusOf(1)).toBe("0");
    client.send(call(3, 1));
    expect(await client.statusOf(3)).toBe("0");
  });

  it("if a SETTINGS frame has several window sizes, only the last one is applied, and only if it is new", async () => {
    const { client, waiting } = await connected();
    client.send(...odd(20).map(put));
    await until(() => waiting.length === 20);
    const change = vi.spyOn(Http2Stream.prototype, "changeSendWindow");
    const sizes = Array.from({ length: 2_000 }, (_, i) => [Setting.initialWindowSize, i] as const);
    client.send(settings(...sizes, [Setting.initialWindowSize, 65_535]), call(1_001));
    expect(await client.statusOf(1_001)).toBe("0");
    const unchanged = change.mock.calls.length;
    client.send(settings(...sizes), call(1_003));
    expect(await client.statusOf(1_003)).toBe("0");
    const changed = change.mock.calls.length;
    change.mockRestore();
    expect([unchanged, changed]).toEqual([0, 20]);
    // Each of them is still checked.
    client.send(settings([Setting.initialWindowSize, 2 ** 31], [Setting.initialWindowSize, 100]));
    await client.until(() => client.isClosed);
    expect(client.goaway?.code).toBe(ErrorCode.flowControlError);
  });

  it("streams take turns with the connection's window", async () => {
    const { client } = await connected({}, [Setting.initialWindowSize, 1 << 20]);
    client.send(call(1, 200), call(3, 200), call(5, 200));
    await client.until(() => client.bodyOf(1).length + client.bodyOf(3).length + client.bodyOf(5).length === 65_535);
    client.send(windowUpdate(0, 1 << 20));
    for (const id of [1, 3, 5]) expect(await client.statusOf(id)).toBe("0");
    const order = client.of(FrameType.data).map(({ streamId }) => streamId);
    expect(order.indexOf(5)).toBeLessThan(5);
  });

  it("updates the windows of streams and of the connection when half is used", async () => {
    const { client, watched } = await connected({
      limits: { streamWindowBytes: 100_000, connectionWindowBytes: 200_000 },
    });
    client.send(watch(1));
    await until(() => watched.length === 1);
    const sent = message(encode(WatchRequest, WatchRequest.create({})));
    let bytes = 0;
    const piece = Buffer.concat(Array.from({ length: 2_000 }, () => sent));
    for (; bytes < 60_000; bytes += piece.length) client.send(data(1, piece));
    await client.until(() => client.of(FrameType.windowUpdate, 1).length === 1);
    expect(client.of(FrameType.windowUpdate, 1)[0]?.payload.readUInt32BE(0)).toBeGreaterThanOrEqual(50_000);
    for (; bytes < 120_000; bytes += piece.length) client.send(data(1, piece));
    // The first update increases the connection's window to its configured size.
    await client.until(() => client.of(FrameType.windowUpdate, 0).length === 2);
  });

  it("a client that exceeds the window of a stream loses the stream; beyond that of the connection, the connection", async () => {
    const begun = Buffer.alloc(9_000);
    begun.writeUInt32BE(19_000, 1);
    const { client } = await connected({ limits: { streamWindowBytes: 20_000 } });
    client.send(headers(1, requestBlock(KVPut.path)), data(1, begun), data(1, Buffer.alloc(16_384)), call(3));
    await client.until(() => client.resetOf(1) !== undefined);
    expect(client.resetOf(1)).toBe(ErrorCode.flowControlError);
    expect(await client.statusOf(3)).toBe("0");

    const { client: other } = await connected({ limits: { connectionWindowBytes: 65_535, frameBytes: 65_535 } });
    other.send(headers(1, requestBlock(KVPut.path)), data(1, begun), data(1, Buffer.alloc(60_000)));
    await other.until(() => other.isClosed);
    expect(other.goaway?.code).toBe(ErrorCode.flowControlError);
  });
});

describe("compression", () => {
  const gzip = [["grpc-encoding", "gzip"]] as const;

  it("compresses responses to clients that send gzip, if that makes them smaller", async () => {
    const { client } = await connected({}, [Setting.initialWindowSize, 1 << 20]);
    client.send(windowUpdate(0, 1 << 20));
    const packed = message(gzipSync(range(100).subarray(5)), 1);
    client.send(request(1, KVRange.path, packed, gzip));
    expect(await client.statusOf(1)).toBe("0");
    expect(client.fieldsOf(1)["grpc-encoding"]).toBe("gzip");
    const body = client.bodyOf(1);
    expect(body[0]).toBe(1);
    expect(decode(RangeResponse, gunzipSync(body.subarray(5))).kvs[0]?.length).toBe(100 << 10);
    client.send(request(3, KVRange.path, range(0), gzip));
    expect(await client.statusOf(3)).toBe("0");
    expect(client.bodyOf(3)[0]).toBe(0);
    client.send(call(5, 100));
    expect(await client.statusOf(5)).toBe("0");
    expect(client.fieldsOf(5)["grpc-encoding"]).toBeUndefined();
    expect(client.bodyOf(5)[0]).toBe(0);
  });

  it("decompresses a limited amount per connection, and more over time", async () => {
    const inflatedBytes = { burst: 1_000_000, perSecond: 2_000_000 };
    let stoppedAt: number | undefined = env.now();
    const now = (): number => stoppedAt ?? env.now();
    const { client, port } = await connected({ limits: { inflatedBytes }, grpc: { env: { ...env, now } } });
    const ask = async (one: FrameClient, id: number, body: Buffer): Promise<string | undefined> => {
      one.send(request(id, KVRange.path, body, gzip));
      return one.statusOf(id);
    };
    const small = message(gzipSync(range(0).subarray(5)), 1);
    const bomb = message(gzipSync(Buffer.alloc(8 << 20)), 1);
    expect(await ask(client, 1, small)).toBe("0");
    expect(await ask(client, 3, bomb)).toBe("8");
    expect(client.fieldsOf(3)["grpc-message"]).toContain("after decompression larger than max");
    expect(await ask(client, 5, small)).toBe("8");
    expect(client.fieldsOf(5)["grpc-message"]).toBe("quorate: too many bytes of compressed requests in a short time");
    // Other connections and uncompressed requests are not affected.
    await expectServed(client, 7);
    const other = await new FrameClient(port.port).shakeHands();
    expect(await ask(other, 1, small)).toBe("0");
    stoppedAt += 1_000;
    expect(await ask(client, 9, small)).toBe("0");
    stoppedAt = undefined;
  });

  it("counts data that it decompressed in vain", async () => {
    const { client } = await connected({ limits: { inflatedBytes: { burst: 100_000, perSecond: 0 } } });
    const broken = gzipSync(Buffer.alloc(1 << 20));
    broken.writeUInt32LE(1, broken.length - 8);
    for (const id of [1, 3]) {
      client.send(request(id, KVRange.path, message(broken, 1), gzip));
      expect(await client.statusOf(id)).toBe(id === 1 ? "13" : "8");
    }
  });

  it("refuses data that it cannot decompress", async () => {
    const { client } = await connected();
    const cases: readonly (readonly [string | undefined, Buffer, string, string])[] = [
      ["snappy", message(Buffer.alloc(3), 1), "12", 'grpc: Decompressor is not installed for grpc-encoding "snappy"'],
      [undefined, message(Buffer.alloc(3), 1), "13", "grpc: compressed flag set with identity or empty encoding"],
      [
        "gzip",
        message(Buffer.alloc(3), 1),
        "13",
        "grpc: failed to decompress the received message: incorrect header check",
      ],
      ["gzip", message(Buffer.alloc(3), 2), "13", "grpc: received unexpected payload format 2"],
    ];
    for (const [i, [encoding, body, status, text]] of cases.entries()) {
      const id = 2 * i + 1;
      const extra = encoding === undefined ? [] : ([["grpc-encoding", encoding]] as const);
      client.send(request(id, KVRange.path, body, extra));
      expect(await client.statusOf(id)).toBe(status);
      expect(client.fieldsOf(id)["grpc-message"]).toBe(text);
    }
  });

  it("a message that is cut off", async () => {
    const { client } = await connected();
    client.send(request(1, KVRange.path, range(0).subarray(0, 6)));
    expect(await client.statusOf(1)).toBe("13");
    expect(client.fieldsOf(1)["grpc-message"]).toBe("unexpected EOF");
  });
});
