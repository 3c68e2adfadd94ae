import type { Socket } from "node:net";

/**
 * Connections that have not sent a request yet, in the order in which they were added.
 *
 * A connection is known by its addresses and ports, because Node has a second socket for it after a TLS handshake.
 * Connections of Unix sockets have no addresses, and are not counted.
 */
export class IdleConnections {
  readonly #sockets = new Map<string, Socket>();
  /** The keys of each source address. */
  readonly #sources = new Map<string, Set<string>>();

  add(socket: Socket): void {
    const { remoteAddress: source } = socket;
    if (source === undefined) return;
    const key = keyOf(socket);
    this.#sockets.set(key, socket);
    this.#sources.set(source, (this.#sources.get(source) ?? new Set()).add(key));
    // Node forgets the addresses of a closed socket.
    socket.once("close", () => this.#remove(key, source));
  }

  remove(socket: Socket): void {
    const { remoteAddress: source } = socket;
    if (source !== undefined) this.#remove(keyOf(socket), source);
  }

  countFrom(source: string | undefined): number {
    return this.#sources.get(source ?? "")?.size ?? 0;
  }

  /** Removes and returns the oldest connection, of this source address or of all. */
  takeOldest(source?: string): Socket | undefined {
    const keys = source === undefined ? this.#sockets : this.#sources.get(source);
    const [key = ""] = keys?.keys() ?? [];
    const socket = this.#sockets.get(key);
    if (socket !== undefined) this.remove(socket);
    return socket;
  }

  #remove(key: string, source: string): void {
    this.#sockets.delete(key);
    const own = this.#sources.get(source);
    own?.delete(key);
    if (own?.size === 0) this.#sources.delete(source);
  }
}

function keyOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;
}
