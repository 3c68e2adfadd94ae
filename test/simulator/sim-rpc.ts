import { decode, encode } from "../../proto/codec.ts";
import { rpcs } from "../../proto/generated/services.ts";
import { type ApiError, Code, unknownMethod } from "../../src/api/errors.ts";
import type { AnyHandler, CallContext, EncodedResponse, RequestReceiver, Rpc } from "../../src/api/rpc.ts";
import { answerOf } from "../support/answer-of.ts";
import { joiningParts } from "../support/response-parts.ts";
import type { Random } from "./random.ts";
import type { Network } from "./sim-network.ts";
import { hashBytes } from "./trace.ts";
import type { Owner, World } from "./world.ts";

/** Ends a call with an error for its client. */
type Break = (reason: string) => void;

/** The part of a member's life that clients can reach. */
export interface Endpoint {
  readonly owner: Owner;
  readonly host: number;
  readonly now: () => number;
  /** By path. Empty until the member serves clients. */
  handlers: ReadonlyMap<string, AnyHandler>;
  /** Calls that end together with the life. */
  readonly calls: Set<Break>;
}

export type CallResult<Response> =
  | { readonly kind: "ok"; readonly response: Response }
  | { readonly kind: "error"; readonly code: number; readonly message: string };

export interface ClientStream<Request> {
  send(request: Request): void;
  /** The client disconnects. */
  close(): void;
  /** If false, the client does not read. Responses wait, and the server notices that. */
  setReading(isReading: boolean): void;
}

export interface CallOptions {
  readonly timeoutMs: number;
  readonly metadata?: Readonly<Record<string, string>>;
}

/** The number of unread responses after which the server must wait. */
const UNREAD_RESPONSES = 8;
const REFUSED_MS = 1;

/**
 * The client port. It encodes and decodes messages like a connection. If the member dies or the link breaks, a call
 * ends like those of grpc-go: with Unavailable and an unknown outcome. Client machines have their own numbers, so their
 * links can be cut like others.
 */
export class ClientPort {
  readonly #world: World;
  readonly #network: Network;
  readonly #random: Random;
  readonly #endpoints = new Map<number, Endpoint>();
  /** The probability that a request or a response is lost with its connection. */
  loss = 0;
  onLoss: () => void = () => undefined;

  constructor(world: World, network: Network, random: Random) {
    this.#world = world;
    this.#network = network;
    this.#random = random;
  }

  open(endpoint: Endpoint): void {
    this.#endpoints.set(endpoint.host, endpoint);
  }

