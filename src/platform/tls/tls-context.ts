import { createSecureContext, DEFAULT_CIPHERS, type SecureContext, type SecureContextOptions } from "node:tls";
import { type ChainLink, linkOf } from "./chain-link.ts";
import type { IsRevoked } from "./revocation-list.ts";
import { HAS_OPENSSL } from "./runtime.ts";
import { systemAuthorities } from "./system-authorities.ts";

/** The blocks that OpenSSL reads from a CA file: at the start of a line, or after a byte order mark. */
const CA_BLOCK = /(?<=^\uFEFF?)-----BEGIN ((?:TRUSTED |X509 )?CERTIFICATE)-----[^-]*^-----END \1-----/gm;

/** Read once per process, as in Go. */
let ofSystem: string[] | undefined;

/**
 * What one side of a connection shows, and the authorities that it trusts. Those of the operating system are loaded
 * on first use, because that takes tens of milliseconds, and most members and commands never need them.
 */
export class TlsContext {
  readonly #own: SecureContextOptions;
  readonly #ca: Buffer | undefined;
  readonly isRevoked: IsRevoked;
  #hasCycle: boolean | undefined;
  #secureContext: SecureContext | undefined;
  #authorities: readonly ChainLink[] | undefined;

  /** Without `ca`, the authorities of the operating system are trusted. Throws if OpenSSL cannot use `own`. */
  constructor(own: SecureContextOptions, ca: Buffer | undefined, isRevoked: IsRevoked = () => false) {
    this.#own = HAS_OPENSSL ? withSecurityLevel(own) : own;
    this.isRevoked = isRevoked;
    this.#ca = ca;
    // Without settings there is nothing to check, and the first context of a process takes 20 ms.
    if (!ca?.length && (own.cert ?? own.key ?? own.ciphers) === undefined) return;
    if (ca === undefined) createSecureContext({ ...this.#own, ca: [] });
    else this.#secureContext = createSecureContext(this.options);
  }

  /** An authority is trusted even if it is not self-signed and its issuer is unknown, as in etcd. */
  get options(): SecureContextOptions {
    return { ...this.#own, ca: this.#pems(), allowPartialTrustChain: true };
  }

  get secureContext(): SecureContext {
    this.#secureContext ??= createSecureContext(this.options);
    return this.#secureContext;
  }

  /** Revoked ones come last, so that a chain ends at the replacement of such a CA. */
  get authorities(): readonly ChainLink[] {
    this.#authorities ??= this.#pems()
      .flatMap((pem) => linkOf(pem) ?? [])
      .sort((a, b) => Number(this.isRevoked(a.certificate)) - Number(this.isRevoked(b.certificate)));
    return this.#authorities;
  }

  /** Whether trusted CAs may have signed each other. That cannot be ruled out if one of them is unreadable. */
  get hasCycle(): boolean {
    this.#hasCycle ??= this.authorities.length < this.#pems().length || hasCycle(this.authorities);
    return this.#hasCycle;
  }

  #pems(): string[] {
    if (this.#ca !== undefined) return this.#ca.toString().match(CA_BLOCK) ?? [];
    ofSystem ??= systemAuthorities(process.env);
    return ofSystem;
  }
}

/** Level 1 of OpenSSL allows RSA keys from 1024 bits, as Go does. The default level depends on the version of Node. */
export function withSecurityLevel(options: SecureContextOptions): SecureContextOptions {
  const { ciphers = DEFAULT_CIPHERS } = options;
  if (ciphers.includes("@SECLEVEL")) return options;
  // The level is a part of the list of suites for TLS 1.2, which must not be empty.
  return ciphers.split(":").every((suite) => suite.startsWith("TLS_"))
    ? { ...options, ciphers: `${ciphers}:HIGH:@SECLEVEL=1`, minVersion: "TLSv1.3" }
    : { ...options, ciphers: `${ciphers}:@SECLEVEL=1` };
}

/** Removes the CAs whose issuer is not among the rest, until only cycles are left. */
function hasCycle(authorities: readonly ChainLink[]): boolean {
  // OpenSSL ignores case, some spaces, and the order within a part of a name. Letters in sorted order cover all that.
  const loosely = (name = ""): string => [...name.toLowerCase().replace(/\\0[9a-d]|\W/g, "")].sort().join("");
  let rest = authorities
    .filter(({ certificate }) => !certificate.checkIssued(certificate))
    .map(({ certificate }) => ({ subject: loosely(certificate.subject), issuer: loosely(certificate.issuer) }));
  for (;;) {
    const issued = rest.filter((one) => rest.some((other) => other !== one && other.subject === one.issuer));
    if (issued.length === rest.length) return rest.length > 0;
    rest = issued;
  }
}
