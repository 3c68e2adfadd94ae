import type { Entry } from "../../../../raft/types.ts";
import { compareVersions, NEWEST_ETCD_VERSION } from "../../../api/versions.ts";
import type { Config } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";
import { requestOf } from "../../state/entry.ts";
import type { Cluster } from "../../state/machine.ts";

type ClusterVersion = Pick<Cluster, "version" | "downgrade">;

/** The state may come from a snapshot of a newer member, or from a newer version of this one. */
export function newerClusterRefusal({ version }: ClusterVersion): string | undefined {
  if (version === undefined || compareVersions(version, NEWEST_ETCD_VERSION) <= 0) return undefined;
  return (
    `the data is of a cluster of version ${version}, and this version of Quorate supports clusters up to ` +
    `${NEWEST_ETCD_VERSION}: start this member with a newer version of Quorate; nothing was changed`
  );
}

export function refuseLowerVersion(config: Config, cluster: ClusterVersion, entries: Iterable<Entry>): void {
  const refusal = lowerVersionRefusal(config, cluster, entries);
  if (refusal !== undefined) throw new ConfigError(refusal);
}

/**
 * Returns a text if --etcd-version is below the cluster version, unless a downgrade to it is in progress. `entries` follow the
 * applied ones. They may contain a change of the version or a downgrade of which the state store does not know yet.
 */
export function lowerVersionRefusal(
  { etcdVersion }: Config,
  cluster: ClusterVersion,
  entries: Iterable<Entry>,
): string | undefined {
  if (etcdVersion === undefined) return undefined;
  let { version, downgrade } = cluster;
  for (const entry of entries) {
    const { clusterVersionSet, downgradeInfoSet } = requestOf(entry);
    if (clusterVersionSet !== undefined) version = clusterVersionSet.ver;
    if (downgradeInfoSet !== undefined) {
      downgrade = { enabled: downgradeInfoSet.enabled, targetVersion: downgradeInfoSet.ver };
    }
  }
  if (version === undefined || compareVersions(etcdVersion, version) >= 0) return undefined;
  if (downgrade.enabled && compareVersions(etcdVersion, downgrade.targetVersion) === 0) return undefined;
  const [major = 0, minor = 0] = version.split(".").map(Number);
  const isNext = etcdVersion === `${major}.${minor - 1}`;
  return (
    `--etcd-version=${etcdVersion} is below the version of the cluster, which is ${major}.${minor}: start this member ` +
    `without this flag, or first lower the version of the cluster with etcdctl downgrade enable ${major}.${minor - 1}` +
    `${isNext ? "" : ", one minor version at a time"}`
  );
}
