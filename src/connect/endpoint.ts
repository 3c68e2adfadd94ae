import { promises as dns } from "node:dns";
import {
  type CallOptions,
  type Client,
  type ClientDuplexStream,
  type ClientReadableStream,
  connectivityState,
  Metadata,
} from "@grpc/grpc-js";
import { decode, encode, Slabs } from "../../proto/codec.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { onAbort } from "./abortable.ts";
import { type GrpcClientOptions, grpcErrorText, hostNameOf, openGrpcClient, type UnaryRpc } from "./grpc-client.ts";
import { RequestError } from "./request-error.ts";
import { wallNow } from "./timers.ts";

export interface CallPlan {
  readonly metadata: Metadata;
  readonly deadline?: number;
  readonly signal?: AbortSignal | undefined;
}

/** The connection to one member. */
export class Endpoint {
  readonly address: string;
  readonly #client: Client;
  /** grpc-js does not end them when a client is closed. */
  readonly #open = new Set<{ cancel(): void }>();
  readonly #hostName: string | undefined;
  readonly #listeners = new Set<() => void>();
  #isWatching = false;
  #lookup: Promise<boolean> | undefined;
  #isClosed = false;

  constructor(address: string, options: GrpcClientOptions) {
    this.address = address;
    this.#hostName = hostNameOf(address);
    this.#client = openGrpcClient(address, options);
  }

  /** Connects in the background if there is no connection. */
  isConnected(): boolean {
    return !this.#isClosed && this.#client.getChannel().getConnectivityState(true) === connectivityState.READY;
  }

  /** Whether the last attempt to connect has failed. */
  hasFailed(): boolean {
    return this.#client.getChannel().getConnectivityState(false) === connectivityState.TRANSIENT_FAILURE;
  }

  /** Calls the listener whenever the state of the connection changes. Returns a function that ends this. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    this.#watch();
    return () => this.#listeners.delete(listener);
  }

  /** Whether the resolver says that the name does not exist. grpc-js does not tell that from a resolver that is down. */
  async isHostUnknown(): Promise<boolean> {
    if (this.#hostName === undefined) return false;
    this.#lookup ??= dns
      .lookup(this.#hostName, { all: true })
      .then(
        () => false,
        (error: NodeJS.ErrnoException) => error.code === "ENOTFOUND",
      )
      .finally(() => {
        this.#lookup = undefined;
      });
    return await this.#lookup;
  }

  get unknownHostText(): string {
    return `the host ${this.#hostName} is unknown`;
  }

  async whyDisconnected(): Promise<string> {
    const deadline = wallNow() + 250;
    try {
      await this.call(rpcs.MaintenanceStatus, Buffer.alloc(0), { metadata: new Metadata(), deadline });
      return "connected just now";
    } catch (error) {
      const text = grpcErrorText(error);
      if (text.startsWith("Name resolution failed")) return `the lookup of ${this.#hostName ?? "its name"} failed`;
      return /Last error: (?:Error: )?(.+?)\.?(?: Resolution note.*)?$/.exec(text)?.[1] ?? "no answer";
    }
  }

  /** `request` is the result of `encodeRequest`. Rejects with the ServiceError of the call, or with the reason of the signal. */
  call<Response>(
    { path, response }: Omit<UnaryRpc<unknown, Response>, "request">,
    request: Buffer,
    { metadata, deadline, signal }: CallPlan,
  ): Promise<Response> {
    return new Promise((resolve, reject) => {
      const call = withoutStack(() =>
        this.#client.makeUnaryRequest(
          path,
          (bytes: Buffer) => bytes,
          (bytes: Buffer) => decode(response, bytes),
          request,
          metadata,
          optionsOf(deadline),
          (error, answer) => {
            end();
            this.#open.delete(call);
            if (error === null) resolve(answer as Response);
            else reject(signal?.aborted ? signal.reason : error);
          },
        ),
      );
      this.#open.add(call);
      const end = onAbort(signal, () => call.cancel());
    });
  }

  /** Calls a method that answers with a stream. */
  read<Request, Response>(
    { path, request, response }: UnaryRpc<Request, Response>,
    message: Partial<Request>,
    { metadata, deadline }: CallPlan,
  ): ClientReadableStream<Response> {
    return this.#opened(
      this.#client.makeServerStreamRequest(
        path,
        (given: Request) => encode(request, given),
        (bytes: Buffer) => decode(response, bytes),
        request.create(message),
        metadata,
        optionsOf(deadline),
      ),
    );
  }

  /** Opens a stream in both directions. */
  open<Request, Response>(
    { path, request, response }: UnaryRpc<Request, Response>,
    { metadata, deadline }: CallPlan,
  ): ClientDuplexStream<Request, Response> {
    return this.#opened(
      this.#client.makeBidiStreamRequest(
        path,
        (given: Request) => encode(request, given),
        (bytes: Buffer) => decode(response, bytes),
        metadata,
        optionsOf(deadline),
      ),
    );
  }

  close(): void {
    this.#isClosed = true;
    for (const call of this.#open) call.cancel();
    this.#client.close();
  }

  /** One watcher serves all listeners, because grpc-js cannot remove a watcher. */
  #watch(): void {
    if (this.#isWatching || this.#isClosed || this.#listeners.size === 0) return;
    this.#isWatching = true;
    const channel = this.#client.getChannel();
    channel.watchConnectivityState(channel.getConnectivityState(false), Number.POSITIVE_INFINITY, () => {
      this.#isWatching = false;
      for (const listener of [...this.#listeners]) listener();
      this.#watch();
    });
  }

  #opened<Stream extends ClientReadableStream<unknown> | ClientDuplexStream<never, unknown>>(stream: Stream): Stream {
    this.#open.add(stream);
    stream.on("status", () => this.#open.delete(stream));
    // Errors also reject the reads. Without a listener they would end the process if nothing reads at that moment.
    stream.on("error", () => undefined);
    return stream;
  }
}

const slabs = new Slabs();

/** Copies the request, so the caller may change its buffers while the request waits or is repeated. */
export function encodeRequest<Request>({ request }: UnaryRpc<Request, unknown>, given: Partial<Request>): Buffer {
  try {
    return encode(request, request.create(given), slabs);
  } catch (error) {
    throw new RequestError("InvalidArgument", `the request has a wrong value: ${grpcErrorText(error)}`);
  }
}

function optionsOf(deadline: number | undefined): CallOptions {
  return deadline === undefined ? {} : { deadline };
}

/** grpc-js creates an error for each request, only for the stack of one that may fail. The connection's errors have one. */
function withoutStack<Result>(run: () => Result): Result {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    return run();
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}
