import { type CallOptions, type Client, connectivityState, Metadata as GrpcMetadata } from "@grpc/grpc-js";
import { decode, encode } from "../../proto/codec.ts";
import { inBackground } from "./background.ts";
import type {
  CallError,
  CallHead,
  Cancelable,
  Channel,
  ChannelSettings,
  ChannelState,
  Metadata,
  StreamCall,
  UnaryRpc,
} from "./channel.ts";
import { hostNameOf, openGrpcClient } from "./grpc-client.ts";

const STATES: Readonly<Record<connectivityState, ChannelState>> = {
  [connectivityState.IDLE]: "idle",
  [connectivityState.CONNECTING]: "connecting",
  [connectivityState.READY]: "ready",
  [connectivityState.TRANSIENT_FAILURE]: "failed",
  [connectivityState.SHUTDOWN]: "closed",
};

/** The channel of the client library. */
export class GrpcJsChannel implements Channel {
  readonly hostName: string | undefined;
  readonly #address: string;
  readonly #settings: ChannelSettings;
  readonly #client: Client;

  constructor(address: string, settings: ChannelSettings) {
    this.hostName = hostNameOf(address);
    this.#address = address;
    this.#settings = settings;
    this.#client = openGrpcClient(address, settings);
  }

  state(connects: boolean): ChannelState {
    const channel = this.#client.getChannel();
    const state = channel.getConnectivityState(false);
    if (!connects || state === connectivityState.READY) return STATES[state];
    return STATES[inBackground(() => channel.getConnectivityState(true))];
  }

  onNextState(listener: () => void): void {
    const channel = this.#client.getChannel();
    channel.watchConnectivityState(channel.getConnectivityState(false), Number.POSITIVE_INFINITY, listener);
  }

  call<Response>(
    { path, response }: Omit<UnaryRpc<unknown, Response>, "request">,
    request: Buffer,
    { metadata, deadline }: CallHead,
    done: (error: CallError | null, response?: Response) => void,
  ): Cancelable {
    return withoutStack(() =>
      this.#client.makeUnaryRequest(
        path,
        (bytes: Buffer) => bytes,
        (bytes: Buffer) => decode(response, bytes),
        request,
        converted(metadata),
        optionsOf(deadline),
        done,
      ),
    );
  }

  open<Request, Response>(
    { path, request, response }: UnaryRpc<Request, Response>,
    { metadata, deadline }: CallHead,
    onEnd: (error: CallError | null) => void,
  ): StreamCall<Request, Response> {
    const stream = this.#client.makeBidiStreamRequest(
      path,
      (given: Request) => encode(request, given),
      (bytes: Buffer) => decode(response, bytes),
      converted(metadata),
      optionsOf(deadline),
    );
    let failure: CallError | null = null;
    stream.on("status", () => onEnd(failure));
    // Errors also reject the reads. Without a listener they would end the process if nothing reads at that moment.
    stream.on("error", (error: CallError) => {
      failure = error;
    });
    return stream;
  }

  another(): Channel {
    return new GrpcJsChannel(this.#address, { ...this.#settings, shufflesAddresses: true });
  }

  close(): void {
    this.#client.close();
  }
}

/** All requests of a login have the same metadata. */
const conversions = new WeakMap<Metadata, GrpcMetadata>();

function converted(metadata: Metadata): GrpcMetadata {
  let result = conversions.get(metadata);
  if (result === undefined) {
    result = new GrpcMetadata();
    for (const [name, value] of Object.entries(metadata)) result.set(name, value);
    conversions.set(metadata, result);
  }
  // A tracer adds the headers of the caller's trace, which must not reach the next request.
  return result.clone();
}

/** grpc-js checks the options with `instanceof Object`, and a test runner may have loaded it in another context than this file. */
function optionsOf(deadline: number | undefined): CallOptions {
  const options: CallOptions = Object.create(Object.getPrototypeOf(GrpcMetadata.prototype));
  if (deadline !== undefined) options.deadline = deadline;
  return options;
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
