import type { KeyObject } from "node:crypto";
import type { DetailedPeerCertificate } from "node:tls";
import { type ChainLink, linkOf } from "./chain-link.ts";
import { allows } from "./name-constraints.ts";

const USES = { serverAuth: "2b06010505070301", clientAuth: "2b06010505070302" } as const;
const ANY_USE = "551d2500";
export type Use = keyof typeof USES;

/** Bounds the work for one connection. */
const MAX_CHAIN_LENGTH = 10;
const MIN_RSA_BITS = 2048;
const CURVES = ["prime256v1", "secp384r1", "secp521r1"];

/** The reasons for a refusal, with the codes and texts that Node has for them. */
export const FAULTS = {
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: "unable to get local issuer certificate",
  CERT_SIGNATURE_FAILURE: "certificate signature failure",
  CERT_NOT_YET_VALID: "certificate is not yet valid",
  CERT_HAS_EXPIRED: "certificate has expired",
  INVALID_CA: "invalid CA certificate",
  PATH_LENGTH_EXCEEDED: "path length constraint exceeded",
  CERT_CHAIN_TOO_LONG: "certificate chain too long",
  INVALID_PURPOSE: "unsuitable certificate purpose",
  CERT_REJECTED: "a certificate is damaged, has a weak key or signature, or does not meet a constraint",
} as const;
export type Fault = keyof typeof FAULTS;

/** Returns the certificate and those above it. Node has ordered them by their names, without checking signatures. */
export function chainOf(shown: DetailedPeerCertificate): DetailedPeerCertificate[] {
  const chain = new Set<DetailedPeerCertificate>();
  for (let next = shown; next !== undefined && !chain.has(next); next = next.issuerCertificate) chain.add(next);
  return [...chain];
}

/**
 * Verifies a chain by the rules of Go, without relying on any check of OpenSSL. Returns undefined if it leads from its
 * first certificate to one of the authorities.
 *
 * It is stricter than Go in two ways. It refuses constraints on anything but host names and IP addresses, and keys that
 * some versions of Node consider too short.
 */
export function chainFault(
  chain: readonly Buffer[],
  authorities: readonly ChainLink[],
  use: Use,
  now: number,
): Fault | undefined {
  let fault: Fault = "UNABLE_TO_GET_ISSUER_CERT_LOCALLY";
  const below: ChainLink[] = [];
  for (const der of chain) {
    if (below.length === MAX_CHAIN_LENGTH) return "CERT_CHAIN_TOO_LONG";
    const link = linkOf(der);
    if (link === undefined) return "CERT_REJECTED";
    const own = ownFault(link, use, now) ?? issuerFault(link, below, link.maySignCertificates);
    if (own !== undefined) return own;
    below.push(link);
    if (authorities.some(({ certificate }) => certificate.raw.equals(der))) return nameFault(below);
    // Several authorities can have the same name, for example an expired one and its successor.
    for (const authority of authorities.filter(({ subject }) => subject.equals(link.issuer))) {
      const maySign = authority.maySignCertificates || authority.isVersion1;
      const found =
        ownFault(authority, use, now) ?? issuerFault(authority, below, maySign) ?? nameFault([...below, authority]);
      if (found === undefined) return undefined;
      fault = found;
    }
  }
  return fault;
}

/** Like Go, ignores the key usage, and applies the extended key usage of an authority to all certificates below it. */
function ownFault(
  { certificate, key, uses, hasOtherConstraints }: ChainLink,
  use: Use,
  now: number,
): Fault | undefined {
  // A date that cannot be parsed fails these comparisons.
  if (!(now >= Date.parse(certificate.validFrom))) return "CERT_NOT_YET_VALID";
  if (!(now <= Date.parse(certificate.validTo))) return "CERT_HAS_EXPIRED";
  if (uses !== undefined && !uses.includes(USES[use]) && !uses.includes(ANY_USE)) return "INVALID_PURPOSE";
  return hasOtherConstraints || !isStrong(key) ? "CERT_REJECTED" : undefined;
}

/** `below` is the chain so far. The issuer must have signed its last certificate. */
function issuerFault(issuer: ChainLink, below: readonly ChainLink[], maySign: boolean): Fault | undefined {
  const signed = below.at(-1);
  if (signed === undefined) return undefined;
  if (!issuer.subject.equals(signed.issuer)) return "UNABLE_TO_GET_ISSUER_CERT_LOCALLY";
  if (!maySign) return "INVALID_CA";
  if (below.length - 1 > issuer.maxPathLength) return "PATH_LENGTH_EXCEEDED";
  if (!signed.hasStrongSignature) return "CERT_REJECTED";
  return signed.certificate.verify(issuer.key) ? undefined : "CERT_SIGNATURE_FAILURE";
}

/** Is checked last, because it can take long: only certificates that a trusted authority has signed get here. */
function nameFault(chain: readonly ChainLink[]): Fault | undefined {
  const isViolated = ({ nameConstraints }: ChainLink, depth: number): boolean =>
    nameConstraints !== undefined && !chain.slice(0, depth).every(({ names }) => allows(nameConstraints, names));
  return chain.some(isViolated) ? "CERT_REJECTED" : undefined;
}

function isStrong({ asymmetricKeyType: type, asymmetricKeyDetails: details }: KeyObject): boolean {
  if (type === "rsa") return (details?.modulusLength ?? 0) >= MIN_RSA_BITS;
  return type === "ec" ? CURVES.includes(details?.namedCurve ?? "") : type === "ed25519";
}
