import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { type IsRevoked, serialOf } from "./revocation-list.ts";
import type { CertificateRules } from "./tls-config.ts";

/** A host name in lower case, without a final dot. Only such a name can match a wildcard. */
const HOST_NAME = /^\w[\w-]*(\.\w[\w-]*)*$/;
/** In such a subject, nothing is escaped, and each line is one attribute. A line break within a value would be escaped. */
const PLAIN_SUBJECT = /^[\w\n =.:@*/-]*$/;

/** The certificate that the other side of a connection has shown. Its signatures and dates are already checked. */
export class ShownCertificate {
  readonly #certificate: X509Certificate;
  /** The IP addresses and host names for which the certificate is valid. */
  readonly addresses: readonly string[];
  readonly hostnames: readonly string[];
  /** All certificates that were presented or verified. */
  readonly #all: readonly X509Certificate[];

  constructor(own: X509Certificate, all: readonly X509Certificate[]) {
    this.#certificate = own;
    const alternatives = alternativesIn(this.#certificate.subjectAltName ?? "");
    this.addresses = alternatives.filter(({ kind }) => kind === "IP Address").map(({ value }) => value);
    this.hostnames = alternatives.filter(({ kind }) => kind === "DNS").map(({ value }) => value);
    this.#all = all;
  }

  /** In milliseconds since 1970. */
  get startsAt(): number {
    return Date.parse(this.#certificate.validFrom);
  }

  get endsAt(): number {
    return Date.parse(this.#certificate.validTo);
  }

  /** If there are several, the last one, as in etcd. */
  get commonName(): string {
    const { subject = "" } = this.#certificate;
    if (PLAIN_SUBJECT.test(subject)) return subject.match(/(?<=^CN=).*/gm)?.at(-1) ?? "";
    // This is slow, because Node also encodes the key and computes three fingerprints.
    return [this.#certificate.toLegacyObject().subject?.CN].flat().at(-1) ?? "";
  }

  /**
   * Follows the rules of Go: the common name is no host name, and "*" stands for the whole first label. Node and OpenSSL
   * would refuse wildcards with two labels, such as *.lan.
   */
  isFor(host: string): boolean {
    if (isIP(host) !== 0) return this.#certificate.checkIP(host.replace(/%.*/, "")) !== undefined;
    const exact = host.replace(/[A-Z]/g, (letter) => letter.toLowerCase());
    const name = exact.replace(/\.$/, "");
    const matching = HOST_NAME.test(name) ? [exact, name, name.replace(/^[^.]+\./, "*.")] : [exact];
    return this.hostnames.some((own) => matching.includes(own.toLowerCase()));
  }

  /** Returns why the certificate is refused, or undefined. */
  refusal(isRevoked: IsRevoked, { allowedNames, allowedHostnames }: CertificateRules): string | undefined {
    const serial = this.#all.find(isRevoked)?.serialNumber;
    if (serial !== undefined) return `certificate serial ${serialOf(serial)} is revoked`;
    if (allowedNames.length > 0 && !allowedNames.includes(this.commonName)) {
      return `the certificate's common name ${JSON.stringify(this.commonName)} is not allowed`;
    }
    if (allowedHostnames.length > 0 && !allowedHostnames.some((host) => this.isFor(host))) {
      return "the certificate is for none of the allowed host names";
    }
    return undefined;
  }
}

/** Parses Node's list of alternative names. A name with special characters is in quotes. No host has such a name. */
function alternativesIn(text: string): { readonly kind: string; readonly value: string }[] {
  const entries = text.matchAll(/([^:,]+):("(?:[^"\\]|\\.)*"|[^,]*)(?:, |$)/gy);
  return Array.from(entries, ([, kind = "", value = ""]) => ({ kind, value }));
}
