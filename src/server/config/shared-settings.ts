/** The settings that must be the same on all members. Anyone who reaches a peer port or /metrics can read them. */
import { createHash } from "node:crypto";
import { posix } from "node:path";
import { formatUrl, parseAddress } from "../../platform/network/address.ts";
import type { TlsFiles } from "../../platform/tls/tls-files.ts";
import type { ArchivePlace } from "./archive.ts";
import type { Config } from "./config.ts";
import { parseBytes } from "./flag-values.ts";
import { prefixQuotaTexts } from "./prefix-quotas.ts";

/** By the name of the flag. Members of different releases compare these texts, so their form must not change. */
export type SharedSettings = ReadonlyMap<string, string>;

export const MAX_SETTING_LENGTH = 512;

/** Equal settings have equal texts. A setting that is left out is not compared. */
export function sharedSettings(config: Config, clients?: TlsFiles, peers?: TlsFiles): SharedSettings {
  const { join, archive } = config;
  const memoryLimit = parseBytes({ name: "memory-limit" }, String(config.settings["memory-limit"] || 0));
  const authorities = (files?: TlsFiles) => files?.current().trustedCas.map((print) => print.slice(0, 23));
  const settings = {
    // --initial-cluster is missing here, because each added member has a longer one.
    join: join?.founders.map(withoutCredentials),
    ...(join && join.standby.length > 0 && { standby: join.standby.map(withoutCredentials) }),
    // A replica needs no size, because it does not count for it.
    ...(join && (join.size !== undefined || !join.asReplica) && { "cluster-size": join.size }),
    archive: archive && placeText(archive.place),
    ...(archive && { "archive-read-only": String(archive.isReadOnly) }),
    ...(archive?.isReadOnly === false && {
      "archive-retention": `${archive.retentionMs / 1_000}s`,
      // The whole key would be enough to encrypt a forged archive. Its end is a checksum.
      "archive-recipient": archive.recipients.map((key) => `age1...${key.slice(-8)}`),
    }),
    "quota-backend-bytes": config.quotaBytes,
    "prefix-quota": prefixQuotaTexts(config.prefixQuotas),
    // A replica never compacts.
    ...(!join?.asReplica && { "auto-compaction-before-quota": String(config.compactsBeforeQuota) }),
    "max-request-bytes": config.maxRequestBytes,
    "max-txn-ops": config.maxTxnOps,
    "max-learners": config.maxLearners,
    // The default follows the machine.
    ...(memoryLimit > 0 && { "memory-limit": memoryLimit }),
    "trusted-ca-file": authorities(clients),
    "peer-trusted-ca-file": authorities(peers),
  };
  return new Map(Object.entries(settings).map(([name, value]) => [name, textOf([value ?? []].flat())]));
}

function textOf(values: readonly (string | number)[]): string {
  const text = [...new Set(values)].sort().join() || "none";
  if (text.length <= MAX_SETTING_LENGTH) return text;
  return `${text.slice(0, 100)}... (hash ${createHash("sha256").update(text).digest("hex").slice(0, 16)})`;
}

function withoutCredentials(url: string): string {
  const address = parseAddress(url);
  return address?.kind === "tcp" ? formatUrl(address) : `unix${address?.isSecure ? "s" : ""}://${address?.path}`;
}

function placeText(place: ArchivePlace): string {
  return place.kind === "s3"
    ? `s3://${posix.join(place.bucket, place.prefix, ".")}`
    : `file://${posix.join(place.path, ".")}`;
}
