import { encode, Slabs } from "../../proto/codec.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { ONLY_ENDPOINT, READS_REFUSALS } from "../api/errors.ts";
import { onAbort } from "../platform/abortable.ts";
import { steadyNow, wallNow } from "../platform/timers.ts";
import {
  type CallError,
  type CallHead,
  type Cancelable,
  type Channel,
  grpcErrorText,
  type Metadata,
  type StreamCall,
  type UnaryRpc,
} from "./channel.ts";
import { Refusals } from "./refusals.ts";
import { RequestError } from "./request-error.ts";

export interface CallPlan extends CallHead {
  readonly signal?: AbortSignal | undefined;
}

/** The connection to one address. It is replaced if its member keeps refusing calls. Running calls end on their own connection. */
export class Endpoint {
  readonly address: string;
  /** Set if the client has no other endpoint. A stuck member then leaves its watches alone. */
  isOnly = false;
  /** New calls use this channel. */
  #channel: Channel;
  /** Takes over when it is connected. Until then, the old member answers what needs no leader, and gives its errors. */
  #successor: Channel | undefined;
  /** The running calls of the present channel and of former ones. */
  readonly #open = new Map<Channel, Set<Cancelable>>();
  /** A channel converts each object only once, so equal metadata must stay the same object. */
  readonly #declarations = new WeakMap<Metadata, Metadata>();
  readonly #refusals = new Refusals();
  readonly #listeners = new Set<() => void>();
  #watched: Channel | undefined;
  #lookup: Promise<boolean> | undefined;
  #isClosed = false;

  constructor(address: string, channel: Channel) {
    this.address = address;
    this.#channel = channel;
    this.#open.set(channel, new Set());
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
      const channel = this.#channel;
      const call = channel.call(rpc, request, this.#declared(plan), (error, answer) => {
        removeListener();
        this.#ended(channel, call, error);
        if (error === null) resolve(answer as Response);
        else reject(signal?.aborted ? signal.reason : error);
      });
      this.#open.get(channel)?.add(call);
      const removeListener = onAbort(signal, () => call.cancel());
    });
  }

  /** Opens a stream in both directions. */
  open<Request, Response>(rpc: UnaryRpc<Request, Response>, head: CallHead): StreamCall<Request, Response> {
    const channel = this.#channel;
    const call = channel.open(rpc, this.#declared(head), (error) => this.#ended(channel, call, error));
    this.#open.get(channel)?.add(call);
    return call;
  }

  close(): void {
    this.#isClosed = true;
    this.#dropSuccessor();
    for (const [channel, calls] of this.#open) {
      for (const call of calls) call.cancel();
      channel.close();
    }
  }

  #declared(head: CallHead): CallHead {
    let metadata = this.#declarations.get(head.metadata);
    if (metadata === undefined) {
      metadata = { ...head.metadata, [READS_REFUSALS]: this.isOnly ? ONLY_ENDPOINT : "true" };
      this.#declarations.set(head.metadata, metadata);
    }
    return { ...head, metadata };
  }

  #ended(channel: Channel, call: Cancelable, error: CallError | null): void {
    this.#open.get(channel)?.delete(call);
    if (this.#isClosed) return;
    if (channel !== this.#channel) this.#closeIfUnused(channel);
    else if (error !== null && this.#successor === undefined && this.#refusals.record(error, steadyNow())) {
      this.#successor = channel.another();
      this.#awaitSuccessor();
    }
  }

  #awaitSuccessor(): void {
    const successor = this.#successor;
    if (successor === undefined) return;
    const state = successor.state(true);
    if (state === "ready") this.#switchTo(successor);
    else if (state === "failed") this.#dropSuccessor();
    else successor.onNextState(() => this.#awaitSuccessor());
  }

  #dropSuccessor(): void {
    const successor = this.#successor;
    this.#successor = undefined;
    successor?.close();
  }

  #switchTo(successor: Channel): void {
    const former = this.#channel;
    this.#channel = successor;
    this.#successor = undefined;
    this.#open.set(successor, new Set());
    this.#closeIfUnused(former);
    this.#notify();
  }

  #closeIfUnused(former: Channel): void {
    if (this.#open.get(former)?.size !== 0) return;
    this.#open.delete(former);
    former.close();
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener();
    this.#watch();
  }

  /** One watcher serves all listeners, because a channel cannot remove a watcher. */
  #watch(): void {
    const channel = this.#channel;
    if (this.#watched === channel || this.#isClosed || this.#listeners.size === 0) return;
    this.#watched = channel;
    channel.onNextState(() => {
      if (channel !== this.#channel) return;
      this.#watched = undefined;
      this.#notify();
    });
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
