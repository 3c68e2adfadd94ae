import { once } from "node:events";
import { type ClientHttp2Session, constants } from "node:http2";
import { text } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { connectivityState, Metadata } from "@grpc/grpc-js";
import { afterAll, describe, expect, it } from "vitest";
import { EMPTY, encode } from "../../../../proto/codec.ts";
import { PutRequest, RangeResponse, WatchResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { ApiError, Code, errors } from "../../../../src/api/errors.ts";
import { type AnyHandler, EncodedResponse, IGNORE_REQUESTS, stream, unary } from "../../../../src/api/rpc.ts";
import { rpcDefaults } from "../../../../src/server/client-port/rpc/call-rules.ts";
import { createSecured, type Secured } from "../../../support/secured.ts";
import { until } from "../../../support/until.ts";
import {
  asIs,
  callRaw,
  env,
  failureOf,
  headersFor,
  openPort,
  openStream,
  type PortOptions,
  post,
  range,
  sleep,
  stillServes,
  type Watched,
} from "./harness.ts";
import { message } from "./http2/frame-client.ts";

const { KVRange, KVPut, WatchWatch, HealthWatch } = rpcs;
const returning = (kvs: Buffer[]) => unary(KVRange, async () => RangeResponse.create({ kvs }));
const bulky = (bytes: number) => WatchResponse.create({ events: [Buffer.alloc(bytes)] });

const secured = createSecured();
afterAll(() => secured.files.remove());

describe.each<[string, Secured | undefined]>([
  ["without TLS", undefined],
  ["over TLS", secured],
])("%s", (_name, tls) => {
  const open = (handlers: readonly AnyHandler[] = [], options: PortOptions = {}) =>
    openPort(handlers, { ...options, secured: tls });

  describe("unary calls", () => {
    it("decodes, calls and encodes, also an empty message", async () => {
      const { client } = await open();
      for (const key of ["four", ""]) expect((await range(client, key)).count).toBe(key.length);
    });

    it("returns the code and text of an ApiError, also with non-ASCII text and half a surrogate pair", async () => {
      const texts: Record<string, [ApiError, string]> = {
        plain: [errors.leaseNotFound, "etcdserver: requested lease not found"],
        umlaut: [new ApiError(Code.Unknown, 'größer 100% "日本" \n end'), 'größer 100% "日本" \n end'],
        half: [new ApiError(Code.Aborted, "half \ud800 pair"), "half \ufffd pair"],
      };
      const { client } = await open([
        unary(KVRange, async (request) => {
          throw texts[request.key]?.[0];
        }),
      ]);
      for (const [key, [error, details]] of Object.entries(texts)) {
        expect(await failureOf(range(client, key))).toEqual({ code: error.code, details });
      }
    });

    it("returns Internal for any other error, and logs its text and stack, which the client does not get", async () => {
      const { client, logger } = await open([
        unary(KVRange, () => {
          throw new TypeError("secret of the house");
        }),
      ]);
      const failure = await failureOf(range(client));
      expect(failure).toEqual({ code: 13, details: "quorate: internal error" });
      const line = logger.lines.find((entry) => entry.level === "error");
      expect(line?.fields).toMatchObject({ path: "/etcdserverpb.KV/Range", error: "TypeError: secret of the house" });
      expect(JSON.stringify(line?.fields)).toContain("conformance.test");
    });

    it("logs errors that are thrown after the end of a call, except for the reason of the end", async () => {
      const thrown = [
        (reason: unknown) => reason,
        (cause: unknown) => new Error("gave up", { cause }),
        () => errors.noLeader,
        () => new TypeError("a late bug"),
      ];
      const late = unary(KVRange, async (_request, { signal }) => {
        if (!signal.aborted) await once(signal, "abort");
        throw thrown.shift()?.(signal.reason);
      });
      const port = await open([late]);
      const session = port.connect();
      // The deadline may pass before the request has arrived, so that the handler is not called.
      while (thrown.length > 0) {
        expect((await headersFor(post(session, KVRange.path, { "grpc-timeout": "50m" })))["grpc-status"]).toBe("4");
      }
      expect(port.errors()).toMatchObject([{ fields: { path: KVRange.path, error: "TypeError: a late bug" } }]);
    });

    it("returns Internal if the response cannot be encoded", async () => {
      const { client } = await open([returning([undefined as never])]);
      expect(await failureOf(range(client))).toMatchObject({ code: 13 });
    });

    it("refuses a response above the send limit (G-9)", async () => {
      const { client } = await open([returning([Buffer.alloc(100)])], { grpc: { maxSendBytes: 100 } });
      expect(await failureOf(range(client))).toEqual({
        code: 8,
        details: "grpc: trying to send message larger than max (102 vs. 100)",
      });
    });

    it("sends a response of several MiB completely", async () => {
      const kvs = Array.from({ length: 5 }, (_, i) => Buffer.alloc(1_000_000, i));
      const { client } = await open([returning(kvs)]);
      const response = await range(client);
      expect(response.kvs.map((kv) => [kv.length, kv[0], kv[999_999]])).toEqual(kvs.map((_, i) => [1_000_000, i, i]));
    });

    it("sends a response that is already encoded, in pieces; the send limit applies to it (G-9)", async () => {
      const kvs = Array.from({ length: 5 }, (_, i) => Buffer.alloc(700_000, i));
      const pieces = kvs.map((kv) => encode(RangeResponse, RangeResponse.create({ kvs: [kv] })));
      const encoded = unary(KVRange, async () => new EncodedResponse(pieces));
      const response = await range((await open([encoded])).client);
      expect(Buffer.concat(response.kvs).equals(Buffer.concat(kvs))).toBe(true);
      const { client } = await open([encoded], { grpc: { maxSendBytes: 100 } });
      expect(await failureOf(range(client))).toMatchObject({ code: 8 });
    });

    it("returns metadata as text, with one latin1 character per UTF-8 byte", async () => {
      const seen: (string | undefined)[] = [];
      const port = await open([
        unary(KVRange, async (_request, context) => {
          seen.push(context.metadata("token"), context.metadata("client-api-version"), context.metadata("absent"));
          return RangeResponse.create({});
        }),
      ]);
      await range(port.client, "k", { metadata: { token: "abc.12", "client-api-version": "3.6" } });
      expect(seen.splice(0)).toEqual(["abc.12", "3.6", undefined]);
      // A grpc-js client refuses to send such bytes. Other clients send them.
      const token = Buffer.from("größe").toString("latin1");
      await headersFor(post(port.connect(), KVRange.path, { token, "client-api-version": "\xff" }));
      expect(seen).toEqual([token, "\xff", undefined]);
    });
  });

  describe("malformed and unsupported requests", () => {
    it.each([
      ["a truncated field", Buffer.from([0x0a, 0x05, 0x61])],
      ["an illegal tag", Buffer.from([0x00])],
      ["a wrong wire type", Buffer.from([0x08, 0x01])],
      ["an endless varint", Buffer.alloc(20, 0xff)],
    ])("returns 13 for %s, for that call only", async (_, bytes) => {
      const port = await open();
      const [bad] = await Promise.all([failureOf(callRaw(port.client, KVRange.path, bytes)), stillServes(port)]);
      expect(bad).toEqual({ code: 13, details: expect.stringMatching(/^grpc: error unmarshalling request: \S/) });
      await stillServes(port);
      expect(port.listener.connectionCount).toBe(1);
    });

    it("returns 13 for a malformed message on a stream", async () => {
      const { client, watched } = await open();
      const { call, status } = openStream(client);
      call.write(EMPTY);
      call.write(Buffer.from([0x0a, 0x7f]));
      expect(await status).toMatchObject({ code: 13, details: "grpc: error unmarshalling request: unexpected EOF" });
      expect(watched[0]?.events).toEqual(["request", "closed"]);
    });

    it("G-11: returns 12 for unknown services, such as reflection, and methods, with the texts of grpc-go", async () => {
      const { client } = await open();
      const reflection = "grpc.reflection.v1.ServerReflection";
      for (const [path, details] of Object.entries({
        "/etcdserverpb.KV/Frob": "unknown method Frob for service etcdserverpb.KV",
        "/a.b.C/Frob": "unknown service a.b.C",
        [`/${reflection}/ServerReflectionInfo`]: `unknown service ${reflection}`,
        "/nonsense": 'malformed method name: "/nonsense"',
      })) {
        expect(await failureOf(callRaw(client, path, EMPTY))).toEqual({ code: 12, details });
        // A stream that is never half-closed.
        expect(await openStream(client, path).status).toMatchObject({ code: 12, details });
      }
    });

    it("G-9: refuses a message above the receive limit with the text of grpc-go, and accepts one at the limit", async () => {
      const { client } = await open([unary(KVPut, async ({ value }) => KVPut.response.create({ prevKv: value }))]);
      const put = (bytes: number) => encode(PutRequest, PutRequest.create({ key: "k", value: Buffer.alloc(bytes) }));
      const overhead = put(2_000_000).length - 2_000_000;
      await callRaw(client, KVPut.path, put(2_097_152 - overhead));
      expect(await failureOf(callRaw(client, KVPut.path, put(2_097_153 - overhead)))).toEqual({
        code: 8,
        details: "grpc: received message larger than max (2097153 vs. 2097152)",
      });
      expect((await range(client, "after")).count).toBe(5);
    });

    it("G-9: refuses a small message that decompresses to more than the limit", async () => {
      const port = await open();
      const bomb = message(gzipSync(Buffer.alloc(64 << 20), { level: 1 }), 1);
      const headers = await headersFor(post(port.connect(), KVRange.path, { "grpc-encoding": "gzip" }), bomb);
      expect(headers["grpc-status"]).toBe("8");
      expect(decodeURIComponent(String(headers["grpc-message"]))).toBe(
        "grpc: received message after decompression larger than max 2097152",
      );
    });

    it("answers HTTP/2 requests that are not gRPC with 415, and over TLS like HTTP/1", async () => {
      const port = await open();
      const request = port.connect().request({ ":path": "/health" });
      const [headers] = await once(request, "response");
      const body = await text(request);
      expect([headers[":status"], body]).toEqual(tls === undefined ? [415, ""] : [200, "plain http\n"]);
    });
  });

  describe.runIf(tls !== undefined)("plain requests", () => {
    const ask = (session: ClientHttp2Session, head: Record<string, string>): Promise<string> =>
      new Promise((resolve) => {
        const request = session.request(head);
        let got = "none";
        request.on("response", (headers) => {
          got = `${headers[":status"]} ${headers["content-length"]}`;
        });
        request.on("error", () => undefined);
        request.on("close", () => resolve(got));
        request.resume();
      });

    it("a response that cannot be sent ends only its connection, and is logged", async () => {
      const broken = { status: 200, headers: {}, body: undefined as unknown as string };
      const port = await open([], { http: async () => broken });
      const session = port.connect();
      expect(await ask(session, { ":path": "/" })).toBe("none");
      expect(port.errors().length).toBe(1);
      await stillServes(port);
    });

    it("a request that arrives while the port closes gets 503", async () => {
      const port = await open();
      const session = port.connect();
      // This request keeps the connection open.
      post(session, KVPut.path).end(Buffer.alloc(5));
      await until(() => port.waiting.length === 1);
      const asked = ask(session, { ":path": "/" });
      const closed = port.listener.close(500);
      expect(await asked).toBe("503 0");
      await closed;
    });
  });

  describe("deadlines and cancellation", () => {
    it("passes the client's deadline to the handler, and aborts the signal when it has passed", async () => {
      const { connect, waiting: seen } = await open();
      const startedAt = env.now();
      const headers = await headersFor(post(connect(), KVPut.path, { "grpc-timeout": "200m" }));
      expect(env.now() - startedAt).toBeGreaterThanOrEqual(199);
      expect(headers["grpc-status"]).toBe("4");
      expect(decodeURIComponent(String(headers["grpc-message"]))).toBe("context deadline exceeded");
      expect(seen[0]?.signal.aborted).toBe(true);
      expect(seen[0]?.signal.reason).toBe(errors.deadlineExceeded);
      expect(seen[0]?.deadline).toBeGreaterThanOrEqual(startedAt + 200);
      expect(seen[0]?.deadline).toBeLessThanOrEqual(env.now());
    });

    it("a deadline of months does not overflow", async () => {
      const { client } = await open();
      const request = range(client, "far", { deadlineMs: 90 * 24 * 3_600_000 });
      expect((await request).count).toBe(3);
    });

    it("aborts the signal when the client cancels", async () => {
      const { client, waiting: seen } = await open();
      const call = client.makeUnaryRequest(KVPut.path, asIs, asIs, EMPTY, new Metadata(), () => undefined);
      await until(() => seen.length === 1);
      expect(seen[0]?.signal.aborted).toBe(false);
      call.cancel();
      await until(() => seen[0]?.signal.aborted === true);
      expect(seen[0]?.signal.reason).toBe(errors.canceled);
    });

    it("aborts the signal when the connection ends", async () => {
      const { connect, waiting: seen } = await open();
      const session = connect();
      post(session, KVPut.path).end(Buffer.alloc(5));
      await until(() => seen.length === 1);
      session.destroy();
      await until(() => seen[0]?.signal.aborted === true);
    });

    it("refuses a malformed grpc-timeout", async () => {
      const headers = await headersFor(post((await open()).connect(), KVRange.path, { "grpc-timeout": "5 parsecs" }));
      expect(headers["grpc-status"]).toBe("13");
    });
  });

  /** Waits for the call of Watch with this index. */
  async function opened(watched: readonly Watched[], index = 0): Promise<Watched> {
    await until(() => watched.length > index);
    return watched[index] as Watched;
  }

  /** Sends messages of this size for a while, whenever the stream is writable. Returns the bytes of all of them. */
  async function fill({ responses }: Watched, messageBytes: number): Promise<number> {
    let bytes = 0;
    for (let round = 0; round < 20; round++) {
      for (; responses.writable; bytes += messageBytes) responses.send(bulky(messageBytes));
      await sleep(10);
    }
    return bytes;
  }

  describe("streams", () => {
    it("opens before the first message; a half-close does not end the call (W-14)", async () => {
      const { client, watched } = await open();
      const { call, received, status } = openStream(client);
      const { events, responses, context } = await opened(watched);
      call.write(EMPTY);
      call.end(EMPTY);
      await until(() => events.length === 3);
      responses.send(bulky(10));
      await until(() => received.length === 1);
      responses.end();
      responses.end(errors.canceled);
      expect(await status).toMatchObject({ code: 0 });
      expect(events).toEqual(["request", "request", "halfClosed", "closed"]);
      expect(context.signal.aborted).toBe(false);
    });

    it("ends with an error after some responses", async () => {
      const { client, watched } = await open();
      const { received, status } = openStream(client);
      const { responses } = await opened(watched);
      responses.send(bulky(10));
      responses.end(errors.noLeader);
      responses.send(bulky(10));
      expect(await status).toMatchObject({ code: 14, details: "etcdserver: no leader" });
      expect(received.length).toBe(1);
    });

    it("an exception of a service ends only its call", async () => {
      const bug = (): never => {
        throw new Error("a bug");
      };
      const port = await open([stream(WatchWatch, () => ({ ...IGNORE_REQUESTS, request: bug, closed: bug }))]);
      const { call, status } = openStream(port.client);
      call.write(EMPTY);
      expect(await status).toMatchObject({ code: 13, details: "quorate: internal error" });
      await stillServes(port);
      expect(port.errors().length).toBe(2);
    });

    it("closes once when the client cancels, and drops later responses", async () => {
      const { client, watched } = await open();
      const { call } = openStream(client);
      const { events, responses } = await opened(watched);
      call.cancel();
      await until(() => events.includes("closed"));
      expect(responses.writable).toBe(false);
      responses.send(bulky(10));
      responses.end();
      // A later call on the same connection ends after all frames of this call were handled.
      await range(client);
      expect(events.slice(events.indexOf("closed"))).toEqual(["closed"]);
    });

    it("W-17: is not writable while a client does not read, and drains when it does", async () => {
      const streamQueueBytes = 256 << 10;
      const port = await open([], { grpc: { streamQueueBytes } });
      const request = post(port.connect(), WatchWatch.path).pause();
      const watch = await opened(port.watched);
      const sent = await fill(watch, 16 << 10);
      // Besides the queue, there are only the client's windows and the buffers of the sockets.
      expect(sent).toBeLessThan(streamQueueBytes + (256 << 10));
      // The first messages are sent into the client's window.
      const drained = watch.events.length;
      expect(drained).toBeLessThanOrEqual(1);
      let received = 0;
      request.on("data", (chunk: Buffer) => (received += chunk.length)).resume();
      await until(() => received > sent && watch.responses.writable);
      expect(watch.events.length).toBe(drained + 1);
    });

    it.each([
      [0, "grpc: received no request message", ["closed"]],
      [1, undefined, ["request", "halfClosed"]],
      [3, "grpc: received more than one request message", ["request", "closed"]],
    ])("a method with one request gets %i", async (requests, details, expected) => {
      const events: string[] = [];
      const record = (event: string) => () => void events.push(event);
      const receiver = {
        ...IGNORE_REQUESTS,
        request: record("request"),
        halfClosed: record("halfClosed"),
        closed: record("closed"),
      };
      const { client } = await open([stream(HealthWatch, () => receiver)]);
      const { call, status } = openStream(client, HealthWatch.path);
      for (let i = 0; i < requests; i++) call.write(EMPTY);
      call.end();
      if (details !== undefined) expect(await status).toMatchObject({ code: 13, details });
      await until(() => events.length >= expected.length);
      // A later call on the same connection ends after all frames of this call were handled.
      await range(client);
      expect(events).toEqual(expected);
    });

    it("processes thousands of small messages in one frame without a deep stack", async () => {
      const port = await open();
      const empty = 12_000;
      const body = Buffer.concat([message(gzipSync(EMPTY), 1), Buffer.alloc(5 * empty)]);
      post(port.connect(), WatchWatch.path, { "grpc-encoding": "gzip" }).end(body);
      const { events } = await opened(port.watched);
      await until(() => events.at(-1) === "halfClosed");
      expect(events.length).toBe(empty + 2);
    });
  });

  describe("connections", () => {
    const large = returning([Buffer.alloc(1 << 20)]);

    /** Makes one call on each session without reading its response. Returns the number of refused calls. */
    async function refusals(sessions: readonly ClientHttp2Session[]): Promise<number> {
      const all = await Promise.all(sessions.map((session) => headersFor(post(session, KVRange.path))));
      const failed = all.filter((headers) => headers["grpc-status"] !== undefined);
      for (const headers of failed) expect(headers["grpc-status"]).toBe("8");
      return failed.length;
    }

    it("refuses further responses to a client that leaves too many unread", async () => {
      const port = await open([large], { grpc: { connectionQueueBytes: 4 << 20 } });
      const refused = await refusals(Array(20).fill(port.connect()));
      expect(refused).toBeGreaterThanOrEqual(14);
      expect(refused).toBeLessThanOrEqual(16);
    });

    it("counts unread responses over all connections, and releases them when a connection closes", async () => {
      const port = await open([large], { grpc: { memberQueueBytes: 4 << 20, streamQueueBytes: 256 << 10 } });
      const refusalsOf = async (clients: number): Promise<number> => {
        const sessions = Array.from({ length: clients }, () => port.connect());
        // Two responses each, because a connection without unread responses gets no share.
        const refused = await refusals([...sessions, ...sessions]);
        for (const session of sessions) session.destroy();
        return refused;
      };
      expect(await refusalsOf(20)).toBeGreaterThanOrEqual(10);
      await expect.poll(() => refusalsOf(1), { timeout: 30_000 }).toBe(0);
    });

    it("clients that do not read only reduce the amount that others may queue", async () => {
      const port = await open([returning([Buffer.alloc(10_000)])], { grpc: { memberQueueBytes: 2 << 20 } });
      post(port.connect(), WatchWatch.path).pause();
      const stalled = await opened(port.watched);
      for (let i = 0; i < 4; i++) stalled.responses.send(bulky(1 << 20));
      // The member holds too many unread bytes, but none of this client.
      for (let i = 0; i < 3; i++) expect((await range(port.client)).kvs[0]?.length).toBe(10_000);
      const request = post(port.connect(), WatchWatch.path).pause();
      const slow = await opened(port.watched, 1);
      expect(await fill(slow, 4 << 10)).toBeLessThan(256 << 10);
      const drained = slow.events.length;
      request.resume();
      await until(() => slow.events.length === drained + 1);
      expect(slow.responses.writable).toBe(true);
    });

    it("G-10: ends a connection that sends PINGs too often with too_many_pings; slower PINGs are accepted", async () => {
      const port = await open();
      const session = port.connect();
      const goaway = once(session, "goaway");
      const closed = new Promise((resolve) => session.on("close", resolve));
      post(session, KVPut.path).end(Buffer.alloc(5));
      await until(() => port.waiting.length === 1);
      for (let i = 0; i < 4; i++) session.ping(() => undefined);
      const [code, , data] = await goaway;
      expect([code, String(data)]).toEqual([constants.NGHTTP2_ENHANCE_YOUR_CALM, "too_many_pings"]);
      await closed;
      expect(port.logger.lines.some((line) => line.level === "warn" && line.msg.includes("too many pings"))).toBe(true);
      await stillServes(port);
    });

    it("G-10: accepts any number of PINGs while a response is being sent, as from clients that measure their bandwidth", async () => {
      const port = await open();
      const session = port.connect();
      const failed: unknown[] = [];
      session.on("error", (error) => failed.push(error)).on("goaway", (code) => failed.push(code));
      const request = post(session, WatchWatch.path);
      (await opened(port.watched)).responses.send(bulky(1_000_000));
      // The rest is sent when this side reads.
      await once(request, "readable");
      for (let i = 0; i < 8; i++) await new Promise((resolve) => session.ping(resolve));
      expect(failed).toEqual([]);
      let bytes = 0;
      request.on("data", (chunk: Buffer) => (bytes += chunk.length));
      await until(() => bytes > 1_000_000);
    });

    it("G-10: sends PINGs to its clients every two hours with a timeout of 20 s, unless configured otherwise", async () => {
      expect(rpcDefaults).toMatchObject({
        keepaliveIntervalMs: 2 * 60 * 60 * 1_000,
        keepaliveTimeoutMs: 20_000,
        keepaliveMinTimeMs: 5_000,
      });
      const port = await open([], { grpc: { keepaliveIntervalMs: 50, keepaliveTimeoutMs: 1_000 } });
      await stillServes(port);
      let pings = 0;
      port.connect().on("ping", () => pings++);
      await sleep(1_200);
      await until(() => pings >= 3);
      // Idle clients that acknowledge PINGs stay connected.
      expect(port.listener.connectionCount).toBe(2);
      await stillServes(port);
    });

    it('close: running unary calls finish, streams end with "server stopped", new calls are refused', async () => {
      const running: ((response: RangeResponse) => void)[] = [];
      const held = unary(KVRange, () => new Promise((resolve) => running.push(resolve)));
      const { client, listener, watched } = await open([held]);
      const { status } = openStream(client);
      const response = range(client);
      await until(() => running.length + watched.length === 2);
      const closed = listener.close(5_000);
      // The client leaves this state when it gets the GOAWAY.
      await until(() => client.getChannel().getConnectivityState(false) !== connectivityState.READY);
      running[0]?.(RangeResponse.create({ count: 9 }));
      expect((await response).count).toBe(9);
      expect(await status).toMatchObject({ code: 14, details: "etcdserver: server stopped" });
      await closed;
      expect(listener.connectionCount).toBe(0);
    });

    it("close: cancels calls that run longer than the grace period", async () => {
      const { client, listener, waiting } = await open();
      const running = failureOf(callRaw(client, KVPut.path, EMPTY));
      await until(() => waiting.length === 1);
      await listener.close(100);
      expect((await running).code).not.toBe(0);
      expect(waiting[0]?.signal.reason).toBe(errors.stopped);
      expect(listener.connectionCount).toBe(0);
    });
  });
});
