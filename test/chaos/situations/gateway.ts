/** Requests to the JSON gateway of one address, with TLS. None is repeated. */
import type { IncomingMessage } from "node:http";
import { Agent, type RequestOptions, request } from "node:https";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import type { SecureContext } from "node:tls";
import { type Pair, TIMEOUT_MS } from "./clients/client.ts";

export type JsonPair = Readonly<Record<"key" | "value" | "create_revision" | "mod_revision" | "version", string>>;

/** The fields that the table reads, of all responses. */
export interface JsonResponse {
  readonly header: Readonly<Record<"revision" | "member_id" | "raft_term", string>>;
  readonly kvs?: readonly JsonPair[];
  readonly events?: readonly { readonly kv: JsonPair }[];
  readonly canceled?: boolean;
  readonly leader?: string;
  readonly ID?: string;
  readonly TTL?: string;
}

export function pairOf({ value, create_revision, mod_revision, version }: JsonPair): Pair {
  return {
    value: atob(value),
    createRevision: Number(create_revision),
    modRevision: Number(mod_revision),
    version: Number(version),
  };
}

/** The gateway wraps the messages of a stream. */
function responseOf(line: string): JsonResponse {
  const message = JSON.parse(line);
  const response = message.result ?? message;
  if (response.header === undefined || response.canceled) throw new Error(line.trim());
  return response;
}

export class Gateway {
  readonly #url: string;
  readonly #agent: Agent;
  readonly #silenceMs: number;

  /** A call or a watch fails if no byte arrives for `silenceMs`. 0 is no limit. */
  constructor(url: string, secureContext: SecureContext, silenceMs = 0) {
    this.#url = url;
    this.#agent = new Agent({ keepAlive: true, secureContext });
    this.#silenceMs = silenceMs;
  }

  /** Reads a page such as /metrics, and closes the connection. */
  async page(path: string, timeoutMs = TIMEOUT_MS): Promise<string> {
    const options = { headers: { connection: "close" }, signal: AbortSignal.timeout(timeoutMs) };
    return await text(await this.#send(path, options));
  }

  async call(path: string, body: object = {}): Promise<JsonResponse> {
    const options = { method: "POST", signal: AbortSignal.timeout(TIMEOUT_MS) };
    return responseOf(await text(await this.#send(`/v3/${path}`, options, body)));
  }

  /** Throws when the stream ends. */
  async *watch(create_request: object): AsyncGenerator<JsonResponse> {
    const response = await this.#send("/v3/watch", { method: "POST" }, { create_request });
    try {
      for await (const line of createInterface(response)) yield responseOf(line);
      throw new Error("the member has ended the watch");
    } finally {
      response.destroy();
    }
  }

  async #send(path: string, options: RequestOptions, body?: object): Promise<IncomingMessage> {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const sent = request(this.#url + path, { ...options, agent: this.#agent, timeout: this.#silenceMs }, resolve);
      sent.on("timeout", () => sent.destroy(new Error(`no byte for ${this.#silenceMs} ms`)));
      sent.on("error", reject).end(JSON.stringify(body));
    });
    if (response.statusCode !== 200) throw new Error(`${response.statusCode} ${(await text(response)).trim()}`);
    return response;
  }
}
