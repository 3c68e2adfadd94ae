import { isSamePlace, isSecureUrl } from "../../../platform/network/address.ts";
import type { Config } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import { type ResolveDeps, resolvedUrl } from "../start/join.ts";

export interface SrvDeps extends ResolveDeps {
  /** Returns the SRV records of a domain name. Their host names may end in a dot. Rejects if there are none. */
  readonly resolveService: (name: string) => Promise<readonly { name: string; port: number }[]>;
}

type SrvConfig = { readonly domain: string; readonly serviceSuffix: string };

const SCHEMES = { "_etcd-server-ssl": "https", "_etcd-server": "http" };

/**
 * Finds the initial cluster in SRV records. Each record is a member, except that all records of this member belong
 * together: they are those with the addresses of --initial-advertise-peer-urls.
 */
export async function clusterInSrvRecords(config: Config, discovery: SrvConfig, deps: SrvDeps): Promise<Config> {
  const { domain, serviceSuffix } = discovery;
  const urls: string[] = [];
  const failures: string[] = [];
  for (const [service, scheme] of Object.entries(SCHEMES)) {
    const name = `${service}${serviceSuffix}._tcp.${domain}`;
    try {
      const records = await deps.resolveService(name);
      urls.push(...records.map((record) => `${scheme}://${record.name.replace(/\.$/, "")}:${record.port}`));
    } catch (error) {
      failures.push(`error querying DNS SRV records for ${name}: ${error instanceof Error ? error.message : error}`);
    }
  }
  if (urls.length === 0) throw new ConfigError(`error setting up initial cluster: ${failures.join("; ")}`);
  deps.log.info({ "discovery-srv": domain, "found-cluster": urls }, "got bootstrap from DNS for etcd-server");
  const { own, others } = await separateOwn([...new Set(urls)], config, deps);
  return {
    ...config,
    // Other members have no names yet. Their URLs tell them apart.
    initialCluster: [{ name: config.name, urls: own }, ...others.map((url) => ({ name: url, urls: [url] }))],
    // The records may name the same hosts differently. All members must use the same URLs.
    advertisePeerUrls: own,
  };
}

/** Throws if a URL of this member has no record. */
async function separateOwn(urls: readonly string[], config: Config, deps: SrvDeps) {
  const resolve = (list: readonly string[]) =>
    Promise.all(list.map(async (url) => ({ url, resolved: await resolvedUrl(url, deps) })));
  const [found, advertised] = await Promise.all([resolve(urls), resolve(config.advertisePeerUrls)]);
  const own: string[] = [];
  const missing = new Set(config.advertisePeerUrls);
  const others: string[] = [];
  for (const { url, resolved } of found) {
    const match = advertised.find((candidate) => isSamePlace(candidate.resolved, resolved));
    if (match === undefined) others.push(url);
    else if (isSecureUrl(match.url) === isSecureUrl(url)) {
      own.push(url);
      missing.delete(match.url);
    } else deps.log.warn({ url, "advertised-url": match.url }, "an SRV record of this member is for the other scheme");
  }
  if (missing.size === 0) return { own: own.sort(), others };
  throw new ConfigError(
    `error setting up initial cluster: cannot find local etcd member "${config.name}" in SRV records: there is none ` +
      `for ${[...missing].join()} of --initial-advertise-peer-urls, only for ${urls.join()}`,
  );
}
