import { Client, connectivityState, credentials, Metadata, type ServiceError, status } from "@grpc/grpc-js";
import { decode, encode } from "../../../proto/codec.ts";
import type { UnaryRpc } from "../../../src/client/channel.ts";
import { now } from "../events.ts";

export interface Failure {
  readonly code: number;
  readonly message: string;
}

export type Result<Response> = { readonly response: Response } | Failure;

export interface Stream<Request> {
  send(request: Request): void;
  /** No callback is called after this. */
  close(): void;
}

/** The failure of a request that was never sent. */
export const NOT_SENT: Failure = { code: status.UNAVAILABLE, message: "connection refused" };

const CONNECT_MS = 200;
/** After a partition, TCP can wait as long again before it repeats a packet. A new connection is quicker. */
const SILENT_MS = 8_000;
const UNCONNECTED_MS = 2_000;

/** The connection of one process to one member. It never repeats a request. */
export class Link {
  readonly member: string;
  readonly url: URL;
  #client: Client;
  #heardAt = now();

  constructor(member: string, url: string) {
    this.member = member;
    this.url = new URL(url);
    this.#client = this.#open();
  }

  #open(): Client {
    return new Client(this.url.host, credentials.createInsecure(), {
      "grpc.enable_retries": 0,
      "grpc.enable_http_proxy": 0,
      "grpc.enable_channelz": 0,
      "grpc.use_local_subchannel_pool": 1,
      "grpc.initial_reconnect_backoff_ms": 100,
      "grpc.max_reconnect_backoff_ms": 200,
      "grpc.max_receive_message_length": -1,
    });
  }

  /** Calls in progress continue on the old connection. */
  reconnect(): void {
    this.#client.close();
    this.#client = this.#open();
    this.#heardAt = now();
  }

  get #isReady(): boolean {
    return this.#client.getChannel().getConnectivityState(true) === connectivityState.READY;
  }

  /** Whether a request can be sent now. Waits a moment for a connection. */
  async connected(): Promise<boolean> {
    if (now() - this.#heardAt > (this.#isReady ? SILENT_MS : UNCONNECTED_MS)) this.reconnect();
    if (!this.#isReady) await new Promise((resolve) => this.#client.waitForReady(Date.now() + CONNECT_MS, resolve));
    return this.#isReady;
  }

  call<Q, A>(rpc: UnaryRpc<Q, A>, request: Q, headers: Record<string, string>, timeoutMs: number): Promise<Result<A>> {
    return new Promise((resolve) => {
      this.#client.makeUnaryRequest(
        rpc.path,
        (given: Q) => encode(rpc.request, given),
        (bytes) => decode(rpc.response, bytes),
        request,
        metadataOf(headers),
        { deadline: Date.now() + timeoutMs },
        (error, response) => {
          if (error?.code !== status.DEADLINE_EXCEEDED) this.#heardAt = now();
          resolve(error === null ? { response: response as A } : { code: error.code, message: error.details });
        },
      );
    });
  }

  stream<Q, A>(rpc: UnaryRpc<Q, A>, headers: Record<string, string>, receive: (result: Result<A>) => void): Stream<Q> {
    const call = this.#client.makeBidiStreamRequest(
      rpc.path,
      (given: Q) => encode(rpc.request, given),
      (bytes) => decode(rpc.response, bytes),
      metadataOf(headers),
    );
    let isOpen = true;
    const end = (failure: Failure): void => {
      if (!isOpen) return;
      isOpen = false;
      receive(failure);
    };
    call.on("data", (response: A) => {
      this.#heardAt = now();
      if (isOpen) receive({ response });
    });
    call.on("error", ({ code, details }: ServiceError) => end({ code, message: details }));
    call.on("end", () => end({ code: status.UNAVAILABLE, message: "the member ended the stream" }));
    return {
      send: (request) => void call.write(request),
      close: () => {
        isOpen = false;
        call.cancel();
      },
    };
  }

  /** Sends one message on a stream of its own, and returns the first response. */
  exchange<Q, A>(rpc: UnaryRpc<Q, A>, request: Q, headers: Record<string, string>, ms: number): Promise<Result<A>> {
    return new Promise((resolve) => {
      const settle = (result: Result<A>): void => {
        clearTimeout(timer);
        stream.close();
        resolve(result);
      };
      const timer = setTimeout(settle, ms, { code: status.DEADLINE_EXCEEDED, message: "Deadline exceeded" });
      const stream = this.stream(rpc, headers, settle);
      stream.send(request);
    });
  }
}

function metadataOf(headers: Record<string, string>): Metadata {
  const metadata = new Metadata();
  for (const [name, value] of Object.entries(headers)) metadata.set(name, value);
  return metadata;
}
