import { BlockList, isIP } from "node:net";
import { parseAddress } from "../../platform/network/address.ts";

const unusable = new BlockList();
unusable.addSubnet("127.0.0.0", 8, "ipv4");
unusable.addAddress("0.0.0.0", "ipv4");
unusable.addAddress("::1", "ipv6");
unusable.addAddress("::", "ipv6");

/**
 * The address from which this member connects to the others: the first one that it advertises. Names and loopback
 * addresses do not count, as in etcd.
 */
export function ownAddressOf(advertisedUrls: readonly string[], warnings: string[]): string | undefined {
  for (const url of advertisedUrls) {
    const address = parseAddress(url);
    if (address?.kind !== "tcp") continue;
    const { host } = address;
    const version = isIP(host);
    if (version !== 0 && !unusable.check(host, version === 4 ? "ipv4" : "ipv6")) return host;
  }
  warnings.push(
    `the feature SetMemberLocalAddr has no effect: no URL of --initial-advertise-peer-urls has an IP address of this host`,
  );
  return undefined;
}
