import { BlockList, isIP } from "node:net";

export interface Target {
  readonly host: string;
  readonly port: number;
}

const LOOPBACK = ["127.0.0.0/8", "::1"];

/** Whether the target is this machine or NO_PROXY covers it, by the rules of Go. */
export function bypassesProxy(target: Target, env: Readonly<Record<string, string | undefined>>): boolean {
  const exceptions = [...LOOPBACK, ...(env["NO_PROXY"] || env["no_proxy"] || "").toLowerCase().split(",")];
  return target.host === "localhost" || exceptions.some((exception) => covers(exception.trim(), target));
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
