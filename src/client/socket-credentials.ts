import { once } from "node:events";
import type { Socket } from "node:net";
import { CallCredentials, ChannelCredentials, type experimental } from "@grpc/grpc-js";
import type { Address } from "../platform/network/address.ts";
import { setImmediate } from "../platform/timers.ts";
import { connectSecurely } from "../platform/tls/secure-connection.ts";
import { TlsContext } from "../platform/tls/tls-context.ts";
import type { ChannelSettings } from "./channel.ts";
import { limitOpening } from "./opening-limit.ts";
import { countBytesAsSignsOfLife } from "./signs-of-life.ts";
import { explainFailure } from "./tls-causes.ts";

/**
 * Prepares the sockets of grpc-js, which passes them only to credentials. TLS uses `connectSecurely`, so that clients accept the
 * same servers as members do.
 */
export class SocketCredentials extends ChannelCredentials {
  /** Undefined without TLS. */
  readonly #secureAddress: Address | undefined;
  readonly #settings: ChannelSettings;
  #defaultContext: TlsContext | undefined;

  constructor(address: Address | undefined, settings: ChannelSettings) {
    super();
    this.#settings = settings;
    if (address?.isSecure) this.#secureAddress = address;
  }

  override _isSecure(): boolean {
    return this.#secureAddress !== undefined;
  }

  override _equals(other: ChannelCredentials): boolean {
    return this === other;
  }

  override _createSecureConnector(): experimental.SecureConnector {
    return {
      connect: async (tcp) => ({ socket: await this.#prepare(tcp), secure: this._isSecure() }),
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => CallCredentials.createEmpty(),
      destroy: () => undefined,
    };
  }

  async #prepare(tcp: Socket): Promise<Socket> {
    const address = this.#secureAddress;
    const settings = address === undefined ? this.#settings : await this.#settingsFor(tcp);
    const socket = address === undefined ? tcp : this.#secure(tcp, address, settings);
    // Only requests keep a program running. grpc-js sees to that only after the handshake, which a paused member never ends.
    socket.unref();
    explainFailure(socket, settings);
    limitOpening(socket, settings);
    if (address !== undefined) await once(socket, "secureConnect");
    // grpc-js creates the session in this turn.
    setImmediate(() => countBytesAsSignsOfLife(socket, tcp, settings.keepaliveTimeoutMs));
    return socket;
  }

  /** Asks only after TCP has connected, so that a member that is down causes no calls of the program's function. */
  async #settingsFor(tcp: Socket): Promise<ChannelSettings> {
    let failure = new Error("connection closed");
    // Nothing else listens during the wait, and an error without a listener would end the process.
    tcp.on("error", (error) => {
      failure = error;
    });
    const current = await this.#settings.currentTls?.();
    if (tcp.destroyed) throw failure;
    return { ...this.#settings, ...current };
  }

  #secure(tcp: Socket, address: Address, { secureContext, verifiesServer = true }: ChannelSettings): Socket {
    this.#defaultContext ??= new TlsContext({}, undefined);
    const options = { socket: tcp, ALPNProtocols: ["h2"] };
    return connectSecurely(options, address, secureContext ?? this.#defaultContext, { verifiesServer });
  }
}
