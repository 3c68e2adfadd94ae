import type { TLSSocket } from "node:tls";

/**
 * The common name in the verified certificate of the client. "" if it has none: it belongs to a user without a name, whom
 * nothing is permitted. Undefined without a verified certificate.
 */
export function commonNameOf(socket: TLSSocket): string | undefined {
  if (!socket.authorized) return undefined;
  // A closed socket returns null.
  const subject = socket.getPeerCertificate()?.subject;
  return subject === undefined ? undefined : ([subject.CN].flat().at(-1) ?? "");
}
