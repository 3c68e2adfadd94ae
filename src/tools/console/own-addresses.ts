/** The addresses under which the members know the connections of this process. */
import { subscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { formatAddress } from "../../platform/network/address.ts";

/** A member reports a closed connection for up to 10 s. */
const REPORTED_MS = 12_000;

const sockets = new Map<string, Socket>();

/** Notes each connection that the process opens from now on. */
export function recordOwnAddresses(): void {
  subscribe("net.client.socket", (message) => {
    const { socket } = message as { readonly socket: Socket };
    socket.once("connect", () => {
      const { localAddress: host, localPort: port } = socket;
      if (host === undefined || port === undefined) return;
      const address = formatAddress({ kind: "tcp", host, port, isSecure: false });
      const forget = (): boolean => sockets.get(address) === socket && sockets.delete(address);
      sockets.set(address, socket);
      socket.once("close", () => setTimeout(forget, REPORTED_MS).unref());
    });
  });
}

/** `address` has a host and a port. */
export const isOwnAddress = (address: string): boolean => sockets.has(address);
