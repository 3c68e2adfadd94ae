import { type Client, Metadata, status } from "@grpc/grpc-js";
import { decode, encode } from "../../../../proto/codec.ts";
import { KeyValue } from "../../../../proto/generated/mvccpb.ts";
import { rpcs } from "../../../../proto/generated/services.ts";
import { READS_REFUSALS } from "../../../api/errors.ts";
import { grpcErrorText, type UnaryRpc } from "../../../client/channel.ts";
import { openGrpcClient } from "../../../client/grpc-client.ts";
import { tlsFlags } from "../../../client/tls-causes.ts";
import type { TlsContext } from "../../../platform/tls/tls-context.ts";
import type { RegistryConfig } from "../../config/discovery.ts";
import { type Registry, type RegistryPair, RegistryRefusal } from "../../datadir/discovery/registry.ts";

/** The statuses of requests that fail again: a wrong password, a missing permission, or no etcd. */
const FINAL: ReadonlySet<number | undefined> = new Set([
  status.INVALID_ARGUMENT,
  status.PERMISSION_DENIED,
  status.UNIMPLEMENTED,
]);
const NO_USERS = "etcdserver: authentication is not enabled";
/** Users or roles have changed since the login. */
const OLD_LOGIN = "etcdserver: revision of auth store is old";

interface Endpoint {
  readonly url: string;
  readonly client: Client;
}

/** The registry of --discovery-endpoints, over gRPC. Each request tries the endpoints in turn. */
export class GrpcRegistry implements Registry {
  readonly #config: RegistryConfig;
  readonly #endpoints: readonly Endpoint[];
  /** The endpoint that responded last. */
  #current = 0;
  /** Of the login. Undefined if there is none, or if a new one is necessary. */
  #token: string | undefined;

  constructor(config: RegistryConfig, secureContext: TlsContext) {
    this.#config = config;
    this.#endpoints = config.endpoints.map((url) => ({
      url,
      client: openGrpcClient(url, { ...config, secureContext, tlsNames: tlsFlags("discovery-") }),
    }));
  }

  async list(prefix: string): Promise<readonly RegistryPair[]> {
    const key = keyOf(prefix);
    const { kvs } = await this.#call(rpcs.KVRange, { key, rangeEnd: endOf(key) });
    return kvs
      .map((bytes) => decode(KeyValue, bytes))
      .map(({ key, value, createRevision }) => ({
        key: Buffer.from(key, "latin1").toString(),
        value: Buffer.from(value).toString(),
        createRevision,
      }));
  }

  async put(key: string, value: string): Promise<void> {
    await this.#call(rpcs.KVPut, { key: keyOf(key), value: Buffer.from(value) });
  }

  close(): void {
    for (const { client } of this.#endpoints) client.close();
  }

  async #call<Request, Response>(rpc: UnaryRpc<Request, Response>, message: Partial<Request>): Promise<Response> {
    const failures: string[] = [];
    for (let tries = 0; tries < this.#endpoints.length; tries++) {
      const { url, client } = this.#endpoints[this.#current] as Endpoint;
      const { timeoutMs } = this.#config;
      try {
        this.#token ??= await this.#login(client);
        return await callUnary(client, rpc, message, { timeoutMs, token: this.#token || undefined });
      } catch (error) {
        const text = grpcErrorText(error);
        const isFinal = FINAL.has((error as { readonly code?: number }).code) && text !== OLD_LOGIN;
        if (isFinal) throw new RegistryRefusal(`${url}: ${text}`);
        failures.push(`${url}: ${text}`);
        this.#token = undefined;
        this.#current = (this.#current + 1) % this.#endpoints.length;
      }
    }
    throw new Error(failures.join("; "));
  }

  /** Returns an empty token if there is no user, or if the registry has no users. */
  async #login(client: Client): Promise<string> {
    const { user, timeoutMs } = this.#config;
    if (user === undefined) return "";
    try {
      return (await callUnary(client, rpcs.AuthAuthenticate, user, { timeoutMs })).token;
    } catch (error) {
      if (grpcErrorText(error) === NO_USERS) return "";
      throw error;
    }
  }
}

/** Rejects with the ServiceError of the call. `token` is that of a login. */
function callUnary<Request, Response>(
  client: Client,
  { path, request, response }: UnaryRpc<Request, Response>,
  message: Partial<Request>,
  { timeoutMs, token }: { readonly timeoutMs: number; readonly token?: string | undefined },
): Promise<Response> {
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest(
      path,
      (given: Request) => encode(request, given),
      (bytes: Buffer) => decode(response, bytes),
      request.create(message),
      metadataOf(token),
      { deadline: Date.now() + timeoutMs },
      (error, answer) => {
        if (error !== null) reject(error);
        else resolve(answer as Response);
      },
    );
  });
}

function metadataOf(token: string | undefined): Metadata {
  const metadata = new Metadata();
  metadata.set(READS_REFUSALS, "true");
  if (token !== undefined) metadata.set("token", token);
  return metadata;
}

/** Keys have one character per byte. */
function keyOf(text: string): string {
  return Buffer.from(text).toString("latin1");
}

/** The first key after all those with the prefix, which must not end with the highest byte. */
function endOf(prefix: string): string {
  return prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
}
