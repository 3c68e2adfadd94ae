import type { Socket } from "node:net";
import { type Codec, decode, encode } from "../../../../../proto/codec.ts";
import { Code } from "../../../../api/errors.ts";
import type {
  CallError,
  CallHead,
  Cancelable,
  Channel,
  ChannelSettings,
  ChannelState,
  StreamCall,
  UnaryRpc,
} from "../../../../client/channel.ts";
import { limitDialing, limitOpening } from "../../../../client/opening-limit.ts";
import { explainFailure, isRefusedCertificate } from "../../../../client/tls-causes.ts";
import { parseAddress, type SocketPlace } from "../../../../platform/network/address.ts";
import { messageOf } from "../../failure.ts";
import { whyUntimely } from "../own-certificate.ts";
import { Exchange, type MessageLimits } from "./exchange.ts";
import { Route } from "./route.ts";
import { REFUSED, StatusError } from "./status.ts";
import { Wire } from "./wire.ts";

/** After this time, the next address of a name is tried as well (RFC 8305). */
const HEAD_START_MS = 250;
const FIRST_PAUSE_MS = 100;
const LONGEST_PAUSE_MS = 120_000;

interface Settings extends ChannelSettings, MessageLimits {
  /** The flag that names the certificate in `secureContext`. */
  readonly certificateFlag?: string;
}

/**
 * The channel of commands. It speaks gRPC on a socket, because loading Node's HTTP/2 and grpc-js takes longer than a whole
 * run of etcdctl.
 */
export class CommandChannel implements Channel {
  readonly hostName: string | undefined;
  readonly #url: string;
  readonly #settings: Settings;
  /** Undefined if the URL is no address. */
  readonly #route: Route | undefined;
  readonly #sockets = new Set<Socket>();
  #state: ChannelState = "idle";
  #wire: Wire | undefined;
  #failure = "";
  #waiting: Exchange[] = [];
  #listeners: (() => void)[] = [];
  #retry: NodeJS.Timeout | undefined;

