import { isSecureUrl, parseAddress } from "../../platform/network/address.ts";
import type { NamedFile, SelfSigned, TlsConfig, TlsProtocols } from "../../platform/tls/tls-config.ts";
import type { FlagReader } from "./flag-reader.ts";
import { ConfigError, type PeerSpec } from "./flag-values.ts";
import type { JoinConfig } from "./join.ts";

type Endpoint = TlsConfig["endpoint"];

/** The names of the flags, which etcd has not formed by a rule. */
export const TLS_FLAGS = {
  client: {
    cert: "cert-file",
    key: "key-file",
    clientCert: "client-cert-file",
    clientKey: "client-key-file",
    trustedCa: "trusted-ca-file",
    crl: "client-crl-file",
    certAuth: "client-cert-auth",
    allowedNames: "client-cert-allowed-cn",
    allowedHostnames: "client-cert-allowed-hostname",
    auto: "auto-tls",
  },
  peer: {
    cert: "peer-cert-file",
    key: "peer-key-file",
    clientCert: "peer-client-cert-file",
    clientKey: "peer-client-key-file",
    trustedCa: "peer-trusted-ca-file",
    crl: "peer-crl-file",
    certAuth: "peer-client-cert-auth",
    allowedNames: "peer-cert-allowed-cn",
    allowedHostnames: "peer-cert-allowed-hostname",
    auto: "peer-auto-tls",
  },
} as const;

/** From where the settings are read. Warnings are added to `warnings`. */
export interface TlsSource {
  readonly flags: FlagReader;
  readonly protocols: TlsProtocols;
  readonly dataDir: string;
  readonly warnings: string[];
}

/** Returns the TLS settings for clients, or undefined if no client URL uses TLS. Does not open the files. */
export function clientTlsConfig(source: TlsSource, listenUrls: readonly string[]): TlsConfig | undefined {
  const config = tlsConfig(source, "client", listenUrls);
  return listenUrls.some(isSecureUrl) ? config : undefined;
}

/** Returns the TLS settings for other members. They also apply to connections that this member opens. */
export function peerTlsConfig(source: TlsSource, listenUrls: readonly string[]): TlsConfig {
  const config = tlsConfig(source, "peer", listenUrls);
  const checksSource = !source.flags.bool("peer-skip-client-san-verification");
  // As in etcd, members with certificates of public authorities can share that of their domain.
  const commonDomain = config.files.trustedCa === undefined ? source.flags.text("discovery-srv") : "";
  return { ...config, checksSource, ...(commonDomain !== "" && { commonDomain }) };
}

/** Adds the hosts by which the certificates of other members are recognized without reverse DNS. */
export function withPeerHosts(tls: TlsConfig, initial: readonly PeerSpec[], join: JoinConfig | undefined): TlsConfig {
  const hostsOf = (urls: readonly string[]): string[] =>
    urls.map(parseAddress).flatMap((address) => (address?.kind === "tcp" ? [address.host] : []));
  const knownHosts = [...hostsOf(initial.flatMap(({ urls }) => urls)), ...tls.allowedHostnames];
  return { ...tls, knownHosts, initialMemberHosts: hostsOf(join?.founders ?? []) };
}

function tlsConfig(source: TlsSource, endpoint: Endpoint, listenUrls: readonly string[]): TlsConfig {
  const { flags, protocols, dataDir, warnings } = source;
  const names = TLS_FLAGS[endpoint];
  const file = (flag: string): NamedFile | undefined => {
    const path = flags.text(flag);
    return path === "" ? undefined : { flag, path };
  };
  const selfSigned = selfSignedFor(source, endpoint, listenUrls);
  const created = (name: string): NamedFile => ({ flag: names.auto, path: `${dataDir}/fixtures/${endpoint}/${name}` });
  const config: TlsConfig = {
    endpoint,
    files: {
      cert: selfSigned ? created("cert.pem") : file(names.cert),
      key: selfSigned ? created("key.pem") : file(names.key),
      clientCert: file(names.clientCert),
      clientKey: file(names.clientKey),
      trustedCa: file(names.trustedCa),
      crl: file(names.crl),
    },
    protocols,
    clientCertRequired: flags.bool(names.certAuth) || flags.text(names.trustedCa) !== "",
    allowedNames: flags.list(names.allowedNames),
    allowedHostnames: flags.list(names.allowedHostnames),
    checksSource: false,
    ...(selfSigned && { selfSigned }),
  };
  checkPair(flags, names.cert, names.key);
  checkPair(flags, names.clientCert, names.clientKey);
  if (config.allowedNames.length > 0 && config.allowedHostnames.length > 0) {
    throw new ConfigError(`--${names.allowedNames} and --${names.allowedHostnames} are mutually exclusive: give one`);
  }
  for (const url of listenUrls) checkListenUrl(config, flags.bool(names.certAuth), url, warnings);
  if (listenUrls.some(isSecureUrl)) warnAboutClientCerts(config, warnings);
  return config;
}

