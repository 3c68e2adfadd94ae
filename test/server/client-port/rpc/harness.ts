import { once } from "node:events";
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect as connectHttp2,
  type IncomingHttpHeaders,
} from "node:http2";
import { connect, type Socket } from "node:net";
import { Client, credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import { expect, onTestFinished } from "vitest";
import { decode, encode } from "../../../../proto/codec.ts";
import { RangeResponse, type WatchResponse } from "../../../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { type AnyHandler, type CallContext, type ResponseStream, stream, unary } from "../../../../src/api/rpc.ts";
import type { Env } from "../../../../src/platform/env.ts";
import type { Logger } from "../../../../src/platform/logging/log.ts";
import { Observer } from "../../../../src/platform/metrics/observer.ts";
import { createNodeEnv } from "../../../../src/platform/node-env.ts";
import type { TlsConfig } from "../../../../src/platform/tls/tls-config.ts";
import { listenClient } from "../../../../src/server/client-port/client-listener.ts";
import { createHttpServer, httpDefaults } from "../../../../src/server/client-port/http-server.ts";
import {
  type Http2Options,
  Http2Server,
  http2Defaults,
} from "../../../../src/server/client-port/rpc/http2/http2-server.ts";
import type { Http2Limits } from "../../../../src/server/client-port/rpc/http2/limits.ts";
import type { PlainHandler } from "../../../../src/server/client-port/rpc/plain-http.ts";
import type { Secured } from "../../../support/secured.ts";
import { until } from "../../../support/until.ts";

export interface LogLine {
  readonly level: "debug" | "info" | "warn" | "error";
  readonly fields: object;
  readonly msg: string;
}

export function recordingLogger(): Logger & { readonly lines: LogLine[] } {
  const lines: LogLine[] = [];
  const at =
    (level: LogLine["level"]) =>
    (fields: object, msg: string): void => {
      lines.push({ level, fields, msg });
    };
  return { lines, debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
}

export const env = createNodeEnv();
/** The largest request that the server of `openPort` accepts by default. */
export const MAX_RECEIVE_BYTES = 2_097_152;

/** Returns the length of the key. */
export const echo = unary(rpcs.KVRange, async (request) => RangeResponse.create({ count: request.key.length }));

export interface Watched {
  readonly responses: ResponseStream<WatchResponse>;
  readonly context: CallContext;
  readonly events: string[];
}

export type Port = Awaited<ReturnType<typeof openPort>>;

export interface PortOptions {
  /** Uses TLS, with clients that have a certificate. */
  readonly secured?: Secured | undefined;
  readonly tls?: Partial<TlsConfig>;
  readonly grpc?: Partial<Omit<Http2Options, "limits">>;
  readonly limits?: Partial<Http2Limits>;
  readonly http?: PlainHandler;
  readonly isGrpcOnly?: boolean;
  readonly handshakeTimeoutMs?: number;
  readonly listenerEnv?: Env;
  readonly headTimeoutMs?: number;
  readonly maxConnections?: number;
}

/**
 * Opens a client port on a free TCP port until the end of the test, and a grpc-js client for it. Unless `handlers` replace
 * them, Range is `echo`, Put waits until it is aborted, and Watch records its events.
 */
export async function openPort(handlers: readonly AnyHandler[] = [], options: PortOptions = {}) {
  const waiting: CallContext[] = [];
  const watched: Watched[] = [];
  const defaults = [
    echo,
    unary(rpcs.KVPut, (_request, context) => {
      waiting.push(context);
      return once(context.signal, "abort").then(() => Promise.reject(context.signal.reason));
    }),
    stream(rpcs.WatchWatch, (responses, context) => {
      const events: string[] = [];
      watched.push({ responses, context, events });
      const record = (event: string) => () => void events.push(event);
      return {
        request: record("request"),
        halfClosed: record("halfClosed"),
        drained: record("drained"),
        closed: record("closed"),
      };
    }),
  ].filter(({ rpc }) => !handlers.some((handler) => handler.rpc === rpc));
  const logger = recordingLogger();
  const { secured } = options;
  const plain = options.http ?? (async () => ({ status: 200, headers: {}, body: "plain http\n" }));
  const rpc = new Http2Server([...handlers, ...defaults], {
    ...http2Defaults,
    maxReceiveBytes: MAX_RECEIVE_BYTES,
    maxConcurrentStreams: 4_294_967_295,
    plain,
    env,
    logger,
    observer: new Observer(),
    ...options.grpc,
    limits: { ...http2Defaults.limits, ...options.limits },
  });
  const http = createHttpServer(
    plain,
    { ...httpDefaults, headTimeoutMs: options.headTimeoutMs ?? 10_000, checkIntervalMs: 50 },
    { env, logger },
    { allowedHosts: ["*"], refusesOrigin: () => false },
  );
  const scheme = secured === undefined ? "http" : "https";
  const urls = [`${scheme}://127.0.0.1:0`];
  const listener = await listenClient([{ urls, rpc, http: options.isGrpcOnly ? undefined : http }], {
    maxConnections: options.maxConnections ?? 1_000,
    handshakeTimeoutMs: options.handshakeTimeoutMs ?? 10_000,
    tls: secured?.open(logger, options.tls),
    env: options.listenerEnv ?? env,
    logger,
  });
  const [address] = listener.addresses[0] ?? [];
  const port = address?.kind === "tcp" ? address.port : 0;
  const shown = secured && { ca: secured.authority.cert, cert: secured.client.cert, key: secured.client.key };
  const channelCredentials = shown
    ? credentials.createSsl(Buffer.from(shown.ca), Buffer.from(shown.key), Buffer.from(shown.cert))
    : credentials.createInsecure();
  const client = new Client(`127.0.0.1:${port}`, channelCredentials, {
    "grpc.max_receive_message_length": -1,
    "grpc.max_send_message_length": -1,
    "grpc.use_local_subchannel_pool": 1,
    // grpc-js would send the IP address as the server's name, which Node 26 refuses.
    ...(shown && { "grpc.ssl_target_name_override": "localhost" }),
  });
  onTestFinished(async () => {
    client.close();
    await listener.close(1_000);
  });
  return {
    port,
    listener,
    logger,
    client,
    waiting,
    watched,
    errors: () => logger.lines.filter(({ level }) => level === "error"),
    /** A connection of Node's own HTTP/2 client. */
    connect(): ClientHttp2Session {
      const session = connectHttp2(`${scheme}://127.0.0.1:${port}`, shown);
      onTestFinished(() => session.destroy());
      // A session that ends without reading everything reports a reset. The tests check only the server.
      return session.on("error", () => undefined);
    },
  };
}

/** Checks that a port with `echo` still serves requests. */
export async function stillServes({ client }: Port): Promise<void> {
  expect((await range(client, "alive")).count).toBe(5);
}

/** Starts a gRPC call with Node's client, which sends any bytes and has no timers. */
export function post(session: ClientHttp2Session, path: string, headers: IncomingHttpHeaders = {}): ClientHttp2Stream {
  const request = session.request({ ":method": "POST", ":path": path, "content-type": "application/grpc", ...headers });
  return request.on("error", () => undefined);
}

/** Sends the body, by default an empty message, and returns the response headers. */
export async function headersFor(
  request: ClientHttp2Stream,
  body: Buffer = Buffer.alloc(5),
): Promise<IncomingHttpHeaders> {
  return (await once(request.end(body), "response"))[0];
}

type CallOptions = { readonly deadlineMs?: number; readonly metadata?: Readonly<Record<string, string>> };

export async function range(client: Client, key = "k", options: CallOptions = {}): Promise<RangeResponse> {
  const { path, request, response } = rpcs.KVRange;
  return decode(response, await callRaw(client, path, encode(request, request.create({ key })), options));
}

export function callRaw(client: Client, path: string, bytes: Buffer, options: CallOptions = {}): Promise<Buffer> {
  const metadata = new Metadata();
  for (const [name, value] of Object.entries(options.metadata ?? {})) metadata.set(name, value);
  const deadline = options.deadlineMs === undefined ? {} : { deadline: Date.now() + options.deadlineMs };
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest(path, asIs, asIs, bytes, metadata, deadline, (error, response) => {
      if (error !== null || response === undefined) reject(error);
      else resolve(response);
    });
  });
}

