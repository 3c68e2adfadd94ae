import { once } from "node:events";
import { type Address, placeOf } from "../../platform/address.ts";
import { chainOf } from "../../platform/tls/chain.ts";
import { connectSecurely } from "../../platform/tls/secure-connection.ts";
import type { TlsContext } from "../../platform/tls/tls-context.ts";

export interface CertificateEnd {
  /** Such as "the certificate for clients". */
  readonly what: string;
  readonly endsAt: number;
}

export interface Handshake {
  /** The server's own one, and then its authorities. */
  readonly certificates: readonly CertificateEnd[];
  readonly asksForCertificate: boolean;
}

/** Reads the certificates of a server, also invalid ones. Sends no request. Undefined if the server does not speak TLS. */
export async function shakeHands(
  address: Address,
  context: TlsContext,
  timeoutMs: number,
): Promise<Handshake | undefined> {
  const socket = connectSecurely(placeOf(address), address, context, { verifiesServer: false });
  // A server may refuse the client's certificate after the handshake. The request for the status reports that.
  socket.on("error", () => undefined);
  try {
    await once(socket, "secureConnect", { signal: AbortSignal.timeout(timeoutMs) });
    const certificates = chainOf(socket.getPeerCertificate(true)).map(({ subject, valid_to }, depth) => ({
      what: depth === 0 ? "the certificate for clients" : `the certificate of the authority "${subject?.CN ?? ""}"`,
      endsAt: Date.parse(valid_to),
    }));
    // A client learns the signature algorithms of a server only from its request for a certificate.
    return { certificates, asksForCertificate: socket.getSharedSigalgs().length > 0 };
  } catch {
    return undefined;
  } finally {
    socket.destroy();
  }
}
