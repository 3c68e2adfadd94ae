import type { Socket } from "node:net";
import { parseUrl } from "./is-url.ts";

/** An address in a URL. `isSecure` is true for https:// and unixs://, which use TLS. */
export type Address =
  | { readonly kind: "tcp"; readonly isSecure: boolean; readonly host: string; readonly port: number }
  | { readonly kind: "unix"; readonly isSecure: boolean; readonly path: string };

/** What Node needs to connect to an address, or to listen on it. */
export type SocketPlace = { readonly host: string; readonly port: number } | { readonly path: string };

/** Returns undefined if the text is not a URL with an address: http, https, unix or unixs. */
export function parseAddress(url: string): Address | undefined {
  const unix = /^unix(s?):\/\/([^?#]+)/i.exec(url);
  if (unix !== null) return { kind: "unix", isSecure: unix[1] !== "", path: decoded(unix[2] as string) };
  const parts = parseUrl(url);
  if (parts === undefined) return undefined;
  const { protocol, hostname, port } = parts;
  if (protocol !== "http:" && protocol !== "https:") return undefined;
  const isSecure = protocol === "https:";
  const usualPort = isSecure ? 443 : 80;
  return {
    kind: "tcp",
    isSecure,
    host: hostname.replace(/^\[(.*)\]$/, "$1"),
    port: port === "" ? usualPort : Number(port),
  };
}

/** Whether the URL's scheme uses TLS. False if the text is not a URL with an address. */
export function isSecureUrl(url: string): boolean {
  return parseAddress(url)?.isSecure === true;
}

/** Adds https:// to the addresses without a scheme if another address of the list uses TLS. They get the same login. */
export function withSharedTls(addresses: readonly string[]): readonly string[] {
  if (!addresses.some((address) => /^(https:\/\/|unixs:)/i.test(address))) return addresses;
  return addresses.map((address) => (/^$|^[a-z]+:\/\/|^unixs?:/i.test(address) ? address : `https://${address}`));
}

export function placeOf(address: Address): SocketPlace {
  return address.kind === "unix" ? { path: address.path } : { host: address.host, port: address.port };
}

/** Whether two URLs have the same host and port, or the same Unix socket. */
export function isSamePlace(url: string, other: string): boolean {
  const [one, two] = [parseAddress(url), parseAddress(other)];
  if (one === undefined || two === undefined) return false;
  return JSON.stringify(placeOf(one)) === JSON.stringify(placeOf(two));
}

/** In a URL, "%20" is a space. A path with another use of "%" is taken literally. */
function decoded(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    return path;
  }
}

/** Returns the IP address of the other side. A socket that listens on IPv6 reports IPv4 addresses with a prefix. */
export function sourceOf({ remoteAddress }: Socket): string | undefined {
  return remoteAddress?.replace(/^::ffff:(?=[\d.]+$)/, "");
}

/** Returns the address of the other side, for logs. Clients at a Unix socket have none. */
export function remoteOf(socket: Socket): string {
  const source = sourceOf(socket);
  return source === undefined ? "@" : `${bracketed(source)}:${socket.remotePort}`;
}

/** The result of `remoteOf` without its port. */
export function hostOf(remote: string): string {
  const colon = remote.lastIndexOf(":");
  return colon < 0 ? remote : remote.slice(0, colon);
}

/** Returns "host:port" or a path. */
export function formatAddress(address: Address): string {
  return address.kind === "unix" ? address.path : `${bracketed(address.host)}:${address.port}`;
}

export function formatUrl(address: Extract<Address, { kind: "tcp" }>): string {
  return `${address.isSecure ? "https" : "http"}://${formatAddress(address)}`;
}

/** Returns the origin as a browser writes it: in lower case and ASCII, without a default port. Undefined unless the URL is for HTTP. */
export function originOf(url: string): string | undefined {
  const { protocol, hostname, port } = parseUrl(url) ?? {};
  return protocol === "http:" || protocol === "https:" ? `${protocol}//${hostname}${port && `:${port}`}` : undefined;
}

const bracketed = (host: string): string => (host.includes(":") ? `[${host}]` : host);

/** Whether only this machine can reach the URL. */
export function isLocal(url: string): boolean {
  const address = parseAddress(url);
  return address?.kind !== "tcp" || /^(127(\.\d+){3}|::1|(.+\.)?localhost\.?)$/.test(address.host);
}
