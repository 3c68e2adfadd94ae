import type { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { wallClock } from "../node-env.ts";
import { type Chain, FAULTS, type Fault, type Use, verifiedChain } from "./chain.ts";
import { type Candidates, candidatesOf, rememberIssuers } from "./peer-chains.ts";
import { ShownCertificate } from "./shown-certificate.ts";
import type { TlsContext } from "./tls-context.ts";

type VerifyError = NodeJS.ErrnoException | null;

/** The only refusals of OpenSSL that a valid chain overrules: their codes, or the text if Node has no code. */
const OVERRULED = new Set([
  // anyExtendedKeyUsage, or a key usage without digitalSignature.
  "INVALID_PURPOSE",
  // The certificate has the same name as its CA.
  "DEPTH_ZERO_SELF_SIGNED_CERT",
  // OpenSSL tries only one of several CAs with the same name, which may have another key or be expired.
  "CERT_SIGNATURE_FAILURE",
  "CERT_HAS_EXPIRED",
  // OpenSSL applies constraints for host names to the common name.
  "permitted subtree violation",
  "excluded subtree violation",
  // OpenSSL ignores a renewed CA if the certificate names the serial number of the old one. It also follows only the first
  // variant of a cross-signed CA.
  "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
  "SELF_SIGNED_CERT_IN_CHAIN",
]);

const accepted = new WeakMap<TLSSocket, ShownCertificate>();

/**
 * Makes a socket accept only a chain that is valid by the rules of Go, and that OpenSSL accepts or refuses for one of
 * the reasons above. Must be called before the handshake ends. Further calls change nothing.
 *
 * OpenSSL reports only the last fault of a chain, so INVALID_PURPOSE can hide that no trusted authority has signed it.
 * Therefore no fault is ever ignored: the whole chain is verified again.
 *
 * Node has no option for this. It asks `verifyError` of the socket's handle, which is replaced here.
 */
export function judgeCertificate(socket: TLSSocket, context: TlsContext, use: Use): void {
  const handle: { verifyError?: () => VerifyError } | null | undefined = Reflect.get(socket, "_handle");
  if (handle?.verifyError === undefined || Object.hasOwn(handle, "verifyError")) return;
  const ofOpenSsl = handle.verifyError.bind(handle);
  handle.verifyError = () => {
    const error = ofOpenSsl();
    if (error && !OVERRULED.has(error.code ?? "") && !OVERRULED.has(error.message)) return error;
    const { candidates, chain } = examine(socket, context, use, !error);
    if (typeof chain !== "string") {
      accepted.set(socket, new ShownCertificate(chain[0], [...chain, ...candidates]));
      return null;
    }
    // The purpose may be acceptable, and then it would be the wrong reason.
    return error && error.code !== "INVALID_PURPOSE" ? error : errorOf(chain);
  };
}

export const NOT_JUDGED = "this version of Node does not let Quorate verify certificates";

/** Returns, once, the certificate that `judgeCertificate` has accepted. Without one, the connection must be refused. */
export function takeCertificate(socket: TLSSocket): ShownCertificate | undefined {
  const certificate = accepted.get(socket);
  accepted.delete(socket);
  return certificate;
}

/**
 * Verifies the chain of a server by the rules of Go, after Bun or Deno has accepted it. Their refusals are never overruled,
 * and constraints that only OpenSSL evaluates are refused.
 */
export function verifyAgain(socket: TLSSocket, context: TlsContext): ShownCertificate | Error {
  const { candidates, chain } = examine(socket, context, "serverAuth", false);
  return typeof chain === "string" ? errorOf(chain) : new ShownCertificate(chain[0], [...chain, ...candidates]);
}

const errorOf = (fault: Fault): Error => Object.assign(new Error(FAULTS[fault]), { code: fault });

/** For reports about a server that is not judged: its valid chain, or else the chain that the names suggest. */
export function chainForReport(socket: TLSSocket, context: TlsContext): readonly X509Certificate[] {
  const { candidates, chain } = examine(socket, context, "serverAuth", socket.authorized);
  if (typeof chain !== "string") return chain;
  const issuers = [...context.authorities.map(({ certificate }) => certificate), ...candidates];
  const found = new Map(candidates.slice(0, 1).map((own) => [own.fingerprint256, own]));
  for (const below of found.values()) {
    const issuer = issuers.find((each) => below.checkIssued(each));
    if (issuer !== undefined) found.set(issuer.fingerprint256, issuer);
  }
  return [...found.values()];
}

function examine(socket: TLSSocket, context: TlsContext, use: Use, isAcceptedByOpenSsl: boolean) {
  const rules = { authorities: context.authorities, use, now: wallClock(), isAcceptedByOpenSsl };
  let candidates: Candidates = [];
  let chain: Chain | Fault = "CERT_REJECTED";
  for (candidates of candidatesOf(socket, context, isAcceptedByOpenSsl)) {
    chain = verifiedChain(candidates, rules);
    if (typeof chain === "string") continue;
    rememberIssuers(chain.slice(1, -1));
    break;
  }
  return { candidates, chain };
}
