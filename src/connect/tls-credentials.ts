import { CallCredentials, ChannelCredentials, type experimental } from "@grpc/grpc-js";
import type { Address } from "../platform/address.ts";
import { connectSecurely } from "../platform/tls/secure-connection.ts";
import type { TlsContext } from "../platform/tls/tls-context.ts";

/** Secures the connections of grpc-js with `connectSecurely`, so that clients accept the same servers as members do. */
export class TlsCredentials extends ChannelCredentials {
  readonly #address: Address;
  readonly #context: TlsContext;
  readonly #verifiesServer: boolean;

  constructor(address: Address, context: TlsContext, verifiesServer: boolean) {
    super();
    this.#address = address;
    this.#context = context;
    this.#verifiesServer = verifiesServer;
  }

  override _isSecure(): boolean {
    return true;
  }

  override _equals(other: ChannelCredentials): boolean {
    return this === other;
  }

  override _createSecureConnector(): experimental.SecureConnector {
    const rules = { verifiesServer: this.#verifiesServer };
    return {
      connect: (socket) =>
        new Promise((resolve, reject) => {
          const secured = connectSecurely({ socket, ALPNProtocols: ["h2"] }, this.#address, this.#context, rules);
          secured.once("secureConnect", () => resolve({ socket: secured, secure: true }));
          secured.on("error", reject);
        }),
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => CallCredentials.createEmpty(),
      destroy: () => undefined,
    };
  }
}
