/** Tells apart the clusters of etcd that run on one machine each. With the default settings, all of them have the same id. */
import { createHash } from "node:crypto";
import { hostname } from "node:os";
import { isLocal } from "../../../platform/network/address.ts";

/**
 * Returns a stand-in for the timeline id, which says where the cluster runs. Returns undefined if a peer URL names a machine,
 * because the cluster id then says that.
 */
export function localClusterId(
  peerUrls: readonly string[],
  endpointUrls: readonly string[],
  machine = hostname(),
): string | undefined {
  if (!peerUrls.every((url) => isLocal(url) || url.includes("//0.0.0.0:"))) return undefined;
  const places = endpointUrls.map((url) => (isLocal(url) ? `${machine} ${url}` : url));
  return createHash("sha256").update(places.sort().join("\n")).digest("hex").slice(0, 16);
}
