import type { IncomingMessage, ServerResponse } from "node:http";
import { errors } from "../../../api/errors.ts";
import { remoteOf } from "../../../platform/network/address.ts";
import { commonNameOf } from "../../../platform/tls/tls-gate.ts";
import type { Exchange } from "./exchange.ts";

export class Http1Head {
  readonly #request: IncomingMessage;
  // The socket is detached from the request as soon as the client has gone.
  readonly peer: string;
  readonly certificateName: string | undefined;

  constructor(request: IncomingMessage) {
    this.#request = request;
    const { socket } = request;
    this.peer = remoteOf(socket);
    this.certificateName = commonNameOf(socket);
  }

  get method(): string {
    return this.#request.method ?? "GET";
  }

  get path(): string {
    return (this.#request.url ?? "/").split("?", 1)[0] as string;
  }

  header(name: string): string | undefined {
    const value = this.#request.headers[name];
    return Array.isArray(value) ? value[0] : value;
  }
}

export class Http1Exchange extends Http1Head implements Exchange {
  readonly isEndless = false;
  isGone = false;
  onGone: (() => void) | undefined;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  #wakeWriter: (() => void) | undefined;

  constructor(request: IncomingMessage, response: ServerResponse) {
    super(request);
    this.#request = request;
    this.#response = response;
    response.on("drain", () => this.#wakeWriter?.());
    response.on("close", () => {
      this.isGone = true;
      this.onGone?.();
      this.#wakeWriter?.();
    });
    // The promise of a write rejects then. Without a listener, the event would end the process.
    response.on("error", () => undefined);
  }

  begin(status: number, headers: Readonly<Record<string, string>>): void {
    if (!this.#response.headersSent) this.#response.writeHead(status, headers);
  }

  async write(text: string): Promise<void> {
    // Node 24 joins the writes of one tick into one chunk, unless the socket is corked already. Clients expect one response in a chunk.
    const { socket } = this.#response;
    if (socket?.writableCorked === 0) {
      socket.cork();
      process.nextTick(() => socket.uncork());
    }
    if (this.#response.write(text) || this.isGone) return;
    await new Promise<void>((resolve) => (this.#wakeWriter = resolve));
    if (this.isGone) throw errors.canceled;
  }

  disconnect(): void {
    this.#response.destroy();
  }

  end(): void {
    this.#response.end();
    // The rest of the body has to be read before the next request of the connection.
    this.#request.resume();
  }

  async *body(): AsyncGenerator<Buffer> {
    try {
      // The connection survives if the gateway stops reading: the response follows.
      yield* this.#request.iterator({ destroyOnReturn: false });
    } catch {
      // Only a connection that breaks off makes reading fail.
      throw errors.canceled;
    }
  }
}
