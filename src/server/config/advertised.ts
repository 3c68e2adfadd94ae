import { formatUrl, parseAddress } from "../../platform/network/address.ts";
import { FlagReader } from "./flag-reader.ts";
import { ConfigError, parseInitialCluster } from "./flag-values.ts";
import { flagOf } from "./flags.ts";
import type { Settings } from "./settings.ts";

const PEERS = { advertise: "initial-advertise-peer-urls", listen: "listen-peer-urls" } as const;
const CLIENTS = { advertise: "advertise-client-urls", listen: "listen-client-urls" } as const;

/** As in etcd, this holds for flags and variables, but not for a configuration file. */
export function requireAdvertisedClientUrls(settings: Settings): void {
  if (settings.has(CLIENTS.listen) && !settings.has(CLIENTS.advertise)) {
    throw new ConfigError("--advertise-client-urls is required when --listen-client-urls is set explicitly");
  }
}

/**
 * A member whose first listen address is 0.0.0.0 advertises the address of `findHost` instead of the default with "localhost".
 * As in etcd, it does not matter whether the user has written the default out.
 */
export function withAdvertisedHost(given: Settings, findHost: () => string | undefined, warnings: string[]): Settings {
  const flags = new FlagReader(given);
  const settings = new Map(given);
  for (const { advertise, listen } of isListedAsLocalhost(flags) ? [CLIENTS] : [PEERS, CLIENTS]) {
    const address = parseAddress(flags.urls(listen)[0] ?? "");
    if (address?.kind !== "tcp" || address.host !== "0.0.0.0") continue;
    if (flags.text(advertise) !== flagOf(advertise).fallback) continue;
    try {
      const host = findHost();
      if (host === undefined) continue;
      settings.set(advertise, { name: advertise, value: formatUrl({ ...address, host }) });
    } catch (error) {
      warnings.push(`failed to detect default host (${error}): set --${advertise} to an address of this machine`);
    }
  }
  return settings;
}

/** Another address would contradict --initial-cluster. */
function isListedAsLocalhost(flags: FlagReader): boolean {
  if (!flags.isSet("initial-cluster")) return false;
  const own = parseInitialCluster(flags.text("initial-cluster")).find(({ name }) => name === flags.text("name"));
  return own?.urls.includes(flagOf(PEERS.advertise).fallback) === true;
}
