import { readdirSync, readFileSync, statSync } from "node:fs";
import { delimiter, join } from "node:path";
import * as tls from "node:tls";

/** Where distributions keep their authorities. Like Go, Quorate reads the first of these files, and all directories. */
const FILES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/pki/tls/cacert.pem",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
const DIRECTORIES = ["/etc/ssl/certs", "/etc/pki/tls/certs"];

/**
 * Returns the authorities of the operating system in PEM. SSL_CERT_FILE replaces the usual file, and SSL_CERT_DIR the
 * usual directories. NODE_EXTRA_CA_CERTS adds a file.
 *
 * Without the first two variables, the authorities of Node are added where the system has none in files: in small
 * container images, and on other systems than Linux.
 */
export function systemAuthorities(variables: NodeJS.ProcessEnv): string[] {
  const { SSL_CERT_FILE: file, SSL_CERT_DIR: directories, NODE_EXTRA_CA_CERTS: extra } = variables;
  const bundle = (file ? [file] : FILES).find((path) => ifReadable(() => statSync(path)));
  const singles = (directories ? directories.split(delimiter) : DIRECTORIES).flatMap(
    (directory) => ifReadable(() => readdirSync(directory))?.map((name) => join(directory, name)) ?? [],
  );
  const found = [...(bundle === undefined ? [] : [bundle]), ...singles].flatMap(certificatesAt);
  const needsNode = !file && !directories && (found.length === 0 || process.platform !== "linux");
  return [...new Set([...found, ...(needsNode ? authoritiesOfNode() : []), ...(extra ? certificatesAt(extra) : [])])];
}

/** Returns the certificates in a PEM text. Like OpenSSL, ignores those that do not begin at the start of a line. */
export function pemCertificates(text: string): string[] {
  return text.match(/^-----BEGIN CERTIFICATE-----[^-]*^-----END CERTIFICATE-----/gm) ?? [];
}

function certificatesAt(path: string): string[] {
  return pemCertificates(ifReadable(() => readFileSync(path, "latin1")) ?? "");
}

/** Since version 22.15, Node has a function whose result also follows its option --use-system-ca. */
function authoritiesOfNode(): readonly string[] {
  const { getCACertificates } = tls as { getCACertificates?: () => string[] };
  return getCACertificates?.() ?? tls.rootCertificates;
}

/** Most of the places do not exist, and the directories also contain subdirectories and private files. */
function ifReadable<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch (thrown) {
    const { code = "" } = thrown as NodeJS.ErrnoException;
    if (["ENOENT", "ENOTDIR", "EISDIR", "EACCES", "EPERM", "ELOOP"].includes(code)) return undefined;
    throw thrown;
  }
}
