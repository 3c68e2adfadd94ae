import { X509Certificate } from "node:crypto";
import { type DetailedPeerCertificate, TLSSocket } from "node:tls";
import type { TlsContext } from "./tls-context.ts";

/** The certificate of the other side, and then possible issuers in any order. None of them is verified. */
export type Candidates = readonly X509Certificate[];

const MIB = 2 ** 20;
/**
 * Up to how many leaked bytes the presented chain is read: always; if nothing else gives a valid chain; and if OpenSSL
 * has also accepted it. So ordinary connections and strangers cannot use up the last part.
 */
const LEAK_LIMITS = { always: 8 * MIB, ifNeeded: 16 * MIB, ifAccepted: 32 * MIB };
let leakedBytes = 0;

/** The intermediate CAs of the latest valid chains, by fingerprint. They are candidates like any other, not trusted. */
const knownIssuers = new Map<string, X509Certificate>();
const MAX_KNOWN_ISSUERS = 64;

/**
 * Gets the certificates of the other side of a connection. Node has two ways, and each has a fault:
 *
 * - `getPeerX509Certificate` returns exactly what was presented. Node 20 to 24 remove the issuers from the connection
 *   and never free them, so a process can afford that only some thousand times.
 * - `getPeerCertificate(true)` guesses one chain by names, from the trusted CAs too. It can leave out presented
 *   certificates, and never returns if trusted CAs have signed each other.
 *
 * The caller must stop at the first list that contains a valid chain. Works once for each connection.
 */
export function* candidatesOf(
  socket: TLSSocket,
  context: TlsContext,
  isAcceptedByOpenSsl: boolean,
): Generator<Candidates> {
  const { always, ifNeeded, ifAccepted } = LEAK_LIMITS;
  if (leakedBytes >= always) {
    const guessed = guessedBy(socket, !context.hasCycle);
    if (guessed.length === 0) return;
    yield guessed;
    yield [...guessed, ...[...knownIssuers.values()].filter((issuer) => !context.isRevoked(issuer))];
  }
  if (leakedBytes < (isAcceptedByOpenSsl ? ifAccepted : ifNeeded)) yield presentedBy(socket);
}

export function rememberIssuers(issuers: readonly X509Certificate[]): void {
  for (const { fingerprint256: id, raw } of issuers) {
    // The original would keep all certificates in memory that were presented after it.
    const copy = knownIssuers.get(id) ?? new X509Certificate(raw);
    knownIssuers.delete(id);
    knownIssuers.set(id, copy);
  }
  for (const oldest of knownIssuers.keys()) if (knownIssuers.size > MAX_KNOWN_ISSUERS) knownIssuers.delete(oldest);
}

function presentedBy(socket: TLSSocket): Candidates {
  const chain: X509Certificate[] = [];
  for (let next = socket.getPeerX509Certificate(); next; next = next.issuerCertificate) chain.push(next);
  const hasLeaked = chain.length > 1 && socket.getPeerX509Certificate()?.issuerCertificate === undefined;
  // An estimate for the size of a parsed certificate.
  if (hasLeaked) for (const { raw } of chain.slice(1)) leakedBytes += 10 * raw.length;
  return chain;
}

function guessedBy(socket: TLSSocket, withIssuers: boolean): Candidates {
  const chain = new Set<DetailedPeerCertificate>();
  let next = TLSSocket.prototype.getPeerCertificate.call(socket, withIssuers) as DetailedPeerCertificate | undefined;
  for (; next?.raw !== undefined && !chain.has(next); next = next.issuerCertificate) chain.add(next);
  return Array.from(chain, ({ raw }) => new X509Certificate(raw));
}

/** Node asks for the guessed chain after each handshake with a server. This gives it only the server's own certificate. */
export function preventGuessing(socket: TLSSocket): void {
  const own = socket.getPeerCertificate();
  Reflect.set(socket, "getPeerCertificate", () => own);
}
