import * as http from "node:http";
import * as net from "node:net";
import * as tls from "node:tls";
import { must } from "../../../raft/assert.ts";
import { type Address, parseAddress, placeOf } from "../../platform/network/address.ts";
import { connectSecurely } from "../../platform/tls/secure-connection.ts";
import type { TlsFiles } from "../../platform/tls/tls-files.ts";
import type { NameLookup } from "./name-lookup.ts";
import { PeerCallError } from "./transport.ts";

interface DialledRequest extends http.RequestOptions {
  readonly address: Address;
}

/** The options of a request that tell where it goes. The agent must be a `DialerAgent`. */
export function requestPlace(address: Address): DialledRequest {
  return address.kind === "unix" ? { address } : { address, host: address.host, port: address.port };
}

/** Opens connections to other members. Uses the certificate files as they are at that time. */
export class PeerDialer {
  readonly #names: NameLookup;
  readonly #tls: TlsFiles | undefined;
  readonly #ownAddress: string | undefined;
  /** The connections that can carry a request. */
  readonly #ready = new WeakSet<net.Socket>();

  /** Without `tls`, only URLs without TLS can be dialled. Connections come from `ownAddress`, if there is one. */
  constructor(names: NameLookup, tls: TlsFiles | undefined, ownAddress?: string) {
    this.#names = names;
    this.#tls = tls;
    this.#ownAddress = ownAddress;
  }

  /** Returns the address of a peer URL. Throws PeerCallError if the URL cannot be dialled. */
  addressOf(url: string): Address {
    const address = parseAddress(url);
    if (address !== undefined && (this.#tls !== undefined || !address.isSecure)) return address;
    throw new PeerCallError(`peer URL ${url} is malformed or has an unsupported scheme`, false);
  }

  /** With `onread`, all data is read into its buffer. */
  dial(address: Address, onread?: net.OnReadOpts): net.Socket {
    const options = {
      ...placeOf(address),
      lookup: this.#names.lookup,
      ...(this.#ownAddress !== undefined &&
        address.kind !== "unix" && { localAddress: this.#ownAddress, family: net.isIP(this.#ownAddress) }),
      ...(onread && { onread }),
    };
    const socket = address.isSecure
      ? dialSecurely(options, address, must(this.#tls, "addressOf checks this"))
      : net.connect(options);
    socket.once(address.isSecure ? "secureConnect" : "connect", () => this.#ready.add(socket));
    return socket;
  }

  /** Calls `callback` when no byte of a request can have left before, or at once if one could have. */
  whenReady(socket: net.Socket, callback: () => void): void {
    if (this.#ready.has(socket)) callback();
    else socket.once(socket instanceof tls.TLSSocket ? "secureConnect" : "connect", callback);
  }
}

function dialSecurely(options: net.NetConnectOpts, address: Address, files: TlsFiles): tls.TLSSocket {
  const { client } = files.current();
  const { config } = files;
  return connectSecurely(options, address, client, {
    verifiesServer: config.selfSigned === undefined,
    otherName: config.commonDomain,
    refusal: (certificate) => certificate.refusal(client.isRevoked, config),
  });
}

/** Opens and reuses connections for HTTP requests whose options have an address (see `requestPlace`). */
export class DialerAgent extends http.Agent {
  readonly #dialer: PeerDialer;

  constructor(dialer: PeerDialer, options: http.AgentOptions) {
    super(options);
    this.#dialer = dialer;
  }

  override createConnection(options: http.ClientRequestArgs): net.Socket {
    return this.#dialer.dial((options as DialledRequest).address);
  }

  override getName(options?: http.ClientRequestArgs): string {
    return JSON.stringify((options as DialledRequest).address);
  }
}
