import { describe, expect, it } from "vitest";
import { decode, encode } from "../../../../../proto/codec.ts";
import { RangeRequest, RangeResponse, WatchResponse } from "../../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../../proto/generated/services.ts";
import { errors, NotReady } from "../../../../../src/api/errors.ts";
import { stream } from "../../../../../src/api/rpc.ts";
import { createNodeEnv } from "../../../../../src/platform/node-env.ts";
import {
  ErrorCode,
  Flag,
  FrameType,
  PREFACE,
  Setting,
} from "../../../../../src/server/client-port/rpc/http2/protocol.ts";
import { FakeEnv } from "../../../../support/fake-env.ts";
import { until } from "../../../../support/until.ts";
import { openPort, type PortOptions, sleep } from "../harness.ts";
import {
  block,
  cancel,
  connectFrames,
  data,
  type Fields,
  FrameClient,
  frame,
  headers,
  message,
  ping,
  request,
  requestBlock,
  settings,
  settingsAck,
  uint32,
  watch,
  windowUpdate,
} from "./frame-client.ts";

const { KVRange, WatchWatch } = rpcs;
const connected = (options: PortOptions = {}) => connectFrames([], options);
const range = (key: string): Buffer => message(encode(RangeRequest, RangeRequest.create({ key })));
const END = Flag.endStream | Flag.endHeaders;
const call = (streamId: number, key = "key"): Buffer => request(streamId, KVRange.path, range(key));

/** Returns the status of a unary call, and the count in its response, if there is one. */
async function answer(client: FrameClient, streamId: number) {
  const status = await client.statusOf(streamId);
  const body = client.bodyOf(streamId);
  return { status, count: body.length < 5 ? -1 : decode(RangeResponse, body.subarray(5)).count };
}

