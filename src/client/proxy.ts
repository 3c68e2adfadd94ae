/** Chooses the HTTP proxy for a gRPC connection, by the rules of etcd's Go client. */
import { BlockList, isIP } from "node:net";
import { unescape as percentDecoded } from "node:querystring";
import { isUrl } from "../platform/network/is-url.ts";

export interface HttpProxy {
  /** host:port */
  readonly address: string;
  /** user:password */
  readonly credentials: string | undefined;
}

interface Target {
  readonly host: string;
  readonly port: number;
}

const LOOPBACK = ["127.0.0.0/8", "::1"];

/**
 * Returns undefined for a direct connection. Only HTTPS_PROXY counts, also without TLS, because gRPC needs a tunnel. As in
 * Go, a value that is no address is ignored.
 */
export function proxyFor(target: Target, env: Readonly<Record<string, string | undefined>>): HttpProxy | undefined {
  const value = env["HTTPS_PROXY"] || env["https_proxy"];
  if (!value || target.host === "localhost") return undefined;
  const exceptions = [...LOOPBACK, ...(env["NO_PROXY"] || env["no_proxy"] || "").toLowerCase().split(",")];
  if (exceptions.some((exception) => covers(exception.trim(), target))) return undefined;
  const url = value.includes("://") ? value : `http://${value}`;
  if (!isUrl(url)) return undefined;
  const { protocol, hostname, port, username, password } = new URL(url);
  return {
    address: `${hostname}:${port || (protocol === "http:" ? 80 : 443)}`,
    credentials: username === "" ? undefined : percentDecoded(`${username}:${password}`),
  };
}

/** An exception is "*", a network, or an address or domain with an optional port. ".domain" covers only the names below it. */
function covers(exception: string, { host, port }: Target): boolean {
  if (exception === "*") return true;
  const [, network, bits] = /^(.+)\/(\d+)$/.exec(exception) ?? [];
  if (network !== undefined) return isInNetwork(host, network, Number(bits));
  const [, name = exception, onlyPort] = /^\[(.+)\]:(\d+)$/.exec(exception) ?? /^([^:]+):(\d+)$/.exec(exception) ?? [];
  if (name === "" || (onlyPort !== undefined && Number(onlyPort) !== port)) return false;
  if (isIP(host) !== 0) return isInNetwork(host, name);
  const domain = name.replace(/^\*\./, ".");
  return domain.startsWith(".") ? host.endsWith(domain) : `.${host}`.endsWith(`.${domain}`);
}

/** Without `bits`, the network is a single address. */
function isInNetwork(host: string, network: string, bits?: number): boolean {
  if (isIP(host) === 0 || isIP(network) === 0) return false;
  const allBits = isIP(network) === 4 ? 32 : 128;
  if (bits !== undefined && bits > allBits) return false;
  const list = new BlockList();
  list.addSubnet(network, bits ?? allBits, familyOf(network));
  return list.check(host, familyOf(host));
}

const familyOf = (address: string): "ipv4" | "ipv6" => (isIP(address) === 4 ? "ipv4" : "ipv6");
