/** The channel of commands must behave like that of grpc-js, so each test runs with both. */
import { promises as dns } from "node:dns";
import { once } from "node:events";
import { constants, createServer, type Http2Session, type ServerHttp2Stream, type ServerOptions } from "node:http2";
import { createServer as createTcpServer, type Server, type Socket } from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { encode } from "../../../proto/codec.ts";
import { KeyValue } from "../../../proto/generated/mvccpb.ts";
import { REFUSAL_TRAILER } from "../../../src/api/errors.ts";
import type { ChannelSettings } from "../../../src/client/channel.ts";
import { Endpoint } from "../../../src/client/endpoint.ts";
import { Endpoints } from "../../../src/client/endpoints.ts";
import { GrpcJsChannel } from "../../../src/client/grpc-js-channel.ts";
import { mayBeCarriedOut } from "../../../src/client/request-error.ts";
import { CommandChannel } from "../../../src/tools/cli/connection/channel/command-channel.ts";
import { freePort } from "../../support/ports.ts";

const ECHO = { path: "/test.Test/Echo", request: KeyValue, response: KeyValue };
const HEAD = { ":status": 200, "content-type": "application/grpc" };
const PATIENT = { keepaliveMs: 60_000, keepaliveTimeoutMs: 60_000, reconnectMs: 50 };

function echo(stream: ServerHttp2Stream): void {
  stream.respond(HEAD, { waitForTrailers: true });
  stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": 0 })).pipe(stream);
}

function notFound(stream: ServerHttp2Stream): void {
  stream.respond({ ":status": 404 });
  stream.resume().end("There is no such page");
}

async function listen(server: Server, port?: number, host = "127.0.0.1"): Promise<number> {
  const chosen = port ?? (await freePort());
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket.on("error", () => undefined)));
  await once(server.listen(chosen, host), "listening");
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return chosen;
}

type React = (stream: ServerHttp2Stream, earlier: number, headers: NodeJS.Dict<unknown>) => void;

function serve(react: React, options: ServerOptions = {}, port?: number): Promise<number> {
  let calls = 0;
  // Node reports a reset as an error, also one that this server has sent.
  const server = createServer(options).on("stream", (stream: ServerHttp2Stream, headers) =>
    react(
      stream.on("error", () => undefined),
      calls++,
      headers,
    ),
  );
  return listen(server, port);
}

function ask(endpoint: Endpoint, value = Buffer.from("value"), timeoutMs = 60_000, metadata = {}): Promise<KeyValue> {
  const request = encode(KeyValue, KeyValue.create({ value }));
  return endpoint.call(ECHO, request, { metadata, deadline: Date.now() + timeoutMs });
}

