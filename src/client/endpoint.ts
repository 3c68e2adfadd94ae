import { encode, Slabs } from "../../proto/codec.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { READS_REFUSALS } from "../api/errors.ts";
import { onAbort } from "./abortable.ts";
import {
  type CallHead,
  type Cancelable,
  type Channel,
  grpcErrorText,
  type Metadata,
  type StreamCall,
  type UnaryRpc,
} from "./channel.ts";
import { RequestError } from "./request-error.ts";
import { wallNow } from "./timers.ts";

export interface CallPlan extends CallHead {
  readonly signal?: AbortSignal | undefined;
}

/** The connection to one member. */
export class Endpoint {
  readonly address: string;
  readonly #channel: Channel;
  /** The running calls. Closing a channel does not cancel them. */
  readonly #open = new Set<Cancelable>();
  readonly #listeners = new Set<() => void>();
  #isWatching = false;
  #lookup: Promise<boolean> | undefined;
  #isClosed = false;

  constructor(address: string, channel: Channel) {
    this.address = address;
    this.#channel = channel;
  }

  /** Connects in the background if there is no connection. */
  isConnected(): boolean {
    return !this.#isClosed && this.#channel.state(true) === "ready";
  }

  /** Whether the last attempt to connect has failed. */
  hasFailed(): boolean {
    return this.#channel.state(false) === "failed";
  }

  /** Calls the listener whenever the state of the connection changes. Returns a function that removes the listener. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    this.#watch();
    return () => this.#listeners.delete(listener);
  }

  /** Whether the resolver says that the name does not exist. A channel reports a resolver that is down in the same way. */
  async isHostUnknown(): Promise<boolean> {
    if (this.#channel.hostName === undefined) return false;
    const { promises: dns } = await import("node:dns");
    this.#lookup ??= dns
      .lookup(this.#channel.hostName, { all: true })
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
    return `the host ${this.#channel.hostName} is unknown`;
  }

  async whyDisconnected(): Promise<string> {
    const deadline = wallNow() + 250;
    try {
      await this.call(rpcs.MaintenanceStatus, Buffer.alloc(0), { metadata: {}, deadline });
      return "connected just now";
    } catch (error) {
      const text = grpcErrorText(error);
      if (text.startsWith("Name resolution failed"))
        return `the lookup of ${this.#channel.hostName ?? "its name"} failed`;
      return /Last error: (?:Error: )?(.+?)\.?(?: Resolution note.*)?$/.exec(text)?.[1] ?? "no answer";
    }
  }

  /** `request` is the result of `encodeRequest`. Rejects with the CallError of the call, or with the reason of the signal. */
  call<Response>(
    rpc: Omit<UnaryRpc<unknown, Response>, "request">,
    request: Buffer,
    plan: CallPlan,
  ): Promise<Response> {
    const { signal } = plan;
    return new Promise((resolve, reject) => {
      const call = this.#channel.call(rpc, request, declared(plan), (error, answer) => {
        removeListener();
        this.#open.delete(call);
        if (error === null) resolve(answer as Response);
        else reject(signal?.aborted ? signal.reason : error);
      });
      this.#open.add(call);
      const removeListener = onAbort(signal, () => call.cancel());
    });
  }

  /** Opens a stream in both directions. */
  open<Request, Response>(rpc: UnaryRpc<Request, Response>, head: CallHead): StreamCall<Request, Response> {
    const call = this.#channel.open(rpc, declared(head), () => this.#open.delete(call));
    this.#open.add(call);
    return call;
  }

  close(): void {
    this.#isClosed = true;
    for (const call of this.#open) call.cancel();
    this.#channel.close();
  }

  /** One watcher serves all listeners, because a channel cannot remove a watcher. */
  #watch(): void {
    if (this.#isWatching || this.#isClosed || this.#listeners.size === 0) return;
    this.#isWatching = true;
    this.#channel.onNextState(() => {
      this.#isWatching = false;
      for (const listener of [...this.#listeners]) listener();
      this.#watch();
    });
  }
}

/** A channel converts each object only once, so equal metadata must stay the same object. */
const declarations = new WeakMap<Metadata, Metadata>();

function declared(head: CallHead): CallHead {
  let metadata = declarations.get(head.metadata);
  if (metadata === undefined) {
    metadata = { ...head.metadata, [READS_REFUSALS]: "true" };
    declarations.set(head.metadata, metadata);
  }
  return { ...head, metadata };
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
