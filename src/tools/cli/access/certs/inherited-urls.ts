/** Adapts the addresses at which one member listens to the machine of another member. */
import { BlockList, isIP } from "node:net";
import { formatUrl, isLocal, parseAddress } from "../../../../platform/network/address.ts";

const PRIVATE = new BlockList();
PRIVATE.addSubnet("10.0.0.0", 8);
PRIVATE.addSubnet("100.64.0.0", 10);
PRIVATE.addSubnet("172.16.0.0", 12);
PRIVATE.addSubnet("192.168.0.0", 16);
PRIVATE.addSubnet("fc00::", 7, "ipv6");

const isPrivate = (host: string): boolean => PRIVATE.check(host, isIP(host) === 6 ? "ipv6" : "ipv4");

/**
 * Returns the new member's counterpart of a URL at which the model listens. These URLs may need no login, so the result is never
 * open to more machines than `url`. Returns undefined if only the user can know the address.
 */
export function counterpartOf(url: string, modelPeerUrl: string, ownPeerUrl: string): string | undefined {
  const [address, model, own] = [url, modelPeerUrl, ownPeerUrl].map(parseAddress);
  if (address?.kind !== "tcp" || own?.kind !== "tcp" || ["0.0.0.0", "::"].includes(address.host)) return url;
  const modelHost = model?.kind === "tcp" ? model.host : undefined;
  if (modelHost === own.host) return url;
  const moved = formatUrl({ ...address, host: own.host });
  if (isLocal(url)) return address.host === modelHost && isLocal(moved) ? moved : url;
  // A member cannot listen on a name. A further address of the model's machine says nothing about the new machine.
  if (address.host !== modelHost || isIP(address.host) === 0 || isIP(own.host) === 0) return undefined;
  return isPrivate(own.host) || isLocal(moved) || !isPrivate(address.host) ? moved : undefined;
}
