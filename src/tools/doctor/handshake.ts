import { once } from "node:events";
import type { Address } from "../../platform/network/address.ts";
import { connectSecurely } from "../../platform/tls/secure-connection.ts";
import type { TlsContext } from "../../platform/tls/tls-context.ts";
import { chainForReport } from "../../platform/tls/verdict.ts";
import { socketTo } from "../cli/connection/metrics.ts";

export interface CertificateEnd {
  /** Such as "the certificate for clients". */
  readonly what: string;
  readonly endsAt: number;
  readonly isAuthority?: boolean | undefined;
  /** The member shows it to its peers, or verifies theirs with it. */
  readonly isForPeers?: boolean | undefined;
}

export interface Handshake {
  /** The server's own one, and then its authorities. */
  readonly certificates: readonly CertificateEnd[];
  readonly asksForCertificate: boolean;
}

/** Reads the certificates of a server, also invalid ones. Sends no request. Undefined if no TLS server answers. */
export async function shakeHands(
  address: Address,
  context: TlsContext,
  timeoutMs: number,
): Promise<Handshake | undefined> {
  const signal = AbortSignal.timeout(timeoutMs);
  const plain = await socketTo(address, signal).catch(() => undefined);
  if (plain === undefined) return undefined;
  const socket = connectSecurely({ socket: plain }, address, context, { verifiesServer: false });
  // A server may refuse the client's certificate after the handshake. The request for the status reports that.
  socket.on("error", () => undefined);
  try {
    await once(socket, "secureConnect", { signal });
    const chain = chainForReport(socket, context).map((certificate) => certificate.toLegacyObject());
    const certificates = chain.map(({ subject, valid_to }, depth) => ({
      what: depth === 0 ? "the certificate for clients" : `the certificate of the CA "${subject?.CN ?? ""}"`,
      endsAt: Date.parse(valid_to),
      isAuthority: depth > 0,
    }));
    // A client learns the signature algorithms of a server only from its request for a certificate.
    return { certificates, asksForCertificate: socket.getSharedSigalgs().length > 0 };
  } catch {
    return undefined;
  } finally {
    socket.destroy();
  }
}
