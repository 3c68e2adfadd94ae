/** Quorate cannot share a cluster with etcd 3.4 or older. Those versions crash at the entry in which a member announces itself. */
import { compareVersions, OLDEST_ETCD_VERSION } from "../../../api/versions.ts";

export function isOldEtcd(version: string): boolean {
  return compareVersions(version, OLDEST_ETCD_VERSION) < 0;
}

/** A cluster has the version 3.0 until its leader knows the versions of all members. */
export function isDecided(clusterVersion: string | undefined): clusterVersion is string {
  return clusterVersion !== undefined && compareVersions(clusterVersion, "3.0") !== 0;
}

/** `evidence` is a clause that says how the old version was found. */
export function oldEtcdRefusal(evidence: string): string {
  return (
    `${evidence}, and a member of Quorate would crash the members that run etcd 3.4 or older. The short way: stop all members, ` +
    "and continue with quorate import DATA-DIR, or use etcdctl snapshot save and quorate restore. The way without a stop: " +
    'first upgrade all members to etcd 3.5, and wait until /version shows "etcdcluster":"3.5.0" on each (docs/from-etcd.md)'
  );
}

/** Parses the response to GET /version. A version is undefined if it is missing, malformed or not decided. */
export function parseVersions(body: string) {
  const field = (name: string) => new RegExp(`"${name}":\\s*"(\\d{1,4}\\.\\d{1,4}\\.\\d{1,4})[^"]*"`).exec(body)?.[1];
  return { server: field("etcdserver"), cluster: field("etcdcluster") };
}

export type PeerVersions = ReturnType<typeof parseVersions> & { readonly name: string };

/** Returns the evidence for `oldEtcdRefusal`, if the answers of the peers have any. */
export function oldEtcdAmong(peers: readonly PeerVersions[]): string | undefined {
  const old = peers.filter(({ server }) => server !== undefined && isOldEtcd(server));
  if (old.length > 0) return old.map(({ name, server }) => `${name} runs etcd ${server}`).join(", ");
  // The old member may be down.
  const witness = peers.find(({ cluster }) => isDecided(cluster) && isOldEtcd(cluster));
  return witness && `${witness.name} says that the cluster has version ${witness.cluster}`;
}
