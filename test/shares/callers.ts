import { type ClientRequest, request } from "node:http";
import { type ClientHttp2Session, type ClientHttp2Stream, connect, type IncomingHttpHeaders } from "node:http2";
import { request as secureRequest } from "node:https";
import { createSecureContext } from "node:tls";
import { expect } from "vitest";
import { encode } from "../../proto/codec.ts";
import { WatchCreateRequest } from "../../proto/generated/etcdserverpb.ts";
import { rpcs } from "../../proto/generated/services.ts";
import type { Rpc } from "../support/client.ts";

/** Without a shared context, Node builds one for each connection. */
const TLS = { rejectUnauthorized: false, secureContext: createSecureContext() };

export function frameOf<Request>(rpc: Pick<Rpc<Request, unknown>, "request">, init: Partial<Request>): Buffer {
  const frame = Buffer.concat([Buffer.alloc(5), encode(rpc.request, rpc.request.create(init))]);
  frame.writeUInt32BE(frame.length - 5, 1);
  return frame;
}

export function watchFrame(init: Partial<WatchCreateRequest>): Buffer {
  return frameOf(rpcs.WatchWatch, { requestUnion: { kind: "createRequest", value: WatchCreateRequest.create(init) } });
}

/** Resolves when the call has got the head of a response, or has failed. */
export function answered(call: ClientHttp2Stream | ClientRequest): Promise<unknown> {
  return new Promise((resolve) => call.once("response", resolve).once("close", resolve));
}

/** Clients that leave their requests open and their responses unread. grpc-js cannot do that, and is too slow for so many. */
export class Callers {
  /** The texts of all errors so far. */
  readonly errors = new Set<string>();
  readonly url: string;
  readonly tlsUrl: string;
  readonly #open: { destroy(): void }[] = [];
  readonly #onError = ({ message }: Error): void => void this.errors.add(message);
  readonly #onHeaders = ({ "grpc-message": message, ":status": status = "200" }: IncomingHttpHeaders): void => {
    if (message) this.errors.add(decodeURIComponent(String(message)));
    if (Number(status) !== 200) this.errors.add(`status ${status}`);
  };

  constructor(endpoint: string, tlsPort: number) {
    this.url = `http://${endpoint}`;
    this.tlsUrl = `https://127.0.0.1:${tlsPort}`;
  }

  /** With a window of 0, the member can send only headers. */
  connect(url = this.url, initialWindowSize = 65_535): ClientHttp2Session {
    const options = { maxSessionMemory: 2_000, ...TLS, settings: { initialWindowSize } };
    const session = connect(url, options).on("error", this.#onError).setMaxListeners(0);
    this.#open.push(session);
    return session;
  }

  /** Each connection makes a call, because a member accepts only a few unused ones. */
  async connectMany(count: number, url = this.url): Promise<ClientHttp2Session[]> {
    const sessions: ClientHttp2Session[] = [];
    while (sessions.length < count) {
      const next = Array.from({ length: Math.min(50, count - sessions.length) }, () => this.connect(url));
      await Promise.all(
        next.map((session) => answered(this.call(session, rpcs.WatchWatch, watchFrame({ key: "idle" })))),
      );
      sessions.push(...next);
    }
    return sessions;
  }

  call(
    session: ClientHttp2Session,
    { path }: { path: string },
    body: Buffer | string,
    headers = {},
  ): ClientHttp2Stream {
    const stream = session.request({
      ":method": "POST",
      ":path": path,
      "content-type": "application/grpc",
      ...headers,
    });
    stream.on("error", this.#onError).on("response", this.#onHeaders).on("trailers", this.#onHeaders).write(body);
    return stream;
  }

  /** Over HTTP/1, on a connection of its own. */
  post(url: string, body: Buffer | string, headers = {}): ClientRequest {
    const call = this.#request("POST", url, headers);
    call.write(body);
    return call;
  }

  /** Reads the response and drops it. */
  read(url: string, headers = {}): ClientRequest {
    return this.#request("GET", url, headers)
      .on("response", (response) => response.resume())
      .end();
  }

  #request(method: string, url: string, headers: Record<string, string>): ClientRequest {
    const options = { method, agent: false, ...TLS, headers };
    const call = (url.startsWith("https:") ? secureRequest : request)(url, options).on("error", this.#onError);
    call.on("response", (response) => {
      if (response.statusCode === 200) return;
      this.errors.add(`status ${response.statusCode}`);
      response.on("data", (text) => this.errors.add(String(text)));
    });
    this.#open.push(call);
    return call;
  }

  async refused(text: string | RegExp): Promise<void> {
    await expect.poll(() => [...this.errors].join("\n")).toMatch(text);
  }

  close(): void {
    for (const open of this.#open) open.destroy();
  }
}
