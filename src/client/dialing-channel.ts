import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { Channel, type ChannelCredentials, type ChannelOptions, type experimental } from "@grpc/grpc-js";
import { setTimeout } from "../platform/timers.ts";
import { inBackground } from "./background.ts";
import { type ChannelSettings, NO_TUNNEL } from "./channel.ts";
import { limitDialing, limitOpening } from "./opening-limit.ts";
import { openTunnel } from "./proxy.ts";

/** The private parts of grpc-js through which it opens TCP connections. */
interface Internals {
  readonly internalChannel?: {
    readonly subchannelPool?: {
      getOrCreateSubchannel(...given: unknown[]): {
        readonly connector?: { tcpConnect(address: experimental.SubchannelAddress): Promise<Socket> };
      };
    };
  };
}

/** An attempt to connect keeps a program running, even on a socket without a reference. An idle program exits in this gap. */
const GAP_MS = 100;

/**
 * A channel of grpc-js that opens its own TCP connections. grpc-js can neither limit nor cancel an attempt to connect, and
 * resolves a name again only after the attempt, which takes two minutes if packets are dropped. grpc-js has no interface for
 * this. If its private parts change, it connects by itself.
 */
export class DialingChannel extends Channel {
  readonly #settings: ChannelSettings;
  readonly #options: ChannelOptions;
  readonly #sockets = new Set<Socket>();
  #isClosed = false;

  constructor(target: string, credentials: ChannelCredentials, options: ChannelOptions, settings: ChannelSettings) {
    // With a shared pool, a new channel would get the connection that it should replace.
    super(target, credentials, { ...options, "grpc.use_local_subchannel_pool": 1 });
    this.#settings = settings;
    this.#options = options;
    const pool = (this as unknown as Internals).internalChannel?.subchannelPool;
    if (pool?.getOrCreateSubchannel === undefined) return;
    const create = pool.getOrCreateSubchannel.bind(pool);
    pool.getOrCreateSubchannel = (...given) => {
      const subchannel = create(...given);
      const { connector } = subchannel;
      if (connector !== undefined) connector.tcpConnect = (address) => inBackground(() => this.#dial(address));
      return subchannel;
    };
  }

  /** Also ends running calls, attempts to connect, and writes that the network does not accept. */
  override close(): void {
    this.#isClosed = true;
    super.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  async #dial(address: experimental.SubchannelAddress): Promise<Socket> {
    if (this.#isClosed) throw new Error("the client is closed");
    const socket = connect(address).unref();
    this.#sockets.add(socket.once("close", () => this.#sockets.delete(socket)));
    limitDialing(socket, this.#settings);
    const { "grpc.http_connect_target": target, "grpc.http_connect_creds": credentials } = this.#options;
    if (target !== undefined) limitOpening(socket, this.#settings);
    try {
      if (target === undefined) await once(socket, "connect");
      else await openTunnel(socket, target.replace(/^dns:/, ""), credentials);
      return socket;
    } catch (cause) {
      socket.destroy();
      if (/ETIMEDOUT/.test(String(cause))) await new Promise((resolve) => setTimeout(resolve, GAP_MS).unref());
      throw target === undefined ? cause : new Error(NO_TUNNEL, { cause });
    }
  }
}