/** Returns the error of a call, which must fail. */
export async function failureOf(
  promise: Promise<unknown>,
): Promise<{ readonly code: number; readonly details: string }> {
  try {
    await promise;
  } catch (thrown) {
    const { code, details } = thrown as ServiceError;
    return { code, details };
  }
  throw new Error("the call succeeded");
}

/** Opens a streaming call that sends and receives encoded messages. `status` resolves when it has ended. */
export function openStream(client: Client, path: string = rpcs.WatchWatch.path) {
  const call = client.makeBidiStreamRequest(path, asIs, asIs);
  const received: Buffer[] = [];
  call.on("data", (message: Buffer) => received.push(message)).on("error", () => undefined);
  return { call, received, status: new Promise((resolve) => call.on("status", resolve)) };
}

export function asIs(bytes: Buffer): Buffer {
  return bytes;
}

/** A raw connection that collects the received bytes. */
export class RawClient {
  readonly socket: Socket;
  readonly closed: Promise<void>;
  readonly #chunks: Buffer[] = [];

  constructor({ port }: { readonly port: number }, firstBytes?: string | Buffer) {
    this.socket = connect({ host: "127.0.0.1", port, allowHalfOpen: true });
    this.socket.on("data", (chunk) => this.#chunks.push(chunk));
    this.socket.on("error", () => this.socket.destroy());
    this.socket.on("end", () => this.socket.end());
    this.closed = new Promise((resolve) => this.socket.on("close", () => resolve()));
    onTestFinished(() => void this.socket.destroy());
    if (firstBytes !== undefined) this.socket.write(firstBytes);
  }

  get received(): Buffer {
    return Buffer.concat(this.#chunks);
  }

  until(found: (received: Buffer) => boolean): Promise<void> {
    return until(
      () => `the expected data arrives, after ${JSON.stringify(String(this.received))}`,
      () => found(this.received),
    );
  }
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