  close(endpoint: Endpoint): void {
    if (this.#endpoints.get(endpoint.host) === endpoint) this.#endpoints.delete(endpoint.host);
    for (const broken of [...endpoint.calls]) broken("connection lost");
    endpoint.calls.clear();
  }

  isServing(host: number): boolean {
    return (this.#endpoints.get(host)?.handlers.size ?? 0) > 0;
  }

  call<Request, Response>(
    client: Owner,
    host: number,
    rpc: Rpc<Request, Response>,
    request: Request,
    options: CallOptions,
  ): Promise<CallResult<Response>> {
    return new Promise((resolve) => {
      let isOver = false;
      const caller = new Caller();
      const endpoint = this.#endpoints.get(host);
      const finish = (result: CallResult<Response>): void => {
        if (isOver) return;
        isOver = true;
        timer.cancel();
        endpoint?.calls.delete(broken);
        resolve(result);
      };
      const fail = (code: number, message: string): void => finish({ kind: "error", code, message });
      const broken: Break = (reason) =>
        this.#world.schedule(client, REFUSED_MS, "call broken", () => fail(Code.Unavailable, reason));
      const timer = this.#world.schedule(client, options.timeoutMs, "client gives up", () => {
        fail(Code.DeadlineExceeded, "client: deadline exceeded");
        if (endpoint !== undefined && !endpoint.owner.dead) {
          this.#world.schedule(endpoint.owner, REFUSED_MS, "call aborted", () => caller.leave());
        }
      });
      if (endpoint === undefined || endpoint.handlers.size === 0) {
        this.#world.schedule(client, REFUSED_MS, "refused", () => fail(Code.Unavailable, "connection refused"));
        return;
      }
      endpoint.calls.add(broken);
      const handler = endpoint.handlers.get(rpc.path);
      const bytes = encode(rpc.request, request);
      const there = this.#network.transit(clientHost(client), host);
      if (there === undefined) return;
      const breakDown = (): void => this.#breakLater(endpoint, broken, () => caller.leave());
      if (this.#isLost()) return breakDown();
      const loseAnswer = this.#isLost();
      const context = this.#context(endpoint, client, options, caller);
      const answer = (response: Response | EncodedResponse): void => {
        // The status of the last release lacks this field, which the current codec expects.
        const whole = rpc.path === rpcs.MaintenanceStatus.path ? { timeline: "", ...response } : response;
        const encoded = isEncoded(whole) ? Buffer.concat(whole.pieces) : encode(rpc.response, whole);
        const back = this.#network.transit(host, clientHost(client));
        if (back === undefined) return;
        const arrive = (): void => finish({ kind: "ok", response: decode(rpc.response, encoded) });
        if (loseAnswer) breakDown();
        else this.#world.schedule(client, back, "answer", arrive, hashBytes(encoded));
      };
      const refuse = (error: unknown): void => {
        const { code, message } = asApiError(error);
        const back = this.#network.transit(host, clientHost(client));
        if (back !== undefined) this.#world.schedule(client, back, "error", () => fail(code, message));
      };
      const handle = (): void => {
        if (isOver && caller.hasLeft) return;
        if (handler?.kind !== "unary") refuse(unknownMethod(rpc.service, rpc.method));
        else answerOf(handler, decode(rpc.request, bytes), context).then(answer, refuse);
      };
      this.#world.schedule(endpoint.owner, there, "rpc", handle, hashBytes(bytes));
    });
  }

  /** `onEnd` is called once, as the last callback. */
  stream<Request, Response>(
    client: Owner,
    host: number,
    rpc: Rpc<Request, Response>,
    onResponse: (response: Response) => void,
    onEnd: (code: number, message: string) => void,
    metadata: Readonly<Record<string, string>> = {},
  ): ClientStream<Request> {
    const world = this.#world;
    const endpoint = this.#endpoints.get(host);
    const handler = endpoint?.handlers.get(rpc.path);
    const caller = new Caller();
    let isOver = false;
    const end = (code: number, message: string): void => {
      if (isOver) return;
      isOver = true;
      endpoint?.calls.delete(broken);
      onEnd(code, message);
    };
    const broken: Break = (reason) =>
      world.schedule(client, REFUSED_MS, "stream broken", () => end(Code.Unavailable, reason));
    if (endpoint === undefined || handler?.kind !== "stream") {
      broken("connection refused");
      return { send: () => undefined, close: () => end(Code.Canceled, "client"), setReading: () => undefined };
    }
    endpoint.calls.add(broken);

    /** The number of responses that were sent and not read by the client. */
    let unread = 0;
    let isReading = true;
    let wasFull = false;
    const waiting: Response[] = [];
    /** A connection that has lost a message transfers nothing more, in either direction. */
    let isBroken = false;
    /** Returns a function that sends messages in one direction, in order. */
    const direction = (from: number, to: number, owner: Owner) => {
      let lastArrival = 0;
      return (kind: string, hash: number, arrive: () => void): void => {
        if (isBroken) return;
        const transit = this.#network.transit(from, to);
        if (transit === undefined || this.#isLost()) {
          isBroken = true;
          this.#breakLater(endpoint, broken, serverClosed);
          return;
        }
        lastArrival = Math.max(lastArrival, world.now + transit);
        world.schedule(owner, lastArrival - world.now, kind, arrive, hash);
      };
    };
    const toClient = direction(host, clientHost(client), client);
    const toServer = direction(clientHost(client), host, endpoint.owner);
    let receiver: RequestReceiver<Request> | undefined;
    let isServerOver = false;
    const serverClosed = (): void => {
      if (isServerOver) return;
      isServerOver = true;
      caller.leave();
      receiver?.closed();
    };
    const read = (): void => {
      while (isReading && waiting.length > 0 && !isOver) {
        const response = waiting.shift() as Response;
        unread--;
        onResponse(response);
      }
      if (wasFull && unread < UNREAD_RESPONSES / 2) {
        wasFull = false;
        world.schedule(endpoint.owner, this.#network.weather.meanMs, "drained", () => {
          if (!isServerOver) receiver?.drained();
        });
      }
    };
    const responses = {
      send: joiningParts(rpc.response, (response) => {
        if (isServerOver) return;
        unread++;
        const encoded = encode(rpc.response, response);
        toClient("response", hashBytes(encoded), () => {
          if (isOver) return;
          waiting.push(decode(rpc.response, encoded));
          read();
        });
      }),
      get writable(): boolean {
        if (unread < UNREAD_RESPONSES) return true;
        wasFull = true;
        return false;
      },
      end: (error?: Error): void => {
        if (isServerOver) return;
        const { code, message } = error === undefined ? { code: Code.OK, message: "" } : asApiError(error);
        toClient("end", code, () => end(code, message));
        // Like a transport, which notifies the receiver asynchronously.
        world.schedule(endpoint.owner, 0, "closed", () => serverClosed());
      },
    };
    const context = this.#context(endpoint, client, { timeoutMs: 0, metadata }, caller);
    toServer("open", 0, () => {
      if (!isServerOver) receiver = handler.open(responses, context);
    });
    return {
      send: (request) => {
        if (isOver) return;
        const bytes = encode(rpc.request, request);
        toServer("request", hashBytes(bytes), () => {
          if (!isServerOver) receiver?.request(decode(rpc.request, bytes));
        });
      },
      close: () => {
        if (isOver) return;
        world.schedule(endpoint.owner, REFUSED_MS, "client left", () => serverClosed());
        end(Code.Canceled, "client closed the stream");
      },
      setReading: (reading) => {
        isReading = reading;
        read();
      },
    };
  }

