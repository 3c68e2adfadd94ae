import { memberKey, parseMemberKey } from "../../../storage/schema.ts";
import { type MemberRecord, stringOf, stringsOf } from "../../../storage/stored-json.ts";
import type { Cluster } from "../../state/machine.ts";

const NEVER = "0001-01-01T00:00:00Z";
const EVENT_CAPACITY = 1000;

interface V2Node {
  readonly Path: string;
  readonly CreatedIndex: number;
  readonly ModifiedIndex: number;
  readonly ExpireTime: string;
  readonly Value: string;
  readonly Children: Readonly<Record<string, V2Node>> | null;
}

/**
 * The v2 store that etcd 3.5 and 3.6 expect before the database file of a snapshot: the members, the removed members,
 * and the version of the cluster. Quorate itself reads them from the database file.
 */
export function v2StoreJson(cluster: Cluster, index: number): string {
  const leaf = (path: string, value: string): V2Node => ({
    Path: path,
    CreatedIndex: index,
    ModifiedIndex: index,
    ExpireTime: NEVER,
    Value: value,
    Children: null,
  });
  const directory = (path: string, children: Readonly<Record<string, V2Node>>): V2Node => ({
    ...leaf(path, ""),
    Children: children,
  });
  const members: Record<string, V2Node> = {};
  for (const { id, name, peerURLs, clientURLs, isLearner } of cluster.members()) {
    const path = `/0/members/${memberKey(id)}`;
    const raft = JSON.stringify({ peerURLs, ...(isLearner ? { isLearner } : {}) });
    const attributes = JSON.stringify({
      ...(name === "" ? {} : { name }),
      ...(clientURLs.length > 0 ? { clientURLs } : {}),
    });
    members[memberKey(id)] = directory(path, {
      raftAttributes: leaf(`${path}/raftAttributes`, raft),
      ...(name === "" ? {} : { attributes: leaf(`${path}/attributes`, attributes) }),
    });
  }
  const removed: Record<string, V2Node> = {};
  for (const id of cluster.removed()) {
    removed[memberKey(id)] = leaf(`/0/removed_members/${memberKey(id)}`, "");
  }
  const root = directory("/", {
    "0": directory("/0", {
      members: directory("/0/members", members),
      removed_members: directory("/0/removed_members", removed),
      ...(cluster.version === undefined ? {} : { version: leaf("/0/version", cluster.version) }),
    }),
    "1": directory("/1", {}),
  });
  // etcd writes its next events into this list, and panics if it is shorter than its capacity.
  const events = Array.from({ length: EVENT_CAPACITY }, () => null);
  const queue = { Events: events, Size: 0, Front: 0, Back: 0, Capacity: EVENT_CAPACITY };
  const history = { Queue: queue, StartIndex: 0, LastIndex: 0 };
  return JSON.stringify({
    Root: root,
    WatcherHub: { EventHistory: history },
    CurrentIndex: index,
    Stats: {},
    CurrentVersion: 2,
  });
}

export interface V2Cluster {
  readonly members: readonly MemberRecord[];
  readonly removed: readonly bigint[];
  readonly version: string | undefined;
  /** Whether there are keys of the v2 API. */
  readonly hasKeys: boolean;
}

/** Reads what `v2StoreJson` writes, as etcd stores it in its snapshot files. Throws if the text has another format. */
export function parseV2Store(json: string): V2Cluster {
  const { Root } = JSON.parse(json) as { readonly Root?: V2Node };
  const childrenOf = (node: V2Node | undefined): Readonly<Record<string, V2Node>> => node?.Children ?? {};
  const top = childrenOf(Root);
  const cluster = childrenOf(top["0"]);
  const members = Object.entries(childrenOf(cluster["members"])).map(([key, { Children }]) => {
    const { peerURLs, isLearner } = fieldsOf(Children?.["raftAttributes"]);
    const { name, clientURLs } = fieldsOf(Children?.["attributes"]);
    return {
      id: parseMemberKey(key),
      name: stringOf(name, "name"),
      peerURLs: stringsOf(peerURLs, "peerURLs"),
      clientURLs: stringsOf(clientURLs, "clientURLs"),
      isLearner: isLearner === true,
    };
  });
  return {
    members,
    removed: Object.keys(childrenOf(cluster["removed_members"])).map(parseMemberKey),
    version: cluster["version"]?.Value,
    hasKeys: Object.entries(top).some(([name, node]) => name !== "0" && Object.keys(childrenOf(node)).length > 0),
  };
}

function fieldsOf(node: V2Node | undefined): Readonly<Record<string, unknown>> {
  return JSON.parse(node?.Value || "{}") as Readonly<Record<string, unknown>>;
}
