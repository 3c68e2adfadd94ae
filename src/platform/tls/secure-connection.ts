import { isIP } from "node:net";
import { type ConnectionOptions, checkServerIdentity, connect, type TLSSocket } from "node:tls";
import type { Address } from "../network/address.ts";
import { preventGuessing } from "./peer-chains.ts";
import { HAS_OPENSSL } from "./runtime.ts";
import type { ShownCertificate } from "./shown-certificate.ts";
import type { TlsContext } from "./tls-context.ts";
import { judgeCertificate, NOT_JUDGED, takeCertificate, verifyAgain } from "./verdict.ts";

export interface ServerRules {
  /** False accepts any certificate. */
  readonly verifiesServer: boolean;
  /** The certificate may be for this name instead of the host. */
  readonly otherName?: string | undefined;
  /** Returns why a valid certificate is refused, or undefined. */
  readonly refusal?: (certificate: ShownCertificate) => string | undefined;
}

/**
 * Opens a TLS connection to the server at `address`, and checks its certificate as Go does. `options` says how to get
 * there. The socket fails before it sends any data if the certificate is refused.
 */
export function connectSecurely(
  options: ConnectionOptions,
  address: Address,
  context: TlsContext,
  { verifiesServer, otherName, refusal }: ServerRules,
): TLSSocket {
  const host = address.kind === "unix" ? "localhost" : address.host;
  let isAccepted = !verifiesServer;
  const socket: TLSSocket = connect({
    ...options,
    // The server name (SNI) must not be an IP address, and has no final dot (RFC 6066).
    ...(isIP(host) === 0 && { servername: host.replace(/\.$/, "") }),
    secureContext: context.secureContext,
    rejectUnauthorized: verifiesServer,
    checkServerIdentity(_, shown) {
      if (!verifiesServer) return undefined;
      const certificate = HAS_OPENSSL ? takeCertificate(socket) : verifyAgain(socket, context);
      if (certificate === undefined) return new Error(NOT_JUDGED);
      if (certificate instanceof Error) return certificate;
      if (!certificate.isFor(host) && (otherName === undefined || !certificate.isFor(otherName))) {
        const advice = `the certificate is not for ${host}: it needs that name as a subject alternative name`;
        return checkServerIdentity(host, shown) ?? new Error(advice);
      }
      const reason = refusal?.(certificate);
      isAccepted = reason === undefined;
      return isAccepted ? undefined : new Error(reason);
    },
  });
  if (!HAS_OPENSSL) {
    // A runtime that skips the function above, for example for a resumed session, must not get an unchecked connection.
    return socket.prependOnceListener("secureConnect", () => {
      if (!isAccepted) socket.destroy(new Error("this runtime has not let Quorate verify the certificate"));
    });
  }
  // The socket gets a new handle for each address that it tries, so only the last one counts.
  socket.prependOnceListener("secure", () => {
    preventGuessing(socket);
    if (verifiesServer) judgeCertificate(socket, context, "serverAuth");
  });
  return socket;
}