  constructor(url: string, settings: Settings) {
    this.#url = url;
    this.#settings = settings;
    // gRPC's own notation, which etcdctl also accepts.
    const address = parseAddress(url.replace(/^dns:\/\/[^/]*\//, "http://"));
    this.#route = address && new Route(address, settings);
    this.hostName = this.#route?.hostName;
  }

  state(connects: boolean): ChannelState {
    if (connects && this.#state === "idle") {
      this.#enter("connecting");
      this.#connect(FIRST_PAUSE_MS);
    }
    return this.#state;
  }

  onNextState(listener: () => void): void {
    this.#listeners.push(listener);
  }

  call<Response>(
    { path, response }: Omit<UnaryRpc<unknown, Response>, "request">,
    request: Buffer,
    head: CallHead,
    done: (error: CallError | null, response?: Response) => void,
  ): Cancelable {
    let isCanceled = false;
    const attempt = (isFirst: boolean): Exchange => {
      const started = new Exchange(path, head, this.#settings, (error) => {
        const bytes = started.take();
        if (error?.details === REFUSED && isFirst && !isCanceled) exchange = attempt(false);
        else if (error !== null) done(error);
        else if (bytes === undefined) done(new StatusError(Code.Unimplemented, "No message received"));
        else {
          const result = decoded(response, bytes);
          if (result instanceof StatusError) done(result);
          else done(null, result);
        }
      });
      started.write(request, true);
      this.#place(started);
      return started;
    };
    let exchange = attempt(true);
    return {
      cancel() {
        isCanceled = true;
        exchange.cancel();
      },
    };
  }

  open<Request, Response>(
    { path, request, response }: UnaryRpc<Request, Response>,
    head: CallHead,
    onEnd: (error: CallError | null) => void,
  ): StreamCall<Request, Response> {
    const exchange = new Exchange(path, head, this.#settings, onEnd);
    this.#place(exchange);
    return {
      write: (message) => exchange.write(encode(request, message), false),
      end: (message) => exchange.write(encode(request, message), true),
      cancel: () => exchange.cancel(),
      async *[Symbol.asyncIterator]() {
        try {
          for (let bytes = await exchange.read(); bytes !== undefined; bytes = await exchange.read()) {
            const result = decoded(response, bytes);
            if (result instanceof StatusError) throw result;
            yield result;
          }
        } finally {
          exchange.cancel();
        }
      },
    };
  }

  another(): Channel {
    return new CommandChannel(this.#url, { ...this.#settings, shufflesAddresses: true });
  }

  close(): void {
    this.#failure = "Channel closed before call started";
    this.#enter("closed");
    clearTimeout(this.#retry);
    this.#wire?.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #place(exchange: Exchange): void {
    if (exchange.isOver) return;
    const state = this.state(true);
    if (state === "ready") this.#wire?.start(exchange);
    else if (state === "connecting") this.#waiting.push(exchange);
    else exchange.finish(new StatusError(Code.Unavailable, this.#failure));
  }

  #enter(state: ChannelState): void {
    if (this.#state === state || this.#state === "closed") return;
    this.#state = state;
    for (const listener of this.#listeners.splice(0)) queueMicrotask(listener);
    for (const exchange of this.#waiting.splice(0)) this.#place(exchange);
  }

  /** Repeats its attempt until the channel is ready or closed. */
  #connect(pauseMs: number): void {
    this.#attempt().catch((error: unknown) => {
      if (this.#state === "closed") return;
      this.#failure = messageOf(error);
      this.#enter("failed");
      const { reconnectMs = LONGEST_PAUSE_MS } = this.#settings;
      const ms = Math.min(pauseMs, reconnectMs);
      this.#retry = setTimeout(() => this.#connect(ms * 1.6), ms * (0.8 + 0.4 * Math.random())).unref();
    });
  }

  /** Tries the addresses of the name, until one has sent its settings. */
  async #attempt(): Promise<void> {
    const route = this.#route;
    if (route === undefined) throw new Error(`Failed to parse DNS address dns:${this.#url}`);
    const attempts: Promise<void>[] = [];
    const rivals = new Map<Socket, SocketPlace>();
    let winner: SocketPlace | undefined;
    let lastError: unknown;
    const places = await route.places();
    for (const place of places) {
      if (winner !== undefined || this.#state === "closed") break;
      const opened = (socket: Socket): void => {
        limitDialing(socket, this.#settings);
        limitOpening(socket, this.#settings);
        rivals.set(socket, place);
        this.#sockets.add(socket.once("close", () => this.#sockets.delete(socket)));
      };
      const attempt = route
        .open(place, opened)
        .then((socket) =>
          this.#shakeHands(socket, route, () => {
            winner = place;
            for (const [rival, its] of rivals) if (its !== place) rival.destroy();
          }),
        )
        .catch((error: unknown) => {
          lastError = error;
          for (const [socket, its] of rivals) if (its === place) socket.destroy();
        });
      attempts.push(attempt);
      if (attempts.length === places.length) break;
      await Promise.race([attempt, new Promise((resolve) => setTimeout(resolve, HEAD_START_MS).unref())]);
    }
    await Promise.all(attempts);
    if (winner !== undefined) return;
    const why = messageOf(lastError);
    const untimely = isRefusedCertificate(why) ? await this.#whyUntimely() : undefined;
    throw new Error(`No connection established. Last error: ${untimely ?? why}`);
  }

  async #whyUntimely(): Promise<string | undefined> {
    const { secureContext } = (await this.#settings.currentTls?.()) ?? this.#settings;
    return await whyUntimely(secureContext, this.#settings.certificateFlag);
  }

  #shakeHands(socket: Socket, route: Route, onReady: () => void): Promise<void> {
    // The route has done this for TLS, before its handshake.
    if (!route.isSecure) explainFailure(socket, this.#settings);
    return new Promise((resolve, reject) => {
      const wire: Wire = new Wire(socket, route, this.#settings, {
        ready: () => {
          onReady();
          this.#wire = wire;
          this.#enter("ready");
          resolve();
        },
        lost: (why) => {
          if (this.#wire !== wire) reject(new Error(`${why} (${new Date().toISOString()})`));
          else if (this.#state !== "closed") {
            this.#wire = undefined;
            this.#enter("idle");
          }
        },
      });
    });
  }
}

function decoded<Response>(codec: Codec<Response>, bytes: Buffer): Response | StatusError {
  try {
    return decode(codec, bytes);
  } catch (error) {
    return new StatusError(Code.Internal, `Response message parsing error: ${messageOf(error)}`);
  }
}
