import { createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import { type ChainLink, linkOf } from "./chain-link.ts";
import { pemCertificates, systemAuthorities } from "./system-authorities.ts";

/** Read once per process, as in Go. */
let ofSystem: string[] | undefined;

/**
 * What one side of a connection shows, and the authorities that it trusts. Those of the operating system are loaded
 * on first use, because that takes tens of milliseconds, and most members and commands never need them.
 */
export class TlsContext {
  readonly #own: SecureContextOptions;
  readonly #ca: Buffer | undefined;
  #secureContext: SecureContext | undefined;
  #authorities: readonly ChainLink[] | undefined;

  /** Without `ca`, the authorities of the operating system are trusted. Throws if OpenSSL cannot use `own`. */
  constructor(own: SecureContextOptions, ca: Buffer | undefined) {
    this.#own = own;
    this.#ca = ca;
    if (ca === undefined) createSecureContext({ ...own, ca: [] });
    else this.#secureContext = createSecureContext(this.options);
  }

  /** An authority is trusted even if it is not self-signed and its issuer is unknown, as in etcd. */
  get options(): SecureContextOptions {
    return { ...this.#own, ca: this.#ca ?? this.#pems(), allowPartialTrustChain: true };
  }

  get secureContext(): SecureContext {
    this.#secureContext ??= createSecureContext(this.options);
    return this.#secureContext;
  }

  get authorities(): readonly ChainLink[] {
    this.#authorities ??= this.#pems().flatMap((pem) => linkOf(pem) ?? []);
    return this.#authorities;
  }

  #pems(): string[] {
    if (this.#ca !== undefined) return pemCertificates(this.#ca.toString("latin1"));
    ofSystem ??= systemAuthorities(process.env);
    return ofSystem;
  }
}
