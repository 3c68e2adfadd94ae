import { type DerReader, SEQUENCE } from "./der-reader.ts";

/** Host names in lower case, and IP addresses. In a constraint, each address is followed by its mask. */
export interface Names {
  readonly hosts: string[];
  readonly addresses: Buffer[];
}

/** The names for which an authority may sign (RFC 5280, section 4.2.1.10). */
export interface NameConstraints {
  /** An empty list permits all names of its type. */
  readonly permitted: Names;
  readonly excluded: Names;
  /** There are also constraints that `allows` does not enforce, such as those for mail addresses. */
  readonly hasOthers: boolean;
}

const PERMITTED = 0xa0;
const EXCLUDED = 0xa1;
const HOST = 0x82;
const ADDRESS = 0x87;

/** Reads a list of alternative names, and skips those of other types. */
export function namesIn(list: DerReader | undefined): Names {
  const names: Names = { hosts: [], addresses: [] };
  while (list !== undefined && !list.isAtEnd) if (!readName(list, names)) list.skip();
  return names;
}

export function constraintsIn(extension: DerReader): NameConstraints {
  let hasOthers = false;
  const subtrees = (tag: number): Names => {
    const names: Names = { hosts: [], addresses: [] };
    if (extension.tag !== tag) return names;
    for (const list = extension.enter(tag); !list.isAtEnd; ) {
      const subtree = list.enter(SEQUENCE);
      if (!readName(subtree, names) || !subtree.isAtEnd) hasOthers = true;
    }
    return names;
  };
  const constraints = { permitted: subtrees(PERMITTED), excluded: subtrees(EXCLUDED) };
  if (!extension.isAtEnd) throw new Error("its name constraints are damaged");
  return { ...constraints, hasOthers };
}

function readName(reader: DerReader, { hosts, addresses }: Names): boolean {
  if (reader.tag === HOST) hosts.push(reader.bytes(HOST).toString("latin1").toLowerCase());
  else if (reader.tag === ADDRESS) addresses.push(reader.bytes(ADDRESS));
  else return false;
  return true;
}

export function allows({ permitted, excluded }: NameConstraints, { hosts, addresses }: Names): boolean {
  const isAllowedHost = (host: string): boolean =>
    !host.split(".").includes("") &&
    (permitted.hosts.length === 0 || permitted.hosts.some((domain) => isInDomain(host, domain))) &&
    // A wildcard also stands for an excluded host.
    !excluded.hosts.some((domain) => isInDomain(host, domain) || host === domain.replace(/^[^.]+/, "*"));
  const isAllowedAddress = (address: Buffer): boolean =>
    (permitted.addresses.length === 0 || permitted.addresses.some((network) => isInNetwork(address, network))) &&
    !excluded.addresses.some((network) => isInNetwork(address, network));
  return hosts.every(isAllowedHost) && addresses.every(isAllowedAddress);
}

/** A domain that begins with a dot contains only the names below it. */
function isInDomain(host: string, domain: string): boolean {
  return domain === "" || host === domain || host.endsWith(domain.startsWith(".") ? domain : `.${domain}`);
}

function isInNetwork(address: Buffer, network: Buffer): boolean {
  if (network.length !== 2 * address.length) return false;
  return address.every((byte, i) => ((byte ^ network.readUInt8(i)) & network.readUInt8(address.length + i)) === 0);
}