describe("frames that RFC 9113 allows", () => {
  it("a call in every valid form: padded, with priority, in CONTINUATIONs, with trailers, among unknown frames", async () => {
    const { client } = await connected();
    const fields = requestBlock(KVRange.path);
    const pieces = [fields.subarray(0, 3), fields.subarray(3, 3), fields.subarray(3, 20), fields.subarray(20)];
    client.send(
      frame(0xbe, 0xff, 77, Buffer.from("nobody knows")),
      frame(FrameType.priority, 0, 1, Buffer.from([0, 0, 0, 1, 200])),
      headers(1, pieces[0] as Buffer, 0),
      frame(FrameType.continuation, 0, 1, pieces[1]),
      frame(FrameType.continuation, 0, 1, pieces[2]),
      frame(FrameType.continuation, Flag.endHeaders, 1, pieces[3]),
      frame(FrameType.priority, 0, 99, Buffer.alloc(5)),
    );
    const body = range("twelve chars");
    const padded = (bytes: Buffer): Buffer => Buffer.concat([Buffer.from([7]), bytes, Buffer.alloc(7)]);
    client.send(
      data(1, padded(body.subarray(0, 3)), Flag.padded),
      data(1, body.subarray(3, 9)),
      data(1, padded(body.subarray(9)), Flag.padded),
      headers(1, block([["x-checksum", "12"]]), END),
    );
    expect(await answer(client, 1)).toEqual({ status: "0", count: 12 });
    const prioritized = Buffer.concat([Buffer.from([4]), Buffer.from([0, 0, 0, 0, 15]), fields, Buffer.alloc(4)]);
    client.send(
      headers(3, prioritized, Flag.endHeaders | Flag.padded | Flag.priority),
      data(3, range("k"), Flag.endStream),
    );
    expect(await answer(client, 3)).toEqual({ status: "0", count: 1 });
    expect(client.goaway).toBeUndefined();
  });

  it("accepts data that arrives one byte at a time", async () => {
    const { port } = await openPort();
    const client = new FrameClient(port);
    const all = Buffer.concat([
      PREFACE,
      settings([Setting.enablePush, 0]),
      settingsAck,
      call(1),
      call(3, "longer key"),
    ]);
    for (const byte of all) {
      client.send(Buffer.from([byte]));
      await sleep(0);
    }
    expect(await answer(client, 1)).toEqual({ status: "0", count: 3 });
    expect(await answer(client, 3)).toEqual({ status: "0", count: 10 });
  });

  it("from the second call on, response headers take two bytes and trailers one", async () => {
    const { client } = await connected();
    for (const id of [1, 3, 5]) {
      client.send(call(id));
      await answer(client, id);
    }
    expect(client.of(FrameType.headers, 5).map(({ payload }) => payload.length)).toEqual([2, 1]);
    expect(client.fieldsOf(5)).toEqual({ ":status": "200", "content-type": "application/grpc", "grpc-status": "0" });
  });

  it("the same header block has another meaning when the table has changed", async () => {
    const { client } = await connected();
    const rest = block([["content-type", "application/grpc"]]);
    const indexing = (path: string): Buffer =>
      Buffer.concat([Buffer.from([0x83, 0x86, 0x44, path.length]), Buffer.from(path), rest]);
    const newestPath = Buffer.concat([Buffer.from([0x83, 0x86, 0xbe]), rest]);
    const statusOf = async (id: number, fields: Buffer) => {
      client.send(headers(id, fields), data(id, range("k"), Flag.endStream));
      return await client.statusOf(id);
    };
    expect(await statusOf(1, indexing(KVRange.path))).toBe("0");
    expect(await statusOf(3, newestPath)).toBe("0");
    expect(await statusOf(5, newestPath)).toBe("0");
    expect(await statusOf(7, indexing("/a.b.C/D"))).toBe("12");
    expect(await statusOf(9, newestPath)).toBe("12");
    expect(await statusOf(11, indexing(KVRange.path))).toBe("0");
    expect(await statusOf(13, newestPath)).toBe("0");
    // The table was made smaller and larger again, so it is empty.
    client.send(headers(15, Buffer.concat([Buffer.from([0x20, 0x3f, 0xe1, 0x1f]), indexing("/a.b.C/D")]), END));
    expect((await answer(client, 15)).status).toBe("12");
    expect(await statusOf(17, newestPath)).toBe("12");
  });

  it("answers many calls of one read with one write", async () => {
    const { client } = await connected();
    const before = client.reads;
    client.send(...Array.from({ length: 50 }, (_, i) => call(2 * i + 1)));
    await client.until(() => client.isEnded(99));
    expect(client.reads - before).toBeLessThanOrEqual(2);
  });

  it("a PING after a small response is acknowledged shortly afterwards", async () => {
    const { client } = await connected();
    client.send(call(1));
    await answer(client, 1);
    client.send(frame(FrameType.ping, 0, 0, Buffer.from("pingpong")));
    await client.until(() => client.of(FrameType.ping).length === 1);
    expect(client.of(FrameType.ping)).toMatchObject([{ flags: Flag.ack, payload: Buffer.from("pingpong") }]);
  });

  it("the acknowledgement of a PING waits until a response needs a larger window", async () => {
    const { client, watched } = await connected({ limits: { pingAckDelayMs: 600_000 } });
    client.send(watch(1), call(3));
    await answer(client, 3);
    client.send(frame(FrameType.ping, 0, 0, Buffer.alloc(8, 1)), call(5));
    await answer(client, 5);
    expect(client.of(FrameType.ping)).toEqual([]);
    watched[0]?.responses.send(WatchResponse.create({ cancelReason: "x".repeat(20_000) }));
    client.send(call(7));
    await answer(client, 7);
    expect(client.of(FrameType.ping)).toEqual([]);
    watched[0]?.responses.send(WatchResponse.create({ cancelReason: "x".repeat(70_000) }));
    await client.until(() => client.of(FrameType.ping).length === 1);
    client.send(frame(FrameType.ping, 0, 0, Buffer.alloc(8, 2)));
    await client.until(() => client.of(FrameType.ping).length === 2);
  });

  it("the acknowledgement of a PING joins a response shortly before it is due, and later PINGs do not postpone it", async () => {
    const env = new FakeEnv();
    const { client } = await connected({
      grpc: { env: { ...createNodeEnv(), now: () => env.now(), setTimer: env.setTimer.bind(env) } },
    });
    const ping = frame(FrameType.ping, 0, 0, Buffer.alloc(8));
    let id = -1;
    const acksAfter = async (ms: number, ...frames: Buffer[]): Promise<number> => {
      await env.advance(ms);
      id += 2;
      client.send(...frames, call(id));
      await answer(client, id);
      return client.of(FrameType.ping).length;
    };
    await acksAfter(0);
    expect(await acksAfter(0, ping)).toBe(0);
    await acksAfter(80);
    expect(await acksAfter(0, ping)).toBe(1);
    expect(await acksAfter(60, ping)).toBe(1);
    await env.advance(40);
    await client.until(() => client.of(FrameType.ping).length === 3);
  });

  it("a response that does not need the rest of the request resets the stream with NO_ERROR, and later data is ignored", async () => {
    const { client } = await connected();
    client.send(headers(1, requestBlock("/a.b.C/D")));
    await client.until(() => client.resetOf(1) !== undefined);
    expect(client.resetOf(1)).toBe(ErrorCode.noError);
    expect(client.fieldsOf(1)).toMatchObject({ "grpc-status": "12", "grpc-message": "unknown service a.b.C" });
    client.send(data(1, Buffer.alloc(1_000)), data(1, Buffer.alloc(1), Flag.endStream), call(3));
    expect(await answer(client, 3)).toMatchObject({ status: "0" });
    expect(client.of(FrameType.rstStream).length).toBe(1);
  });

  it("the calls of a client continue after its GOAWAY", async () => {
    const { client, watched } = await connected();
    client.send(watch(1));
    await until(() => watched.length === 1);
    client.send(frame(FrameType.goaway, 0, 0, Buffer.alloc(8)), data(1, message(Buffer.alloc(0)), Flag.endStream));
    await until(() => watched[0]?.events.length === 2);
    watched[0]?.responses.end();
    await client.until(() => client.isEnded(1));
    expect(client.fieldsOf(1)["grpc-status"]).toBe("0");
  });

  it("a stop marks a call that it has not started as refused", async () => {
    const { client, watched, port } = await connected();
    client.send(headers(1, requestBlock(KVRange.path)), watch(3));
    await until(() => watched.length === 1);
    const closed = port.listener.close(60_000);
    await client.until(() => client.of(FrameType.goaway).length > 0);
    const ofLibrary = Buffer.concat([requestBlock(KVRange.path), block([["quorate-reads-refusals", "true"]])]);
    client.send(headers(5, ofLibrary), data(5, range("key"), Flag.endStream));
    const ofEtcd = Buffer.concat([requestBlock(KVRange.path), block([["client-api-version", "3.5"]])]);
    client.send(call(7), headers(9, ofEtcd), data(9, range("key"), Flag.endStream));
    client.send(data(1, range("key"), Flag.endStream));
    expect(await answer(client, 1)).toEqual({ status: "0", count: 3 });
    expect(await answer(client, 5)).toEqual({ status: "14", count: -1 });
    expect(client.fieldsOf(5)).toMatchObject({ "grpc-message": errors.stopped.message, "quorate-refused": "true" });
    expect(await answer(client, 9)).toEqual({ status: "14", count: -1 });
    expect(client.fieldsOf(9)["grpc-message"]).toBe("there is no connection available");
    // Other clients repeat a write only after this.
    const reset = client.of(FrameType.rstStream).find(({ streamId }) => streamId === 7);
    expect(reset?.payload.readUInt32BE(0)).toBe(ErrorCode.refusedStream);
    await closed;
  });

  describe("the Go client's KeepAliveOnce, which gives up if its stream ends before its request,", () => {
    const renewal = Buffer.concat([
      requestBlock(rpcs.LeaseLeaseKeepAlive.path),
      block([["client-api-version", "3.5"]]),
    ]);
    const starting = stream(rpcs.LeaseLeaseKeepAlive, () => {
      throw new NotReady(14, "etcdserver: the member is starting");
    });

    async function expectRefusalAfterRequest(client: FrameClient, streamId: number) {
      expect(client.isEnded(streamId)).toBe(false);
      client.send(data(streamId, message(Buffer.from([8, 1]))));
      expect(await client.statusOf(streamId)).toBe("14");
      expect(client.fieldsOf(streamId)["grpc-message"]).toBe("there is no connection available");
    }

    it("is refused by a starting member only after that request", async () => {
      const { client } = await connectFrames([starting]);
      client.send(headers(1, renewal), call(3));
      await answer(client, 3);
      await expectRefusalAfterRequest(client, 1);
    });

    it("is refused by a server that closes only after that request", async () => {
      const { client, watched, port } = await connectFrames([starting]);
      client.send(headers(1, renewal), watch(3));
      await until(() => watched.length === 1);
      const closed = port.listener.close(60_000);
      await client.statusOf(3);
      client.send(headers(5, renewal), headers(7, renewal));
      await expectRefusalAfterRequest(client, 7);
      await expectRefusalAfterRequest(client, 5);
      await expectRefusalAfterRequest(client, 1);
      await closed;
    });

    it("does not delay a close beyond its grace period if it sends nothing", async () => {
      const { client, port } = await connectFrames([starting]);
      client.send(headers(1, renewal), call(3));
      await answer(client, 3);
      await port.listener.close(100);
      await client.until(() => client.isClosed);
    });
  });

  it("a client that is sent on is served until it has confirmed the GOAWAY", async () => {
    const { client, port } = await connected();
    client.send(call(1));
    await answer(client, 1);
    let isSentOn = false;
    const sentOn = port.listener.sendClientsOn(3_600_000).then(() => (isSentOn = true));
    await client.until(() => client.of(FrameType.ping).length > 0);
    expect(client.goaway).toEqual({ code: ErrorCode.noError, lastStreamId: 2 ** 31 - 1, text: "" });
    client.send(call(3));
    expect(await answer(client, 3)).toEqual({ status: "0", count: 3 });
    expect(isSentOn).toBe(false);
    client.send(...client.of(FrameType.ping).map(({ payload }) => frame(FrameType.ping, Flag.ack, 0, payload)));
    await sentOn;
    await port.listener.close(60_000);
    await client.until(() => client.isClosed);
    expect(client.of(FrameType.goaway).map(({ payload }) => payload.readUInt32BE(0))).toEqual([2 ** 31 - 1, 3]);
  });

  it("a stop sends GOAWAY, refuses new calls, and closes the connection after the last response", async () => {
    const { client, watched, port } = await connected();
    client.send(watch(1));
    await until(() => watched.length === 1);
    const closed = port.listener.close(2_000);
    await client.until(() => client.of(FrameType.goaway).length > 0);
    await client.until(() => client.isEnded(1));
    await client.until(() => client.isClosed);
    expect(client.of(FrameType.goaway)[0]?.payload.readUInt32BE(0)).toBe(2 ** 31 - 1);
    expect(client.goaway).toEqual({ code: ErrorCode.noError, lastStreamId: 1, text: "" });
    expect(client.fieldsOf(1)).toMatchObject({ "grpc-status": "14", "grpc-message": errors.stopped.message });
    // This call had started.
    expect(client.fieldsOf(1)).not.toHaveProperty("quorate-refused");
    await closed;
  });
});

