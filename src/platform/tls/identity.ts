/** What a server knows about the TLS of a connection, whichever thread has done its handshake. */
import type { Socket } from "node:net";

const commonNames = new WeakMap<Socket, string>();

/**
 * The common name in the certificate that a gate has accepted, also after the socket has closed. "" if it has none: it belongs
 * to a user without a name, whom nothing is permitted. Undefined without a verified certificate.
 */
export function commonNameOf(socket: Socket): string | undefined {
  return commonNames.get(socket);
}

export function setCommonName(socket: Socket, name: string): void {
  commonNames.set(socket, name);
}

export function isEncrypted(socket: Socket): boolean {
  return "encrypted" in socket && socket.encrypted === true;
}