describe.each([CommandChannel, GrpcJsChannel])("$name", (Channel) => {
  function at(port: number, settings: ChannelSettings = PATIENT, host = "127.0.0.1"): Endpoint {
    const url = `http://${host}:${port}`;
    const endpoint = new Endpoint(url, new Channel(url, settings));
    onTestFinished(() => endpoint.close());
    return endpoint;
  }

  test.each([1_000, 65_535, 1 << 24])("large messages pass a window of %i bytes", async (initialWindowSize) => {
    const endpoint = at(await serve(echo, { settings: { initialWindowSize }, paddingStrategy: 1 }));
    const values = [1, 2].map((n) => Buffer.alloc(Math.min(3 << 20, 50 * initialWindowSize), `value ${n}`));
    const answers = await Promise.all(values.map((value) => ask(endpoint, value)));
    expect(answers.map(({ value }, n) => values[n]?.equals(value))).toEqual([true, true]);
  });

  test("calls wait for the server's limit of streams", async () => {
    const endpoint = at(await serve(echo, { settings: { maxConcurrentStreams: 2, headerTableSize: 0 } }));
    const values = Array.from({ length: 30 }, (_, n) => `value ${n}`);
    const answers = await Promise.all(values.map((value) => ask(endpoint, Buffer.from(value))));
    expect(answers.map(({ value }) => Buffer.from(value).toString())).toEqual(values);
  });

  test("headers can be longer than a frame, and the server learns the deadline", async () => {
    const token = "~".repeat(20_000);
    const port = await serve((stream, _, headers) => {
      const message = `${headers["token"]} ${String(headers["grpc-timeout"]).replace(/\d/g, "0")} %C3%A4%25`;
      stream.respond({ ...HEAD, "grpc-status": 7, "grpc-message": message }, { endStream: true });
    });
    await expect(ask(at(port), undefined, 90_000, { token })).rejects.toMatchObject({
      code: 7,
      details: `${token} 00000m ä%`,
    });
  });

  const status = (headers: object) => (stream: ServerHttp2Stream) =>
    stream.respond({ ...HEAD, ...headers }, { endStream: true });
  test.each<[number, string, boolean, React]>([
    [14, "Stream refused by server", false, (stream) => stream.close(constants.NGHTTP2_REFUSED_STREAM)],
    [1, "Call cancelled", true, (stream) => stream.close(constants.NGHTTP2_CANCEL)],
    [13, "Received RST_STREAM with code 1", true, (stream) => stream.close(constants.NGHTTP2_PROTOCOL_ERROR)],
    [14, "Connection dropped", true, (stream) => stream.resume().on("end", () => stream.session?.destroy())],
    [14, "stopped", false, status({ "grpc-status": 14, "grpc-message": "stopped", [REFUSAL_TRAILER]: "true" })],
    [14, "Received HTTP status code 503", true, status({ ":status": 503 })],
    [12, "Received HTTP status code 404", false, notFound],
    [12, "No message received", false, status({ "grpc-status": 0 })],
  ])("a call fails with %i: %s", async (code, details, mayBeApplied, react) => {
    const error = await ask(at(await serve(react))).catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ code, details });
    expect(mayBeCarriedOut(error)).toBe(mayBeApplied);
  });

  test("a refused call is sent once more", async () => {
    const port = await serve((stream, earlier) =>
      earlier === 0 ? stream.close(constants.NGHTTP2_REFUSED_STREAM) : echo(stream),
    );
    await expect(ask(at(port))).resolves.toMatchObject({ value: Buffer.from("value") });
  });

  test("after GOAWAY, a running call ends well and the next has a new connection", async () => {
    const sessions = new Set<Http2Session | undefined>();
    const port = await serve((stream) => {
      sessions.add(stream.session);
      stream.session?.goaway();
      echo(stream);
    });
    const endpoint = at(port);
    await ask(endpoint);
    await ask(endpoint);
    expect(sessions.size).toBe(2);
  });

  test("a call that has timed out may have been carried out, unless there was no connection", async () => {
    const silent = at(await serve(() => undefined));
    await new Endpoints([silent]).connect(Date.now() + 60_000);
    const mute = at(await listen(createTcpServer()));
    const errors = await Promise.all(
      [silent, mute].map((each) => ask(each, undefined, 300).catch((error: unknown) => error)),
    );
    expect(errors).toMatchObject([{ code: 4 }, { code: 4 }]);
    expect(errors.map(mayBeCarriedOut)).toEqual([true, false]);
  });

  test("a server that does not answer PINGs loses its calls", async () => {
    const settings = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]);
    const port = await listen(createTcpServer((socket) => socket.resume().write(settings)));
    const endpoint = at(port, { keepaliveMs: 20, keepaliveTimeoutMs: 20 });
    await expect(ask(endpoint)).rejects.toMatchObject({ code: 14, details: "Connection dropped" });
  });

  test("any byte is a sign of life, until the bytes end", async () => {
    const settings = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]);
    // The start of a frame of an unknown type, whose payload comes byte by byte.
    const header = Buffer.from([0, 1, 0, 0x77, 0, 0, 0, 0, 0]);
    let unsent = 40;
    const server = createTcpServer({ noDelay: true }, (socket) => {
      socket.resume().write(Buffer.concat([settings, header]));
      const drip = setInterval(() => (--unsent > 0 ? socket.write("x") : clearInterval(drip)), 50);
    });
    const endpoint = at(await listen(server), { keepaliveMs: 20, keepaliveTimeoutMs: 1_000 });
    await expect(ask(endpoint)).rejects.toMatchObject({ code: 14, details: "Connection dropped" });
    expect(unsent).toBe(0);
  });

  test("a stream has many messages, and the server learns that it is canceled", async () => {
    const streams: ServerHttp2Stream[] = [];
    const port = await serve((stream) => {
      streams.push(stream);
      echo(stream);
    });
    const call = at(port).open(ECHO, { metadata: {} });
    const responses = call[Symbol.asyncIterator]();
    const value = Buffer.alloc(100_000);
    for (let version = 1; version <= 40; version++) call.write(KeyValue.create({ version, value }));
    for (let version = 1; version <= 40; version++) expect((await responses.next()).value.version).toBe(version);
    const last = responses.next();
    call.cancel();
    await expect(last).rejects.toMatchObject({ code: 1, details: "Cancelled on client" });
    await expect.poll(() => streams[0]?.closed, { timeout: 60_000 }).toBe(true);
  });

  test("says why it has no connection, and connects when the server is there", async () => {
    const port = await freePort();
    const endpoint = at(port);
    await expect(ask(endpoint)).rejects.toMatchObject({ code: 14 });
    expect(await endpoint.whyDisconnected()).toBe(`connect ECONNREFUSED 127.0.0.1:${port}`);
    await serve(echo, {}, port);
    await expect(new Endpoints([endpoint]).connect(Date.now() + 60_000)).resolves.toBe(endpoint);
  });

  test("a server of HTTP/1 is no member", async () => {
    const endpoint = at(
      await listen(createTcpServer((socket) => socket.resume().write("HTTP/1.1 400 Bad Request\r\n\r\n"))),
    );
    await expect(ask(endpoint)).rejects.toThrow(/No connection established\. Last error: Protocol error/);
  });

  test.skipIf(process.platform !== "linux")("passes over addresses of a name that refuse or hang", async () => {
    const port = await serve(echo);
    await listen(createTcpServer(), port, "127.0.0.2");
    for (const name of ["HTTPS_PROXY", "https_proxy"]) vi.stubEnv(name, "");
    const found = ["127.0.0.3", "127.0.0.2", "127.0.0.1"].map((address) => ({ address, family: 4 }));
    const lookup = vi.spyOn(dns, "lookup").mockResolvedValue(found as never);
    onTestFinished(() => {
      lookup.mockRestore();
      vi.unstubAllEnvs();
    });
    await expect(ask(at(port, PATIENT, "members.invalid"))).resolves.toMatchObject({ value: Buffer.from("value") });
  });
});
