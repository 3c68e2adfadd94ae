/** Chooses the HTTP proxy for a gRPC connection, by the rules of etcd's Go client. */
import { unescape as percentDecoded } from "node:querystring";
import { isUrl } from "../platform/network/is-url.ts";
import { bypassesProxy, type Target } from "../platform/network/no-proxy.ts";

export interface HttpProxy {
  /** host:port */
  readonly address: string;
  /** user:password */
  readonly credentials: string | undefined;
}

/**
 * Returns undefined for a direct connection. Only HTTPS_PROXY counts, also without TLS, because gRPC needs a tunnel. As in
 * Go, a value that is no address is ignored.
 */
export function proxyFor(target: Target, env: Readonly<Record<string, string | undefined>>): HttpProxy | undefined {
  const value = env["HTTPS_PROXY"] || env["https_proxy"];
  if (!value || bypassesProxy(target, env)) return undefined;
  const url = value.includes("://") ? value : `http://${value}`;
  if (!isUrl(url)) return undefined;
  const { protocol, hostname, port, username, password } = new URL(url);
  return {
    address: `${hostname}:${port || (protocol === "http:" ? 80 : 443)}`,
    credentials: username === "" ? undefined : percentDecoded(`${username}:${password}`),
  };
}
