import { encode } from "../../../../proto/codec.ts";
import { ConfChange, ConfChangeType } from "../../../../proto/generated/raftpb.ts";
import { ENTRY_CONF_CHANGE, type Entry } from "../../../../raft/types.ts";
import { type MemberRecord, memberJson } from "../../../../storage/stored-json.ts";
import { clusterIdOf, memberIdOf } from "../../../api/ids.ts";
import type { Config } from "../../config/config.ts";
import { ConfigError } from "../../config/flag-values.ts";

/** What a member without data needs to create its log. */
export interface FirstStart {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** A founder has the founding entries. A member that was added has the current members instead, and gets the log from the leader. */
  readonly entries: readonly Entry[];
  readonly joined: readonly MemberRecord[];
}

/** Returns the settings with which a member of --join founds the cluster. Throws ConfigError. */
export function asFounder(config: Config): Config {
  const founders = config.join?.founders ?? [];
  const own = founders.find((url) => config.advertisePeerUrls.includes(url));
  if (own === undefined) {
    throw new ConfigError(
      `--join does not have ${config.advertisePeerUrls.join()}: start this member empty, after the founders`,
    );
  }
  const initialCluster = founders.map((url) => ({ name: url === own ? config.name : url, urls: [url] }));
  return { ...config, initialCluster, advertisePeerUrls: [own] };
}

/** Like `asFounder`, for a cluster that begins with this member alone. */
export function asOnlyFounder(config: Config): Config {
  const founder = asFounder(config);
  return { ...founder, initialCluster: [{ name: founder.name, urls: founder.advertisePeerUrls }] };
}

/** All founders start with the same entries, which add them, as if those had been committed in term 1. Throws ConfigError. */
export function foundingOf(config: Config): FirstStart & { readonly memberIds: readonly bigint[] } {
  const members = config.initialCluster
    .map((peer) => ({ id: memberIdOf(peer.urls, config.initialClusterToken), name: peer.name, urls: peer.urls }))
    .sort((a, b) => (a.id < b.id ? -1 : 1));
  const own = members.find((member) => member.name === config.name);
  if (own === undefined) throw new ConfigError(`--initial-cluster has no member "${config.name}"`);
  // SRV records and --join have no names. The entries must be the same on all members, so each one announces its name later.
  const hasNames = config.discovery?.kind !== "srv" && !config.join;
  const additions = members.map(({ id, name, urls }) => {
    const json = memberJson({ id, name: hasNames ? name : "", peerURLs: urls, clientURLs: [], role: "voter" });
    return { type: ConfChangeType.ConfChangeAddNode, nodeId: id, context: Buffer.from(json) };
  });
  const memberIds = members.map(({ id }) => id);
  const entries = entriesOf(additions, 1, 1);
  return { memberId: own.id, clusterId: clusterIdOf(memberIds), memberIds, entries, joined: [] };
}

export function entriesOf(changes: readonly Partial<ConfChange>[], term: number, firstIndex: number): Entry[] {
  const encoded = changes.map((change) => encode(ConfChange, ConfChange.create(change)));
  return encoded.map((data, place) => ({ type: ENTRY_CONF_CHANGE, term, index: firstIndex + place, data }));
}
