import type { Logger } from "../../src/platform/logging/log.ts";
import type { TlsConfig } from "../../src/platform/tls/tls-config.ts";
import { TlsFiles } from "../../src/platform/tls/tls-files.ts";
import { type Authority, type Certificate, CertificateFiles, createAuthority } from "./certificates.ts";

/** The certificates for a port with TLS, and for a client that it accepts. */
export interface Secured {
  readonly authority: Authority;
  readonly files: CertificateFiles;
  readonly paths: { readonly certFile: string; readonly keyFile: string; readonly trustedCaFile: string };
  /** The certificate of a client. */
  readonly client: Certificate;
  open(logger: Logger, changes?: Partial<TlsConfig>): TlsFiles;
}

export function createSecured(): Secured {
  const authority = createAuthority();
  const files = new CertificateFiles();
  const server = files.write("server", authority.issue("server", "serverAuth"));
  const trustedCaFile = files.text("ca.crt", authority.cert);
  const paths = { certFile: server.cert, keyFile: server.key, trustedCaFile };
  const client = authority.issue("client", "clientAuth");
  const open: Secured["open"] = (logger, changes) => new TlsFiles({ ...tlsConfigOf(paths), ...changes }, logger);
  return { authority, files, paths, client, open };
}

/** The settings of a port that requires certificates. */
export function tlsConfigOf(
  { certFile, keyFile, trustedCaFile }: Secured["paths"],
  endpoint: TlsConfig["endpoint"] = "client",
): TlsConfig {
  const prefix = endpoint === "peer" ? "peer-" : "";
  return {
    endpoint,
    files: {
      cert: { flag: `${prefix}cert-file`, path: certFile },
      key: { flag: `${prefix}key-file`, path: keyFile },
      clientCert: undefined,
      clientKey: undefined,
      trustedCa: { flag: `${prefix}trusted-ca-file`, path: trustedCaFile },
      crl: undefined,
    },
    protocols: { minVersion: "TLSv1.2", maxVersion: "TLSv1.3", ciphers: undefined },
    clientCertRequired: true,
    allowedNames: [],
    allowedHostnames: [],
    checksSource: endpoint === "peer",
  };
}