/** Returns undefined if this member creates no certificate for these URLs. */
function selfSignedFor(
  { flags, warnings }: TlsSource,
  endpoint: Endpoint,
  listenUrls: readonly string[],
): SelfSigned | undefined {
  const { auto, cert, key, certAuth, trustedCa, crl, allowedNames, allowedHostnames } = TLS_FLAGS[endpoint];
  if (!flags.bool(auto)) return undefined;
  if (flags.text(cert) !== "" || flags.text(key) !== "") {
    warnings.push(`ignoring ${endpoint} auto TLS since certs given`);
    return undefined;
  }
  // etcd ignores these flags then, and accepts everybody.
  const lists = [trustedCa, crl, allowedNames, allowedHostnames].filter((flag) => flags.text(flag) !== "");
  const checks = [...(flags.bool(certAuth) ? [certAuth] : []), ...lists];
  if (checks.length > 0) {
    throw new ConfigError(
      `--${auto} does not check certificates: leave out --${checks.join(" and --")}, or replace --${auto} by ` +
        `--${cert} and --${key}`,
    );
  }
  const years = flags.int("self-signed-cert-validity", 0, 1_000);
  if (years === 0) throw new ConfigError(`--self-signed-cert-validity must be at least 1 with --${auto}`);
  return { hosts: [...new Set(listenUrls.map(hostOf))], years };
}

/** Clients of a Unix socket expect a certificate for "localhost". */
function hostOf(url: string): string {
  const address = parseAddress(url);
  return address?.kind === "tcp" ? address.host : "localhost";
}

function checkPair(flags: FlagReader, cert: string, key: string): void {
  const [hasCert, hasKey] = [flags.text(cert) !== "", flags.text(key) !== ""];
  if (hasCert === hasKey) return;
  const [has, lacks] = hasCert ? [cert, key] : [key, cert];
  throw new ConfigError(`--${has} is of no use without --${lacks}: give both`);
}

function checkListenUrl({ endpoint, files }: TlsConfig, hasCertAuth: boolean, url: string, warnings: string[]): void {
  const { cert, key, certAuth } = TLS_FLAGS[endpoint];
  if (isSecureUrl(url)) {
    if (files.cert !== undefined) return;
    throw new ConfigError(
      `TLS key/cert (--${cert}, --${key}) must be provided for ${endpoint} url ${url} with HTTPS scheme`,
    );
  }
  if (files.cert !== undefined) {
    warnings.push(`scheme is http while key and cert files are present; ignoring key and cert files for ${url}`);
  }
  if (hasCertAuth) {
    warnings.push(`scheme is http while --${certAuth} is enabled; ignoring client cert auth for ${url}`);
  }
}

function warnAboutClientCerts(config: TlsConfig, warnings: string[]): void {
  const { certAuth, trustedCa, crl, allowedNames, allowedHostnames } = TLS_FLAGS[config.endpoint];
  if (config.clientCertRequired) return;
  for (const [flag, isSet] of [
    [crl, config.files.crl !== undefined],
    [allowedNames, config.allowedNames.length > 0],
    [allowedHostnames, config.allowedHostnames.length > 0],
  ] as const) {
    if (isSet) warnings.push(`--${flag} does not concern incoming connections without --${certAuth} or --${trustedCa}`);
  }
}
