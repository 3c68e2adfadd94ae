import type { Logger } from "../../src/platform/logging/log.ts";
import type { TlsConfig } from "../../src/platform/tls/tls-config.ts";
import { TlsFiles } from "../../src/platform/tls/tls-files.ts";
import type { CertificateFiles } from "../support/certificates.ts";
import { tlsConfigOf } from "../support/secured.ts";

/** Opens the files of a member for its peers. See `memberTlsConfig`. */
export function memberTls(
  files: CertificateFiles,
  name: string,
  changes: Partial<TlsConfig> = {},
): (logger: Logger) => TlsFiles {
  const config = { ...memberTlsConfig(files, name), ...changes };
  return (logger) => new TlsFiles(config, logger);
}

/** The peer settings of a member whose files are NAME.crt, NAME.key and ca.crt. */
export function memberTlsConfig(files: CertificateFiles, name: string): TlsConfig {
  const own = `${files.directory}/${name}`;
  return tlsConfigOf(
    { certFile: `${own}.crt`, keyFile: `${own}.key`, trustedCaFile: `${files.directory}/ca.crt` },
    "peer",
  );
}
