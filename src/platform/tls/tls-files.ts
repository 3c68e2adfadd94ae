import { constants, createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import type { SecureContextOptions } from "node:tls";
import { messageOf } from "../../../storage/is-error.ts";
import type { Logger } from "../logging/log.ts";
import { ClientExpiries } from "./client-expiries.ts";
import { type Expiry, endOfAuthorities, endOfChain } from "./expiry.ts";
import { type IsRevoked, revocationsIn } from "./revocation-list.ts";
import type { NamedFile, TlsConfig, TlsFileNames, TlsProtocols } from "./tls-config.ts";
import { TlsContext } from "./tls-context.ts";

const { SSL_OP_NO_TICKET, SSL_OP_NO_RENEGOTIATION } = constants;

type FileKind = keyof TlsFileNames;
type Contents = { readonly [Kind in FileKind]?: Buffer };

/** Files that belong together. */
interface Part {
  readonly kinds: readonly FileKind[];
  /** The contents that were read last and cannot be used. */
  refused: Contents | undefined;
  failure: string;
}

const PARTS: readonly (readonly FileKind[])[] = [["cert", "key"], ["clientCert", "clientKey"], ["trustedCa"], ["crl"]];

/** What new connections use until the files change. */
export interface TlsMaterial {
  /** For connections that others open. */
  readonly server: TlsContext;
  /** For connections to others. */
  readonly client: TlsContext;
  readonly expiries: readonly Expiry[];
  /** The SHA-256 fingerprints of the certificates in the CA file. */
  readonly trustedCas: readonly string[];
}

/**
 * The certificates, keys and revocation lists of one kind of connections. The files can be replaced while the member is
 * running. An operator replaces one file after the other, so for a moment a certificate and its key do not match. The
 * previous ones stay in use until they do. This does not delay the other files: a revocation has to count at once.
 *
 * The files are read for each new connection. They are read synchronously, because this takes microseconds for local
 * files of a few kilobytes, while a handshake takes milliseconds. Asynchronous reads would use the threads that write
 * the log.
 */
export class TlsFiles {
  readonly config: TlsConfig;
  /** The clients that were admitted with these files, at any port. */
  readonly clients: ClientExpiries;
  readonly #logger: Logger;
  readonly #parts = PARTS.map((kinds): Part => ({ kinds, refused: undefined, failure: "" }));
  #material: TlsMaterial;
  #used: Contents;

  /** Throws an error that names the file and the reason if the files cannot be used. */
  constructor(config: TlsConfig, logger: Logger) {
    this.config = config;
    this.clients = new ClientExpiries(logger);
    this.#logger = logger;
    this.#used = contentsOf(config.files, PARTS.flat());
    this.#material = materialOf(config, this.#used);
  }

  /** Returns the files for a new connection. Returns the same object until the files change. */
  current(): TlsMaterial {
    for (const part of this.#parts) {
      try {
        this.#update(part);
      } catch (thrown) {
        const error = messageOf(thrown);
        if (error !== part.failure) {
          const { endpoint } = this.config;
          this.#logger.warn({ error }, `${endpoint} TLS files cannot be used; the previous files stay in use`);
        }
        part.failure = error;
      }
    }
    return this.#material;
  }

  #update(part: Part): void {
    const { files, endpoint } = this.config;
    const read = contentsOf(files, part.kinds);
    if (isSame(part, read, this.#used)) {
      if (part.failure !== "") this.#logger.info(pathsOf(files, part), `${endpoint} TLS files can be used again`);
      // The next failure is logged again.
      part.failure = "";
      part.refused = undefined;
      return;
    }
    if (part.refused !== undefined && isSame(part, read, part.refused)) return;
    part.refused = read;
    const contents = { ...this.#used, ...read };
    this.#material = materialOf(this.config, contents);
    this.#used = contents;
    part.refused = undefined;
    part.failure = "";
    this.#logger.info(pathsOf(files, part), `${endpoint} TLS files have changed and are in use`);
  }
}

const NO_AUTHORITIES = Buffer.alloc(0);

function pathsOf(names: TlsFileNames, { kinds }: Part): object {
  return Object.fromEntries(kinds.flatMap((kind) => (names[kind] ? [[names[kind].flag, names[kind].path]] : [])));
}

function contentsOf(names: TlsFileNames, kinds: readonly FileKind[]): Contents {
  const contents: { [Kind in FileKind]?: Buffer } = {};
  for (const kind of kinds) {
    const file = names[kind];
    if (file !== undefined) contents[kind] = readNamed(file);
  }
  return contents;
}

function readNamed({ flag, path }: NamedFile): Buffer {
  try {
    return readFileSync(path);
  } catch (thrown) {
    throw new Error(`cannot read --${flag} ${path}: ${messageOf(thrown)}: name a PEM file that this member may read`);
  }
}

function isSame({ kinds }: Part, a: Contents, b: Contents): boolean {
  return kinds.every((kind) => {
    const [one, other] = [a[kind], b[kind]];
    return one === undefined || other === undefined ? one === other : one.equals(other);
  });
}

/** Checks the files. OpenSSL would accept some damaged ones silently, and then refuse every connection. */
function materialOf({ files: names, protocols, clientCertRequired }: TlsConfig, contents: Contents): TlsMaterial {
  const { cert, key, clientCert, clientKey, trustedCa: ca, crl } = contents;
  checkPair(names.cert, names.key, cert, key);
  checkPair(names.clientCert, names.clientKey, clientCert, clientKey);
  const expiries = expiriesOf(names, contents);
  const revoked = revokedIn(names.crl, crl);
  const clientOptions = contextOptions(protocols, clientCert ?? cert, clientKey ?? key);
  return {
    // A server that asks for no certificates needs no authorities.
    server: contextOf(
      contextOptions(protocols, cert, key),
      ca ?? (clientCertRequired ? undefined : NO_AUTHORITIES),
      revoked,
      names.cert,
    ),
    client: contextOf(clientOptions, ca, revoked, names.clientCert ?? names.cert),
    expiries,
    trustedCas: names.trustedCa && ca ? certificatesIn(names.trustedCa, ca).map((each) => each.fingerprint256) : [],
  };
}

function expiriesOf(names: TlsFileNames, contents: Contents): Expiry[] {
  const read = (kind: FileKind): { readonly file: NamedFile; readonly certificates: X509Certificate[] }[] => {
    const [file, pem] = [names[kind], contents[kind]];
    return file === undefined || pem === undefined ? [] : [{ file, certificates: certificatesIn(file, pem) }];
  };
  const chains = [...read("cert"), ...read("clientCert")];
  const own = chains.flatMap(({ certificates }) => certificates);
  return [
    ...chains.map(({ file, certificates }) => ({ ...file, endsAt: endOfChain(certificates) })),
    ...read("trustedCa").map(({ file, certificates }) => ({ ...file, endsAt: endOfAuthorities(certificates, own) })),
  ];
}

/**
 * Session resumption is disabled, because a resumed session has no client certificate to check against the current
 * files. Renegotiation is disabled, because it costs the server more than the client, and etcd does not use it.
 */
function contextOptions(
  { minVersion, maxVersion, ciphers }: TlsProtocols,
  cert: Buffer | undefined,
  key: Buffer | undefined,
): SecureContextOptions {
  return {
    minVersion,
    maxVersion,
    ...(ciphers !== undefined && { ciphers }),
    ...(cert !== undefined && key !== undefined && { cert, key }),
    secureOptions: SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION,
    sessionIdContext: "quorate",
  };
}

/** Throws, for example, if a key is too short for OpenSSL. */
function contextOf(
  options: SecureContextOptions,
  ca: Buffer | undefined,
  revoked: IsRevoked,
  cert: NamedFile | undefined,
): TlsContext {
  try {
    return new TlsContext(options, ca, revoked);
  } catch (thrown) {
    const files = cert === undefined ? "these files" : `--${cert.flag} ${cert.path} and its key`;
    throw new Error(`cannot use TLS with ${files}: ${messageOf(thrown)}`);
  }
}

function checkPair(
  certFile: NamedFile | undefined,
  keyFile: NamedFile | undefined,
  cert: Buffer | undefined,
  pem: Buffer | undefined,
): void {
  if (certFile === undefined || keyFile === undefined || cert === undefined || pem === undefined) return;
  const [leaf] = certificatesIn(certFile, cert);
  const keyName = `--${keyFile.flag} ${keyFile.path}`;
  let key: KeyObject;
  try {
    key = createPrivateKey(pem);
  } catch (thrown) {
    throw new Error(`${keyName} must hold a private key in PEM, without a pass phrase: ${messageOf(thrown)}`);
  }
  if (leaf?.checkPrivateKey(key) !== true) {
    const certName = `--${certFile.flag} ${certFile.path}`;
    throw new Error(`${keyName} does not belong to the first certificate of ${certName}: name a pair`);
  }
}

/** Returns the certificates in a PEM file. Throws if there is none. */
function certificatesIn({ flag, path }: NamedFile, pem: Buffer): X509Certificate[] {
  const text = pem.toString("latin1");
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
  if ((text.match(/-----BEGIN CERTIFICATE-----/g) ?? []).length > blocks.length) {
    // OpenSSL ignores an incomplete certificate. With a file that is only half written, the server would refuse clients
    // of the last authority.
    throw new Error(`--${flag} ${path} holds a certificate without its end: it must be a PEM file, whole`);
  }
  if (blocks.length === 0) throw new Error(`--${flag} ${path} holds no certificate: it must be a PEM file with one`);
  return blocks.map((block, i) => {
    try {
      return new X509Certificate(block);
    } catch (thrown) {
      throw new Error(`--${flag} ${path}: its certificate number ${i + 1} is damaged: ${messageOf(thrown)}`);
    }
  });
}

function revokedIn(file: NamedFile | undefined, list: Buffer | undefined): IsRevoked {
  if (file === undefined || list === undefined) return () => false;
  try {
    return revocationsIn(list);
  } catch (thrown) {
    throw new Error(`--${file.flag} ${file.path} is no certificate revocation list: ${messageOf(thrown)}`);
  }
}
