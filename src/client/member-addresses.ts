import { isIPv6 } from "node:net";
import { inspect } from "node:util";
import { isSecureUrl, parseAddress } from "../platform/network/address.ts";

const CLIENT_PORT = 2379;

const URL_START = /^[a-z]+:\/\//i;
/** Targets in gRPC's notation, such as unix:/run/quorate.sock. "dns:2379" is a host with a port. */
const GRPC_TARGET = /^(unix|unix-abstract|dns|ipv4|ipv6):(?!\/\/|\d+(,|$))/;
const HOST_AND_PORT = /^(\[[^\]]+\]|[^\s:/?#@[\]]+)(?::(\d+))?$/;

/** Checks the addresses that a program has given, and completes them. Throws a TypeError. */
export function memberAddresses(given: unknown, hasTls: boolean): string[] {
  const addresses = [given].flat().flatMap(split);
  if (addresses.length === 0 || addresses.includes("")) throw new TypeError("the client needs the address of a member");
  const isBesideTls = addresses.some(isSecureUrl);
  return addresses.map((address) => completed(address, hasTls, isBesideTls));
}

function split(list: unknown): string[] {
  if (list === undefined) return [""];
  if (typeof list !== "string") throw noAddress(inspect(list));
  if (GRPC_TARGET.test(list)) return [list];
  // The path of a socket may contain commas.
  const separator = /^\s*unixs?:\/\//i.test(list) ? /,(?=\s*[a-z]+:\/\/)/i : ",";
  return list.split(separator).map((address) => address.trim());
}

/** `isBesideTls`: another address of the list uses TLS, so this one does too unless it has its own scheme. */
function completed(address: string, hasTls: boolean, isBesideTls = false): string {
  if (URL_START.test(address)) {
    if (parseAddress(address) === undefined) throw noAddress(address);
    if (hasTls && !/^(https|unixs):/i.test(address)) throw withoutTls(address);
    return address;
  }
  if (GRPC_TARGET.test(address)) {
    if (hasTls) throw withoutTls(address);
    return address;
  }
  const place = isIPv6(address) ? `[${address}]` : address;
  // Load balancers serve TLS at port 443, so a host alone is the same as its URL.
  if (hasTls || isBesideTls) return completed(`https://${place}`, true);
  const [, host, port = CLIENT_PORT] = HOST_AND_PORT.exec(place) ?? [];
  if (host === undefined || Number(port) === 0 || !parseAddress(`http://${host}:${port}`)) throw noAddress(address);
  return `${host}:${port}`;
}

function noAddress(address: string): TypeError {
  return new TypeError(`${address} is no address of a member: use host:port, http://, https:// or unix://`);
}

function withoutTls(address: string): TypeError {
  return new TypeError(`${address} does not use TLS, and there are options for it`);
}