const { protocolError, frameSizeError, flowControlError, streamClosed, compressionError } = ErrorCode;

describe("errors that end a connection", () => {
  const oversized = Buffer.alloc(16_385);
  const cases: Readonly<Record<string, readonly [code: number, ...frames: readonly Buffer[]]>> = {
    "§4.2: a frame above SETTINGS_MAX_FRAME_SIZE": [frameSizeError, data(1, oversized)],
    "§4.3: a header block that is malformed": [compressionError, headers(1, Buffer.from([0x80]))],
    "§5.1: DATA on an idle stream": [protocolError, data(1, Buffer.alloc(1))],
    "§5.1: RST_STREAM on an idle stream": [protocolError, cancel(1)],
    "§5.1: WINDOW_UPDATE on an idle stream": [protocolError, windowUpdate(1, 8)],
    "§5.1.1: a stream of an even number": [protocolError, headers(2, requestBlock(KVRange.path))],
    "§5.1.1: numbers that do not rise": [streamClosed, call(5), call(3)],
    "§6.1: DATA on stream 0": [protocolError, data(0, Buffer.alloc(1))],
    "§6.1: padding as long as its frame": [protocolError, watch(1), data(1, Buffer.from([3, 0, 0]), Flag.padded)],
    "§6.1: padded and empty": [frameSizeError, watch(1), data(1, Buffer.alloc(0), Flag.padded)],
    "§6.2: HEADERS on stream 0": [protocolError, headers(0, requestBlock(KVRange.path))],
    "§6.2: HEADERS shorter than its flags say": [protocolError, headers(1, Buffer.alloc(3), END | Flag.priority)],
    "§6.2: padding longer than HEADERS": [protocolError, headers(1, Buffer.from([9, 0]), END | Flag.padded)],
    "§6.3: PRIORITY on stream 0": [protocolError, frame(FrameType.priority, 0, 0, Buffer.alloc(5))],
    "§6.3: PRIORITY of a wrong length": [frameSizeError, frame(FrameType.priority, 0, 1, Buffer.alloc(4))],
    "§6.4: RST_STREAM on stream 0": [protocolError, cancel(0)],
    "§6.4: RST_STREAM of a wrong length": [frameSizeError, watch(1), frame(FrameType.rstStream, 0, 1, Buffer.alloc(3))],
    "§6.5: SETTINGS on a stream": [protocolError, frame(FrameType.settings, 0, 1)],
    "§6.5: SETTINGS of a wrong length": [frameSizeError, frame(FrameType.settings, 0, 0, Buffer.alloc(5))],
    "§6.5: SETTINGS acknowledged with a payload": [
      frameSizeError,
      frame(FrameType.settings, Flag.ack, 0, Buffer.alloc(6)),
    ],
    "§6.5.2: SETTINGS_ENABLE_PUSH of 2": [protocolError, settings([Setting.enablePush, 2])],
    "§6.5.2: SETTINGS_INITIAL_WINDOW_SIZE of 2^31": [flowControlError, settings([Setting.initialWindowSize, 2 ** 31])],
    "§6.5.2: SETTINGS_MAX_FRAME_SIZE too small": [protocolError, settings([Setting.maxFrameSize, 16_383])],
    "§6.5.2: SETTINGS_MAX_FRAME_SIZE too large": [protocolError, settings([Setting.maxFrameSize, 2 ** 24])],
    "§6.6: PUSH_PROMISE": [protocolError, frame(FrameType.pushPromise, Flag.endHeaders, 1, uint32(2))],
    "§6.7: PING on a stream": [protocolError, frame(FrameType.ping, 0, 1, Buffer.alloc(8))],
    "§6.7: PING of a wrong length": [frameSizeError, frame(FrameType.ping, 0, 0, Buffer.alloc(7))],
    "§6.8: GOAWAY on a stream": [protocolError, frame(FrameType.goaway, 0, 1, Buffer.alloc(8))],
    "§6.8: GOAWAY of a wrong length": [frameSizeError, frame(FrameType.goaway, 0, 0, Buffer.alloc(7))],
    "§6.9: WINDOW_UPDATE of a wrong length": [frameSizeError, frame(FrameType.windowUpdate, 0, 0, Buffer.alloc(3))],
    "§6.9: WINDOW_UPDATE of the connection by 0": [protocolError, windowUpdate(0, 0)],
    "§6.9.1: the connection's window above 2^31-1": [flowControlError, windowUpdate(0, 2 ** 31 - 1)],
    "§6.9.2: a stream's window above 2^31-1 by SETTINGS": [
      flowControlError,
      watch(1),
      windowUpdate(1, 2 ** 31 - 1 - 65_535),
      settings([Setting.initialWindowSize, 65_536]),
    ],
    "§6.10: CONTINUATION without HEADERS": [protocolError, frame(FrameType.continuation, Flag.endHeaders, 1)],
    "§6.10: CONTINUATION of another stream": [
      protocolError,
      headers(1, Buffer.alloc(0), 0),
      frame(FrameType.continuation, Flag.endHeaders, 3),
    ],
    "§6.10: another frame within a header block": [protocolError, headers(1, Buffer.alloc(0), 0), ping],
    "§4.1: an unknown frame within a header block": [protocolError, headers(1, Buffer.alloc(0), 0), frame(0x50, 0, 1)],
  };
  for (const [name, [code, ...frames]] of Object.entries(cases)) {
    it(name, async () => {
      const { client, port, watched } = await connected();
      client.send(...frames);
      await client.until(() => client.isClosed);
      expect(client.goaway?.code).toBe(code);
      await until(() => port.listener.connectionCount === 0);
      for (const { events, context } of watched) {
        expect(events).toContain("closed");
        expect(context.signal.reason).toBe(errors.canceled);
      }
      expect(port.errors()).toEqual([]);
    });
  }

  it("§5.1: HEADERS on a closed stream", async () => {
    const { client } = await connected();
    client.send(call(1));
    await answer(client, 1);
    client.send(call(1));
    await client.until(() => client.isClosed);
    expect(client.goaway).toMatchObject({ code: streamClosed, lastStreamId: 1 });
  });

  it("§3.4: a first frame other than SETTINGS", async () => {
    const { port } = await openPort();
    const first: readonly Buffer[] = [call(1), settingsAck, ping];
    for (const frames of first) {
      const client = new FrameClient(port);
      client.send(PREFACE, frames);
      await client.until(() => client.isClosed);
      expect(client.goaway?.code).toBe(protocolError);
    }
  });
});

