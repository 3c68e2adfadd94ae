import { isIP } from "node:net";
import type { ShownCertificate } from "./shown-certificate.ts";
import type { TlsConfig } from "./tls-config.ts";

/** Looks up host names in DNS. Both methods return an empty list if nothing is found. */
export interface HostLookup {
  addressesOf(name: string): Promise<readonly string[]>;
  namesOf(address: string): Promise<readonly string[]>;
}

/**
 * Checks that a client certificate belongs to the address from which it is shown. A certificate without addresses and
 * host names may be used anywhere. Returns why it is refused, or undefined.
 */
export async function sourceRefusal(
  certificate: ShownCertificate,
  source: string | undefined,
  lookup: HostLookup,
  { knownHosts = [], initialMemberHosts = [] }: TlsConfig,
): Promise<string | undefined> {
  const { addresses, hostnames } = certificate;
  // Unix sockets have no address.
  if (source === undefined || (addresses.length === 0 && hostnames.length === 0)) return undefined;
  if ([source, ...initialMemberHosts].some((host) => certificate.isFor(host))) return undefined;
  const covered = knownHosts.filter((host) => isIP(host) === 0 && !hostnames.includes(host) && certificate.isFor(host));
  const checks = covered.map(async (host) => (await lookup.addressesOf(host)).includes(source));
  if (await isAnyTrue([...checks, isAddressOf(source, hostnames, lookup)])) return undefined;
  return `${source} is none of the addresses and host names of the certificate`;
}

/** Does not wait for the other checks, because the lookup of a member that is down can take many seconds. */
function isAnyTrue(checks: readonly Promise<boolean>[]): Promise<boolean> {
  const all = Promise.all(checks).then((results) => results.includes(true));
  return Promise.race(checks.map(async (check) => (await check) || all).concat(all));
}

async function isAddressOf(source: string, names: readonly string[], lookup: HostLookup): Promise<boolean> {
  if (names.length === 0) return false;
  const exact = names.filter((name) => !name.startsWith("*."));
  const suffixes = names.filter((name) => name.startsWith("*.")).map((name) => name.slice(1));
  const found = await Promise.all(exact.map((name) => lookup.addressesOf(name)));
  if (found.flat().includes(source)) return true;
  const own = await lookup.namesOf(source);
  return own.some((name) => exact.includes(name) || suffixes.some((suffix) => name.endsWith(suffix)));
}
