import { compareVersions, ETCD_RELEASES, OLDEST_ETCD_VERSION } from "../../../api/versions.ts";
import { ETCD_API_VERSION } from "../../../platform/version.ts";
import type { Cluster } from "../../state/machine.ts";

export interface Versions {
  /** The release of etcd whose API this member serves, for example "3.6.14". */
  readonly server: string;
  /** For example "3.6.0". Undefined until the members have agreed on a version. */
  readonly cluster: string | undefined;
  /** The version of the storage format. Undefined before that, and from a member that reports 3.5, as in etcd 3.5. */
  readonly storage: string | undefined;
}

/** The response to GET /version. */
export function versionsJson({ server, cluster, storage }: Versions): Readonly<Record<string, string>> {
  const isWithStorage = compareVersions(server, FIRST_VERSION_WITH_STORAGE) >= 0;
  return {
    etcdserver: server,
    etcdcluster: cluster ?? "not_decided",
    ...(isWithStorage && { storage: storage ?? "unknown" }),
  };
}

const FIRST_VERSION_WITH_STORAGE = "3.6";

/**
 * A member reports the version that the cluster has. So the cluster version does not rise when the last member of an older
 * etcd has left, and that etcd can come back. `chosen` is --etcd-version. It raises the cluster version when all members
 * report it. A version below that of the cluster is not reported, because a leader of etcd could not handle it.
 *
 * During a downgrade, a member reports the version from before it, like an etcd that is not replaced yet. With the target as
 * `chosen`, the member counts as replaced.
 */
export function versionsOf(
  { version, downgrade }: Pick<Cluster, "version" | "downgrade">,
  chosen: string | undefined,
): Versions {
  // 3.0 means that the members do not know each other's versions yet.
  const agreed = version !== undefined && compareVersions(version, OLDEST_ETCD_VERSION) >= 0 ? version : undefined;
  const own = chosen ?? (downgrade.enabled ? versionAbove(downgrade.targetVersion) : undefined);
  const isRaised = own !== undefined && (agreed === undefined || compareVersions(own, agreed) > 0);
  const [major, minor] = ((isRaised ? own : agreed) ?? ETCD_API_VERSION).split(".");
  const server = ETCD_RELEASES.get(`${major}.${minor}`) ?? ETCD_API_VERSION;
  const hasStorage = version !== undefined && compareVersions(server, FIRST_VERSION_WITH_STORAGE) >= 0;
  return { server, cluster: version, storage: hasStorage ? (agreed ?? `${OLDEST_ETCD_VERSION}.0`) : undefined };
}

/** Returns the next minor version, or undefined if members cannot report it. */
function versionAbove(version: string): string | undefined {
  return [...ETCD_RELEASES.keys()].find((known) => compareVersions(known, version) > 0);
}
