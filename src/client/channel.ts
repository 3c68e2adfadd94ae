/** The client's interface to gRPC. The library implements it with grpc-js. Commands use a channel that loads faster. */
import type { Codec } from "../../proto/codec.ts";
import type { TlsContext } from "../platform/tls/tls-context.ts";

/** How errors name the user's settings. */
export interface TlsSettingNames {
  readonly ca: string;
  readonly certificate: string;
}

export interface TlsSettings {
  /** For URLs that use TLS. Default: the authorities of the operating system, and no certificate. */
  readonly secureContext?: TlsContext | undefined;
  /** False accepts any certificate of the server. */
  readonly verifiesServer?: boolean;
}

export interface ChannelSettings extends TlsSettings {
  /** Default: the flags of etcdctl. */
  readonly tlsNames?: TlsSettingNames;
  /** Called for each new connection with TLS. Its result replaces the fixed settings. */
  readonly currentTls?: () => Promise<TlsSettings>;
  /** The time between pings during a call, and the time after a ping in which any byte must arrive. */
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
  /** The time in which a member must begin to answer on a new connection. Default: 20 s. */
  readonly openingMs?: number;
  /** The longest time between two attempts to connect. Default: two minutes. */
  readonly reconnectMs?: number;
  /** Begins with a random address of a name, instead of the first. */
  readonly shufflesAddresses?: boolean;
}

export interface UnaryRpc<Request, Response> {
  readonly path: string;
  readonly request: Codec<Request>;
  readonly response: Codec<Response>;
}

/** The headers of a request, with names in lower case. */
export type Metadata = Readonly<Record<string, string>>;

export interface CallHead {
  readonly metadata: Metadata;
  /** Milliseconds since 1970. */
  readonly deadline?: number;
}

/** The error of a call. All channels use the codes and texts of grpc-js, because `request-error.ts` matches them. */
export interface CallError extends Error {
  readonly code: number;
  readonly details: string;
  /** The trailers. */
  readonly metadata: { get(name: string): readonly unknown[] | undefined };
}

export interface Cancelable {
  cancel(): void;
}

/** A call with streams in both directions. Reading it rejects with a CallError. */
export interface StreamCall<Request, Response> extends Cancelable, AsyncIterable<Response> {
  write(request: Request): void;
  /** Writes the last request. */
  end(request: Request): void;
}

/** A channel stays "failed" during further attempts. It is "idle" before the first, and after it has lost a connection. */
export type ChannelState = "idle" | "connecting" | "ready" | "failed" | "closed";

/** The connection to one address. A call waits while it connects, and fails at once while its state is "failed". */
export interface Channel {
  /** The name that is looked up to reach the address, which can be that of a proxy. Undefined if there is none. */
  readonly hostName: string | undefined;
  /** `connects`: an idle channel begins to connect. */
  state(connects: boolean): ChannelState;
  /** Calls the listener once, in a later tick than the change. */
  onNextState(listener: () => void): void;
  /** `done` is called in a later tick. */
  call<Response>(
    rpc: Omit<UnaryRpc<unknown, Response>, "request">,
    request: Buffer,
    head: CallHead,
    done: (error: CallError | null, response?: Response) => void,
  ): Cancelable;
  /** `onEnd` is called in a later tick, when the call has its status. */
  open<Request, Response>(
    rpc: UnaryRpc<Request, Response>,
    head: CallHead,
    onEnd: (error: CallError | null) => void,
  ): StreamCall<Request, Response>;
  /** Returns a new channel to the same address, with a connection of its own. It shuffles the addresses of a name. */
  another(): Channel;
  /** Calls must have been canceled. */
  close(): void;
}

/** The message of a failed call, without the name of its status, and without the time and the empty note of grpc-js. */
export function grpcErrorText(error: unknown): string {
  const { details, message } = error as Partial<CallError>;
  // grpc-js has no reason for a failure only if it comes from a proxy.
  return (details ?? message ?? String(error))
    .replace(/ Resolution note: $/, "")
    .replace(/(Last error: .*) \(\d{4}-[\d:.T-]+Z\)/, "$1")
    .replace("Last error: undefined", `Last error: ${NO_TUNNEL}`);
}

export const NO_TUNNEL = "the proxy of HTTPS_PROXY opened no tunnel";
