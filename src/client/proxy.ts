/** Chooses the HTTP proxy for a gRPC connection, by the rules of etcd's Go client. */
import { once } from "node:events";
import type { Socket } from "node:net";
import { unescape as percentDecoded } from "node:querystring";
import { parseUrl } from "../platform/network/is-url.ts";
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
  const url = parseUrl(value.includes("://") ? value : `http://${value}`);
  if (url === undefined) return undefined;
  const { protocol, hostname, port, username, password } = url;
  return {
    address: `${hostname}:${port || (protocol === "http:" ? 80 : 443)}`,
    credentials: username === "" ? undefined : percentDecoded(`${username}:${password}`),
  };
}

/** Asks the proxy at the other end of the socket for a tunnel to `target`, which is host:port. */
export async function openTunnel(socket: Socket, target: string, credentials: string | undefined): Promise<void> {
  // Loaded only for a proxy, and without a wait in which an error of the socket would have no listener.
  const { request } = process.getBuiltinModule("node:http");
  const login = credentials && { "Proxy-Authorization": `Basic ${Buffer.from(credentials).toString("base64")}` };
  const headers = { Host: target, ...login };
  const asked = request({ method: "CONNECT", path: target, headers, createConnection: () => socket }).end();
  const [{ statusCode }, , early] = await once(asked, "connect");
  if (statusCode !== 200) throw new Error(`the proxy answered with the status ${statusCode}`);
  if (early.length > 0) socket.unshift(early);
}
