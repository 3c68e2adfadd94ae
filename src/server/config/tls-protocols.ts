import { getCiphers } from "node:tls";
import type { TlsProtocols } from "../../platform/tls/tls-config.ts";
import type { FlagReader } from "./flag-reader.ts";
import { ConfigError } from "./flag-values.ts";

const VERSIONS: ReadonlyMap<string, TlsProtocols["minVersion"]> = new Map([
  ["TLS1.2", "TLSv1.2"],
  ["TLS1.3", "TLSv1.3"],
]);

/** The cipher suites of TLS 1.3. Like Go, Quorate always allows them. */
const TLS13_SUITES = ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"];

/** OpenSSL's names for Go's cipher suites of TLS 1.2. */
const TLS12_SUITES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: "ECDHE-ECDSA-AES128-GCM-SHA256",
    TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384: "ECDHE-ECDSA-AES256-GCM-SHA384",
    TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-ECDSA-CHACHA20-POLY1305",
    TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305: "ECDHE-ECDSA-CHACHA20-POLY1305",
    TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA: "ECDHE-ECDSA-AES128-SHA",
    TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256: "ECDHE-ECDSA-AES128-SHA256",
    TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA: "ECDHE-ECDSA-AES256-SHA",
    TLS_ECDHE_ECDSA_WITH_RC4_128_SHA: "ECDHE-ECDSA-RC4-SHA",
    TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256: "ECDHE-RSA-AES128-GCM-SHA256",
    TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384: "ECDHE-RSA-AES256-GCM-SHA384",
    TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-RSA-CHACHA20-POLY1305",
    TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305: "ECDHE-RSA-CHACHA20-POLY1305",
    TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA: "ECDHE-RSA-AES128-SHA",
    TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256: "ECDHE-RSA-AES128-SHA256",
    TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA: "ECDHE-RSA-AES256-SHA",
    TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA: "ECDHE-RSA-DES-CBC3-SHA",
    TLS_ECDHE_RSA_WITH_RC4_128_SHA: "ECDHE-RSA-RC4-SHA",
    TLS_RSA_WITH_AES_128_GCM_SHA256: "AES128-GCM-SHA256",
    TLS_RSA_WITH_AES_256_GCM_SHA384: "AES256-GCM-SHA384",
    TLS_RSA_WITH_AES_128_CBC_SHA: "AES128-SHA",
    TLS_RSA_WITH_AES_128_CBC_SHA256: "AES128-SHA256",
    TLS_RSA_WITH_AES_256_CBC_SHA: "AES256-SHA",
    TLS_RSA_WITH_3DES_EDE_CBC_SHA: "DES-CBC3-SHA",
    TLS_RSA_WITH_RC4_128_SHA: "RC4-SHA",
  }),
);

/** Reads the versions and cipher suites that all TLS connections may use. The errors are those of etcd. */
export function tlsProtocols(flags: FlagReader, warnings: string[]): TlsProtocols {
  const [min, max] = [flags.text("tls-min-version"), flags.text("tls-max-version")];
  const minVersion = versionOf(min) ?? "TLSv1.2";
  const maxVersion = versionOf(max) ?? "TLSv1.3";
  if (minVersion > maxVersion) throw new ConfigError(`min version (${min}) is greater than max version (${max})`);
  const suites = flags.list("cipher-suites");
  if (suites.length === 0) return { minVersion, maxVersion, ciphers: undefined };
  if (minVersion === "TLSv1.3") {
    throw new ConfigError("cipher suites cannot be configured when only TLS1.3 is enabled");
  }
  const known = new Set(getCiphers());
  const names: string[] = [...TLS13_SUITES];
  for (const suite of suites) {
    if (TLS13_SUITES.includes(suite)) continue;
    const name = TLS12_SUITES.get(suite);
    if (name === undefined) throw new ConfigError(`unexpected TLS cipher suite "${suite}"`);
    if (known.has(name.toLowerCase())) names.push(name);
    else warnings.push(`--cipher-suites: ${suite} is ignored, because this version of Node does not support it`);
  }
  return { minVersion, maxVersion, ciphers: names.join(":") };
}

function versionOf(name: string): TlsProtocols["minVersion"] | undefined {
  const version = VERSIONS.get(name);
  if (version !== undefined || name === "") return version;
  throw new ConfigError(`unexpected TLS version "${name}" (must be one of: TLS1.2, TLS1.3)`);
}
