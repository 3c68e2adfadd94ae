import { EventEmitter } from "node:events";
import type { ClientDuplexStream, ClientReadableStream } from "@grpc/grpc-js";
import { WebSocket } from "ws";
import { jsonMethods } from "../../proto/generated/json-fields.ts";
import { must } from "../../raft/assert.ts";
import type { Rpc } from "../../src/api/rpc.ts";
import { gatewayRoutes } from "../../src/server/client-port/json/gateway-routes.ts";
import { messageOf } from "../../src/server/client-port/json/json-to-message.ts";
import { jsonOf } from "../../src/server/client-port/json/message-to-json.ts";
import { ApiClient } from "../support/client.ts";

type Method = Pick<Rpc<object, object>, "path" | "request">;
type Metadata = Readonly<Record<string, string>>;

const routes = new Map([...gatewayRoutes].map(([route, path]) => [path, route]));

/** Sends the same requests as `ApiClient` to the JSON gateway: streams as WebSockets, and the others with POST. */
export class JsonClient extends ApiClient {
  readonly #endpoint: string;

  constructor(endpoint: string) {
    super(endpoint);
    this.#endpoint = endpoint;
  }

  override async unary<Request, Response>(
    rpc: Parameters<ApiClient["unary"]>[0],
    request: Partial<Request>,
    { timeoutMs = 10_000, metadata = {} }: { timeoutMs?: number; metadata?: Record<string, string> } = {},
  ): Promise<Response> {
    const response = await fetch(`http://${this.#endpoint}${routeOf(rpc)}`, {
      method: "POST",
      headers: headersOf(metadata),
      body: requestText(rpc as Method, request),
      signal: AbortSignal.timeout(timeoutMs),
    }).catch(noAnswer);
    const text = latin1(Buffer.from(await response.arrayBuffer().catch(noAnswer)));
    if (!response.ok) throw errorOf(text);
    return messageOf(namesOf(rpc)[1], text) as Response;
  }

  override stream<Request, Response>(
    rpc: Parameters<ApiClient["stream"]>[0],
    request: Partial<Request>,
    metadata: Metadata = {},
  ): ClientReadableStream<Response> {
    const stream = new JsonStream(this.#endpoint, rpc as Method, metadata);
    stream.write(request);
    return stream as unknown as ClientReadableStream<Response>;
  }

  override bidi<Request, Response>(
    rpc: Parameters<ApiClient["bidi"]>[0],
    metadata: Metadata = {},
  ): ClientDuplexStream<Request, Response> {
    return new JsonStream(this.#endpoint, rpc as Method, metadata) as unknown as ClientDuplexStream<Request, Response>;
  }
}

/** The part of a gRPC stream that the tests use. */
class JsonStream extends EventEmitter {
  readonly #socket: WebSocket;
  readonly #method: Method;
  readonly #unsent: string[] = [];
  #isOver = false;

  constructor(endpoint: string, method: Method, metadata: Metadata) {
    super();
    this.#method = method;
    this.#socket = new WebSocket(`ws://${endpoint}${routeOf(method)}`, { headers: headersOf(metadata) });
    this.#socket.on("open", () => {
      for (const text of this.#unsent.splice(0)) this.#socket.send(text);
    });
    this.#socket.on("message", (data) => this.#received(latin1(data as Buffer)));
    this.#socket.on("error", (error) => this.#end("error", error));
    this.#socket.on("close", () => this.#end("end"));
  }

  write(request: object): void {
    const text = requestText(this.#method, request);
    if (this.#socket.readyState === WebSocket.CONNECTING) this.#unsent.push(text);
    else this.#socket.send(text);
  }

  end(): void {
    this.cancel();
  }

  cancel(): void {
    this.#isOver = true;
    this.#socket.terminate();
  }

  #received(text: string): void {
    const result = /^\{"result":(.*)\}$/s.exec(text)?.[1];
    if (result === undefined) this.#end("error", errorOf(text));
    else if (!this.#isOver) this.emit("data", messageOf(namesOf(this.#method)[1], result));
  }

  #end(event: "end" | "error", error?: Error): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.emit(event, error);
  }
}

/** `fetch` tells only with `cause` what has failed. Its own errors have codes, which are not those of gRPC. */
function noAnswer(error: Error): never {
  throw new Error(`no answer to a JSON request: ${error}, ${error.cause}`, { cause: error });
}

/** A gRPC error, as `ApiClient` reports it. */
function errorOf(text: string): Error {
  const parsed = JSON.parse(Buffer.from(text, "latin1").toString()) as { error?: object };
  const { code, message } = (parsed.error ?? parsed) as { readonly code: number; readonly message: string };
  return Object.assign(new Error(`${code} ${message}`), { code, details: message });
}

function requestText(method: Method, request: object): string {
  const message = method.request.create(request) as Readonly<Record<string, unknown>>;
  return [...jsonOf(namesOf(method)[0], message)].join("");
}

function namesOf({ path }: { readonly path: string }): readonly [request: string, response: string] {
  return must(jsonMethods[path], path);
}

function routeOf({ path }: { readonly path: string }): string {
  return must(routes.get(path), `no route for ${path}`);
}

function headersOf({ token }: Metadata): Record<string, string> {
  return token === undefined ? {} : { authorization: token };
}

function latin1(bytes: Buffer): string {
  return bytes.toString("latin1");
}
