import {
  type ChannelCredentials,
  Client,
  type ClientDuplexStream,
  type ClientReadableStream,
  credentials,
  Metadata,
  type ServiceError,
} from "@grpc/grpc-js";
import { type Codec, decode, encode } from "../../proto/codec.ts";
import type * as pb from "../../proto/generated/etcdserverpb.ts";
import * as mvccpb from "../../proto/generated/mvccpb.ts";
import { rpcs } from "../../proto/generated/services.ts";

export interface Rpc<Request, Response> {
  readonly path: string;
  readonly request: Codec<Request>;
  readonly response: Codec<Response>;
}

export type { ServiceError };

/** A plain gRPC client of one member. It sends the same requests as a Go client, but does not retry. */
export class ApiClient {
  readonly #client: Client;
  /** Metadata of every call. */
  #credentials: Readonly<Record<string, string>> = {};
  #closed = false;

  /** With `keepaliveMs`, the client sends PINGs on an idle connection, so that it detects a broken one. */
  constructor(endpoint: string, keepaliveMs?: number, shown?: ChannelCredentials) {
    this.#client = new Client(endpoint, shown ?? credentials.createInsecure(), {
      // The names of certificates in TLS must not be IP addresses. Node warns about that.
      ...(shown && { "grpc.ssl_target_name_override": "localhost" }),
      "grpc.max_receive_message_length": -1,
      "grpc.initial_reconnect_backoff_ms": 50,
      "grpc.max_reconnect_backoff_ms": 200,
      // Each client has its own connection, as clients in separate processes have.
      "grpc.use_local_subchannel_pool": 1,
      ...(keepaliveMs === undefined
        ? {}
        : {
            "grpc.keepalive_time_ms": keepaliveMs,
            "grpc.keepalive_timeout_ms": keepaliveMs,
            "grpc.keepalive_permit_without_calls": 1,
          }),
    });
  }

  unary<Request, Response>(
    rpc: Rpc<Request, Response>,
    request: Partial<Request>,
    options: { timeoutMs?: number; metadata?: Record<string, string> } = {},
  ): Promise<Response> {
    const metadata = metadataOf({ ...this.#credentials, ...options.metadata });
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        rpc.path,
        (message: Request) => encode(rpc.request, message),
        (bytes: Buffer) => decode(rpc.response, bytes),
        rpc.request.create(request),
        metadata,
        { deadline: Date.now() + (options.timeoutMs ?? 10_000) },
        (error, response) => {
          if (error !== null) reject(error);
          else if (response === undefined) reject(new Error(`${rpc.path} answered nothing`));
          else resolve(response);
        },
      );
    });
  }

  /** Makes all later calls as this user. Returns the token. */
  async login(name: string, password: string): Promise<string> {
    const { token } = await this.unary(rpcs.AuthAuthenticate, { name, password }, { timeoutMs: 60_000 });
    this.useToken(token);
    return token;
  }

  /** Makes all later calls with this token. */
  useToken(token: string): void {
    this.#credentials = { token };
  }

  /** Makes all later calls without a user. */
  logout(): void {
    this.#credentials = {};
  }

  /** Sends the bytes unchanged, for requests that no codec would encode. */
  raw(path: string, body: Buffer): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        path,
        (bytes: Buffer) => bytes,
        (bytes: Buffer) => bytes,
        body,
        new Metadata(),
        { deadline: Date.now() + 10_000 },
        (error, response) => (error === null && response !== undefined ? resolve(response) : reject(error)),
      );
    });
  }

  put(key: string, value: string, init: Partial<pb.PutRequest> = {}, timeoutMs?: number): Promise<pb.PutResponse> {
    const request = { key: latin1(key), value: Buffer.from(value), ...init };
    return this.unary(rpcs.KVPut, request, timeoutMs === undefined ? {} : { timeoutMs });
  }

  range(init: Partial<pb.RangeRequest>, timeoutMs?: number): Promise<pb.RangeResponse> {
    return this.unary(rpcs.KVRange, init, timeoutMs === undefined ? {} : { timeoutMs });
  }

  async get(key: string, init: Partial<pb.RangeRequest> = {}): Promise<mvccpb.KeyValue | undefined> {
    const response = await this.range({ key: latin1(key), ...init });
    const [first] = response.kvs;
    return first === undefined ? undefined : decode(mvccpb.KeyValue, first);
  }

  /** Returns the value of a key as text. */
  async text(key: string, init: Partial<pb.RangeRequest> = {}): Promise<string | undefined> {
    const pair = await this.get(key, init);
    return pair && Buffer.from(pair.value).toString();
  }

  status(timeoutMs = 5_000, metadata: Record<string, string> = {}): Promise<pb.StatusResponse> {
    return this.unary(rpcs.MaintenanceStatus, {}, { timeoutMs, metadata });
  }

  hashKv(revision = 0): Promise<pb.HashKVResponse> {
    return this.unary(rpcs.MaintenanceHashKV, { revision }, { timeoutMs: 60_000 });
  }

  /** Calls a method that returns a stream, whose responses the caller reads. */
  stream<Request, Response>(
    rpc: Rpc<Request, Response>,
    request: Partial<Request>,
    metadata: Readonly<Record<string, string>> = {},
  ): ClientReadableStream<Response> {
    return this.#client.makeServerStreamRequest(
      rpc.path,
      (message: Request) => encode(rpc.request, message),
      (bytes: Buffer) => decode(rpc.response, bytes),
      rpc.request.create(request),
      metadataOf({ ...this.#credentials, ...metadata }),
    );
  }

  watch(): ClientDuplexStream<pb.WatchRequest, pb.WatchResponse> {
    return this.bidi(rpcs.WatchWatch);
  }

  bidi<Request, Response>(
    rpc: Rpc<Request, Response>,
    metadata: Readonly<Record<string, string>> = {},
  ): ClientDuplexStream<Request, Response> {
    return this.#client.makeBidiStreamRequest(
      rpc.path,
      (message: Request) => encode(rpc.request, message),
      (bytes: Buffer) => decode(rpc.response, bytes),
      metadataOf({ ...this.#credentials, ...metadata }),
    );
  }

  /**
   * Resolves when calls reach the member. After a refused connection, the client waits before it connects again, and
   * every call fails until then, even if the member is ready.
   */
  connected(timeoutMs = 10_000): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#client.waitForReady(Date.now() + timeoutMs, (error) => (error === undefined ? resolve() : reject(error)));
    });
  }

  get closed(): boolean {
    return this.#closed;
  }

  close(): void {
    this.#closed = true;
    this.#client.close();
  }
}

function metadataOf(fields: Readonly<Record<string, string>> = {}): Metadata {
  const metadata = new Metadata();
  for (const [name, value] of Object.entries(fields)) metadata.set(name, value);
  return metadata;
}

/** The codecs have keys as latin1 strings. Returns the UTF-8 bytes of the text, one character per byte. */
export function latin1(text: string): string {
  return Buffer.from(text, "utf8").toString("latin1");
}
