/** Reads the flags that let a new member find the other members of its cluster. */
import { parseAddress, withSharedTls } from "../../platform/network/address.ts";
import { type OutgoingFiles, outgoingTls } from "../../platform/tls/outgoing.ts";
import type { TlsConfig } from "../../platform/tls/tls-config.ts";
import type { FlagReader } from "./flag-reader.ts";
import { ConfigError, FlagValueError } from "./flag-values.ts";

/** Where a new member finds the other members if --initial-cluster does not name them. */
export type Discovery =
  | { readonly kind: "srv"; readonly domain: string; readonly serviceSuffix: string }
  | ({ readonly kind: "registry" } & RegistryConfig);

/** Another cluster, in which the members of a new cluster register. */
export interface RegistryConfig {
  /** Client URLs. */
  readonly endpoints: readonly string[];
  /** The name of the new cluster. */
  readonly token: string;
  readonly user: { readonly name: string; readonly password: string } | undefined;
  readonly tls: TlsConfig;
  /** Whether the certificate of the registry must be valid. */
  readonly verifiesServer: boolean;
  /** For a request and, if necessary, the connection before it. */
  readonly timeoutMs: number;
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
}

/** Like Go's client, which does not ping more often. Servers close connections with too many pings. */
const MIN_KEEPALIVE_MS = 10_000;

/** Returns undefined if the flags name no place to look at. */
export function discoveryConfig(flags: FlagReader): Discovery | undefined {
  const places = ["initial-cluster", "discovery-endpoints", "discovery-srv"].filter((name) => flags.isSet(name));
  if (places.length > 1) {
    throw new ConfigError(
      'multiple discovery or bootstrap flags are set. Choose one of "initial-cluster", "discovery-endpoints" or ' +
        `"discovery-srv", not ${places.map((name) => `--${name}`).join(" and ")}`,
    );
  }
  if (flags.isSet("discovery-token") !== flags.isSet("discovery-endpoints")) {
    throw new ConfigError("both --discovery-token and --discovery-endpoints must be set");
  }
  // A wrong value is an error even if it is not used.
  const registry = registryConfig(flags);
  if (flags.isSet("discovery-endpoints")) return { kind: "registry", ...registry };
  if (!flags.isSet("discovery-srv")) return undefined;
  const name = flags.text("discovery-srv-name");
  return { kind: "srv", domain: flags.text("discovery-srv"), serviceSuffix: name === "" ? "" : `-${name}` };
}

function registryConfig(flags: FlagReader): RegistryConfig {
  const file = (flag: string) => (flags.isSet(flag) ? { flag, path: flags.text(flag) } : undefined);
  const files: OutgoingFiles = {
    trustedCa: file("discovery-cacert"),
    cert: file("discovery-cert"),
    key: file("discovery-key"),
  };
  const isUnverified = flags.bool("discovery-insecure-skip-tls-verify");
  const isPlain = flags.bool("discovery-insecure-transport") && !isUnverified;
  const isSecure = !isPlain || Object.values(files).some((named) => named !== undefined);
  const endpoints = flags.isSet("discovery-endpoints") ? endpointsOf(flags.text("discovery-endpoints"), isSecure) : [];
  if (endpoints.length > 0 && (files.cert === undefined) !== (files.key === undefined)) {
    throw new ConfigError("--discovery-cert and --discovery-key are only useful together: give both");
  }
  return {
    endpoints,
    token: flags.text("discovery-token"),
    user: userOf(flags.text("discovery-user"), flags.text("discovery-password")),
    tls: outgoingTls(files),
    verifiesServer: !isUnverified,
    timeoutMs: flags.ms("discovery-dial-timeout") + flags.ms("discovery-request-timeout"),
    keepaliveMs: Math.max(MIN_KEEPALIVE_MS, flags.ms("discovery-keepalive-time")),
    keepaliveTimeoutMs: flags.ms("discovery-keepalive-timeout"),
  };
}

/** An endpoint without a scheme uses TLS if the flags say so, or if another endpoint does. */
function endpointsOf(text: string, isSecure: boolean): string[] {
  const given = text.split(",").map((item) => item.trim());
  const urls = withSharedTls(given).map((endpoint) => {
    if (endpoint === "") throw new ConfigError("--discovery-endpoints must not contain empty endpoints");
    const url = endpoint.includes("://") ? endpoint : `${isSecure ? "https" : "http"}://${endpoint}`;
    if (parseAddress(url) !== undefined && /:\d+$|^unix/i.test(url)) return url;
    throw new FlagValueError("discovery-endpoints", endpoint, "not a client URL such as http://127.0.0.1:2379");
  });
  return [...new Set(urls)];
}

function userOf(user: string, password: string): RegistryConfig["user"] {
  if (user === "") return undefined;
  const colon = password === "" ? user.indexOf(":") : -1;
  return colon < 0 ? { name: user, password } : { name: user.slice(0, colon), password: user.slice(colon + 1) };
}
