import type { KeyObject, X509Certificate } from "node:crypto";
import { type ChainLink, linkOf } from "./chain-link.ts";
import { allows } from "./name-constraints.ts";
import { meetsPolicies } from "./policies.ts";

const USES = { serverAuth: "2b06010505070301", clientAuth: "2b06010505070302" } as const;
const ANY_USE = "551d2500";
export type Use = keyof typeof USES;

/** Bounds the work for one connection. */
const MAX_ISSUERS_TRIED = 100;
const MIN_RSA_BITS = 1024;
const MAX_RSA_EXPONENT = 2n ** 31n - 1n;
const CURVES = ["secp224r1", "prime256v1", "secp384r1", "secp521r1"];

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

/** A certificate, and its issuers up to a trusted one. */
export type Chain = readonly [X509Certificate, ...X509Certificate[]];

export interface ChainRules {
  readonly authorities: readonly ChainLink[];
  readonly use: Use;
  readonly now: number;
  /** Allows the constraints that only OpenSSL evaluates, on the first path. No other check relies on OpenSSL. */
  readonly isAcceptedByOpenSsl: boolean;
}

/**
 * Finds a chain from the first certificate to one of the authorities that is valid by the rules of Go. The other
 * certificates may be in any order, and need not belong to it.
 */
export function verifiedChain([own, ...others]: readonly X509Certificate[], rules: ChainRules): Chain | Fault {
  const { authorities } = rules;
  const leaf = own && linkOf(own);
  if (leaf === undefined) return "CERT_REJECTED";
  const ofLeaf = ownFault(leaf, rules);
  if (ofLeaf !== undefined) return ofLeaf;
  if (authorities.some(({ certificate }) => certificate.raw.equals(leaf.certificate.raw))) return [leaf.certificate];

  const links = [...authorities, ...others.flatMap((each) => linkOf(each) ?? [])];
  let fault: Fault | undefined;
  let tried = 0;
  let { isAcceptedByOpenSsl } = rules;
  const complete = (below: readonly ChainLink[], last: ChainLink): ChainLink[] | undefined => {
    for (const issuer of possibleIssuers(last, links)) {
      // CAs that have signed each other form a cycle.
      if (below.slice(1).some((link) => isSameAuthority(link, issuer))) continue;
      if (++tried > MAX_ISSUERS_TRIED) return undefined;
      const isTrusted = authorities.includes(issuer);
      const chain = [...below, issuer];
      const found =
        ownFault(issuer, { ...rules, isAcceptedByOpenSsl }) ??
        issuerFault(issuer, isTrusted, last, below.length - 1) ??
        (isTrusted ? constraintFault(chain) : undefined);
      fault ??= found;
      if (found === undefined) {
        const whole = isTrusted ? chain : complete(chain, issuer);
        if (whole !== undefined) return whole;
      }
      // OpenSSL may have verified the path through this issuer, and no other. It never accepts one with wrong dates.
      if (found !== "CERT_HAS_EXPIRED" && found !== "CERT_NOT_YET_VALID") isAcceptedByOpenSsl = false;
    }
    return undefined;
  };
  const chain = complete([leaf], leaf);
  if (chain !== undefined) return [leaf.certificate, ...chain.slice(1).map(({ certificate }) => certificate)];
  return tried > MAX_ISSUERS_TRIED ? "CERT_CHAIN_TOO_LONG" : (fault ?? "UNABLE_TO_GET_ISSUER_CERT_LOCALLY");
}

/** Several CAs can have the same name. Those with a matching key identifier come first. */
function possibleIssuers({ issuer, certificate }: ChainLink, links: readonly ChainLink[]): Set<ChainLink> {
  const named = links.filter(({ subject }) => subject.equals(issuer));
  return new Set([...named.filter((link) => certificate.checkIssued(link.certificate)), ...named]);
}

function isSameAuthority(a: ChainLink, b: ChainLink): boolean {
  return a.subject.equals(b.subject) && a.encodedKey.equals(b.encodedKey);
}

/** Like Go, ignores the key usage, and applies the extended key usage of an authority to all certificates below it. */
function ownFault(
  { certificate, key, uses, hasOtherConstraints }: ChainLink,
  { use, now, isAcceptedByOpenSsl }: ChainRules,
): Fault | undefined {
  // A date that cannot be parsed fails these comparisons.
  if (!(now >= Date.parse(certificate.validFrom))) return "CERT_NOT_YET_VALID";
  if (!(now <= Date.parse(certificate.validTo))) return "CERT_HAS_EXPIRED";
  if (uses !== undefined && !uses.includes(USES[use]) && !uses.includes(ANY_USE)) return "INVALID_PURPOSE";
  return (hasOtherConstraints && !isAcceptedByOpenSsl) || !isStrong(key) ? "CERT_REJECTED" : undefined;
}

/** Unlike in RFC 5280, a self-issued CA also counts for `pathLength`. */
function issuerFault(issuer: ChainLink, isTrusted: boolean, signed: ChainLink, pathLength: number): Fault | undefined {
  if (!issuer.maySignCertificates && !(isTrusted && issuer.isVersion1)) return "INVALID_CA";
  if (pathLength > issuer.maxPathLength) return "PATH_LENGTH_EXCEEDED";
  if (!signed.hasStrongSignature) return "CERT_REJECTED";
  return signed.certificate.verify(issuer.key) ? undefined : "CERT_SIGNATURE_FAILURE";
}

/** Is checked last, because it can take long: only certificates that a trusted authority has signed get here. */
function constraintFault(chain: readonly ChainLink[]): Fault | undefined {
  const isViolated = ({ nameConstraints }: ChainLink, depth: number): boolean =>
    nameConstraints !== undefined && !chain.slice(0, depth).every(({ names }) => allows(nameConstraints, names));
  return chain.some(isViolated) || !meetsPolicies(chain.slice(0, -1).reverse()) ? "CERT_REJECTED" : undefined;
}

function isStrong({ asymmetricKeyType: type, asymmetricKeyDetails: details }: KeyObject): boolean {
  const { modulusLength = 0, publicExponent = 0n } = details ?? {};
  if (type === "rsa") return modulusLength >= MIN_RSA_BITS && publicExponent <= MAX_RSA_EXPONENT;
  return type === "ec" ? CURVES.includes(details?.namedCurve ?? "") : type === "ed25519";
}