describe("errors that end only a stream", () => {
  const withFields = (...fields: Fields): Buffer => headers(1, block(fields));
  const base = [
    [":method", "POST"],
    [":scheme", "http"],
    [":path", KVRange.path],
    ["content-type", "application/grpc"],
  ] as const;
  const cases: Readonly<Record<string, readonly [code: number, ...frames: readonly Buffer[]]>> = {
    "§5.1: DATA behind END_STREAM": [
      streamClosed,
      watch(1),
      data(1, Buffer.alloc(0), Flag.endStream),
      data(1, Buffer.alloc(9)),
    ],
    "§5.1: HEADERS behind END_STREAM": [
      streamClosed,
      watch(1),
      data(1, Buffer.alloc(0), Flag.endStream),
      headers(1, block([["a", "b"]]), END),
    ],
    "§6.9: WINDOW_UPDATE by 0": [protocolError, watch(1), windowUpdate(1, 0)],
    "§6.9.1: a window above 2^31-1": [flowControlError, watch(1), windowUpdate(1, 2 ** 31 - 1)],
    "§6.3: PRIORITY of a wrong length": [frameSizeError, watch(1), frame(FrameType.priority, 0, 1, Buffer.alloc(4))],
    "§8.1: trailers without END_STREAM": [protocolError, watch(1), headers(1, block([["a", "b"]]))],
    "§8.1: a pseudo-header in trailers": [protocolError, watch(1), headers(1, block([[":path", "/"]]), END)],
    "§8.1.1: less body than content-length says": [
      protocolError,
      withFields(...base, ["content-length", "12"]),
      data(1, range("k"), Flag.endStream),
    ],
    "§8.1.1: more body than content-length says": [
      protocolError,
      headers(1, requestBlock(WatchWatch.path, [["content-length", "3"]])),
      data(1, Buffer.alloc(4)),
    ],
    "§8.1.1: content-length that is no number": [protocolError, withFields(...base, ["content-length", "-1"])],
    "§8.2.1: upper case in a name": [protocolError, withFields(...base, ["Token", "x"])],
    "§8.2.1: an empty name": [protocolError, withFields(...base, ["", "x"])],
    "§8.2.1: a line break in a value": [protocolError, withFields(...base, ["token", "a\nb"])],
    "§8.2.1: white space around a value": [protocolError, withFields(...base, ["token", " a"])],
    "§8.2.2: connection": [protocolError, withFields(...base, ["connection", "close"])],
    "§8.2.2: te other than trailers": [protocolError, withFields(...base, ["te", "gzip"])],
    "§8.3: an unknown pseudo-header": [protocolError, withFields(...base.slice(0, 3), [":protocol", "x"])],
    "§8.3: a response's pseudo-header": [protocolError, withFields(...base.slice(0, 3), [":status", "200"])],
    "§8.3: a pseudo-header behind a field": [protocolError, withFields(["a", "b"], ...base)],
    "§8.3.1: a pseudo-header twice": [protocolError, withFields([":path", "/"], ...base)],
    "§8.3.1: no :path": [protocolError, withFields([":method", "POST"], [":scheme", "http"])],
    "§8.3.1: no :scheme": [protocolError, withFields([":method", "POST"], [":path", "/"])],
    "§8.3.1: no :method": [protocolError, withFields([":scheme", "http"], [":path", "/"])],
    "§8.3.1: an empty :path": [protocolError, withFields([":method", "POST"], [":scheme", "http"], [":path", ""])],
    "§8.5: CONNECT": [protocolError, withFields([":method", "CONNECT"], [":authority", "here:1"])],
  };
  for (const [name, [code, ...frames]] of Object.entries(cases)) {
    it(name, async () => {
      const { client, watched } = await connected();
      client.send(...frames);
      await client.until(() => client.resetOf(1) !== undefined);
      expect(client.resetOf(1)).toBe(code);
      await until(() => watched.every(({ events }) => events.includes("closed")));
      client.send(call(101, "after"));
      expect(await answer(client, 101)).toEqual({ status: "0", count: 5 });
      expect(client.goaway).toBeUndefined();
    });
  }

  it("DATA on a stream that was closed long ago", async () => {
    const { client } = await connected();
    client.send(call(1));
    await answer(client, 1);
    client.send(data(1, Buffer.alloc(3)));
    await client.until(() => client.resetOf(1) !== undefined);
    expect(client.resetOf(1)).toBe(streamClosed);
  });

  it("RST_STREAM of the client ends its call, and nothing more is sent on the stream", async () => {
    const { client, watched } = await connected();
    client.send(watch(1));
    await until(() => watched.length === 1);
    client.send(cancel(1));
    await until(() => watched[0]?.events.includes("closed") === true);
    expect(watched[0]?.context.signal.reason).toBe(errors.canceled);
    watched[0]?.responses.send(WatchResponse.create({}));
    client.send(call(3));
    expect(await answer(client, 3)).toMatchObject({ status: "0" });
    expect(client.of(FrameType.data, 1)).toEqual([]);
    expect(client.of(FrameType.rstStream)).toEqual([]);
  });
});