  #isLost(): boolean {
    if (this.loss <= 0 || !this.#random.chance(this.loss)) return false;
    this.onLoss();
    return true;
  }

  /** The connection is lost, which both sides notice. */
  #breakLater(endpoint: Endpoint, broken: Break, onServer: () => void): void {
    broken("connection lost");
    this.#world.schedule(endpoint.owner, REFUSED_MS, "connection lost", onServer);
  }

  #context(endpoint: Endpoint, client: Owner, options: CallOptions, caller: Caller): CallContext {
    return {
      metadata: (name) => options.metadata?.[name],
      get aborted() {
        return caller.hasLeft;
      },
      get signal() {
        return caller.signal;
      },
      deadline: options.timeoutMs === 0 ? undefined : endpoint.now() + options.timeoutMs,
      peer: client.name,
      certificateName: client.user ?? "root",
    };
  }
}

/**
 * The client of a call, as the server sees it. The signal is created on first use, because signals are slow and most
 * handlers need none.
 */
class Caller {
  hasLeft = false;
  #controller: AbortController | undefined;

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.hasLeft) this.#controller.abort();
    }
    return this.#controller.signal;
  }

  leave(): void {
    this.hasLeft = true;
    this.#controller?.abort();
  }
}

/** Client machines have the numbers -1, -2, and so on. */
function clientHost(client: Owner): number {
  return -Number(client.name.slice(1));
}

/** A member of another version has its own classes, so these two functions do not use `instanceof`. */
function isEncoded(response: unknown): response is EncodedResponse {
  return typeof response === "object" && response !== null && "pieces" in response;
}

function asApiError(error: unknown): { readonly code: number; readonly message: string } {
  if (error instanceof Error && error.name === "ApiError") return error as ApiError;
  return { code: Code.Internal, message: `internal: ${error instanceof Error ? error.stack : String(error)}` };
}
