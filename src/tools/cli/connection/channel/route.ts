/** Finds the way to a member and opens sockets. What only some addresses need is loaded when they are used. */
import { once } from "node:events";
import { connect, isIP, type Socket } from "node:net";
import { type ChannelSettings, NO_TUNNEL } from "../../../../client/channel.ts";
import { type HttpProxy, openTunnel, proxyFor } from "../../../../client/proxy.ts";
import { explainFailure } from "../../../../client/tls-causes.ts";
import {
  type Address,
  formatAddress,
  parseAddress,
  placeOf,
  type SocketPlace,
} from "../../../../platform/network/address.ts";

type RouteSettings = Pick<
  ChannelSettings,
  "secureContext" | "verifiesServer" | "currentTls" | "tlsNames" | "shufflesAddresses"
>;

export class Route {
  /** As `hostName` of a channel. */
  readonly hostName: string | undefined;
  /** The member's host and port, for requests. */
  readonly authority: string;
  readonly isSecure: boolean;
  readonly #address: Address;
  readonly #settings: RouteSettings;
  readonly #proxy: HttpProxy | undefined;
  /** The member or its proxy. */
  readonly #first: SocketPlace;

  constructor(address: Address, settings: RouteSettings) {
    this.#address = address;
    this.#settings = settings;
    this.#proxy = address.kind === "tcp" ? proxyFor(address, process.env) : undefined;
    const first = placeOf((this.#proxy && parseAddress(`http://${this.#proxy.address}`)) ?? address);
    this.#first = first;
    this.hostName = "host" in first && isIP(first.host) === 0 ? first.host : undefined;
    this.authority = address.kind === "unix" ? "localhost" : formatAddress(address);
    this.isSecure = address.isSecure;
  }

  /** Returns where to connect, with IPv4 and IPv6 in turns (RFC 8305). Rejects if the lookup fails. */
  async places(): Promise<readonly SocketPlace[]> {
    const first = this.#first;
    if (this.hostName === undefined || !("port" in first)) return [first];
    const { promises: dns } = await import("node:dns");
    const found = await dns.lookup(this.hostName, { all: true }).catch((cause: unknown) => {
      throw new Error(`Name resolution failed for target dns:${this.hostName}:${first.port}`, { cause });
    });
    if (this.#settings.shufflesAddresses) found.push(...found.splice(0, Math.floor(Math.random() * found.length)));
    const turns = found.map(({ address, family }, at) => ({
      host: address,
      turn: found.slice(0, at).filter((earlier) => earlier.family === family).length,
    }));
    return turns.sort((a, b) => a.turn - b.turn).map(({ host }) => ({ host, port: first.port }));
  }

  /** Returns a socket that is ready for HTTP/2. `opened` gets each socket at once, so that the caller can give it up. */
  async open(place: SocketPlace, opened: (socket: Socket) => void): Promise<Socket> {
    const socket = connect({ ...place, noDelay: true });
    opened(socket);
    const closed = new Promise<never>((_, reject) => {
      socket.on("error", reject).once("close", () => reject(new Error("Socket closed")));
    });
    const step = <Result>(done: Promise<Result>): Promise<Result> => Promise.race([done, closed]);
    if (this.#proxy === undefined) await step(once(socket, "connect"));
    else {
      await step(openTunnel(socket, this.authority, this.#proxy.credentials)).catch((cause: unknown) => {
        throw new Error(NO_TUNNEL, { cause });
      });
    }
    if (!this.isSecure) return socket;
    const { currentTls } = this.#settings;
    const settings = { ...this.#settings, ...(currentTls && (await step(currentTls()))) };
    const { secureContext, verifiesServer = true } = settings;
    if (secureContext === undefined) throw new Error(`${this.authority} needs settings for TLS`);
    const { connectSecurely } = await step(import("../../../../platform/tls/secure-connection.ts"));
    const secured = connectSecurely({ socket, ALPNProtocols: ["h2"] }, this.#address, secureContext, {
      verifiesServer,
    });
    explainFailure(secured, settings);
    opened(secured);
    // Not a step: it reports the end of the socket below it, with a better text.
    await new Promise((resolve, reject) => secured.once("secureConnect", resolve).on("error", reject));
    return secured;
  }
}
