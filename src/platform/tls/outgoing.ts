import type { TlsConfig, TlsFileNames } from "./tls-config.ts";

/** The files of a client: the authorities that it trusts, and the certificate that it presents. */
export type OutgoingFiles = Pick<TlsFileNames, "trustedCa" | "cert" | "key">;

/** Returns the TLS settings for connections to the client URLs of other members. */
export function outgoingTls({ trustedCa, cert, key }: OutgoingFiles): TlsConfig {
  return {
    endpoint: "client",
    files: { cert, key, trustedCa, clientCert: undefined, clientKey: undefined, crl: undefined },
    protocols: { minVersion: "TLSv1.2", maxVersion: "TLSv1.3", ciphers: undefined },
    clientCertRequired: false,
    allowedNames: [],
    allowedHostnames: [],
    checksSource: false,
  };
}
