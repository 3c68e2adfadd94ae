export interface NamedFile {
  readonly flag: string;
  readonly path: string;
}

/** The PEM files for the TLS connections of one kind. Undefined if the flag is not set. */
export interface TlsFileNames {
  readonly cert: NamedFile | undefined;
  readonly key: NamedFile | undefined;
  /** Shown to servers, instead of `cert`. */
  readonly clientCert: NamedFile | undefined;
  readonly clientKey: NamedFile | undefined;
  /** If undefined, the authorities of the operating system are trusted. */
  readonly trustedCa: NamedFile | undefined;
  readonly crl: NamedFile | undefined;
}

/** What a certificate must contain, besides the signature of a trusted authority. */
export interface CertificateRules {
  /** One of these common names. Empty allows all. */
  readonly allowedNames: readonly string[];
  /** It must be valid for one of these host names or IP addresses. Empty allows all. */
  readonly allowedHostnames: readonly string[];
}

/** The versions of TLS that connections may use. */
export interface TlsProtocols {
  readonly minVersion: "TLSv1.2" | "TLSv1.3";
  readonly maxVersion: "TLSv1.2" | "TLSv1.3";
  /** The allowed cipher suites in OpenSSL's notation. If undefined, those that Node allows. */
  readonly ciphers: string | undefined;
}

/** A certificate that the member creates and signs with its own key. */
export interface SelfSigned {
  /** The host names and IP addresses for which it is valid. */
  readonly hosts: readonly string[];
  readonly years: number;
}

/** The TLS settings for clients, or for other members. */
export interface TlsConfig extends CertificateRules {
  readonly endpoint: "client" | "peer";
  readonly files: TlsFileNames;
  readonly protocols: TlsProtocols;
  /** Refuses incoming connections without a client certificate of a trusted authority. */
  readonly clientCertRequired: boolean;
  /** Refuses a client certificate that has addresses or host names if the connection comes from another address. */
  readonly checksSource: boolean;
  /** A wildcard certificate that covers one of these hosts may come from the addresses of that host. */
  readonly knownHosts?: readonly string[];
  /** A certificate for one of these hosts may come from any address. The name of a new pod resolves late. */
  readonly initialMemberHosts?: readonly string[];
  /** The certificates of servers may be for this name instead of their hosts. */
  readonly commonDomain?: string | undefined;
  /**
   * If set, the member creates `files.cert` and `files.key` if they are missing. It then accepts any certificate of the
   * members that it connects to, because no authority has signed theirs either.
   */
  readonly selfSigned?: SelfSigned;
}
