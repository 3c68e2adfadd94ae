import { LONGEST_TIMER_MS } from "../platform/abortable.ts";
import { Access } from "./access.ts";
import { Cluster } from "./cluster.ts";
import { Connection } from "./connection.ts";
import { Endpoint } from "./endpoint.ts";
import { Endpoints } from "./endpoints.ts";
import { GrpcJsChannel } from "./grpc-js-channel.ts";
import { KeyPrefix } from "./key-prefix.ts";
import type { Key } from "./key-range.ts";
import { checkOptions, type OptionNames } from "./known-options.ts";
import { Login, type User } from "./login.ts";
import { memberAddresses } from "./member-addresses.ts";
import { Namespace } from "./namespace.ts";
import { type TlsOptions, tlsSettingsOf } from "./tls-options.ts";
import { text } from "./value-codec.ts";

export type { TlsOptions };

export interface ConnectOptions {
  /** Client URLs of members, or host:port. One is enough; with all of them, the client survives the loss of each. */
  readonly endpoints: string | readonly string[];
  /** A prefix that the client adds to every key and removes from every result, such as "shop/". Default: none. */
  readonly namespace?: Key;
  /** A function is called for each login, so that the password can change while the program runs. It must return within 5 s. */
  readonly user?: User | (() => User | Promise<User>);
  /**
   * For URLs with https://. Certificates and keys are in PEM, as text or bytes. A function is called for each new
   * connection, so that they can be renewed while the program runs. It must return within 5 s.
   */
  readonly tls?: TlsOptions | (() => TlsOptions | Promise<TlsOptions>);
  /** Limit for each request that has none of its own. Default: 10,000. */
  readonly timeoutMs?: number;
  /**
   * The time between two pings. The client leaves a member that is silent for 2 s after a ping. It must be longer than the
   * members' `--grpc-keepalive-min-time`, which is 5 s by default. Default: 6,000.
   */
  readonly keepaliveMs?: number;
}

const CLIENT_OPTIONS: OptionNames<Omit<ConnectOptions, "endpoints">> = {
  namespace: true,
  user: true,
  tls: true,
  timeoutMs: true,
  keepaliveMs: true,
};
const CONNECT_OPTIONS: OptionNames<ConnectOptions> = { endpoints: true, ...CLIENT_OPTIONS };

const TIMEOUT_MS = 10_000;
/**
 * The client detects a hung member after the sum of both, so that another member can answer within the timeout. If it hangs
 * after its GOAWAY, that takes one more interval. etcd closes connections that ping more often than every 5 s.
 */
const KEEPALIVE_MS = 6_000;
const KEEPALIVE_TIMEOUT_MS = 2_000;
const RECONNECT_MS = 1_000;

/** A client of a cluster. Its own methods read and write text; `as` gives values another type. */
export class Client extends Namespace implements AsyncDisposable {
  readonly cluster: Cluster;
  readonly access: Access;
  readonly #connection: Connection;

  constructor(connection: Connection, prefix: KeyPrefix) {
    super({ connection, prefix, codec: text });
    this.#connection = connection;
    this.cluster = new Cluster(connection);
    this.access = new Access(connection, prefix);
  }

  /** Ends all requests and watches. Leases are no longer renewed. */
  close(): void {
    this.#connection.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }
}

/** Creates a client. It connects in the background, so the first request reports a wrong address. */
export function connect(given: string | readonly string[] | ConnectOptions): Client;
export function connect(given: string | readonly string[] | ConnectOptions, surplus?: unknown): Client {
  // `urls.map(connect)` passes an index.
  if (surplus !== undefined && typeof surplus !== "number")
    throw new TypeError("connect() has no second argument. Write connect({ endpoints, ...options }).");
  const options: ConnectOptions = isOptions(given) ? given : { endpoints: given };
  checkOptions("connect()", options, CONNECT_OPTIONS);
  const { user, tls, timeoutMs = TIMEOUT_MS, keepaliveMs = KEEPALIVE_MS } = options;
  if (!Number.isInteger(keepaliveMs) || keepaliveMs < 1 || keepaliveMs > LONGEST_TIMER_MS)
    throw new TypeError(`keepaliveMs must be a whole number from 1 to ${LONGEST_TIMER_MS}, not ${keepaliveMs}`);
  const prefix = options.namespace === undefined ? KeyPrefix.none : KeyPrefix.none.nested(options.namespace);
  const addresses = memberAddresses(options.endpoints, tls !== undefined);
  const settings = {
    ...tlsSettingsOf(tls),
    tlsNames: { ca: "tls.ca", certificate: "tls.cert and tls.key" },
    keepaliveMs,
    // A load balancer can lead the next connection to the same silent member.
    ...(keepaliveMs < KEEPALIVE_MS && { openingMs: KEEPALIVE_TIMEOUT_MS }),
    keepaliveTimeoutMs: KEEPALIVE_TIMEOUT_MS,
    reconnectMs: RECONNECT_MS,
  };
  const endpoints = new Endpoints(
    addresses.map((address) => new Endpoint(address, new GrpcJsChannel(address, settings))),
  );
  return new Client(new Connection(endpoints, new Login(user), timeoutMs), prefix);
}

function isOptions(given: string | readonly string[] | ConnectOptions): given is ConnectOptions {
  return Object.prototype.toString.call(given) === "[object Object]";
}

/** @internal For the method `connect` of an object that knows its endpoints. */
export function connectTo(
  endpoints: string | readonly string[],
  options: Omit<ConnectOptions, "endpoints"> = {},
): Client {
  checkOptions("connect()", options, CLIENT_OPTIONS);
  return connect({ ...options, endpoints });
}
