import { once } from "node:events";
import type { Socket } from "node:net";
import { CallCredentials, ChannelCredentials, type experimental } from "@grpc/grpc-js";
import type { Address } from "../platform/network/address.ts";
import { connectSecurely } from "../platform/tls/secure-connection.ts";
import { TlsContext } from "../platform/tls/tls-context.ts";
import type { ChannelSettings } from "./channel.ts";
import { limitOpening } from "./opening-limit.ts";
import { countBytesAsSignsOfLife } from "./signs-of-life.ts";
import { setImmediate } from "./timers.ts";
import { explainFailure } from "./tls-causes.ts";

/**
 * Prepares the sockets of grpc-js, which passes them only to credentials. TLS uses `connectSecurely`, so that clients accept the
 * same servers as members do.
 */
export class SocketCredentials extends ChannelCredentials {
  readonly #tls: { readonly address: Address; readonly context: TlsContext } | undefined;
  readonly #settings: ChannelSettings;

  constructor(address: Address | undefined, settings: ChannelSettings) {
    super();
    this.#settings = settings;
    if (address?.isSecure) this.#tls = { address, context: settings.secureContext ?? new TlsContext({}, undefined) };
  }

  override _isSecure(): boolean {
    return this.#tls !== undefined;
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
    const { verifiesServer = true, keepaliveTimeoutMs } = this.#settings;
    const tls = this.#tls;
    const options = { socket: tcp, ALPNProtocols: ["h2"] };
    const socket = tls === undefined ? tcp : connectSecurely(options, tls.address, tls.context, { verifiesServer });
    // Only requests keep a program running. grpc-js sees to that only after the handshake, which a paused member never ends.
    socket.unref();
    explainFailure(socket, this.#settings);
    limitOpening(socket, this.#settings);
    if (tls !== undefined) await once(socket, "secureConnect");
    // grpc-js creates the session in this turn.
    setImmediate(() => countBytesAsSignsOfLife(socket, tcp, keepaliveTimeoutMs));
    return socket;
  }
}
