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
  /** An initial member has the bootstrap entries. A member that was added has the current members instead, and gets the log from the leader. */
  readonly entries: readonly Entry[];
  readonly joined: readonly MemberRecord[];
}

/** Returns the settings with which a member of --join bootstraps the cluster. Throws ConfigError. */
export function asInitialMember(config: Config): Config {
  const initialMembers = config.join?.founders ?? [];
  const own = initialMembers.find((url) => config.advertisePeerUrls.includes(url));
  if (own === undefined) {
    throw new ConfigError(
      `--join does not have ${config.advertisePeerUrls.join()}: start this member empty, after the initial members`,
    );
  }
  const initialCluster = initialMembers.map((url) => ({ name: url === own ? config.name : url, urls: [url] }));
  return { ...config, initialCluster, advertisePeerUrls: [own] };
}

/** Like `asInitialMember`, for a cluster that begins with this member alone. */
export function asOnlyInitialMember(config: Config): Config {
  const initialMember = asInitialMember(config);
  return { ...initialMember, initialCluster: [{ name: initialMember.name, urls: initialMember.advertisePeerUrls }] };
}

/** All initial members start with the same entries, which add them, as if those had been committed in term 1. Throws ConfigError. */
export function initialStartOf(config: Config): FirstStart & { readonly memberIds: readonly bigint[] } {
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
